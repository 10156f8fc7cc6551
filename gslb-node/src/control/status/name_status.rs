//! Computes the state, answers and query rates of every steered name and pool.

use crate::control::warnings::fences;
use crate::dns::cluster_servfail::{ClusterFailure, ClusterServfail, describe_servfail};
use crate::health::active_sites::active_line;
use crate::health::move_metrics::shed_shares;
use crate::outcomes::conditions::answer_state;
use crate::outcomes::effect::Effect;
use crate::outcomes::names::Outcomes;
use gslb_api::Basis;
use gslb_api::{
    AnswerState, AnswerStatus, ClientOutcome, NameLine, NamePool, OutcomeCause, OutcomeState,
    PoolLine,
};
use gslb_data_path::compile::pool_shares;
use gslb_data_path::demand::{Cells, PossibleAnswers, QueryRates, RegionShares, possible_answers};
use gslb_data_path::wire::code::rcode;
use gslb_model::{DnsName, Pool, PoolEntry, PoolId, RegionId, SteeredName, Target};
use gslb_state::{
    CheckResult, Checks, EndpointState, ServedState, State, StateSource, shifted_groups,
};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Maximum number of answers that are listed for a name or pool.
const ANSWERS_LISTED_MAX: usize = 16;

pub(super) struct Inputs<'a> {
    pub(super) state: &'a ServedState,
    pub(super) checks: &'a Checks,
    pub(super) outcomes: &'a Outcomes,
    pub(super) uniform: &'a Cells,
    pub(super) measured: &'a Cells,
    pub(super) rates: &'a QueryRates,
    pub(super) measured_shares: &'a HashMap<&'a DnsName, RegionShares>,
    pub(super) servfail: &'a ClusterServfail,
}

pub(super) struct Statuses {
    pub(super) names: Vec<NameLine>,
    /// The pools, sorted by ID.
    pub(super) pools: Vec<PoolLine>,
}

/// The status of a pool while its names are added.
struct PoolSum {
    line: PoolLine,
    /// The state and problem that the pool's endpoints alone give to a name.
    base: (AnswerState, Option<String>),
    declared_regions: BTreeSet<RegionId>,
    regions: BTreeSet<RegionId>,
    targets: BTreeSet<Target>,
}

impl Inputs<'_> {
    /// Computes all statuses. `zone_failure` returns the reason if this node answers a whole zone with SERVFAIL.
    pub(super) fn statuses(
        &self,
        mut zone_failure: impl FnMut(&DnsName) -> Option<String>,
    ) -> Statuses {
        let config = &self.state.config;
        let shedding = shedding_pools(self.state);
        let sum = |pool: &Pool| self.pool_sum(pool, shedding.contains(&pool.id));
        let mut pools: BTreeMap<&PoolId, PoolSum> =
            config.pools.iter().map(|(id, pool)| (id, sum(pool))).collect();
        let observed: HashMap<(bool, &DnsName), &ClusterFailure> = (self.servfail.failures.iter())
            .map(|failure| ((failure.line.whole_zone, &failure.line.name), failure))
            .collect();
        let mut zone_failures = HashMap::new();
        let mut names: BTreeMap<&DnsName, NameLine> = BTreeMap::new();
        let fence_problems = fences::problems_by_name(self.state);
        for group in possible_answers(self.state, self.checks, self.uniform, self.measured) {
            // A standby that is switched off does not degrade the name.
            let used = group.pools.iter().filter(|(_, share)| *share > 0.0);
            let used = Vec::from_iter(used.filter_map(|(id, _)| pools.get(id)));
            let Some(worst) = used.iter().min_by_key(|sum| sum.base.0.rank()) else { continue };
            let (shared, mut is_served) = (worst.status_of(&group, &fence_problems), false);
            let declared = BTreeSet::from_iter(used.iter().flat_map(|sum| &sum.declared_regions));
            let unused = declared.into_iter().filter(|region| !group.regions.contains(*region));
            let unused_regions: Vec<String> = unused.map(ToString::to_string).collect();
            for steered in &group.names {
                let name = &steered.name;
                let mut status = with_outcome(shared.clone(), self.outcomes.of(name));
                let zone = config.zone_of(name).map_or(name, |zone| &zone.name);
                let seen = observed.get(&(true, zone)).or_else(|| observed.get(&(false, name)));
                match zone_failures.entry(zone).or_insert_with(|| zone_failure(zone)) {
                    Some(reason) => {
                        let problem = format!("zone {zone} answers {}", describe_servfail(reason));
                        status = servfail_status(problem, AnswerStatus::default());
                    }
                    None => match self.hidden_status(zone, name) {
                        Some(hidden) => status = hidden,
                        None => is_served = true,
                    },
                }
                if let Some(failure) = seen.filter(|_| status.state != AnswerState::Servfail) {
                    status = servfail_status(format!("clients get {}", failure.describe()), status);
                }
                status.queries = self.rates.name_rate(name);
                let rcodes = self.rates.by_rcode(name).into_iter();
                status.rcodes = rcodes.map(|(code, rate)| (rcode::name(code), rate)).collect();
                // The rates of a name do not distinguish its sources, so they count for its main pool's group.
                let is_main = group.pools.iter().any(|(id, _)| **id == steered.pool);
                for (id, share) in &group.pools {
                    if let Some(sum) = pools.get_mut(id) {
                        sum.add_name(
                            &status,
                            if is_main { *share } else { 0.0 },
                            group.pools.len() == 1,
                        );
                    }
                }
                let line = self.name_line(steered, &group, unused_regions.clone(), status);
                let merged = match names.remove(name) {
                    Some(other) if is_main => with_other_clients(line, other),
                    Some(other) => with_other_clients(other, line),
                    None => line,
                };
                names.insert(name, merged);
            }
            for (id, _) in group.pools.iter().filter(|_| is_served) {
                if let Some((sum, pool)) = pools.get_mut(id).zip(config.pools.get(*id)) {
                    sum.add_answers(&group, &self.state.with_addresses(pool));
                }
            }
        }
        let pools = pools.into_values().map(PoolSum::finish).collect();
        Statuses { names: names.into_values().collect(), pools }
    }

    fn name_line(
        &self,
        steered: &SteeredName,
        group: &PossibleAnswers<'_>,
        unused_regions: Vec<String>,
        status: AnswerStatus,
    ) -> NameLine {
        let measured = self.measured_shares.get(&steered.name);
        NameLine {
            name: steered.name.clone(),
            active: active_line(self.state, steered),
            pool: steered.pool.to_string(),
            app: self.state.apps.owners.names.get(&steered.name).cloned(),
            pools: self.name_pools(steered, group),
            policy: steered.policy.as_ref().map(ToString::to_string),
            zone: self.state.config.zone_of(&steered.name).map(|zone| zone.name.clone()),
            shares: match status.regions.is_empty() {
                true => RegionShares::new(),
                false => measured.unwrap_or(&group.uniform_shares).clone(),
            },
            shares_basis: Basis::of_prediction(measured.is_some()),
            unused_regions,
            status,
        }
    }

    fn name_pools(&self, name: &SteeredName, answers: &PossibleAnswers<'_>) -> Vec<NamePool> {
        let groups = name.groups();
        let measured =
            Some(&answers.measured_pools).filter(|it| groups.len() == 1 && !it.is_empty());
        let describe = |entry: &PoolEntry| {
            let shares = groups
                .iter()
                .flat_map(|it| it.entries.iter().zip(pool_shares(self.state, name, it)));
            let own = shares.filter(|(other, _)| **other == entry).map(|(_, share)| share);
            NamePool {
                pool: entry.pool.to_string(),
                weight: entry.weight,
                sources: entry.sources.iter().map(ToString::to_string).collect(),
                share: own.reduce(f64::min).unwrap_or_default(),
                current_share: measured.map(|it| it.get(&entry.pool).copied().unwrap_or_default()),
                can_shift: name.entry_of(&entry.pool) == Some(entry)
                    && !shifted_groups(name, &entry.pool).is_empty(),
            }
        };
        name.pools.iter().map(describe).collect()
    }

    /// Returns the status of a name that its secondary zone hides, or `None` if the name is steered.
    fn hidden_status(&self, apex: &DnsName, name: &DnsName) -> Option<AnswerStatus> {
        let zone = self.state.secondary_zones.get(apex)?.zone.as_ref()?;
        let problem = format!("not steered: hidden by {}", self.state.occluder_of(zone, name)?);
        let state = AnswerState::Degraded;
        let clients = Some(ClientOutcome::WELL);
        Some(AnswerStatus { state, problem: Some(problem), clients, ..AnswerStatus::default() })
    }

    fn pool_sum(&self, pool: &Pool, is_shedding: bool) -> PoolSum {
        let is_up = |endpoint: &&gslb_model::Endpoint| {
            self.state.endpoint_state(pool, endpoint).0 == EndpointState::Up
                && self.checks.result(pool, endpoint) != CheckResult::Failing
        };
        let (up, endpoints) = (pool.endpoints.iter().filter(is_up).count(), pool.endpoints.len());
        let causes = self.causes(pool) + if is_shedding { ", shedding traffic" } else { "" };
        let causes = match pool.expects_one().then(|| self.state.passing_as_leader(pool).len()) {
            Some(count @ (0 | 2..)) => format!("{causes}, {count} pass as the leader"),
            _ => causes,
        };
        let (state, problem) = match up == endpoints && causes.is_empty() {
            true => (AnswerState::Ok, None),
            false => {
                (AnswerState::Degraded, Some(format!("{up} of {endpoints} endpoints up{causes}")))
            }
        };
        let base = (state.clone(), problem.clone());
        let status = AnswerStatus { state, problem, ..AnswerStatus::default() };
        let line = PoolLine { pool: pool.id.to_string(), names: 0, up, endpoints, status };
        let declared_regions =
            pool.endpoints.iter().map(|endpoint| endpoint.region.clone()).collect();
        PoolSum { line, base, declared_regions, regions: BTreeSet::new(), targets: BTreeSet::new() }
    }

    /// Counts the endpoints that are degraded, or that an operator or a drill took out of service, as in `, 2 drained`.
    fn causes(&self, pool: &Pool) -> String {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for endpoint in &pool.endpoints {
            let label = match self.state.endpoint_state(pool, endpoint) {
                _ if self.state.degraded(pool, endpoint).is_some() => "degraded",
                (EndpointState::Up, StateSource::Probes)
                    if self.state.avoided_paths(&endpoint.id).next().is_some() =>
                {
                    "with a broken path"
                }
                (EndpointState::Up | EndpointState::Sick, _) => continue,
                (_, StateSource::Drill) => "in a drill",
                (EndpointState::Drained, _) => "drained",
                (EndpointState::ForcedDown, _) => "forced down",
            };
            *counts.entry(label).or_default() += 1;
        }
        let parts: Vec<_> =
            counts.iter().map(|(label, count)| format!(", {count} {label}")).collect();
        parts.concat()
    }
}

/// Returns the pools that shed traffic in some region, and the pools with aliases to their names.
fn shedding_pools(state: &State) -> BTreeSet<PoolId> {
    let mut pools = BTreeSet::from_iter(shed_shares(state).map(|(pool, ..)| pool.clone()));
    state.add_outer_pools(&mut pools);
    pools
}

/// Adds the answers that other clients of a name get to its line, and their state if that is worse.
fn with_other_clients(mut line: NameLine, other: NameLine) -> NameLine {
    line.status.more_answers += other.status.more_answers;
    for answer in other.status.answers {
        if line.status.answers.contains(&answer) {
            continue;
        }
        if line.status.answers.len() < ANSWERS_LISTED_MAX {
            line.status.answers.push(answer);
        } else {
            line.status.more_answers += 1;
        }
    }

    if other.status.state.rank() < line.status.state.rank() {
        (line.status.state, line.status.problem) = (other.status.state, other.status.problem);
    }
    line
}

fn servfail_status(problem: String, status: AnswerStatus) -> AnswerStatus {
    // A zone can fail as a whole, whatever the answers of its names would be.
    let of_zone = ClientOutcome {
        state: OutcomeState::Harmed,
        percent: 100.0,
        cause: Some(OutcomeCause::Servfail),
        ..ClientOutcome::WELL
    };
    AnswerStatus {
        state: AnswerState::Servfail,
        problem: Some(problem),
        clients: Some(of_zone),
        ..status
    }
}

/// Adds the outcome of a name to the status of its answers. The problem starts with what the answers do not show.
fn with_outcome(mut status: AnswerStatus, outcome: ClientOutcome) -> AnswerStatus {
    let mut parts = Vec::new();
    if outcome.is_harmed() && status.state.is_healthy() {
        parts.extend(outcome.describe());
    }
    parts.extend(outcome.warnings());
    if !parts.is_empty() {
        parts.extend(status.problem);
        status.problem = Some(parts.join("; "));
    }
    status.clients = Some(outcome);
    status
}

/// Returns a key that is greater for a worse outcome.
fn badness(outcome: Option<&ClientOutcome>) -> Option<(bool, bool, f64)> {
    outcome.map(|outcome| (outcome.is_harmed(), outcome.has_problem(), outcome.percent))
}

fn with_answers(
    status: AnswerStatus,
    regions: &BTreeSet<RegionId>,
    targets: &BTreeSet<Target>,
) -> AnswerStatus {
    AnswerStatus {
        regions: regions.iter().map(ToString::to_string).collect(),
        answers: targets.iter().take(ANSWERS_LISTED_MAX).map(ToString::to_string).collect(),
        more_answers: targets.len().saturating_sub(ANSWERS_LISTED_MAX),
        ..status
    }
}

impl PoolSum {
    /// Returns the status that the names of a group share, without queries.
    fn status_of(
        &self,
        group: &PossibleAnswers<'_>,
        fence_problems: &HashMap<DnsName, String>,
    ) -> AnswerStatus {
        let fenced = group.names.first().and_then(|first| fence_problems.get(&first.name));
        let cause = self.base.1.as_ref().map(|cause| {
            match group.names.iter().any(|it| it.pools.len() > 1) {
                true => format!("pool {} has {cause}", self.line.pool),
                false => cause.clone(),
            }
        });
        let answer = answer_state(group.worst);
        let (state, problem) = if answer.is_healthy() {
            (self.base.0.clone(), cause)
        } else {
            let gets = Effect::of_answer(&answer).describe();
            let cause = cause.map(|cause| format!(": {cause}")).unwrap_or_default();
            (answer, Some(format!("clients get {gets}{cause}")))
        };
        let problem = problem.map(|general| fenced.cloned().unwrap_or(general));
        let status = AnswerStatus { state, problem, ..AnswerStatus::default() };
        with_answers(status, &group.regions, &group.targets)
    }

    /// Adds a name of which the pool gets `share`. If the pool has peers, their problems are not the pool's.
    fn add_name(&mut self, name: &AnswerStatus, share: f64, is_alone: bool) {
        self.line.names += 1;
        let status = &mut self.line.status;
        if name.state.rank() < status.state.rank()
            && (is_alone || name.state != AnswerState::Degraded)
        {
            (status.state, status.problem) = (name.state.clone(), name.problem.clone());
        }
        if badness(name.clients.as_ref()) > badness(status.clients.as_ref()) {
            status.clients.clone_from(&name.clients);
            let has_problem = name.clients.as_ref().is_some_and(ClientOutcome::has_problem);
            if has_problem && status.state.is_healthy() {
                status.problem.clone_from(&name.problem);
            }
        }
        status.queries += name.queries * share;
        for (code, rate) in &name.rcodes {
            *status.rcodes.entry(code.clone()).or_default() += rate * share;
        }
    }

    /// Adds the answers of a group. If the group has several pools, adds only the endpoints of `pool`.
    fn add_answers(&mut self, group: &PossibleAnswers<'_>, pool: &Pool) {
        if group.pools.len() == 1 {
            self.regions.extend(group.regions.iter().cloned());
            self.targets.extend(group.targets.iter().cloned());
            return;
        }
        for endpoint in pool.endpoints.iter().filter(|it| group.targets.contains(&it.target)) {
            self.regions.insert(endpoint.region.clone());
            self.targets.insert(endpoint.target.clone());
        }
    }

    fn finish(self) -> PoolLine {
        let status = with_answers(self.line.status, &self.regions, &self.targets);
        PoolLine { status, ..self.line }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, traffic_file};
    use gslb_state::command::SetOverride;
    use gslb_state::{Command, Health, OverrideKind};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    fn statuses(down: &[&str], zone_failure: Option<&str>) -> Statuses {
        let probed = traffic_file().replace("id = \"web\"\n", "id = \"web\"\nmonitor = \"m\"\n");
        let mut file = TrafficFile::extending(probed);
        file.monitor("m", "icmp");
        file.name("api.g.example", "web");
        let mut state = declared(&file.finish());
        let failed = |id: &&str| (id.parse().unwrap(), Health::new(false, 1));
        Arc::make_mut(&mut state.health).agreed.extend(down.iter().map(failed));
        statuses_in(&state, zone_failure)
    }

    fn statuses_in(state: &State, zone_failure: Option<&str>) -> Statuses {
        let rates = [("www.g.example", 3.0), ("api.g.example", 2.0)];
        let inputs = Inputs {
            state: &ServedState::without_additions(state.clone()),
            checks: &Checks::from_state(state),
            outcomes: &Outcomes::default(),
            uniform: &Cells::uniform(state),
            measured: &Cells::default(),
            rates: &rates
                .into_iter()
                .map(|(name, rate)| (name.parse().unwrap(), 1, rate))
                .collect(),
            measured_shares: &HashMap::new(),
            servfail: &ClusterServfail::default(),
        };
        inputs.statuses(|_| zone_failure.map(str::to_owned))
    }

    #[test]
    fn name_reports_its_fence_and_its_unused_regions() {
        let mut file = TrafficFile::extending(
            traffic_file().replace("id = \"web\"\n", "id = \"web\"\nmonitor = \"m\"\n"),
        );
        file.monitor("m", "icmp");
        file.policy("eu").string("all_down", "servfail");
        file.filter("fence").value("rules", r#"[{ country = "DE", regions = ["fra"] }]"#);
        file.name("pay.g.example", "web").policy("eu");
        let mut state = declared(&file.finish());
        let down = Health::new(false, 1);
        Arc::make_mut(&mut state.health).agreed.insert("web-fra-1".parse().unwrap(), down);
        let names = statuses_in(&state, None).names;
        let pay = names.iter().find(|line| line.policy.as_deref() == Some("eu")).unwrap();
        let problem = "fenced clients of policy eu in country DE get SERVFAIL: no region in their fence is up (fra)";
        assert_eq!(pay.status.problem.as_deref(), Some(problem));
        assert_eq!(pay.unused_regions, ["fra"]);
    }

    #[test]
    fn pool_combines_the_states_answers_and_rates_of_its_names() {
        let all = ["web-fra-1", "web-iad-1"];
        for (down, zone_failure, state, regions) in [
            (&all[..0], None, AnswerState::Ok, "fra iad"),
            (&all[..1], None, AnswerState::Degraded, "iad"),
            (&all[..], None, AnswerState::Failing, "fra iad"),
            (&all[..0], Some("expired"), AnswerState::Servfail, ""),
        ] {
            let Statuses { names, pools } = statuses(down, zone_failure);
            assert!(names.len() == 2 && names.iter().all(|name| name.status.state == state));
            let PoolLine { names, up, status, .. } = &pools[0];
            assert_eq!((*names, *up, status.queries), (2, 2 - down.len(), 5.0));
            assert_eq!((&status.state, status.regions.join(" ")), (&state, regions.to_owned()));
            assert_eq!(status.problem.is_none(), state == AnswerState::Ok);
        }
    }

    #[test]
    fn drained_endpoints_are_distinguished_from_failed_ones() {
        let state = declared(&traffic_file());
        let drain = SetOverride {
            target: state.override_target("fra").unwrap(),
            kind: OverrideKind::Drain,
            reason: "CHG-1".into(),
            for_ms: Some(60_000),
        };
        let state = state.dry_run_as("ann", Command::SetOverride(drain)).unwrap();
        let Statuses { names, pools } = statuses_in(&state, None);
        for status in [&names[0].status, &pools[0].status] {
            assert_eq!(status.problem.as_deref(), Some("1 of 2 endpoints up, 1 drained"));
        }
        let failed = statuses(&["web-fra-1"], None);
        assert_eq!(failed.pools[0].status.problem.as_deref(), Some("1 of 2 endpoints up"));
    }

    #[test]
    fn name_that_sheds_traffic_is_degraded() {
        let mut state = declared(&traffic_file());
        Arc::make_mut(&mut state.load_shedding).insert("fra".parse().unwrap(), 700);
        let status = statuses_in(&state, None).names.remove(0).status;
        let problem = "2 of 2 endpoints up, shedding traffic".to_owned();
        assert_eq!((status.state, status.problem), (AnswerState::Degraded, Some(problem)));
    }

    #[test]
    fn number_of_listed_answers_is_limited() {
        for more in [0, 1] {
            let address = |n: usize| Target::Address([192, 0, 2, n as u8].into());
            let targets = (0..ANSWERS_LISTED_MAX + more).map(address).collect();
            let status = with_answers(AnswerStatus::default(), &BTreeSet::new(), &targets);
            assert_eq!((status.answers.len(), status.more_answers), (ANSWERS_LISTED_MAX, more));
        }
    }

    #[test]
    fn alias_to_a_name_on_its_fallback_is_not_failing() {
        let mut file = TrafficFile::extending(traffic_file());
        file.monitor("m", "icmp");
        file.pool("inner").monitor("m");
        file.endpoint("server", "fra").address("192.0.2.8");
        file.pool("outer").value("flatten", true);
        file.endpoint("alias", "fra").alias("inner.g.example");
        file.policy("sorry").string("all_down", "fallback").strings("fallback", ["192.0.2.9"]);
        file.name("inner.g.example", "inner").policy("sorry");
        file.name("outer.g.example", "outer");
        let put = gslb_state::command::PutConfig::new(declared(&file.finish()).config);
        let empty = State { generation: gslb_state::Generation::NEWEST, ..State::default() };
        let mut state = empty.dry_run(Command::PutConfig(put)).unwrap();
        Arc::make_mut(&mut state.health)
            .agreed
            .insert("server".parse().unwrap(), Health::new(false, 1));
        let outer = statuses_in(&state, None)
            .names
            .into_iter()
            .find(|it| it.pool == "outer")
            .unwrap()
            .status;
        assert_eq!(
            (outer.state, outer.answers),
            (AnswerState::Fallback, vec!["192.0.2.9".to_owned()])
        );
    }
}
