//! Checks that a running node never publishes or serves an earlier revision than before.

use super::Invariant;
use crate::checker::Published;
use gslb_state::Revision;
use std::collections::BTreeMap;

/// Tracks the last revision and cluster time that each node published, separately for each time that the node was
/// started.
#[derive(Default)]
pub(super) struct Feed {
    last: BTreeMap<(u64, u64), (Revision, u64)>,
}

impl Invariant for Feed {
    fn name(&self) -> &'static str {
        "feed"
    }

    fn check_published(&mut self, published: &Published) -> Result<(), String> {
        let Published { node, start, state, .. } = published;
        let now = (state.revision(), state.time_ms);
        let before = self.last.insert((*node, *start), now);
        match before {
            Some(before) if before.0 > now.0 || before.1 > now.1 => Err(format!(
                "node {node} published {} at {} ms, then {} at {} ms",
                before.0, before.1, now.0, now.1
            )),
            _ => Ok(()),
        }
    }
}
