//! Stops signing a zone at once.

use super::key_command::KeyCommand;
use crate::{Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Stops signing a zone immediately and deletes its keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsignZone {
    pub zone: DnsName,
    pub reason: String,
}

impl KeyCommand for UnsignZone {
    fn zone(&self) -> &DnsName {
        &self.zone
    }

    fn summary(&self) -> String {
        format!("dnssec disable {}", self.zone)
    }

    fn apply(&self, state: &mut State) -> Result<Option<u64>, Reply> {
        if Arc::make_mut(&mut state.dnssec).remove(&self.zone).is_none() {
            refuse!(NotFound, "{} is not signed", self.zone);
        }
        Ok(None)
    }
}
