//! Detects that a node without a quorum has kept serving a single site which the other nodes had left.

use gslb_model::{PoolId, RegionId};
use gslb_state::State;
use gslb_state::traffic::LocalFailover;
use std::collections::BTreeMap;

/// A shorter time without a quorum is an election or a start, in which the node has no probe results of its own.
const ALONE_MS_MIN: u64 = 15_000;
/// The time after the return of the quorum in which the failovers of other nodes can still be committed.
const REMEMBERED_MS: u64 = 120_000;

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
            let all = self.sites.iter().map(|(key, at_ms)| LocalFailover {
                key: key.clone(),
                at_ms: *at_ms,
                is_return: true,
            });
            return all.filter(|it| committed.is_unrecorded_split(it)).collect();
        }
        if now_ms >= *self.since_ms.get_or_insert(now_ms) + ALONE_MS_MIN {
            let pools = served
                .config
                .names
                .index()
                .single_site
                .iter()
                .filter_map(|id| served.config.pools.get(id));
            let working = pools.filter_map(|pool| {
                let region =
                    served.single_site(pool).filter(|id| !served.site(pool, id).has_failed())?;
                let is_guarded = pool
                    .endpoints
                    .iter()
                    .any(|it| it.region == *region && served.is_guarded(&it.id));
                (!is_guarded).then(|| ((pool.id.clone(), region.clone()), now_ms))
            });
            self.sites = working.collect();
        }
        Vec::new()
    }
}
