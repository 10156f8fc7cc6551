//! Judges the names of pools with `expect = "one"`. Only the leader passes their check, so a failure of another server
//! is no finding.

use super::judge::{Observed, Service};
use super::names::{Dependent, Source};
use gslb_data_path::outlook::{Outlook, SampleClient};
use gslb_model::{Endpoint, EndpointId, Pool, Target};
use gslb_state::State;
use std::collections::BTreeSet;

/// The working servers that the clients of some names get before a change.
#[derive(Default)]
pub(super) struct Served {
    ids: BTreeSet<EndpointId>,
    targets: BTreeSet<Target>,
}

impl Served {
    /// Finds the servers of the names in the state `before`, which must include the failures that a brake holds back.
    pub(super) fn new(before: &State, dependent: &Dependent) -> Self {
        let mut served = Self::default();
        if matches!(dependent.old, Source::Fixed(_)) {
            for name in &dependent.names {
                let Some(zone) = before.config.zone_of(name) else { continue };
                served.targets.extend(zone.addresses_of(name).into_iter().map(Target::Address));
            }
        }

        // The whole policy applies here, because a failover gives clients only its first working region.
        let Some(group) = dependent.old.group() else { return served };
        let Some(outlook) = Outlook::for_group(before, group) else { return served };
        for client in SampleClient::by_fence(&outlook) {
            let ranks = outlook.ranks(&client);
            for answer in outlook.answers(&ranks) {
                for (_, endpoint, _) in answer.endpoints_in_pools() {
                    served.add_if_working(before, &endpoint.id);
                }
            }
        }
        served
    }

    fn add_if_working(&mut self, before: &State, id: &EndpointId) {
        let Some((pool, endpoint)) = before.config.endpoint(id) else { return };
        if before.health.is_up(id) && (!pool.expects_one() || before.election(endpoint).passes()) {
            self.ids.insert(id.clone());
            self.targets.insert(endpoint.target.clone());
        }
    }

    /// Returns the endpoints of a pool after the change that continue one of these servers.
    pub(super) fn in_pool<'p>(&self, pool: &'p Pool) -> Vec<&'p Endpoint> {
        let is_served = |endpoint: &&Endpoint| {
            self.ids.contains(&endpoint.id) || self.targets.contains(&endpoint.target)
        };
        pool.endpoints.iter().filter(is_served).collect()
    }
}

impl Source {
    /// Returns the pool, if it has `expect = "one"`.
    pub(super) fn electing_pool<'s>(&self, state: &'s State) -> Option<&'s Pool> {
        let Self::Steered { pool, .. } = self else { return None };
        let pool = state.config.pools.get(pool)?;
        pool.expects_one().then_some(&**pool)
    }
}

impl Observed {
    fn has_result(&self, endpoint: &Endpoint, service: Service) -> bool {
        self.endpoints.get(&endpoint.id) == Some(&service)
    }

    /// Rates the answers of a pool with `expect = "one"`. `state` must include these results.
    pub(super) fn rate_election(&self, state: &State, pool: &Pool) -> Service {
        if !state.passing_as_leader(pool).is_empty() {
            Service::Working
        } else if pool.endpoints.iter().any(|new| self.has_result(new, Service::Unknown)) {
            Service::Unknown
        } else {
            Service::Failing
        }
    }

    /// Returns whether the new check of a pool rejects all servers that clients get today.
    pub(super) fn rejects(&self, served: &Served, pool: &Pool) -> bool {
        // Vault's standbys reply with HTTP 429, which is no result. Another server's pass shows that they do not lead.
        let has_pass = pool.endpoints.iter().any(|new| self.has_result(new, Service::Working));
        let is_rejected = |endpoint: &&Endpoint| {
            self.has_result(endpoint, Service::Failing)
                || (has_pass && self.has_result(endpoint, Service::Unknown))
        };
        let endpoints = served.in_pool(pool);
        !endpoints.is_empty() && endpoints.iter().all(is_rejected)
    }
}
