//! Forces a full transfer of a secondary zone, regardless of the primary's serial.

use crate::command::change::{Change, Scope, Sender};
use crate::config::ChangedObject;
use crate::{Generation, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retransfer {
    pub zone: DnsName,
    pub reason: String,
}

impl Change for Retransfer {
    fn summary(&self, _: Generation) -> String {
        format!("retransfer zone {}", self.zone)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let Some(mut known) = state.secondary_zones.get(&self.zone).cloned() else {
            refuse!(NotFound, "{} is no secondary zone: see gslbctl zone list", self.zone);
        };
        (known.needs_full_transfer, known.index) = (true, state.index);
        known.refuses_older_serial = false;
        Arc::make_mut(&mut state.secondary_zones).insert(self.zone.clone(), known);
        Ok(None)
    }
}

impl Retransfer {
    pub(crate) fn scope(&self, _: &State) -> Scope {
        Scope::Objects(vec![ChangedObject::Zone(self.zone.clone())])
    }
}
