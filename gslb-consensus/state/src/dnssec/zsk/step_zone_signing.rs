//! Advances a ZSK rollover.

use crate::command::change::{Change, Sender};
use crate::dnssec::ZoneSigning;
use crate::{Generation, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};

/// Advances a ZSK rollover once the records of the previous stage have expired from caches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepZoneSigning {
    pub zone: DnsName,
}

impl Change for StepZoneSigning {
    fn summary(&self, _: Generation) -> String {
        format!("dnssec: next step for the zone-signing key of {}", self.zone)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let (now_ms, longest_ms) = (state.time_ms, state.longest_ttl_ms(&self.zone));
        let is_due =
            |signing: &mut ZoneSigning| signing.is_changing() && signing.until_ms <= now_ms;
        let signed = state.signed_zone_mut(&self.zone);
        let taken = signed.and_then(|signed| Some((signed.zone_signing.take_if(is_due)?, signed)));
        let Some((mut signing, signed)) = taken else {
            refuse!(Conflict, "no step is due for the zone-signing key of {}", self.zone);
        };
        if let Some(next) = signing.next.take() {
            signing.previous = signing.current.replace(next);
            (signing.since_ms, signing.until_ms) = (now_ms, now_ms.saturating_add(longest_ms));
        } else {
            signing.previous = None;
        }
        signed.zone_signing = Some(signing).filter(|signing| signing.current.is_some());
        Ok(None)
    }
}
