//! Checks log matching: if two logs have an entry with the same leader and index, they are identical up to that entry.
//!
//! See section 3.5 of the Raft paper. The check is inductive: an entry with a given leader and index has the same
//! content and the same predecessor on every node at all times.

use super::Invariant;
use crate::checker::Moment;
use gslb_consensus::raft::simulation::Line;
use std::collections::BTreeMap;

/// The ID of a log entry: the leader that wrote it, and its index.
type Place = ((u64, u64), u64);

/// Tracks the content and the predecessor of every entry that was seen in any log.
#[derive(Default)]
pub(super) struct LogMatching {
    content: BTreeMap<Place, (u32, u64)>,
    before: BTreeMap<Place, ((u64, u64), u64)>,
}

impl Invariant for LogMatching {
    fn name(&self) -> &'static str {
        "log matching"
    }

    fn look(&mut self, moment: &Moment) -> Result<(), String> {
        for (id, seen) in moment.nodes {
            let Some(sight) = &seen.sight else { continue };
            let mut before: Option<&Line> = None;
            for line in &sight.log {
                let place = (line.leader, line.index);
                let (content, first) = *self.content.entry(place).or_insert((line.content, *id));
                if content != line.content {
                    return Err(format!("entry {place:?} differs on nodes {first} and {id}"));
                }
                if let Some(before) = before {
                    if before.index + 1 != line.index {
                        return Err(format!("node {id} has a hole after entry {}", before.index));
                    }
                    let (leader, first) = *self.before.entry(place).or_insert((before.leader, *id));
                    if leader != before.leader {
                        return Err(format!(
                            "the predecessor of entry {place:?} differs on nodes {first} and {id}"
                        ));
                    }
                }
                before = Some(line);
            }
        }
        Ok(())
    }
}
