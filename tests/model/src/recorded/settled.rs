//! Checks that no command of the newest format generation leaves derived state out of date.

use super::recorder::Recorder;
use super::small_services;
use gslb_state::{Command, Generation, State};
use gslb_tools::random::{Random, seeds};

const EVENTS: usize = 60;
/// Each of these seeds reaches a trigger that fewer than one in a hundred logs need.
const RARE_SEEDS: [u64; 12] =
    [585, 586, 1349, 1357, 1415, 1527, 1580, 1617, 1803, 1937, 2008, 4120];

fn assert_settled(state: &State, command: &Command) {
    let outdated = state.outdated_sections();
    assert!(outdated.is_empty(), "`{}` leaves {outdated:?} out of date", command.summary());
}

#[test]
fn every_command_settles_the_derived_state() {
    for seed in seeds(0..100).chain(RARE_SEEDS) {
        eprintln!("GSLB_TEST_SEEDS={seed}..{}", seed + 1);
        let script = small_services::script(seed);
        let mut recorder = Recorder::new(&script, Generation::NEWEST);
        recorder.check = assert_settled;
        for (index, envelope) in &script.entries {
            recorder.apply(*index, envelope.clone());
        }

        // The last two entries apply the two versions of the service.
        let versions = Vec::from_iter(script.entries.values().rev().take(2));
        let mut random = Random::new(seed);
        for _ in 0..EVENTS {
            recorder.draw(&mut random, &versions);
        }
    }
}
