//! Filters the endpoints of a health request by region, pool and state.

use crate::context::{ApiError, Result};
use gslb_api::{HealthParams, HealthState};
use gslb_model::{Config, Endpoint, Pool, PoolId, RegionId};
use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};

/// Filter for the endpoints of a health request. An empty set matches all endpoints.
pub(crate) struct Chosen {
    regions: BTreeSet<RegionId>,
    pools: BTreeSet<PoolId>,
    states: BTreeSet<HealthState>,
}

impl Chosen {
    /// Parses the filter parameters, ignoring letter case. An unknown name is an error, because an empty reply would
    /// look as if all endpoints were healthy.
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

    /// Returns whether an endpoint matches the region and pool filters.
    pub(crate) fn holds(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        (self.pools.is_empty() || self.pools.contains(&pool.id))
            && (self.regions.is_empty() || self.regions.contains(&endpoint.region))
    }

    /// Returns whether an endpoint matches the state filter. `down` also matches failing endpoints that an override or
    /// the mass-failure brake keeps in answers.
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
