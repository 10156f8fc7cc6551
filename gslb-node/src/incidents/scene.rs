//! A state with many apps in three sites, whose endpoints the tests can fail.

use super::grouping::{Incident, group};
use crate::capacity::balancers::ProbeResult;
use crate::control::live::test_node::declared;
use crate::outcomes::Evidence;
use crate::outcomes::advice::Advisor;
use crate::outcomes::balancers::{BalancerRate, BalancerRates};
use crate::outcomes::destinations::Destinations;
use crate::outcomes::rate::RequestRate;
use crate::outcomes::requests::Requests;
use gslb_api::{BalancerLoad, LatestErrors};
use gslb_state::command::SetOverride;
use gslb_state::health::Vote;
use gslb_state::{Checks, Command, Generation, Health, OverrideKind, ServedState, State};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

pub(crate) const SITES: [&str; 3] = ["fra", "iad", "sin"];

/// 20 December 2026, 00:00 UTC.
pub(crate) const START_MS: u64 = 1_797_724_800_000;

/// Returns the probe of an idle load balancer, of whose last requests `permille` failed.
pub(crate) fn last_errors(endpoint: &str, permille: u16) -> ProbeResult {
    let latest =
        LatestErrors { permille: Some(permille), is_idle: true, ..LatestErrors::default() };
    ProbeResult {
        node: 1,
        endpoint: endpoint.parse().unwrap(),
        monitor: "m".parse().unwrap(),
        is_down: false,
        servers_up: None,
        load: Some(BalancerLoad { latest_errors: Some(latest), ..BalancerLoad::default() }),
    }
}

/// Returns a reading of load balancers. Each has its endpoint, and its requests and errors per second.
pub(crate) fn steady_rates(
    balancers: &[(impl AsRef<str>, f64, f64)],
    read_ms: u64,
) -> BalancerRates {
    let mut rates = BalancerRates::new();
    for &(ref endpoint, per_second, failed_per_second) in balancers {
        let rate =
            RequestRate { per_second, failed_per_second, counted: (per_second * 30.0) as u64 };
        let has_errors = failed_per_second > 0.0;
        let last_error_ms = has_errors.then_some(read_ms);
        let reading = BalancerRate { rate, read_ms, last_error_ms, has_errors };
        rates.insert(endpoint.as_ref().parse().unwrap(), reading);
    }
    rates
}

pub(crate) struct Scene(pub(crate) State);

impl Scene {
    /// Declares the apps `a0`, `a1` and so on, each with a pool and a name of its own name.
    pub(crate) fn new(apps: usize) -> Self {
        Self::with_file(apps, TrafficFile::default())
    }

    /// Like [`Self::new`], but adds the app `db`, whose servers have elected `db-fra` as their leader.
    pub(crate) fn with_election(apps: usize) -> Self {
        let mut file = TrafficFile::default();
        file.pool("db").monitor("m").string("expect", "one");
        for (at, site) in SITES.into_iter().enumerate() {
            file.endpoint(format!("db-{site}"), site).address(format!("198.19.{at}.1"));
        }
        file.name("db.g.example", "db");
        let mut scene = Self::with_file(apps, file);
        scene.0.assume_leaders(None);
        scene
    }

    /// Adds the apps to the declarations in `file`.
    pub(crate) fn with_file(apps: usize, mut file: TrafficFile) -> Self {
        file.zone("g.example").records("@ 60 SOA a b 1 2 3 4 5\n@ 60 NS x.invalid.");
        SITES.into_iter().for_each(|site| _ = file.region(site));
        file.monitor("m", "icmp");
        file.policy("first");
        file.filter("failover").strings("order", SITES);
        for app in 0..apps {
            file.pool(format!("a{app}")).monitor("m");
            for (at, site) in SITES.into_iter().enumerate() {
                file.endpoint(format!("a{app}-{site}"), site).address(format!("198.18.{at}.{app}"));
            }
            file.name(format!("a{app}.g.example"), format!("a{app}")).policy("first");
        }
        let mut state = State { time_ms: START_MS, index: 1, ..declared(&file.finish()) };
        let owners = Arc::make_mut(&mut Arc::make_mut(&mut state.apps).owners);
        for name in state.config.names.values() {
            let app: gslb_model::AppId = name.pool.as_str().parse().unwrap();
            owners.pools.insert(name.pool.clone(), app.clone());
            owners.names.insert(name.name.clone(), app);
        }
        Self(state)
    }

    /// Finishes the upgrade, so that aliases lead to the steered names that they point to.
    pub(crate) fn with_nested_names(mut self) -> Self {
        self.0.generation = Generation::NEWEST;
        Self(self.0.with_hosts_of(&self.0.config))
    }

    pub(crate) fn fail(&mut self, apps: impl IntoIterator<Item = usize>, site: &str) {
        self.set(apps, site, false);
    }

    /// Lets a second pass, and then sets the health of the apps' endpoints at a site.
    pub(crate) fn set(&mut self, apps: impl IntoIterator<Item = usize>, site: &str, up: bool) {
        (self.0.time_ms, self.0.index) = (self.0.time_ms + 1_000, self.0.index + 1);
        let (since_ms, health) = (self.0.time_ms, Arc::make_mut(&mut self.0.health));
        for app in apps {
            let id: gslb_model::EndpointId = format!("a{app}-{site}").parse().unwrap();
            let reason = "HTTP 503".to_owned();
            let vote = Vote {
                up,
                since_ms,
                reason,
                is_confirmed: false,
                is_old: false,
                degraded: None,
                has_reply: false,
            };
            health.votes.insert(id.clone(), [(1, vote)].into_iter().collect());
            health.agreed.insert(id, Health::new(up, since_ms));
        }
    }

    pub(crate) fn degrade(&mut self, app: usize, site: &str, cause: gslb_state::Degradation) {
        SITES.into_iter().for_each(|site| self.set([app], site, true));
        let degraded = Some(gslb_state::Degraded { cause, since_ms: self.0.time_ms });
        let health = Health { degraded, ..Health::new(true, START_MS) };
        Arc::make_mut(&mut self.0.health)
            .agreed
            .insert(format!("a{app}-{site}").parse().unwrap(), health);
    }

    pub(crate) fn drain(&mut self, target: &str) {
        self.set_override(target, OverrideKind::Drain);
    }

    pub(crate) fn set_override(&mut self, target: &str, kind: OverrideKind) {
        self.0.time_ms += 1_000;
        let (target, reason) = (self.0.override_target(target).unwrap(), "CHG-1".into());
        let set = SetOverride { target, kind, reason, for_ms: None };
        self.0 = self.0.dry_run_as("ann", Command::SetOverride(set)).unwrap();
    }

    /// Lets the pool `a0` keep only `kept` per mille of its traffic at a site, because of errors.
    pub(crate) fn shed(&mut self, site: &str, kept: u16) {
        let share =
            gslb_state::ErrorShare { kept, errors_per_mille: 400, since_ms: self.0.time_ms };
        let key = ("a0".parse().unwrap(), site.parse().unwrap());
        Arc::make_mut(&mut self.0.error_shares).insert(key, share);
    }

    /// Lets 30 s pass, in which the pool `a0` fails the given number of its 100 requests per second at each site.
    pub(crate) fn fail_requests(&mut self, errors: &[(&str, f64)]) -> Requests {
        let balancers: Vec<_> =
            errors.iter().map(|&(site, failed)| (format!("a0-{site}"), 100.0, failed)).collect();
        let first = self.measure(&Requests::default(), &steady_rates(&balancers, self.0.time_ms));
        self.0.time_ms += 30_000;
        self.measure(&first, &steady_rates(&balancers, self.0.time_ms))
    }

    pub(crate) fn measure(&self, before: &Requests, rates: &BalancerRates) -> Requests {
        before.next(&self.0, rates, &mut Destinations::default(), self.0.time_ms)
    }

    pub(crate) fn advise<T>(
        &self,
        requests: &Requests,
        probes: &[ProbeResult],
        work: impl FnOnce(&Advisor<'_>) -> T,
    ) -> T {
        let state = &ServedState::without_additions(self.0.clone());
        let checks = &Checks::from_state(state);
        let evidence = Evidence { state, checks, requests, now_ms: state.time_ms };
        work(&Advisor::new(evidence, probes))
    }

    pub(crate) fn incidents(&self) -> Vec<Incident> {
        self.incidents_with(&Requests::default())
    }

    pub(crate) fn incidents_with(&self, requests: &Requests) -> Vec<Incident> {
        let state = &ServedState::without_additions(self.0.clone());
        let checks = &Checks::from_state(state);
        let evidence = Evidence { state, checks, requests, now_ms: state.time_ms };
        group(evidence, &evidence.troubled_conditions(), &|_| true, &[])
    }

    pub(crate) fn texts(&self) -> Vec<String> {
        self.incidents().iter().map(|incident| incident.line().text).collect()
    }
}
