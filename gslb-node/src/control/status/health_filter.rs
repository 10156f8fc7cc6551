//! Which endpoints a request is about.

use crate::context::{ApiError, Result};
use gslb_api::{HealthParams, HealthState};
use gslb_model::{Config, Endpoint, Pool, PoolId, RegionId};
use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};

/// Which endpoints a request is about; of what it does not name, all.
pub(crate) struct Chosen {
    regions: BTreeSet<RegionId>,
    pools: BTreeSet<PoolId>,
    states: BTreeSet<HealthState>,
}

impl Chosen {
    /// Reads the names, however their letters are written. One that nothing declared has is an error: an empty
    /// answer would look as if all was well.
    pub(crate) fn new(config: &Config, ask: &HealthParams) -> Result<Self> {
        let state = |word: String| {
            let word = word.replace(['-', '_'], " ");
            let states = HealthState::OF_ENDPOINTS;
            states.into_iter().find(|state| state.word() == word).ok_or_else(|| {
                let states = states.map(HealthState::word).join(", ");
                ApiError::bad_request(format!("`state` is {word:?}; expected one of {states}"))
            })
        };
        Ok(Self {
            regions: known("region", &ask.region, &config.regions)?,
            pools: known("pool", &ask.pool, &config.pools)?,
            states: words(&ask.state).map(state).collect::<Result<_, _>>()?,
        })
    }

    /// Whether an endpoint is meant, but for its state.
    pub(crate) fn holds(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        (self.pools.is_empty() || self.pools.contains(&pool.id))
            && (self.regions.is_empty() || self.regions.contains(&endpoint.region))
    }

    /// Whether one in this state is meant; who asks for what is down means also what operators or the brake have
    /// given out all the same.
    pub(crate) fn holds_state(&self, state: HealthState, fails: bool) -> bool {
        self.states.is_empty()
            || self.states.contains(&state)
            || (fails && self.states.contains(&HealthState::Down))
    }
}

fn words(list: &str) -> impl Iterator<Item = String> {
    list.split(',').map(|word| word.trim().to_ascii_lowercase()).filter(|word| !word.is_empty())
}

fn known<K, V>(what: &str, list: &str, declared: &BTreeMap<K, V>) -> Result<BTreeSet<K>>
where
    K: Ord + Clone + Borrow<str>,
{
    let find = |word: String| match declared.get_key_value(word.as_str()) {
        Some((id, _)) => Ok(id.clone()),
        None => {
            let some: Vec<&str> = declared.keys().take(10).map(Borrow::borrow).collect();
            let more = if declared.len() > some.len() { ", ..." } else { "" };
            let there_are = format!("known are {}{more}", some.join(", "));
            Err(ApiError::not_found(format!("there is no {what} {word}: {there_are}")))
        }
    };
    words(list).map(find).collect()
}
