//! Filters the endpoints of a health request by region, pool and state.

use crate::context::{ApiError, Result};
use crate::health::Probes;
use crate::health::routes::PeerMeasurements;
use gslb_api::{HealthParams, HealthState, ProbeLine};
use gslb_model::{AppId, Endpoint, EndpointId, Pool, PoolId, RegionId};
use gslb_state::State;
use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// Filter for the endpoints of a health request. An empty set matches all endpoints.
pub(crate) struct EndpointFilter {
    regions: BTreeSet<RegionId>,
    pools: Option<BTreeSet<PoolId>>,
    states: BTreeSet<HealthState>,
}

impl EndpointFilter {
    /// Parses the filter parameters, ignoring letter case. An unknown name is an error, because an empty reply would
    /// look as if all endpoints were healthy.
    pub(crate) fn new(state: &State, params: &HealthParams) -> Result<Self> {
        let pools = selected_pools(state, &params.pool, params.app.as_ref())?;
        let regions = parse_ids("region", &params.region, &state.config.regions)?;
        let state = |word: String| {
            let word = word.replace(['-', '_'], " ");
            let states = HealthState::ENDPOINT_STATES;
            states.into_iter().find(|state| state.as_str() == word).ok_or_else(|| {
                let states = states.map(HealthState::as_str).join(", ");
                ApiError::bad_request(format!("`state` is {word:?}; expected one of {states}"))
            })
        };
        Ok(Self {
            regions,
            pools,
            states: split_list(&params.state).map(state).collect::<Result<_, _>>()?,
        })
    }

    /// Returns whether an endpoint matches the region and pool filters.
    pub(crate) fn matches(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        self.pools.as_ref().is_none_or(|pools| pools.contains(&pool.id))
            && (self.regions.is_empty()
                || endpoint.regions().any(|region| self.regions.contains(region)))
    }

    /// Returns the probe results of the endpoints that match the region and pool filters.
    pub(super) fn select_probes(
        &self,
        state: &State,
        own: &Probes,
        peers: &PeerMeasurements,
    ) -> Vec<ProbeLine> {
        let endpoints = state.config.endpoints().filter(|(pool, it)| self.matches(pool, it));
        let selected: HashSet<&str> = endpoints.map(|(_, endpoint)| endpoint.id.as_str()).collect();

        let mut probes = peers.decode();
        probes.retain(|probe| selected.contains(probe.endpoint.as_str()));
        probes.extend(own.lines_of(|id: &EndpointId| selected.contains(id.as_str())));
        probes
    }

    /// Returns whether an endpoint matches the state filter. `down` also matches failing endpoints that an override or
    /// the mass-failure brake keeps in answers.
    pub(crate) fn matches_state(&self, state: HealthState, fails: bool) -> bool {
        self.states.is_empty()
            || self.states.contains(&state)
            || (fails && self.states.contains(&HealthState::Down))
    }
}

/// Returns the pools that are both in `list` and in `app`, or `None` if neither is given.
pub(super) fn selected_pools(
    state: &State,
    list: &str,
    app: Option<&AppId>,
) -> Result<Option<BTreeSet<PoolId>>> {
    let listed = parse_ids("pool", list, &state.config.pools)?;
    let Some(app) = app else { return Ok(Some(listed).filter(|pools| !pools.is_empty())) };
    state.check_app(app)?;
    let own = state.apps.pools_of(app).filter(|pool| listed.is_empty() || listed.contains(*pool));
    Ok(Some(own.cloned().collect()))
}

fn split_list(list: &str) -> impl Iterator<Item = String> {
    list.split(',').map(|word| word.trim().to_ascii_lowercase()).filter(|word| !word.is_empty())
}

fn parse_ids<K, V>(kind: &str, list: &str, declared: &BTreeMap<K, V>) -> Result<BTreeSet<K>>
where
    K: Ord + Clone + Borrow<str>,
{
    let find = |word: String| match declared.get_key_value(word.as_str()) {
        Some((id, _)) => Ok(id.clone()),
        None => {
            let examples: Vec<&str> = declared.keys().take(10).map(Borrow::borrow).collect();
            let more = if declared.len() > examples.len() { ", ..." } else { "" };
            let hint = format!("known are {}{more}", examples.join(", "));
            Err(ApiError::not_found(format!("there is no {kind} {word}: {hint}")))
        }
    };
    split_list(list).map(find).collect()
}
