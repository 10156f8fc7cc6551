//! Confirms that the parent zone has replaced the old DS record with the new one.

use crate::dnssec::Stage;
use crate::dnssec::key_command::KeyCommand;
use crate::{Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};

/// Confirms that the parent zone publishes the DS record of the new key and no longer that of the old key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfirmDs {
    pub zone: DnsName,
    /// TTL of the old key's DS record, in ms.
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
        let rollover =
            state.signed_zone_mut(&self.zone).and_then(|signed| signed.rollover.as_mut());
        let Some(rollover) = rollover.filter(|rollover| rollover.stage == Stage::Previous) else {
            refuse!(Conflict, "no rollover of {} waits for the parent", self.zone);
        };
        // Wait until both the old key's last signatures and its DS record have expired from caches.
        rollover.begin(Stage::Retired, now_ms, longest_ms.max(self.ds_ttl_ms));
        Ok(None)
    }
}
