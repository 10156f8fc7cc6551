//! Detects that a node without a quorum has kept serving a single site which the other nodes had left.

use gslb_model::{PoolId, RegionId};
use gslb_state::State;
use gslb_state::traffic::LocalFailover;
use std::collections::BTreeMap;

/// A shorter time without a quorum is an election or a start, in which the node has no probe results of its own.
pub(super) const ALONE_MS_MIN: u64 = 15_000;
/// The time after the return of the quorum in which the failovers of other nodes can still be committed.
pub(super) const REMEMBERED_MS: u64 = 120_000;

#[derive(Default)]
pub(super) struct ServedAlone {
    since_ms: Option<u64>,
    /// The last time at which each site worked, and got this node's clients.
    sites: BTreeMap<(PoolId, RegionId), u64>,
}

impl ServedAlone {
    /// Returns the splits that the `committed` state has yet to record, each as a return that was overruled.
    pub(super) fn update(
        &mut self,
        committed: &State,
        served: &State,
        has_quorum: bool,
        now_ms: u64,
    ) -> Vec<LocalFailover> {
        if has_quorum {
            self.since_ms = None;
            self.sites.retain(|_, at_ms| now_ms < *at_ms + REMEMBERED_MS);
            let all = self
                .sites
                .iter()
                .map(|(key, at_ms)| LocalFailover::new_return(key.clone(), *at_ms));
            return all.filter(|it| committed.is_unrecorded_split(it)).collect();
        }
        if now_ms >= *self.since_ms.get_or_insert(now_ms) + ALONE_MS_MIN {
            self.sites = working_sites(served).into_iter().map(|site| (site, now_ms)).collect();
        }
        Vec::new()
    }
}

/// Returns the single sites that work, and get the clients of a node that serves this state.
pub(super) fn working_sites(served: &State) -> Vec<(PoolId, RegionId)> {
    let mut sites = Vec::new();
    for id in &served.config.names.index().single_site {
        let Some(pool) = served.config.pools.get(id) else { continue };
        let Some(region) = served.single_site(pool) else { continue };
        if !served.site(pool, region).has_failed() {
            sites.push((id.clone(), region.clone()));
        }
    }
    sites
}
