//! A node reports whether it answers at the anycast addresses.

use super::sites::{Announcer, Condition};
use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::limits::{REASON_LEN_MAX, SITE_LEN_MAX};
use serde::{Deserialize, Serialize};
use std::mem::discriminant;
use std::sync::Arc;

/// Reports whether a node answers at the anycast addresses. The leader sends this command on behalf of unreachable
/// nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportAnnouncer {
    pub node: u64,
    /// The node's site, or its name if it has no site. Empty if the node no longer announces routes.
    pub site: String,
    pub condition: Condition,
}

impl ReportAnnouncer {
    /// Returns whether the report differs from the replicated state, ignoring the text of the failure reason.
    pub fn changes_state(&self, state: &State) -> bool {
        let is_same =
            |condition: &Condition| discriminant(condition) == discriminant(&self.condition);
        match state.anycast.announcers.get(&self.node) {
            Some(announcer) => announcer.site != self.site || !is_same(&announcer.condition),
            None => !self.site.is_empty(),
        }
    }

    pub(crate) fn reason(&self) -> &str {
        match &self.condition {
            Condition::Failing(reason) => reason,
            Condition::Well | Condition::Gone => "",
        }
    }
}

impl Change for ReportAnnouncer {
    fn summary(&self, _: Generation) -> String {
        let status = match &self.condition {
            Condition::Well => "answers",
            Condition::Failing(_) => "does not answer",
            Condition::Gone => "is not heard",
        };
        format!("node {} {status} at the anycast addresses of {}", self.node, self.site)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if !state.nodes.contains_key(&self.node) && !state.observers.contains_key(&self.node) {
            refuse!(NotFound, "there is no node {}", self.node);
        }
        let before = Arc::clone(&state.anycast);
        if self.site.is_empty() {
            state.change_anycast(|anycast| anycast.announcers.remove(&self.node));
            state.record_routes(&before, "a node announces no routes any more");
            return Ok(None);
        }
        if self.site.len() > SITE_LEN_MAX || self.reason().len() > REASON_LEN_MAX {
            refuse!(
                Invalid,
                "a site has a name of at most {SITE_LEN_MAX} bytes, and a reason {REASON_LEN_MAX}"
            );
        }
        let (site, condition, since_ms) =
            (self.site.clone(), self.condition.clone(), state.time_ms);
        state.change_anycast(|anycast| {
            let new = Announcer { site, condition, since_ms, is_drained: false };
            anycast.announcers.insert(self.node, new);
        });
        state.record_routes(&before, self.reason());
        Ok(None)
    }
}
