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
        let (now_ms, known_ms) = (state.time_ms, state.keys_ttl_ms(&self.zone));
        let is_due = |of: &mut Rollover| of.until_ms <= now_ms && of.stage != Stage::Previous;
        let signed = state.signed_zone(&self.zone);
        let taken = signed.and_then(|signed| Some((signed.rollover.take_if(is_due)?, signed)));
        let Some((mut of, signed)) = taken else {
            refuse!(Conflict, "no step of a rollover of {} is due", self.zone);
        };
        match of.stage {
            Stage::Signing => of.begin(Stage::Next, now_ms, known_ms),
            Stage::Next => {
                of.swap_with(signed);
                of.begin(Stage::Previous, now_ms, 0);
            }
            Stage::Retired if of.changes_algorithm(signed) => {
                of.begin(Stage::Leaving, now_ms, known_ms);
            }
            Stage::Previous | Stage::Retired | Stage::Leaving => return Ok(None),
        }
        signed.rollover = Some(of);
        Ok(None)
    }
}
