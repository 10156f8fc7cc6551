//! Abandons a key rollover, unless the parent has the DS record of the new key.

use crate::dnssec::Stage;
use crate::dnssec::key_command::KeyCommand;
use crate::{Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};

/// Abandons a KSK rollover and keeps the old key, unless the parent already has the new DS record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbandonRollover {
    pub zone: DnsName,
    pub reason: String,
}

impl KeyCommand for AbandonRollover {
    fn zone(&self) -> &DnsName {
        &self.zone
    }

    fn summary(&self) -> String {
        format!("dnssec roll {} --abandon", self.zone)
    }

    fn apply(&self, state: &mut State) -> Result<Option<u64>, Reply> {
        let (now_ms, keys_ttl_ms) = (state.time_ms, state.keys_ttl_ms(&self.zone));
        let signed = state.signed_zone_mut(&self.zone);
        let taken = signed.and_then(|signed| Some((signed.rollover.take()?, signed)));
        let Some((mut rollover, signed)) = taken else {
            refuse!(NotFound, "the key of {} is not being replaced", self.zone);
        };
        match rollover.stage {
            Stage::Next if rollover.changes_algorithm(signed) => {
                rollover.begin(Stage::Leaving, now_ms, keys_ttl_ms);
            }
            // Drop the new key at once, because no cached record other than the DNSKEY RRset depends on it.
            Stage::Next | Stage::Signing => return Ok(None),
            Stage::Previous => {
                rollover.swap_with(signed);
                // Keep the abandoned key published until `ConfirmDs` arrives with the TTL of the DS record. The parent
                // may have published that key's DS record briefly.
                rollover.begin(Stage::Previous, now_ms, 0);
            }
            Stage::Retired => {
                refuse!(
                    Conflict,
                    "the parent has the new DS record: when the rollover is over, start another one"
                );
            }
            Stage::Leaving => {
                refuse!(Conflict, "the other key goes by itself once no cache needs it");
            }
        }
        signed.rollover = Some(rollover);
        Ok(None)
    }
}
