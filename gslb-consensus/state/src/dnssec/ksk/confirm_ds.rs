//! The parent of a zone has the DS record of the new key, and that of the old one no longer.

use crate::dnssec::Stage;
use crate::dnssec::key_command::KeyCommand;
use crate::{Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};

/// The parent of a zone has the DS record of the new key, and that of the old one no longer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfirmDs {
    pub zone: DnsName,
    /// How long caches keep the DS record of the old key, ms.
    pub ds_ttl_ms: u64,
    pub reason: String,
}

impl KeyCommand for ConfirmDs {
    fn zone(&self) -> &DnsName {
        &self.zone
    }

    fn summary(&self) -> String {
        format!("dnssec roll {}: the parent has the new DS record", self.zone)
    }

    fn apply(&self, state: &mut State) -> Result<Option<u64>, Reply> {
        let now_ms = state.time_ms;
        let longest_ms = state.longest_ttl_ms(&self.zone);
        let of = state.signed_zone(&self.zone).and_then(|of| of.rollover.as_mut());
        let Some(of) = of.filter(|of| of.stage == Stage::Previous) else {
            refuse!(Conflict, "no rollover of {} waits for the parent", self.zone);
        };
        // What the old key signed last, and the last of its DS records.
        of.begin(Stage::Retired, now_ms, longest_ms.max(self.ds_ttl_ms));
        Ok(None)
    }
}
