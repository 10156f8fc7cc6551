//! Checks the observer feed. Whether an observer receives a sequence of deltas or one full transfer, it must end up
//! with the state that the voter answers from.

use crate::agreement::{caller, command, name};
use crate::configs;
use crate::tape::{Tape, tape};
use gslb_model::Config;
use gslb_state::command::PutConfig;
use gslb_state::feed::{Assembly, Difference, FeedEvent, Frame, FrameDecoder, Serving, Sum};
use gslb_state::{Command, Envelope, Generation, ObserverRecord, State};
use gslb_test_model::promises::notation::played;
use proptest::prelude::*;
use std::sync::Arc;

/// Generates a command that adds an observer. The generated `RemoveNode` commands also remove observers.
fn observer(tape: &mut Tape) -> Command {
    let name = format!("edge-{}", tape.number(9));
    Command::AddObserver(ObserverRecord { name, ..ObserverRecord::default() })
}

/// Simulates sending frames to an observer: encodes them, and decodes the bytes in pieces of 1,000. Returns the last
/// state that the observer assembles.
fn send(assembly: &mut Assembly, frames: &[Frame]) -> Option<Arc<State>> {
    let mut cutter = FrameDecoder::default();
    let mut last = None;
    for piece in Frame::encode_all(frames).chunks(1_000) {
        cutter.feed(piece);
        while let Some(frame) = cutter.next_frame().unwrap() {
            if let FeedEvent::State(state) = assembly.take(frame).unwrap() {
                last = Some(state);
            }
        }
    }
    last
}

/// Checks that the voter and the observer agree on all state that affects answers.
fn same_answers(voter: &State, observer: &State) -> Result<(), TestCaseError> {
    prop_assert_eq!(voter.revision(), observer.revision());
    prop_assert_eq!(voter.time_ms, observer.time_ms);
    prop_assert_eq!(voter.config_index, observer.config_index);
    let mut shown = Config { monitors: Default::default(), ..(*voter.config).clone() };
    // While a new host name has no addresses, observers receive the endpoint's previous target.
    shown.pools.values_mut().for_each(|pool| *pool = voter.followed_pool(pool).into_owned());
    prop_assert_eq!(&shown, &*observer.config);
    prop_assert_eq!(&voter.serials, &observer.serials);
    for (pool, endpoint) in voter.config.endpoints() {
        let (on_voter, on_observer) =
            (voter.endpoint_state(pool, endpoint), observer.endpoint_state(pool, endpoint));
        prop_assert_eq!(on_voter, on_observer);
        let region = &endpoint.region;
        prop_assert_eq!(voter.weight(&pool.id, region), observer.weight(&pool.id, region));
        prop_assert_eq!(voter.kept_share(&pool.id, region), observer.kept_share(&pool.id, region));
        prop_assert_eq!(voter.unsettled(pool), observer.unsettled(pool));
    }
    prop_assert!(voter.observers.keys().eq(observer.observers.keys()));
    Ok(())
}

#[test]
fn observer_receives_the_previous_target_of_an_unresolved_host_name() {
    let file = |target| {
        format!(
            r#"
pools = [{{ id = "a", flatten = true, endpoints = [{{ id = "e1", region = "fra", {target} }}] }}]
names = [{{ name = "www.z.example", pool = "a" }}]"#
        )
    };
    let [old, new] =
        ["address = '192.0.2.1'", "alias = 'h1.cloud.example'"].map(|it| played(&file(it), &[]));
    let voter = old.committed().dry_run(Command::PutConfig(PutConfig::new(new.config))).unwrap();
    let observer = send(&mut Assembly::default(), &Serving::from_state(&voter).frames()).unwrap();
    assert_ne!(observer.config.pools, voter.config.pools);
    assert_eq!(observer.config.pools, old.config.pools);
    same_answers(&voter, &observer).unwrap();
}

mod long {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..Default::default() })]

        #[test]
        fn deltas_match_full_transfer_and_voter(mut tape in tape(1500)) {
            let mut configs: Vec<Arc<Config>> = vec![Arc::default()];
            configs.extend((0..3).map(|_| Arc::new(configs::config(&mut tape))));
            let mut voter = State { generation: Generation::NEWEST, ..State::default() };
            let mut sent = voter.clone();
            let mut sum = Serving::from_state(&voter).mark().sum;
            let mut assembly = Assembly::default();
            // A stream starts with a full transfer, here of the empty state.
            send(&mut assembly, &Serving::from_state(&voter).frames());
            let mut clock = 1_000_000;
            for index in 1..=40 {
                clock += tape.number(900);
                let envelope = Envelope {
                    client: u128::from(tape.number(3)),
                    seq: tape.number(30),
                    actor: name(&mut tape),
                    caller: caller(&mut tape),
                    stamp_ms: clock,
                    proposal: if tape.one_in(8) { observer(&mut tape) } else { command(&mut tape, &configs) }.into(),
                };
                voter.apply(index, &envelope);
                if tape.one_in(4) {
                    // Skip this delta, so that several changes are sent together in the next one.
                    continue;
                }
                let change = Difference::between(&sent, &voter, &mut sum);
                let mark = Serving::from_state(&voter).mark();
                prop_assert_eq!(mark.sum, sum);
                let begin = Frame::Begin { from: Some(sent.revision()) };
                let state = send(&mut assembly, &change.frames(begin, mark)).unwrap();
                sent = voter.clone();
                same_answers(&voter, &state)?;
                // The observer's state must equal the part of the voter's state that affects answers, and must have the
                // same checksum.
                let serving = Serving::from_state(&voter);
                prop_assert_eq!(&*state, serving.state());
                prop_assert_eq!(Serving::from_state(&state).mark(), mark);
            }
            let mut fresh = Assembly::default();
            let all = Difference::between(&State::default(), &sent, &mut Sum::default());
            let full = all.frames(Frame::Begin { from: None }, Serving::from_state(&sent).mark());
            let state = send(&mut fresh, &full).unwrap();
            prop_assert_eq!(Some(&*state), assembly.serving().map(Serving::state));
        }
    }
}
