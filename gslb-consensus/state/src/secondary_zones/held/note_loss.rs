//! Records that a harmful transfer was served, because the cluster has no safety rule that holds it.

use crate::audit::cluster_action;
use crate::command::change::{Change, NONE, Sender};
use crate::{AuditEntry, Generation, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The loss that a served transfer has caused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServedLoss {
    pub serial: u32,
    /// The lost zones or answers.
    pub description: String,
    /// Time of the transfer, in ms of cluster time.
    pub at_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteTransferLoss {
    pub zone: DnsName,
    pub serial: u32,
    pub description: String,
}

impl Change for NoteTransferLoss {
    fn summary(&self, _: Generation) -> String {
        format!("transfer of zone {} removed {}", self.zone, self.description)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let Some(mut known) = state.secondary_zones.get(&self.zone).cloned() else {
            refuse!(NotFound, "{} is not a secondary zone", self.zone);
        };
        let (serial, description) = (self.serial, self.description.clone());
        known.served_loss =
            Some(Arc::new(ServedLoss { serial, description, at_ms: state.time_ms }));
        Arc::make_mut(&mut state.secondary_zones).insert(self.zone.clone(), known);
        let action = cluster_action(self.summary(state.generation), NONE.to_owned());
        state.audit_action(AuditEntry { after: format!("serial {serial} is served"), ..action });
        Ok(None)
    }
}
