//! The leader records that a signed zone is ready for a DS record in its parent.

use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};

/// Records that every node serves signed answers and that the unsigned answers have expired from caches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AllowDs {
    pub zone: DnsName,
}

impl Change for AllowDs {
    fn summary(&self, _: Generation) -> String {
        let zone = &self.zone;
        format!("dnssec: {zone} is ready for its DS record in the parent zone")
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let now_ms = state.time_ms;
        match state
            .signed_zone_mut(&self.zone)
            .filter(|signed| signed.unsigned_cached_until_ms <= now_ms)
        {
            Some(signed) => signed.ds_allowed = true,
            None => {
                refuse!(Conflict, "{} is not signed, or not for long enough", self.zone);
            }
        }
        Ok(None)
    }
}
