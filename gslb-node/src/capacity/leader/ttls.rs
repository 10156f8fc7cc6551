//! Finds the longest TTLs of pools and regions. They determine how long a step needs to take effect.

use gslb_model::{PoolId, RegionId};
use gslb_state::State;
use std::collections::BTreeMap;
use std::time::Duration;

/// The TTLs of the answers around a move away from failed requests.
#[derive(Clone, Copy, Default)]
pub(super) struct Ttls {
    pub(super) before_move: Duration,
    pub(super) during_move: Duration,
}

/// Returns the longest TTLs among the names of each pool. Answers have their `ttl` before a move, and their `ttl_min`
/// while it lasts.
pub(super) fn pool_ttls(state: &State) -> BTreeMap<&PoolId, Ttls> {
    let mut ttls = BTreeMap::<&PoolId, Ttls>::new();
    for name in state.config.names.values() {
        let ttl = Duration::from_secs(name.ttl.into());
        let ttl_min = Duration::from_secs(name.ttl_min().into());
        for pool in name.pool_ids() {
            let longest = ttls.entry(pool).or_default();
            longest.before_move = longest.before_move.max(ttl);
            longest.during_move = longest.during_move.max(ttl_min);
        }
    }
    ttls
}

/// Returns the longest `ttl` among the names of each region.
pub(super) fn region_ttls(state: &State) -> BTreeMap<&RegionId, Duration> {
    let mut ttls = BTreeMap::<&RegionId, Duration>::new();
    for (id, of_pool) in pool_ttls(state) {
        let Some(pool) = state.config.pools.get(id) else { continue };
        for region in pool.regions() {
            let longest = ttls.entry(region).or_default();
            *longest = of_pool.before_move.max(*longest);
        }
    }
    ttls
}
