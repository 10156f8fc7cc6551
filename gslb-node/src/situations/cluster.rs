//! The product's part of a situation: the real detectors, state, leader's rules and decision.

use super::situation::{CONTINENTS, Kind, Situation};
use super::world::{Answers, World};
use crate::capacity::balancers::ProbeResult;
use crate::capacity::leader::errors::pools::Shedder;
use crate::probe::parse_config;
use crate::probe::simulated::{NODES, Probers};
use geo::Place;
use gslb_data_path::compile::names_by_group;
use gslb_data_path::outlook::{MoveWatch, Outlook};
use gslb_state::command::{PassTime, PutConfig};
use gslb_state::{Command, Generation, NodeRecord, ShedErrors, State};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The age that the leader's copy of the probe results can reach.
const POLL_INTERVAL_S: u64 = 2;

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

    /// Probes and decides for one second, and returns the answers.
    pub(super) fn advance(&mut self, world: &mut World<'_>, second: u64) -> Answers {
        self.state.time_ms = second * 1_000;
        if self.state.next_expiry().is_some_and(|at_ms| at_ms <= second * 1_000) {
            self.commit(Command::PassTime(PassTime {}));
        }
        for cause in self.situation.causes.iter().filter(|it| it.kind == Kind::Restart) {
            let age_s = second.wrapping_sub(cause.during_s.start);
            if cause.during_s.contains(&second) && age_s.is_multiple_of(30) {
                self.probers.restart((age_s / 30) as usize, &self.state, second);
                (self.shedder, self.move_watch) = Default::default();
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

    fn shed_errors(&mut self, second: u64) {
        let rates =
            self.probers.loads(second).filter_map(|(.., load)| load.latest_errors?.permille);
        if self.shedder.is_idle(&self.state, Some(rates.max().unwrap_or(0))) {
            return;
        }
        let probes =
            self.probers.loads(second).map(|(node, endpoint, monitor, load)| ProbeResult {
                node: node as u64,
                endpoint: endpoint.clone(),
                monitor: monitor.id.clone(),
                is_down: false,
                servers_up: None,
                load: Some(load),
            });
        self.shedder.follow(&self.state);
        let now = self.start + Duration::from_secs(second);
        let steps = self.shedder.adjust(&self.state, &Vec::from_iter(probes), now);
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
