//! Records whether the external host names that clients get as a CNAME still exist.
//!
//! ```text
//! not listed --(most members find the name)--> exists <--> deleted: its endpoints without a monitor are down
//! ```
//!
//! A name that the members have never found is not listed, because only the clients' resolvers may be able to see it.

use crate::command::change::{Change, Sender};
use crate::schedule::Trigger;
use crate::{Generation, Reply, State};
use gslb_model::{DnsName, Endpoint, EndpointId, Pool};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Existence {
    Exists,
    /// The name has existed, and most members have since received NXDOMAIN.
    Deleted,
}

pub type CnameTargets = BTreeMap<DnsName, Existence>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutCnameTargets {
    /// The changes by host name. `None` if the name is no longer watched.
    pub targets: BTreeMap<DnsName, Option<Existence>>,
}

impl Change for PutCnameTargets {
    fn summary(&self, _: Generation) -> String {
        format!("the existence of {} CNAME target(s)", self.targets.len())
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let down_before = state.endpoints_with_deleted_hosts();
        let targets = Arc::make_mut(&mut state.cname_targets);
        for (name, existence) in &self.targets {
            match existence {
                Some(existence) => targets.insert(name.clone(), *existence),
                None => targets.remove(name),
            };
        }

        let down_after = state.endpoints_with_deleted_hosts();
        let mut pools = BTreeSet::new();
        for id in down_before.symmetric_difference(&down_after) {
            pools.extend(state.config.endpoint(id).map(|(pool, _)| pool.id.clone()));
        }
        if !pools.is_empty() {
            state.add_outer_pools(&mut pools);
            state.settle_ids(Trigger::HealthCommitted, &pools);
            state.settle_ids(Trigger::FailuresKnown, &pools);
        }
        Ok(None)
    }
}

impl State {
    /// Returns the external host name that the alias of an endpoint leads to, if there is one.
    pub fn external_target(&self, endpoint: &Endpoint) -> Option<DnsName> {
        self.foreign_name(self.alias_of(endpoint)?)
    }

    /// Returns whether an endpoint has no monitor, and its host name no longer exists.
    pub fn has_deleted_host(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        if self.cname_targets.is_empty() || pool.is_monitored(endpoint) {
            return false;
        }
        let Some(name) = self.external_target(endpoint) else { return false };
        self.cname_targets.get(&name) == Some(&Existence::Deleted)
    }

    /// Returns the endpoints for which [`Self::has_deleted_host`] is true.
    pub fn endpoints_with_deleted_hosts(&self) -> BTreeSet<EndpointId> {
        if !self.cname_targets.values().any(|existence| *existence == Existence::Deleted) {
            return BTreeSet::new();
        }
        let endpoints = self.config.endpoints();
        let down = endpoints.filter(|(pool, endpoint)| self.has_deleted_host(pool, endpoint));
        down.map(|(_, endpoint)| endpoint.id.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::{Bench, endpoint, set_override};
    use crate::feed::Serving;
    use crate::{Command, EndpointState, OverrideKind, StateSource};
    use gslb_test_traffic::TrafficFile;

    const UP: (EndpointState, StateSource) = (EndpointState::Up, StateSource::NoMonitor);
    const DOWN: (EndpointState, StateSource) = (EndpointState::Sick, StateSource::DeletedHost);

    /// Returns a cluster in which the endpoint `f` and the monitored endpoint `probed` have the same host name.
    fn bench(resume: &str) -> Bench {
        let mut file = TrafficFile::default();
        file.zone("a.example")
            .records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
        file.region("fra");
        file.region("iad");
        file.monitor("m", "tcp").port(80);
        file.pool("web");
        file.endpoint("f", "fra").alias("fra.example.net");
        file.endpoint("i", "iad").alias("iad.example.net");
        file.pool("checked").monitor("m");
        file.endpoint("probed", "fra").alias("fra.example.net");
        file.policy("first");
        file.filter("failover").strings("order", ["fra", "iad"]).string("resume", resume);
        file.name("www.a.example", "web").policy("first");
        Bench::new(Generation::NEWEST, 1, &file.finish())
    }

    fn record(existence: Option<Existence>) -> Command {
        let targets = [("fra.example.net".parse().unwrap(), existence)].into();
        Command::PutCnameTargets(PutCnameTargets { targets })
    }

    #[test]
    fn deleted_host_takes_down_only_endpoints_without_a_monitor() {
        let mut bench = bench("auto");
        let probed = bench.state_of("probed");
        for (existence, expected) in [
            (Some(Existence::Exists), UP),
            (Some(Existence::Deleted), DOWN),
            (Some(Existence::Exists), UP),
            (Some(Existence::Deleted), DOWN),
            (None, UP),
        ] {
            bench.done(record(existence));
            assert_eq!([bench.state_of("f"), bench.state_of("i")], [expected, UP]);
            assert_eq!(bench.state_of("probed"), probed);
        }
    }

    #[test]
    fn deleted_host_survives_a_snapshot_and_reaches_observers() {
        let mut bench = bench("auto");
        bench.done(record(Some(Existence::Deleted)));
        let down = BTreeSet::from(["f".parse::<EndpointId>().unwrap()]);

        let restarted = State::decode(&bench.state.encode()).unwrap();
        assert_eq!(restarted.endpoints_with_deleted_hosts(), down);
        assert_eq!(Serving::from_state(&bench.state).state().endpoints_with_deleted_hosts(), down);
    }

    #[test]
    fn force_up_overrules_a_deleted_host() {
        let mut bench = bench("auto");
        bench.done(record(Some(Existence::Deleted)));
        bench.done(set_override(endpoint("f"), OverrideKind::ForceUp, None));
        assert_eq!(bench.state_of("f"), (EndpointState::Up, StateSource::OwnOverride));
    }

    #[test]
    fn deleted_host_is_a_failure_for_manual_failback() {
        let mut bench = bench("manual");
        bench.done(record(Some(Existence::Deleted)));
        bench.done(record(Some(Existence::Exists)));
        assert!(bench.state.awaits_failback(&"web".parse().unwrap(), &"fra".parse().unwrap()));
        assert!(bench.state.is_up_to_date());
    }

    #[test]
    fn command_waits_for_the_upgrade() {
        assert!(record(None).generation() > Generation::TWENTIETH);
    }
}
