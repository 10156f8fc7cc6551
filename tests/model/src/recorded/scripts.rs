//! Collects the commands that other tests send. They reach rules that random commands alone would rarely reach.

use crate::promises::plan::{Event, Plan};
use crate::promises::world::World;
use crate::promises::{
    self, FIRST_DATABASE_SEED, FIRST_EDIT_SEED, FIRST_PATH_SEED, FIRST_SLOW_SEED, notation,
};
use gslb_state::{Envelope, State};
use gslb_tools::tree;
use std::collections::BTreeMap;
use std::path::Path;

/// Property tests and the tests of limits send far more, or far larger, commands than the logs have room for.
const ENTRIES_PER_TEST_MAX: usize = 100;
const ENTRY_BYTES_MAX: usize = 6_000;

/// The number of generated plans of each kind.
const PLANS: u64 = 10;

#[derive(Clone, Default)]
pub(super) struct Script {
    pub(super) name: String,
    pub(super) start: State,
    /// The entries by log index.
    pub(super) entries: BTreeMap<u64, Envelope>,
}

impl Script {
    /// Returns the top module of a unit test, or the name of a plan.
    pub(super) fn feature(&self) -> &str {
        self.name.split("::").next().unwrap()
    }
}

/// Returns all scripts. The directory `collected` has the commands of the state's unit tests.
pub(super) fn all(collected: &Path) -> Vec<Script> {
    let files = tree::files(collected.to_str().unwrap(), "");
    let mut scripts = Vec::from_iter(files.iter().flat_map(|path| of_unit_test(path)));
    for path in tree::files("tests/model/examples", ".txt") {
        for (line, plan) in notation::read(&std::fs::read_to_string(&path).unwrap()).unwrap() {
            scripts.push(of_plan(format!("{}:{line}", file_name(&path)), plan));
        }
    }
    for first in [0, FIRST_DATABASE_SEED, FIRST_SLOW_SEED, FIRST_PATH_SEED, FIRST_EDIT_SEED] {
        let of_seed = |seed| of_plan(format!("seed {seed}"), promises::start(seed).1);
        scripts.extend((first..first + PLANS).map(of_seed));
    }
    scripts
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap().to_string_lossy().into_owned()
}

/// Splits the commands of a test wherever it continues with another state.
fn of_unit_test(path: &Path) -> Vec<Script> {
    type Collected<'b> = (Option<&'b [u8]>, u64, &'b [u8]);
    let bytes = std::fs::read(path).unwrap();
    let (mut rest, mut scripts) = (bytes.as_slice(), Vec::new());
    let mut script = Script { name: file_name(path), ..Script::default() };
    for _ in 0..ENTRIES_PER_TEST_MAX {
        let Ok(((start, index, entry), next)) = postcard::take_from_bytes::<Collected<'_>>(rest)
        else {
            break;
        };
        rest = next;
        let goes_back = script.entries.range(index..).next().is_some();
        let start = start.and_then(|bytes| State::decode(bytes).ok());
        let start =
            start.filter(|it| index == 1 || goes_back || it.history != script.start.history);
        if goes_back || start.is_some() {
            scripts.push(script.clone());
            script.entries.retain(|known, _| *known < index && start.is_none());
        }
        script.start = start.unwrap_or(script.start);
        if entry.len() <= ENTRY_BYTES_MAX && index > script.start.index {
            script.entries.insert(index, Envelope::decode(entry).unwrap());
        }
    }
    scripts.push(script);
    scripts.retain(|it| !it.entries.is_empty());
    scripts
}

fn of_plan(name: String, plan: Plan) -> Script {
    let mut world = World::new(&Plan { is_ranked: false, ..plan.clone() }).unwrap();
    for event in &plan.events {
        match event {
            Event::Expect(_) | Event::TakeOver => {}
            Event::Briefly(event) => _ = world.start(event),
            _ => world.play(event),
        }
    }
    let log = world.nodes.fixture.log.iter().map(|it| Envelope::clone(it));
    // The first entry is a configuration that the plan replaces.
    Script { name, start: State::default(), entries: (1..).zip(log).skip(1).collect() }
}
