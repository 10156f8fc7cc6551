//! Counts the steered answers of each pool.
//!
//! The counts are estimated from the sampled queries, because a counter per pool would slow down every query.

use gslb_data_path::compile::{Group, Steered};
use gslb_data_path::demand::SampledQuery;
use gslb_data_path::outlook::{Outlook, SampleClient};
use gslb_model::{Config, DnsName, PoolId, SteeredName};
use gslb_state::State;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};

/// Maximum number of pools with a series of their own. The answers of further pools share the series without a pool.
const SERIES_MAX: usize = 500;

#[derive(Default)]
pub(super) struct PoolAnswers {
    counts: BTreeMap<Option<PoolId>, f64>,
    /// The steered names of `config`, by statistics key.
    names: HashMap<u64, DnsName>,
    config: Weak<Config>,
}

impl PoolAnswers {
    /// Counts a number of queries, of which `samples` is a uniform sample.
    pub(super) fn add(&mut self, state: &State, queries: u64, samples: &[SampledQuery]) {
        let config = &state.config;
        if !samples.is_empty() && self.config.as_ptr() != Arc::as_ptr(config) {
            self.config = Arc::downgrade(config);
            self.names = config
                .names
                .keys()
                .map(|name| (Steered::key_of(name.wire()), name.clone()))
                .collect();
            self.counts
                .retain(|pool, _| pool.as_ref().is_none_or(|id| config.pools.contains_key(id)));
        }
        let mut by_name: BTreeMap<u64, f64> = BTreeMap::new();
        for sample in samples {
            *by_name.entry(sample.name).or_default() += queries as f64 / samples.len() as f64;
        }
        for (key, answers) in by_name {
            let name = self.names.get(&key).and_then(|name| config.names.get(name));
            for (pool, share) in name.map(|name| shares(state, name)).unwrap_or_default() {
                let pool = Some(pool);
                let has_series = self.counts.len() < SERIES_MAX || self.counts.contains_key(&pool);
                *self.counts.entry(pool.filter(|_| has_series)).or_default() += answers * share;
            }
        }
    }

    pub(super) fn counts(&self) -> Vec<(String, u64)> {
        let label =
            |pool: &Option<PoolId>| pool.as_ref().map(PoolId::to_string).unwrap_or_default();
        self.counts.iter().map(|(pool, count)| (label(pool), count.round() as u64)).collect()
    }
}

/// Returns the current shares of a name's pools, for a client that matches no `sources`.
fn shares(state: &State, name: &SteeredName) -> Vec<(PoolId, f64)> {
    let is_main =
        |group: &Group<'_>| !name.pools.is_empty() && group.pools(state).any(|id| *id == name.pool);
    let outlook =
        Group::all_of(name, false).find(is_main).and_then(|group| Outlook::for_group(state, group));
    let Some(outlook) = outlook else { return vec![(name.pool.clone(), 1.0)] };
    let answers = outlook.answers(&outlook.ranks(&SampleClient::default()));
    let endpoints = answers.first().into_iter().flat_map(|answer| answer.endpoints_in_pools());
    endpoints.map(|(pool, _, share)| (pool.id.clone(), share)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, traffic_file};
    use gslb_data_path::demand::ClientPrefix;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn answers_follow_the_shares_of_pools_in_a_bounded_number_of_series() {
        let mut file = TrafficFile::extending(traffic_file());
        for number in 0..=SERIES_MAX {
            file.pool(format!("p{number}"));
            file.endpoint(format!("e{number}"), "fra").address("192.0.2.99");
            file.name(format!("n{number}.g.example"), format!("p{number}"));
        }
        file.raw("[[names]]\nname = \"both.g.example\"\npools = [{ pool = \"p0\", weight = 3 }, { pool = \"p1\", weight = 1 }]\n");
        let (state, mut answers) = (declared(&file.finish()), PoolAnswers::default());
        let sample = |name: String| SampledQuery {
            name: Steered::key_of(name.parse::<DnsName>().unwrap().wire()),
            client: ClientPrefix::from_address([192, 0, 2, 1].into()),
            qtype: 1,
            region: 0,
            source: ClientPrefix::from_address([192, 0, 2, 53].into()),
        };
        answers.add(&state, 400, &[sample("both.g.example".to_owned())]);
        assert_eq!(answers.counts(), [("p0".to_owned(), 300), ("p1".to_owned(), 100)]);

        let all =
            Vec::from_iter((0..=SERIES_MAX).map(|number| sample(format!("n{number}.g.example"))));
        answers.add(&state, 2 * all.len() as u64, &all);
        assert_eq!(
            (answers.counts().len(), &answers.counts()[0]),
            (SERIES_MAX + 1, &(String::new(), 2))
        );
    }
}
