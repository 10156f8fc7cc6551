//! Checks that changes to a configuration are validated correctly, and can be undone and restored.

use crate::configs::config;
use crate::tape::tape;
use gslb_model::{Config, check};
use gslb_state::command::PutConfig;
use gslb_state::history::{Revert, RevertTarget};
use gslb_state::{Caller, Command, Envelope, Generation, Reply, Revision, State};
use proptest::prelude::*;
use std::sync::Arc;

fn apply_ok(state: &mut State, command: Command) -> Revision {
    let index = state.index + 1;
    let (client, actor) = (u128::from(index), "ann".to_owned());
    let (seq, stamp_ms, caller) = (1, 1_000 + index, Some(Caller::default()));
    match state
        .apply(index, &Envelope { client, seq, actor, caller, stamp_ms, proposal: command.into() })
    {
        Reply::Done { revision, .. } => revision,
        refused @ Reply::Refused { .. } => panic!("{refused:?}"),
    }
}

fn revert(to: RevertTarget) -> Command {
    // Bypass the safety rules, which are not under test here.
    let (expect, reason, overrules) = (None, "x".to_owned(), true);
    Command::Revert(Revert { to, expect, reason, overrules })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..Default::default() })]

    #[test]
    fn incremental_check_equals_the_whole_check(mut tape in tape(4_000)) {
        let (previous, other) = (config(&mut tape), config(&mut tape));
        for _ in 0..30 {
            let mut next = previous.clone();
            macro_rules! mix {
                ($($kind:ident),+) => {$(
                    for key in previous.$kind.keys().chain(other.$kind.keys()).filter(|_| tape.one_in(12)) {
                        match other.$kind.get(key) {
                            Some(object) => next.$kind.insert(key.clone(), Arc::clone(object)),
                            None => next.$kind.remove(key),
                        };
                    }
                )+};
            }
            mix!(monitors, pools, policies, names);
            prop_assert_eq!(check::check_next(&previous, &next), check::check(&next));
        }
    }
}

mod long {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..Default::default() })]

        #[test]
        fn undo_and_restore_give_previous_config(mut tape in tape(2_000)) {
            let mut state = State { generation: Generation::NEWEST, ..State::default() };
            let mut all: Vec<(Revision, Arc<Config>)> = vec![(state.revision(), Arc::default())];
            for _ in 0..4 {
                let put = PutConfig {
                    overrules: true,
                    reason: "x".to_owned(),
                    ..PutConfig::new(Arc::new(config(&mut tape)))
                };
                let before = Arc::clone(&state.config);
                let applied = apply_ok(&mut state, Command::PutConfig(put));
                if state.config != before {
                    let mut undone = state.clone();
                    apply_ok(&mut undone, revert(RevertTarget::Undo(applied)));
                    prop_assert_eq!(&undone.config, &before);
                    undone = State::decode(&undone.encode()).unwrap();
                    let undo = undone.revision();
                    apply_ok(&mut undone, revert(RevertTarget::Undo(undo)));
                    prop_assert_eq!(&undone.config, &state.config);
                }
                all.push((applied, Arc::clone(&state.config)));
            }
            for (revision, config) in all.iter().filter(|(revision, _)| *revision >= state.applied.since()) {
                let mut restored = state.clone();
                apply_ok(&mut restored, revert(RevertTarget::At(*revision)));
                prop_assert_eq!(&restored.config, config, "{}", revision);
            }
        }
    }
}
