//! The leader takes the next step of a rollover, once the old records have expired from caches.

use crate::dnssec::key_command::KeyCommand;
use crate::dnssec::{Rollover, Stage};
use crate::{Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};

/// Advances a KSK rollover. The leader sends it once the records of the previous stage have expired from caches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepRollover {
    pub zone: DnsName,
}

impl KeyCommand for StepRollover {
    fn zone(&self) -> &DnsName {
        &self.zone
    }

    fn summary(&self) -> String {
        format!("dnssec roll {}: next step", self.zone)
    }

    fn apply(&self, state: &mut State) -> Result<Option<u64>, Reply> {
        let (now_ms, keys_ttl_ms) = (state.time_ms, state.keys_ttl_ms(&self.zone));
        let is_due = |rollover: &mut Rollover| {
            rollover.until_ms <= now_ms && rollover.stage != Stage::Previous
        };
        let signed = state.signed_zone_mut(&self.zone);
        let taken = signed.and_then(|signed| Some((signed.rollover.take_if(is_due)?, signed)));
        let Some((mut rollover, signed)) = taken else {
            refuse!(Conflict, "no step of a rollover of {} is due", self.zone);
        };
        match rollover.stage {
            Stage::Signing => rollover.begin(Stage::Next, now_ms, keys_ttl_ms),
            Stage::Next => {
                rollover.swap_with(signed);
                rollover.begin(Stage::Previous, now_ms, 0);
            }
            Stage::Retired if rollover.changes_algorithm(signed) => {
                rollover.begin(Stage::Leaving, now_ms, keys_ttl_ms);
            }
            Stage::Previous | Stage::Retired | Stage::Leaving => return Ok(None),
        }
        signed.rollover = Some(rollover);
        Ok(None)
    }
}
