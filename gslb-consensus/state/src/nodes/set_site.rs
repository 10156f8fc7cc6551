//! A node reports its site.

use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::{Generation, Reply, State};
use gslb_model::limits::SITE_LEN_MAX;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetSite {
    pub node: u64,
    /// The site name, shared by nodes that can fail together. Empty if the node reports no site.
    pub site: String,
}

impl Change for SetSite {
    fn summary(&self, _: Generation) -> String {
        format!("node {} is at site {:?}", self.node, self.site)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let describe =
            |state: &State| or_none(state.sites.get(&self.node).map(|site| format!("site {site}")));
        describe_both(before, after, describe)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if !state.nodes.contains_key(&self.node) {
            refuse!(NotFound, "there is no node {}", self.node);
        }
        if self.site.len() > SITE_LEN_MAX {
            refuse!(Invalid, "a site has a name of at most {SITE_LEN_MAX} bytes");
        }
        let sites = Arc::make_mut(&mut state.sites);
        if self.site.is_empty() {
            sites.remove(&self.node);
        } else {
            sites.insert(self.node, self.site.clone());
        }
        // A quorum rule may count the sites that votes come from, so recompute health.
        state.recount_votes();
        Ok(None)
    }
}
