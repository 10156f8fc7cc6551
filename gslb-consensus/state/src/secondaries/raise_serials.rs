//! Raises the serials of zones whose steered answers or signatures in outgoing transfers have changed.

use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// For each zone with secondaries, the SHA-256 hash of the steered answers and signatures in its transfers. The zone's
/// static records are not hashed.
pub type TransferDigests = BTreeMap<DnsName, [u8; 32]>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaiseSerials {
    /// The changed digests by zone. `None` if the transfer contains only the zone's static records.
    pub digests: BTreeMap<DnsName, Option<[u8; 32]>>,
}

impl Change for RaiseSerials {
    fn summary(&self, _: Generation) -> String {
        format!("raise the serials of {} zones", self.digests.len())
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let known = Arc::make_mut(&mut state.transfer_digests);
        for (zone, digest) in &self.digests {
            let before = match digest {
                Some(digest) => known.insert(zone.clone(), *digest),
                None => known.remove(zone),
            };
            if before != *digest
                && let Some(serial) = state.serials.get(zone).copied()
            {
                Arc::make_mut(&mut state.serials).insert(zone.clone(), serial.wrapping_add(1));
            }
        }
        Ok(None)
    }
}
