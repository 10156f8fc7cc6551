//! Finds the load balancers with failing requests that a change sends more clients to.
//!
//! The comparison is by endpoint, because the return of one load balancer does not change the share of its region.

use crate::capacity::balancers::KnownErrors;
use crate::control::status::affected_names::format_names;
use crate::outcomes::conditions::{pools_of, with_only};
use crate::outcomes::names::to_percent;
use crate::outcomes::rate::RequestRate;
use gslb_api::percent;
use gslb_data_path::demand::{EndpointShares, endpoint_shares};
use gslb_model::{DnsName, EndpointId};
use gslb_state::ServedState;
use std::collections::{BTreeMap, BTreeSet};

/// Smallest growth of a share that is not a rounding error.
const GROWTH_MIN: f64 = 1e-4;

/// The load balancers whose latest requests have failed often enough to harm clients, worst first.
pub(super) struct FailingBalancers(Vec<FailingBalancer>);

struct FailingBalancer {
    endpoint: EndpointId,
    failed_ratio: f64,
    is_idle: bool,
}

impl FailingBalancers {
    pub(super) fn new(known: KnownErrors) -> Self {
        let mut failing = Vec::new();
        for ((endpoint, _), errors) in known {
            let counted = errors.window.requests;
            let failed_ratio = errors.window.errors as f64 / counted.max(1) as f64;
            let rate = RequestRate { per_second: 1.0, failed_per_second: failed_ratio, counted };
            if rate.fails_clearly() {
                failing.push(FailingBalancer { endpoint, failed_ratio, is_idle: errors.is_idle });
            }
        }
        failing.sort_by(|a, b| b.failed_ratio.total_cmp(&a.failed_ratio));

        // Several monitors can read the same endpoint.
        let mut seen = BTreeSet::new();
        failing.retain(|balancer| seen.insert(balancer.endpoint.clone()));
        Self(failing)
    }

    /// Describes each load balancer that gets a larger share of some name's clients in `after` than in `before`.
    pub(super) fn describe_gains(&self, before: &ServedState, after: &ServedState) -> Vec<String> {
        if self.0.is_empty() {
            return Vec::new();
        }
        let [old_shares, new_shares] = [before, after].map(|state| self.shares(state));

        let mut gains = Vec::new();
        for FailingBalancer { endpoint: id, failed_ratio, is_idle } in &self.0 {
            let Some((_, old)) = before.config.endpoint(id) else { continue };
            let Some((_, new)) = after.config.endpoint(id) else { continue };
            let Some(shares) = new_shares.get(id) else { continue };
            let names = grown_names(old_shares.get(id), shares);
            // The counters do not describe a new address.
            if names.is_empty() || old.target != new.target {
                continue;
            }

            let rate = percent(to_percent(*failed_ratio));
            let requests = if *is_idle || !old_shares.contains_key(id) {
                format!("the last known rate of failed requests is {rate}")
            } else {
                format!("{rate} of the requests fail")
            };
            let (names, region) = (format_names(&names), &new.region);
            gains.push(format!("clients of {names} get {id} in {region}, where {requests}"));
        }
        gains
    }

    /// Computes the shares for only those names that can reach a failing load balancer.
    fn shares(&self, state: &ServedState) -> EndpointShares {
        let config = &state.config;
        let endpoints = self.0.iter().filter_map(|balancer| config.endpoint(&balancer.endpoint));
        let mut pools: BTreeSet<_> = endpoints.map(|(pool, _)| pool.id.clone()).collect();
        state.add_outer_pools(&mut pools);

        let names = config.names.values();
        let users = names.filter(|name| pools_of(config, name).any(|pool| pools.contains(pool)));
        endpoint_shares(&with_only(state, users.map(|name| &name.name)))
    }
}

/// Returns the names whose share of one endpoint has grown.
fn grown_names<'n>(
    before: Option<&BTreeMap<DnsName, f64>>,
    after: &'n BTreeMap<DnsName, f64>,
) -> Vec<&'n DnsName> {
    let mut names = Vec::new();
    for (name, share) in after {
        let earlier = before.and_then(|shares| shares.get(name)).copied().unwrap_or(0.0);
        if *share > earlier + GROWTH_MIN {
            names.push(name);
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{as_served, declared, set_weight, traffic_file};
    use gslb_api::{LatestErrors, RequestTotals};
    use gslb_state::{Generation, State};

    /// Returns the warnings for a change of the weight of `fra`, if `errors` of 1,000 requests to `endpoint` failed.
    fn gains(weights: [u16; 2], endpoint: &str, errors: u64, is_idle: bool) -> Vec<String> {
        let window = RequestTotals { requests: 1_000, errors, ..RequestTotals::default() };
        let latest = LatestErrors { window, is_idle, ..LatestErrors::default() };
        let balancer = (endpoint.parse().unwrap(), "lb".parse().unwrap());

        let state = State { generation: Generation::NEWEST, ..declared(&traffic_file()) };
        let [before, after] =
            weights.map(|weight| as_served(&state.dry_run(set_weight("fra", weight)).unwrap()));
        FailingBalancers::new([(balancer, latest)].into()).describe_gains(&before, &after)
    }

    #[test]
    fn only_a_failing_load_balancer_that_gains_clients_is_reported() {
        let expected =
            "clients of www.g.example get web-fra-1 in fra, where 30 % of the requests fail";
        assert_eq!(gains([50, 100], "web-fra-1", 300, false), [expected]);
        assert_eq!(gains([100, 50], "web-iad-1", 300, false).len(), 1);

        assert!(gains([100, 50], "web-fra-1", 300, false).is_empty());
        assert!(gains([50, 50], "web-fra-1", 300, false).is_empty());
        assert!(gains([50, 100], "web-fra-1", 50, false).is_empty());
    }

    #[test]
    fn rate_without_clients_or_requests_is_called_the_last_known_one() {
        let expected = "clients of www.g.example get web-fra-1 in fra, where the last known rate of failed requests \
                        is 30 %";
        assert_eq!(gains([0, 100], "web-fra-1", 300, false), [expected]);
        assert_eq!(gains([50, 100], "web-fra-1", 300, true), [expected]);
    }
}
