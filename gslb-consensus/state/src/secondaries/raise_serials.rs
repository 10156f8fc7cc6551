//! Raises the serials of zones whose transfers hold other steered answers or signatures than before.

use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// For each zone that secondaries take: SHA-256 of what its transfers hold beside its own records.
pub type TransferDigests = BTreeMap<DnsName, [u8; 32]>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaiseSerials {
    /// Those that changed; none: there is nothing beside them.
    pub digests: BTreeMap<DnsName, Option<[u8; 32]>>,
}

impl Change for RaiseSerials {
    fn summary(&self, _: Generation) -> String {
        format!("raise the serials of {} zones", self.digests.len())
    }

    fn before_and_after(&self, _: &State, _: &State) -> (String, String) {
        Default::default()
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
