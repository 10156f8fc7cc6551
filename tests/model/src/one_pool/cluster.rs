//! The replicated state of a scenario. Each random change updates the scenario, and applies the matching command.

use super::file::{self, POOL, endpoint_id, host_name, region_id};
use super::scenario::{Draw, Policy, Scenario, endpoint_weight, host_addresses};
use crate::states::{Fixture, config, fillers};
use gslb_state::addresses::AddressReport;
use gslb_state::command::{ClearOverride, PutConfig, ReportProbes, SetOverride, SetWeight};
use gslb_state::health::PutServerShares;
use gslb_state::hosts::PutHosts;
use gslb_state::{
    Command, Degradation, Generation, OverrideKind, OverrideTarget, Proposal, Report, State,
};
use gslb_tools::random::{Random, one_in, pick};
use std::collections::BTreeSet;
use std::sync::Arc;

const REASON: &str = "test";

pub(super) struct Cluster {
    pub scenario: Scenario,
    /// A description of each change so far.
    pub changes: Vec<String>,
    fixture: Fixture,
    reports: u64,
}

impl Cluster {
    /// Creates a new cluster of one node, without the scenario's configuration.
    pub(super) fn new(scenario: Scenario) -> Self {
        let mut fixture = Fixture::new(1);
        fixture.state.generation = Generation::NEWEST;
        Self { scenario, changes: Vec::new(), fixture, reports: 0 }
    }

    pub(super) fn state(&self) -> &State {
        &self.fixture.state
    }

    /// Applies the traffic file, resolves the host names, and reports the first verdicts.
    pub(super) fn configure(&mut self) {
        self.apply_file();
        for index in 0..self.scenario.endpoints.len() {
            self.resolve(index);
            self.report(index);
        }
    }

    pub(super) fn change(&mut self, random: &mut Random) {
        let region = random.below(self.scenario.regions.len());
        let endpoint = random.below(self.scenario.endpoints.len());
        let change = match random.below(23) {
            0..=2 => self.turn_dial(random, region),
            3 => self.toggle_region_drain(region),
            4 => self.toggle_endpoint_drain(endpoint),
            5 | 6 => self.toggle_health(endpoint),
            7 | 8 => self.set_health(Some(region), false),
            9 | 10 => self.change_servers(random, endpoint),
            11..=13 => self.change_addresses(random),
            14 => self.set_health(None, false),
            15 => self.set_health(None, true),
            16..=18 => self.toggle_degraded(|at, _| at == endpoint),
            19 | 20 => self.toggle_degraded(|_, own| own == region),
            _ => self.edit_file(random, endpoint),
        };
        self.changes.push(change);
    }

    fn turn_dial(&mut self, random: &mut Random, region: usize) -> String {
        // Runtime weights for the pool alone and for all pools are tried on different regions, so they never overlap.
        let pool = (region % 2 == 1).then(|| POOL.parse().unwrap());
        let is_set = self.scenario.regions[region].runtime_weight.is_some();
        // The weights of pools and rules are rounded after a dial scales them (docs/limits.md), which distorts the
        // share of a very low dial.
        let has_rule = matches!(self.scenario.policy.draw, Draw::WeightedFor(..));
        let low = if self.scenario.has_pool_weights || has_rule { 15 } else { 1 };
        let weight = (!is_set || one_in(random, 2)).then(|| pick(random, &[0, low, 15, 60, 200]));
        self.scenario.regions[region].runtime_weight = weight;
        self.force(Command::SetWeight(SetWeight {
            region: region_id(region).parse().unwrap(),
            pool,
            weight,
            reason: REASON.to_owned(),
            dial: true,
            limit: None,
            app: None,
            earlier: Vec::new(),
        }));
        format!("runtime weight of r{region}: {weight:?}")
    }

    fn toggle_region_drain(&mut self, index: usize) -> String {
        let region = &mut self.scenario.regions[index];
        region.is_drained ^= true;
        let is_drained = region.is_drained;
        self.drain(OverrideTarget::Region(region_id(index).parse().unwrap()), is_drained)
    }

    fn toggle_endpoint_drain(&mut self, index: usize) -> String {
        let endpoint = &mut self.scenario.endpoints[index];
        endpoint.is_drained ^= true;
        let is_drained = endpoint.is_drained;
        self.drain(OverrideTarget::Endpoint(endpoint_id(index).parse().unwrap()), is_drained)
    }

    fn drain(&mut self, target: OverrideTarget, is_drained: bool) -> String {
        let description = format!("{target} drained: {is_drained}");
        let (kind, reason) = (OverrideKind::Drain, REASON.to_owned());
        self.force(match is_drained {
            true => Command::SetOverride(SetOverride { target, kind, reason, for_ms: None }),
            false => Command::ClearOverride(ClearOverride { target, reason }),
        });
        description
    }

    fn toggle_health(&mut self, index: usize) -> String {
        self.scenario.endpoints[index].is_healthy ^= true;
        self.report(index);
        format!("e{index} healthy: {}", self.scenario.endpoints[index].is_healthy)
    }

    /// Toggles the degradation of the endpoints that `is_chosen` selects by their index and region.
    fn toggle_degraded(&mut self, is_chosen: impl Fn(usize, usize) -> bool) -> String {
        let all = 0..self.scenario.endpoints.len();
        let chosen =
            Vec::from_iter(all.filter(|at| is_chosen(*at, self.scenario.endpoints[*at].region)));
        for index in &chosen {
            self.scenario.endpoints[*index].is_degraded ^= true;
            self.report(*index);
        }
        format!("degradation of the endpoints {chosen:?} toggled")
    }

    /// Sets the health of all endpoints of a region, or with `None` of the whole pool.
    fn set_health(&mut self, region: Option<usize>, is_healthy: bool) -> String {
        for index in 0..self.scenario.endpoints.len() {
            let endpoint = &mut self.scenario.endpoints[index];
            if region.is_none_or(|region| region == endpoint.region) {
                endpoint.is_healthy = is_healthy;
                self.report(index);
            }
        }
        format!("all endpoints of region {region:?} healthy: {is_healthy}")
    }

    fn change_servers(&mut self, random: &mut Random, index: usize) -> String {
        let percent = pick(random, &[10, 33, 75]);
        self.scenario.endpoints[index].servers = percent;
        let shares = [(endpoint_id(index).parse().unwrap(), Some(percent))].into();
        self.fixture.apply_ok(Command::PutServerShares(PutServerShares { shares }));
        format!("{percent} % of the servers of e{index} are up")
    }

    /// Gives a host name other addresses, or lets some of its addresses fail.
    fn change_addresses(&mut self, random: &mut Random) -> String {
        let endpoints = &mut self.scenario.endpoints;
        let hosts: Vec<usize> =
            (0..endpoints.len()).filter(|at| endpoints[*at].is_host_name).collect();
        if hosts.is_empty() {
            return "nothing".to_owned();
        }
        let index = pick(random, &hosts);
        let endpoint = &mut endpoints[index];
        if one_in(random, 3) {
            endpoint.addresses = host_addresses(random, index);
        }
        let live = pick(random, &endpoint.addresses);
        let others = endpoint.addresses.iter().copied().filter(|address| *address != live);
        endpoint.dead = others.filter(|_| one_in(random, 2)).collect();
        let description =
            format!("e{index} has {:?}, dead {:?}", endpoint.addresses, endpoint.dead);
        self.resolve(index);
        self.report(index);
        description
    }

    fn edit_file(&mut self, random: &mut Random, index: usize) -> String {
        let scenario = &mut self.scenario;
        let description = match random.below(4) {
            0 => {
                scenario.policy =
                    Policy::generate(random, scenario.regions.len(), scenario.is_apex);
                "new policy".to_owned()
            }
            1 => {
                scenario.endpoints[index].weight = endpoint_weight(random);
                format!("new weight of e{index}")
            }
            2 => {
                scenario.partial_weight ^= true;
                format!("partial_weight: {}", scenario.partial_weight)
            }
            _ => {
                scenario.is_signed ^= true;
                format!("signed: {}", scenario.is_signed)
            }
        };
        self.apply_file();
        description
    }

    fn apply_file(&mut self) {
        let fillers = if self.scenario.is_ranked { fillers() } else { String::new() };
        let config = Arc::new(config(&(file::text(&self.scenario) + &fillers)));
        self.fixture.apply_ok(Command::PutConfig(PutConfig::new(config)));
    }

    /// Applies an operator's command, even if it leaves the pool without a region.
    fn force(&mut self, command: Command) {
        let override_safety = Some(REASON.to_owned());
        self.fixture.apply_ok(Proposal { override_safety, ..Proposal::from(command) });
    }

    fn resolve(&mut self, index: usize) {
        let endpoint = &self.scenario.endpoints[index];
        if endpoint.is_host_name {
            let host = (host_name(index).parse().unwrap(), Some(endpoint.addresses.clone()));
            self.fixture.apply_ok(Command::PutHosts(PutHosts { hosts: [host].into() }));
        }
    }

    /// Reports the verdicts on an endpoint, and on each address behind its host name.
    fn report(&mut self, index: usize) {
        let endpoint = &self.scenario.endpoints[index];

        let probed = endpoint.addresses.iter().filter(|_| endpoint.is_host_name);
        let addresses = probed.map(|address| AddressReport {
            degraded: endpoint.is_degraded.then_some(Degradation::FailedProbes.into()),
            endpoint: endpoint_id(index).parse().unwrap(),
            address: *address,
            up: endpoint.is_healthy && !endpoint.dead.contains(address),
            reason: REASON.to_owned(),
        });
        self.reports += 1;
        let changes =
            vec![(endpoint_id(index).parse().unwrap(), endpoint.is_healthy, REASON.to_owned())];
        let report = Report { node: 1, incarnation: 1, seq: self.reports, changes };
        let mut report =
            ReportProbes::new(self.state(), report, BTreeSet::new(), addresses.collect());
        if endpoint.is_degraded {
            report
                .degraded
                .insert(endpoint_id(index).parse().unwrap(), Degradation::FailedProbes.into());
        }
        self.fixture.apply_ok(Command::ReportProbes(report));
    }
}
