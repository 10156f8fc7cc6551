//! Counts needless moves in an ordinary week. Three sites probe apps in two regions, with the real verdicts and state.
//!
//! The inputs are assumed, so the counts rank settings but are no forecast: HTTPS, heavy tails, daily cycles, a daily
//! stall, short path losses, lossy probers, and deployments that make a tenth of the apps 2 to 5 times slower.
//! `GSLB_TEST_SEEDS=0..500` simulates 1,000 endpoints.

use super::failure::{Evidence, Failure};
use super::observation::{Observation, Passed};
use super::path_watch::PathWatch;
use super::simulated::{Dice, surroundings, vote};
use super::verdict::Verdict;
use gslb_data_path::outlook::MoveWatch;
use gslb_state::Continent;
use gslb_state::command::{PassTime, PutConfig};
use gslb_state::sites::PathState;
use gslb_state::{Command, Generation, NodeRecord, State, VoteCause};
use gslb_tools::random::{Random, seeds};
use std::collections::BTreeMap;
use std::f64::consts::TAU;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

const DAY: f64 = 86_400.0;
const CONTINENTS: [Continent; 3] = [Continent::Europe, Continent::NorthAmerica, Continent::Asia];
const RTT: [[f64; 3]; 2] = [[0.001, 0.09, 0.16], [0.09, 0.001, 0.23]];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    Noise,
    Deployment,
    LossyProber,
    PathLoss,
    Stall,
    /// Any cause that moves only the clients of one continent. Their node is assumed to reach other apps.
    OneContinent,
}

struct Event {
    cause: Cause,
    during: Range<f64>,
    region: usize,
    site: Option<usize>,
    size: f64,
}

impl Dice {
    /// Returns the times of a week's events, packed into one day.
    fn times(&mut self, per_week: f64) -> Vec<f64> {
        let next = |at: &f64| {
            Some(at - self.unit().ln() * (DAY - 3_600.0) / per_week).filter(|at| *at < DAY)
        };
        std::iter::successors(Some(3_600.0), next).skip(1).collect()
    }
}

struct App {
    dice: Dice,
    work: f64,
    sigma: f64,
    daily: f64,
    errors: f64,
    events: Vec<Event>,
}

impl App {
    fn ordinary(seed: u64) -> Self {
        let (mut dice, mut events) = (Dice(Random::new(seed)), Vec::new());
        for region in 0..2 {
            for at in dice.times(7.0) {
                let (during, size) = (at..at + 3.0 * dice.log_normal(1.0), dice.between(0.2, 2.0));
                events.push(Event { cause: Cause::Stall, during, region, site: None, size });
            }
            for site in [1 - region, 2].map(Some) {
                for at in dice.times(0.5) {
                    let during = at..at + 5.0 * dice.log_normal(1.0);
                    events.push(Event { cause: Cause::PathLoss, during, region, site, size: 1.0 });
                }
            }
        }
        for site in [0, 1, 2].map(Some) {
            for at in dice.times(0.25) {
                events.extend([0, 1].map(|region| Event {
                    cause: Cause::LossyProber,
                    during: at..at + 600.0,
                    region,
                    site,
                    size: 0.3,
                }));
            }
        }
        let errors = if seed % 50 == 1 { 0.01 } else { dice.between(1e-5, 3e-3) };
        let (work, sigma, daily) = (dice.between(0.005, 0.3), 0.2 + dice.unit() / 2.0, dice.unit());
        Self { dice, work, sigma, daily, errors, events }
    }

    /// The second region follows the first after 20 minutes, or for a fifth of the apps never.
    fn deployed(seed: u64) -> Self {
        let mut app = Self::ordinary(seed);
        let (size, regions) =
            (2.0 + 3.0 * app.dice.unit(), if seed.is_multiple_of(50) { 1 } else { 2 });
        let event = |region| Event {
            cause: Cause::Deployment,
            during: DAY + 1_200.0 * region as f64..f64::MAX,
            region,
            site: None,
            size,
        };
        Self {
            work: app.dice.between(0.005, 0.15),
            events: (0..regions).map(event).collect(),
            ..app
        }
    }

    fn probe(&mut self, at: f64, region: usize, site: usize) -> Observation {
        let (dice, rtt) = (&mut self.dice, RTT[region][site]);
        let cycle = 0.5 + 0.5 * (TAU * (at / DAY - region as f64 / 4.0)).sin();
        let tail = if dice.unit() < 0.01 { 3.0 * dice.unit().powf(-1.0 / 1.5) } else { 1.0 };
        let mut took = self.work * dice.log_normal(self.sigma) * (1.0 + self.daily * cycle) * tail;
        let mut loss = if site == region { 0.0 } else { 0.002 };
        for it in self.events.iter().filter(|it| it.region == region && it.during.contains(&at)) {
            match it.cause {
                Cause::Deployment => took *= it.size,
                Cause::Stall => took += it.size,
                _ if it.site == Some(site) => loss += it.size,
                _ => {}
            }
        }
        for mut retry in [1.0, 0.2 + 2.0 * rtt, 0.2 + 2.0 * rtt] {
            took += rtt;
            while took < 6.0 && dice.unit() < loss {
                (took, retry) = (took + retry, retry * 2.0);
            }
        }
        let time = Duration::from_secs_f64(took.min(3.0));
        let evidence = match () {
            () if took >= 3.0 => Evidence::Silence,
            () if dice.unit() < self.errors => Evidence::Refusal,
            () => return Observation::passed(Passed::with_reason(""), time),
        };
        Observation::failed(Failure { reason: String::new(), evidence }, time)
    }

    /// Returns the causes of the needless moves since `left` was last updated.
    fn new_moves(&self, state: &State, at: f64, left: &mut [[bool; 2]; 2]) -> Vec<Cause> {
        let mut moves = Vec::new();
        for (region, was_left) in left.iter_mut().enumerate() {
            let [by_all, by_some] = is_left(state, region);
            let cause = self.cause(at, region);
            moves.extend(cause.filter(|_| by_all && !was_left[0]));
            // The end of a move of all clients does not count again.
            moves.extend(
                cause.filter(|_| !by_all && by_some && !was_left[1]).map(|_| Cause::OneContinent),
            );
            *was_left = [by_all, by_all || by_some];
        }
        moves
    }

    /// Returns the cause of a move, or `None` after a stall or path loss of 30 s, which is a real incident.
    fn cause(&self, at: f64, region: usize) -> Option<Cause> {
        let end =
            |it: &Event| it.during.end + if it.cause == Cause::LossyProber { 700.0 } else { 30.0 };
        let recent = self
            .events
            .iter()
            .filter(|it| it.region == region && (it.during.start..end(it)).contains(&at));
        let is_real =
            |it: &Event| it.cause >= Cause::PathLoss && it.during.end - it.during.start >= 30.0;
        (!recent.clone().any(is_real))
            .then(|| recent.map(|it| it.cause).max().unwrap_or(Cause::Noise))
    }
}

fn cluster(setting: &str) -> State {
    let file = format!(
        "regions = [{{ id = 'a' }}, {{ id = 'b' }}]\nmonitors = [{{ id = 'm', kind = 'http', {setting} }}]\n\
         pools = [{{ id = 'web', monitor = 'm', endpoints = [\
         {{ id = 'e0', region = 'a', address = '192.0.2.1' }}, {{ id = 'e1', region = 'b', address = '192.0.2.2' }}] }}]"
    );
    let config = gslb_model::document::read(&file, None, &|_| Err(String::new())).unwrap();
    let node =
        |id| (id, NodeRecord { name: format!("n{id}"), raft: String::new(), api: String::new() });
    let empty = State {
        generation: Generation::NEWEST,
        nodes: Arc::new((1..=3).map(node).collect()),
        continents: Arc::new((1..).zip(CONTINENTS).collect()),
        ..State::default()
    };
    empty.dry_run(Command::PutConfig(PutConfig::new(Arc::new(config)))).unwrap()
}

/// Returns whether all clients leave a region, and whether those of some continent do.
fn is_left(state: &State, region: usize) -> [bool; 2] {
    let pool = &state.config.pools["web"];
    let both @ [here, there] = [region, 1 - region].map(|at| &pool.endpoints[at]);
    let [own, other] = both.map(|it| {
        let cause = state.degraded(pool, it).map(|it| it.cause);
        (
            !state.health.is_up(&it.id),
            cause.map(|it| it.severity()),
            cause.is_some_and(|it| state.undone_move(&pool.id, it).is_some()),
        )
    });
    [
        own > other && !own.2,
        state.avoided_paths(&here.id).any(|(from, it)| match state.path(from, &there.id, None) {
            None => true,
            other => other == Some(PathState::Recovering) && it.state > PathState::Recovering,
        }),
    ]
}

/// Returns the causes of an app's needless moves during `counted`, and the number of probes.
fn simulate(mut app: App, setting: &str, counted: Range<f64>) -> (Vec<Cause>, usize) {
    let (mut state, start) = (cluster(setting), gslb_clock::now());
    let (monitor, pool) =
        (Arc::clone(&state.config.monitors["m"]), Arc::clone(&state.config.pools["web"]));
    let slots = [0.0, 3.3, 6.7, 1.5, 4.8, 8.2];
    let (mut due, mut began, mut verdicts) = (slots, slots, slots.map(|_| Verdict::new(start)));
    let (mut running, mut left, mut moves, mut probes) =
        (slots.map(|_| None), [[false; 2]; 2], Vec::new(), 0);
    let (mut paths, mut watch) = (slots.map(|_| None), MoveWatch::default());
    while let Some(n) =
        (0..6).min_by(|a, b| f64::total_cmp(&due[*a], &due[*b])).filter(|n| due[*n] < counted.end)
    {
        let (at, region, site) = (due[n], n / 3, n % 3);
        let Some(result) = running[n].take() else {
            let took = running[n].insert(app.probe(at, region, site)).took;
            (began[n], due[n], probes) = (at, at + took.as_secs_f64(), probes + 1);
            continue;
        };
        let (id, now) = (&pool.endpoints[region].id, start + Duration::from_secs_f64(at));
        let around =
            surroundings(&state, (&id.into(), &monitor, &verdicts[n]), &result, |it, _| {
                verdicts.get(usize::from(it.endpoint.as_str() == "e1") * 3 + site)
            });
        let (was_healthy, verdict) = (verdicts[n].is_healthy(), &mut verdicts[n]);
        let (path, was_down) = (&mut paths[n], verdict.phase().up() == Some(false));
        let before = path.as_ref().and_then(PathWatch::cause);
        if monitor.degrade.is_auto && (!result.ok || was_down) {
            let is_avoided = state.path(CONTINENTS[site], id, None) > Some(PathState::Doubtful);
            path.get_or_insert_with(|| PathWatch::new(verdict, &monitor, is_avoided)).record(
                &result,
                Some(start),
                Some(now),
            );
        }
        let after = path.as_ref().and_then(PathWatch::cause);
        let up = verdict
            .observe(&result, &monitor, around, now)
            .or((was_down && before != after).then_some(false));
        let if_up = verdict.degradation().map(VoteCause::from);
        let if_down = after.map(VoteCause::Down);
        let command = up.map(|up| vote(&state, site, id, up, if up { if_up } else { if_down }));
        path.take_if(|_| result.ok && verdict.phase().up() == Some(true));
        let earliest = began[n] + 3.3;
        due[n] = match verdict.needs_confirmation() || verdict.extra_pause(&monitor, now).is_some()
        {
            true => at.max(began[n] + 1.0),
            false => earliest + (slots[n] - earliest).rem_euclid(10.0),
        };
        if was_healthy && (!result.ok || verdict.has_new_symptom()) {
            for other in (region * 3..region * 3 + 3)
                .filter(|it| running[*it].is_none() && verdicts[*it].takes_hints())
            {
                due[other] = due[other].min((at + 0.08).max(began[other] + 1.0));
            }
        }
        state.time_ms = (at * 1e3) as u64;
        let is_due =
            state.undone_moves.values().any(|it| !it.is_over && it.until_ms <= state.time_ms);
        let Some(command) = command.or(is_due.then_some(Command::PassTime(PassTime {}))) else {
            continue;
        };
        state = state.dry_run(command).unwrap();
        if let Some(moves) = watch.decide(&Arc::new(state.clone()), state.time_ms) {
            state = state.dry_run(Command::UndoMoves(moves)).unwrap();
        }
        moves.extend(
            app.new_moves(&state, at, &mut left).into_iter().filter(|_| counted.contains(&at)),
        );
    }
    (moves, probes)
}

#[test]
fn learned_limit_moves_clients_at_most_half_as_often_as_a_fixed_one() {
    let [auto, fixed] = ["degrade = 'auto'", "max_response_time = '2s'"].map(|setting| {
        let (mut counts, mut probes) = (BTreeMap::<_, usize>::new(), 0);
        // The deployment of this app brings its response time close to the fixed limit.
        for seed in seeds(110..111) {
            let (mut moves, sent) = simulate(App::ordinary(seed), setting, 0.0..DAY);
            if seed.is_multiple_of(10) {
                moves.extend(simulate(App::deployed(seed), setting, DAY..3.0 * DAY).0);
            }
            // The noise of the one simulated day counts for seven.
            moves.into_iter().for_each(|it| {
                *counts.entry(it).or_default() += if it == Cause::Noise { 7 } else { 1 }
            });
            probes += sent;
        }
        eprintln!("{setting}: {counts:?}, {probes} probes");
        counts.remove(&Cause::OneContinent);
        (counts.into_values().sum::<usize>(), probes)
    });
    assert!(
        fixed.0 > 0 && auto.0 * 2 <= fixed.0 && auto.1 * 100 <= fixed.1 * 103,
        "{auto:?} {fixed:?}"
    );
}
