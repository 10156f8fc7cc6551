//! Computes the share of each address that the nodes would serve for an imported name.

use super::reference::Shares;
use crate::testing::located;
use geo::PlaceTable;
use gslb_data_path::compile::explain::{Asker, Lookup, explain};
use gslb_data_path::compile::pool_view::Kind;
use gslb_model::{DnsName, SteeredName};
use gslb_state::{ServedState, State};
use std::net::IpAddr;
use std::sync::Arc;

pub(super) struct Client {
    address: IpAddr,
    geoip: Arc<PlaceTable>,
}

/// The addresses from which one answer is drawn, with their weights.
type Candidates = Vec<(String, f64)>;

impl Client {
    /// Creates a client in a location such as `DE` or `US-CA`.
    pub(super) fn new(location: &str) -> Self {
        let (address, geoip) = located(location);
        Self { address, geoip: Arc::new(geoip) }
    }

    /// Returns the shares of this client's A queries. A load balancer appears under its host name.
    pub(super) fn shares(&self, state: &State, name: &DnsName) -> Shares {
        let served = ServedState::without_additions(state.clone());
        let asker = Asker::Source(self.address);
        let explained =
            explain(&served, &self.geoip, name, asker, Kind::V4, Lookup::PerQuery).unwrap();
        let mut shares = Shares::new();

        // An explanation has the regions of only one pool.
        if let Some(choice) = &explained.pools {
            for pool in choice.pools.iter().filter(|pool| pool.share > 0.0) {
                let state = with_only_pool(state, name, &pool.pool);
                add_scaled(&mut shares, self.shares(&state, name), pool.share);
            }
            return shares;
        }

        let regions = explained.fallback.map_or(explained.regions, |fallback| fallback.regions);
        let mut answers: Vec<(Candidates, f64)> = Vec::new();
        for region in regions.iter().filter(|region| region.share > 0.0) {
            let given = region.endpoints.iter().filter(|endpoint| endpoint.given);
            let weighted = given.map(|endpoint| (endpoint.target.clone(), endpoint.weight.into()));
            answers.push((weighted.collect(), region.share));
        }
        let answers_all = explained.steps.iter().any(|step| step.filter.as_str() == "all");
        if answers_all {
            answers = vec![(answers.into_iter().flat_map(|(all, _)| all).collect(), 1.0)];
        }

        for (candidates, answer_share) in answers {
            let has_all = answers_all && candidates.len() <= explained.max_answers.into();
            for (target, share) in draw(candidates, has_all) {
                add_scaled(&mut shares, self.follow(state, &target), answer_share * share);
            }
        }
        shares
    }

    /// Returns the shares behind one target of an answer, which may be a nested name.
    fn follow(&self, state: &State, target: &str) -> Shares {
        let host = match target.parse::<IpAddr>() {
            Ok(address) => {
                let found = state.hosts.iter().find(|(_, addresses)| addresses.contains(&address));
                found.map(|(host, _)| host.clone())
            }
            Err(_) => Some(target.parse().unwrap()),
        };
        match host {
            Some(host) if state.config.names.contains_key(&host) => self.shares(state, &host),
            Some(host) => Shares::from([(host.to_string().trim_end_matches('.').to_owned(), 1.0)]),
            None => Shares::from([(target.to_owned(), 1.0)]),
        }
    }
}

/// Returns the share of each candidate. Weights have no effect if the answer `has_all` candidates.
fn draw(mut candidates: Candidates, has_all: bool) -> Candidates {
    let has_weights = candidates.iter().any(|(_, weight)| *weight > 0.0);
    if has_all || !has_weights {
        for (_, weight) in &mut candidates {
            *weight = 1.0;
        }
    }
    let total: f64 = candidates.iter().map(|(_, weight)| weight).sum();
    candidates.into_iter().map(|(target, weight)| (target, weight / total)).collect()
}

fn with_only_pool(state: &State, name: &DnsName, pool: &str) -> State {
    let mut state = state.clone();
    let config = Arc::make_mut(&mut state.config);
    let mut steered = SteeredName::clone(&config.names[name]);
    steered.pool = pool.parse().unwrap();
    steered.pools.clear();
    config.names.insert(name.clone(), Arc::new(steered));
    state
}

fn add_scaled(sum: &mut Shares, shares: Shares, factor: f64) {
    for (target, share) in shares {
        *sum.entry(target).or_default() += share * factor;
    }
}
