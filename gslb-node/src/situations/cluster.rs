//! The product's part of a situation: the real detectors, state, leader's rules and decision.

use super::situation::{CONTINENTS, Cause, Kind, Situation};
use super::world::{Answers, World};
use crate::capacity::balancers::ProbeResult;
use crate::capacity::leader::errors::pools::Shedder;
use crate::probe::parse_config;
use crate::probe::simulated::{NODES, Probers};
use geo::Place;
use gslb_data_path::compile::names_by_group;
use gslb_data_path::outlook::{MoveWatch, Outlook};
use gslb_model::RegionId;
use gslb_state::command::{ClearOverride, PassTime, PutConfig, SetOverride, SetWeight};
use gslb_state::drill::StartDrill;
use gslb_state::{
    Command, Generation, NodeRecord, OverrideKind, OverrideTarget, ShedErrors, State,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The age that the leader's copy of the probe results can reach.
pub(super) const POLL_INTERVAL_S: u64 = 2;
const DRILL_RAMP_MS: u64 = 30_000;

pub(super) struct Cluster<'s> {
    situation: &'s Situation,
    start: Instant,
    state: State,
    probers: Probers,
    shedder: Shedder,
    move_watch: MoveWatch,
    /// The answers, and the log index of their state.
    answers: (Answers, u64),
}

impl<'s> Cluster<'s> {
    pub(super) fn new(situation: &'s Situation, is_auto: bool) -> Self {
        let node = |id| {
            (id, NodeRecord { name: format!("n{id}"), raft: String::new(), api: String::new() })
        };
        let nodes = Arc::new((1..=NODES as u64).map(node).collect());
        let empty = State { generation: Generation::NEWEST, nodes, ..State::default() };
        let config = parse_config(&situation.traffic_file(is_auto));
        let state = empty.dry_run(Command::PutConfig(PutConfig::new(config))).unwrap();
        let (start, (shedder, move_watch, answers)) = (Instant::now(), Default::default());
        let probers = Probers::new(&state, start.into_std());
        Self { situation, start, state, probers, shedder, move_watch, answers }
    }

    /// Returns the number of log entries so far.
    pub(super) fn writes(&self) -> u64 {
        self.state.index
    }

    pub(super) fn state(&self) -> &State {
        &self.state
    }

    /// Probes and decides for one second, and returns the answers.
    pub(super) fn advance(&mut self, world: &mut World<'_>, second: u64) -> Answers {
        self.state.time_ms = second * 1_000;
        if self.state.next_expiry().is_some_and(|at_ms| at_ms <= second * 1_000) {
            self.commit(Command::PassTime(PassTime {}));
        }
        let situation = self.situation;
        for cause in &situation.causes {
            if let Some(node) = cause.restarted_node(second) {
                self.probers.restart(node, &self.state, second);
                (self.shedder, self.move_watch) = Default::default();
            }
            if let Some(command) = self.operators_command(cause, second) {
                self.commit(command);
            }
        }
        self.probers.advance(&mut self.state, world, second);
        if second.is_multiple_of(POLL_INTERVAL_S) {
            self.shed_errors(second);
        }
        if (self.answers.1 != self.state.index || second.is_multiple_of(20))
            && let Some(moves) =
                self.move_watch.decide(&Arc::new(self.state.clone()), second * 1_000)
        {
            self.commit(Command::UndoMoves(moves));
        }
        if self.answers.1 != self.state.index {
            self.answers = (self.decide(), self.state.index);
        }
        self.answers.0
    }

    fn commit(&mut self, command: Command) {
        self.state = self.state.dry_run(command).unwrap();
    }

    /// Returns the command that starts or ends planned work in this second.
    fn operators_command(&self, cause: &Cause, second: u64) -> Option<Command> {
        let is_start = second == cause.during_s.start;
        if !is_start && second != cause.during_s.end {
            return None;
        }

        let region: RegionId = format!("r{}", cause.region).parse().unwrap();
        let target = OverrideTarget::Region(region.clone());
        let reason = "planned work".to_owned();
        match cause.kind {
            Kind::Drain if is_start => {
                let kind = OverrideKind::Drain;
                Some(Command::SetOverride(SetOverride { target, kind, reason, for_ms: None }))
            }
            Kind::Drain => Some(Command::ClearOverride(ClearOverride { target, reason })),
            Kind::Drill if is_start => Some(Command::StartDrill(StartDrill {
                region,
                pool: None,
                for_ms: (cause.during_s.end - cause.during_s.start) * 1_000,
                ramp_ms: DRILL_RAMP_MS,
                abort_if: None,
                reason,
                due: None,
                app: None,
            })),
            Kind::LowerWeight => {
                let lowered = (self.situation.weight(cause.region) as f64 * cause.size) as u16;
                Some(Command::SetWeight(SetWeight::new(region, is_start.then_some(lowered))))
            }
            _ => None,
        }
    }

    /// Returns the latest counters that each node has read from each load balancer. Nodes are counted from 0.
    pub(super) fn balancer_probes(&self, second: u64) -> Vec<ProbeResult> {
        let probes =
            self.probers.loads(second).map(|(node, endpoint, monitor, load)| ProbeResult {
                node: node as u64,
                endpoint: endpoint.clone(),
                monitor: monitor.id.clone(),
                is_down: false,
                servers_up: None,
                load: Some(load),
            });
        probes.collect()
    }

    fn shed_errors(&mut self, second: u64) {
        let rates =
            self.probers.loads(second).filter_map(|(.., load)| load.latest_errors?.permille);
        if self.shedder.is_idle(&self.state, Some(rates.max().unwrap_or(0))) {
            return;
        }
        let probes = self.balancer_probes(second);
        self.shedder.follow(&self.state);
        let now = self.start + Duration::from_secs(second);
        let steps = self.shedder.adjust(&self.state, &probes, now);
        if !steps.is_empty() {
            self.commit(Command::ShedErrors(ShedErrors { steps }));
        }
    }

    fn decide(&self) -> Answers {
        let (state, config) = (&self.state, &self.state.config);
        let (group, names) = names_by_group(config).pop_first().unwrap();
        let outlook = Outlook::for_group(state, group).unwrap();
        let is_short = state.unsettled(&config.pools["web"]).is_some();
        let ttl_s = if is_short { 10 } else { names[0].ttl.into() };
        let mut answers = Answers { ttl_s, ..Answers::default() };
        for (shares, continent) in answers.shares.iter_mut().zip(CONTINENTS) {
            let place = Place { continent: continent.parse().ok(), ..Place::default() };
            for (region, share) in outlook.shares(&outlook.ranks(&place)).iter() {
                shares[region.as_str()[1..].parse::<usize>().unwrap()] = *share;
            }
        }
        answers
    }

    /// Describes the problems that the cluster has found.
    pub(super) fn findings(&self) -> String {
        let (state, pool) = (&self.state, &self.state.config.pools["web"]);
        let regions = pool.endpoints.iter().map(|it| match state.degraded(pool, it) {
            _ if !state.health.is_up(&it.id) => "down".to_owned(),
            Some(degraded) => degraded.cause.to_string(),
            None => format!("keeps {} %", state.kept_share(&pool.id, &it.region) / 10),
        });
        let undone = state.undone_moves.values().filter(|it| !it.is_over).map(ToString::to_string);
        Vec::from_iter(regions.chain(undone)).join("; ")
    }
}
