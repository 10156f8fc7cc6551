//! Chooses the logs of the newest generation. A replay must be short, so most candidates are kept only up to their last new effect.

use super::log::Log;
use super::random_commands::choose;
use super::recorder::{Effect, Recorder};
use super::scripts::Script;
use super::small_services;
use gslb_state::{Envelope, Generation};
use gslb_tools::random::{Random, one_in};
use gslb_tools::tree;
use std::collections::{BTreeMap, BTreeSet};

/// The number of small services, and the number of random events for each.
const SERVICES: u64 = 320;
const SERVICE_EVENTS: usize = 60;

/// The number of random events after each script.
const EVENTS: usize = 6;

/// The number of other entries that are tried after an entry with a new effect.
const BRANCHES: usize = 100;

struct Selection {
    random: Random,
    seen: BTreeSet<Effect>,
    logs: Vec<Log>,
}

pub(super) fn record(scripts: &[Script]) -> Vec<Log> {
    let number = u64::from(Generation::NEWEST.number());
    let mut selection =
        Selection { random: Random::new(number), seen: BTreeSet::new(), logs: Vec::new() };
    for seed in SERVICES * number..SERVICES * (number + 1) {
        selection.add_service(seed);
    }

    let mut by_feature = BTreeMap::<_, BTreeMap<_, _>>::new();
    for script in scripts {
        let distinct = script.entries.values().map(|it| ((it.proposal.summary(), &it.actor), it));
        by_feature.entry(script.feature()).or_default().extend(distinct);
    }
    for script in scripts {
        selection
            .add_script(script, &Vec::from_iter(by_feature[script.feature()].values().copied()));
    }
    let missing = missing_commands(&selection.seen);
    assert!(missing.is_empty(), "send these commands through `Bench` in a unit test: {missing:?}");
    selection.logs
}

impl Selection {
    fn add_service(&mut self, seed: u64) {
        let script = small_services::script(seed);
        let first =
            if one_in(&mut self.random, 8) { Generation::FLOOR } else { Generation::NEWEST };
        let mut recorder = Recorder::new(&script, first);
        script.entries.iter().for_each(|(index, it)| _ = recorder.apply(*index, it.clone()));
        let versions = Vec::from_iter(script.entries.values().rev().take(2));
        for _ in 0..2 {
            (0..SERVICE_EVENTS / 2).for_each(|_| recorder.draw(&mut self.random, &versions));
            recorder.upgrade();
        }
        self.is_new(&mut recorder);
        self.logs.push(recorder.log());
    }

    /// Plays a script, and continues it in several ways. `related` has the entries of all scripts of its feature.
    fn add_script(&mut self, script: &Script, related: &[&Envelope]) {
        for first in [Generation::NEWEST, Generation::FLOOR] {
            let mut recorder = Recorder::new(script, first);
            let mut kept = None;
            for (index, envelope) in &script.entries {
                recorder.apply(*index, envelope.clone());
                if self.is_new(&mut recorder) {
                    kept = Some(recorder.log());
                    if first == Generation::NEWEST {
                        self.branch(&recorder, envelope, related);
                    }
                }
            }
            recorder.upgrade();
            // An upgrade also stores the data that the previous generation held only in memory.
            if self.is_new(&mut recorder) || kept.is_some() || first == Generation::NEWEST {
                kept = Some(recorder.log());
            }
            for _ in 0..kept.as_ref().map_or(0, |_| EVENTS) {
                recorder.draw(&mut self.random, related);
                if self.is_new(&mut recorder) {
                    kept = Some(recorder.log());
                }
            }
            self.logs.extend(kept);
        }
    }

    /// Tries the last entry of a log again, and then other entries, and keeps those with a new effect.
    fn branch(&mut self, start: &Recorder, last: &Envelope, related: &[&Envelope]) {
        let mut kept = None;
        for attempt in 0..BRANCHES.min(2 * related.len()) {
            let mut next = kept.as_ref().unwrap_or(start).clone();
            match attempt {
                0 => next.repeat(last, 0),
                _ if attempt % 4 == 0 => next.draw(&mut self.random, related),
                _ => next.repeat(choose(&mut self.random, related).unwrap(), 0),
            }
            if self.is_new(&mut next) {
                kept = Some(next);
            }
        }
        self.logs.extend(kept.map(|it| it.log()));
    }

    /// Returns whether the entries since the last call had a new effect.
    fn is_new(&mut self, recorder: &mut Recorder) -> bool {
        let known = self.seen.len();
        self.seen.extend(recorder.effects.drain(..));
        self.seen.len() > known
    }
}

/// Returns the commands that no log applies in the newest generation.
fn missing_commands(seen: &BTreeSet<Effect>) -> Vec<String> {
    let table = tree::root().join("gslb-consensus/state/src/command/table.rs");
    let missing = |line: &str| {
        let (numbers, name) = line.trim().split_once('(')?.0.split_once(" = ")?;
        let kind = numbers.split(' ').next()?.parse().ok()?;
        let is_missing =
            seen.iter().all(|it| (it.generation, it.kind) != (Generation::NEWEST, kind));
        is_missing.then(|| name.to_owned())
    };
    std::fs::read_to_string(table).unwrap().lines().filter_map(missing).collect()
}
