//! Removes the kept keys of another side once no resolver needs them.

use crate::command::change::{Change, Sender, describe_both};
use crate::{Generation, Reply, State};
use gslb_model::DnsName;
use gslb_model::limits::CACHED_MS_MAX;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Starts the last wait of kept KSKs, and removes the kept keys that have expired. The leader sends it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseKeptKeys {
    pub zone: DnsName,
    /// The public keys for which the parent zone has no DS record.
    pub without_ds: BTreeSet<Vec<u8>>,
    /// Time for which resolvers may cache an earlier DS record, in ms.
    pub ds_ttl_ms: u64,
}

impl Change for ReleaseKeptKeys {
    fn summary(&self, _: Generation) -> String {
        format!("dnssec: release the keys of {} that were kept after a takeover", self.zone)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            let count = state.dnssec.get(&self.zone).map_or(0, |signed| signed.kept_keys.len());
            format!("kept keys: {count}")
        })
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let (zone, now_ms) = (&self.zone, state.time_ms);
        let Some(signed) = state.signed_zone_mut(zone) else {
            refuse!(NotFound, "{zone} is not signed");
        };
        let before = signed.kept_keys.clone();
        let ds_cached_until_ms = now_ms.saturating_add(self.ds_ttl_ms.min(CACHED_MS_MAX));
        for key in &mut signed.kept_keys {
            if key.awaits_parent && self.without_ds.contains(&key.public) {
                key.awaits_parent = false;
                key.until_ms = key.until_ms.max(ds_cached_until_ms);
            }
        }
        signed.kept_keys.retain(|key| !key.has_expired(now_ms));
        if signed.kept_keys == before {
            refuse!(Conflict, "no kept key of {zone} is due for release");
        }
        Ok(None)
    }
}
