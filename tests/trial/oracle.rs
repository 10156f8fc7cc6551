//! Computes the allowed answers for a name from its endpoints' states alone, independently of the product's code.

use crate::plan::{is_tls, region_of};
use crate::stage::{ENDPOINTS, Name, REGIONS, address_of, id_of};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct States([State; ENDPOINTS]);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Up,
    /// The endpoint is degraded, and answers avoid it.
    Avoided,
    Down,
    /// The endpoint is drained or forced down.
    Excluded,
}

/// The set of addresses in one answer.
pub(crate) type AddressSet = BTreeSet<String>;

impl States {
    /// Parses the response to `GET /v1/health`.
    pub(crate) fn read(health: &Value) -> Result<Self, String> {
        let endpoints = health["endpoints"].as_array().ok_or("no endpoints")?;
        let by_id: BTreeMap<&str, &Value> =
            endpoints.iter().filter_map(|it| Some((it["id"].as_str()?, it))).collect();
        let mut states = [State::Up; ENDPOINTS];
        for (endpoint, state) in states.iter_mut().enumerate() {
            let line = by_id.get(id_of(endpoint).as_str()).unwrap_or(&&Value::Null);
            *state = match line["state"].as_str() {
                Some("up") if line["degraded"]["avoided"] == true => State::Avoided,
                Some("up") => State::Up,
                Some("down") => State::Down,
                Some("drained" | "forced down") => State::Excluded,
                other => return Err(format!("{} is {other:?}", id_of(endpoint))),
            };
        }
        Ok(Self(states))
    }

    /// Returns a copy in which all endpoints of a region are excluded.
    pub(crate) fn without(&self, region: usize) -> Self {
        let mut states = self.0;
        let is_in_region = |endpoint: &usize| region_of(*endpoint) == region;
        (0..ENDPOINTS).filter(is_in_region).for_each(|endpoint| states[endpoint] = State::Excluded);
        Self(states)
    }

    /// Returns every address set that is a valid answer for a name.
    pub(crate) fn answers(&self, name: &Name) -> Vec<AddressSet> {
        let addresses_in = |region: usize, worst: State| -> AddressSet {
            let is_eligible = |endpoint: &usize| {
                region_of(*endpoint) == region
                    && is_tls(*endpoint) == (name.pool == 1)
                    && self.0[*endpoint] <= worst
            };
            (0..ENDPOINTS).filter(is_eligible).map(address_of).collect()
        };
        // Find the regions that have eligible endpoints. Each worse state becomes eligible only if no region has an
        // endpoint in a better one.
        for worst in [State::Up, State::Avoided, State::Down, State::Excluded] {
            let regions = (0..REGIONS.len()).map(|region| addresses_in(region, worst));
            let mut candidates: Vec<AddressSet> =
                regions.filter(|addresses| !addresses.is_empty()).collect();
            if !candidates.is_empty() {
                if name.policy == "first-fra" {
                    candidates.truncate(1);
                }
                return candidates;
            }
        }
        Vec::new()
    }
}
