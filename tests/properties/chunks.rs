//! Checks that a configuration sent in chunks has the same effect as one sent in a single command.

use crate::configs::config;
use crate::tape::tape;
use gslb_model::document;
use gslb_state::command::{PutConfig, StageChunk};
use gslb_state::{Caller, Command, Envelope, Generation, Reply, State};
use proptest::prelude::*;
use std::sync::Arc;

fn apply(state: &mut State, command: Command) -> Reply {
    let index = state.index + 1;
    let (client, actor) = (u128::from(index), "node n1".to_owned());
    let (seq, stamp_ms, caller) = (1, 1_000 + index, Some(Caller::default()));
    state.apply(index, &Envelope { client, seq, actor, caller, stamp_ms, proposal: command.into() })
}

mod long {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..Default::default() })]

        #[test]
        fn chunked_config_gives_same_state_and_export(
            mut tape in tape(1_500),
            lost in any::<prop::sample::Index>(),
        ) {
            let all = State { generation: Generation::NEWEST, ..State::default() };
            let (mut cut, mut once) = (all.clone(), all);
            for _ in 0..3 {
                let put = PutConfig::new(Arc::new(config(&mut tape)));
                let pieces = cut.chunk_config(&put);
                for bytes in &pieces.chunks {
                    let stage = Command::StageChunk(StageChunk { bytes: bytes.clone() });
                    let staged = apply(&mut cut, stage);
                    prop_assert!(matches!(staged, Reply::Done { .. }), "{:?}", staged);
                }
                // A snapshot taken between staging and commit must contain all staged chunks.
                cut = State::decode(&cut.encode()).unwrap();
                (once.index, once.time_ms) = (cut.index, cut.time_ms);
                let mut missing = pieces.put.clone();
                if !missing.chunks.is_empty() {
                    missing.chunks[lost.index(pieces.chunks.len())][0] ^= 1;
                    let mut other = cut.clone();
                    let refused = apply(&mut other, Command::PutStaged(missing));
                    prop_assert!(matches!(refused, Reply::Refused { .. }), "{:?}", refused);
                    prop_assert_eq!(&other.config, &cut.config);
                }
                let (one, other) = (
                    apply(&mut cut, Command::PutStaged(pieces.put)),
                    apply(&mut once, Command::PutConfig(put)),
                );
                prop_assert_eq!(one, other);
                prop_assert_eq!(document::write(&cut.config), document::write(&once.config));
                prop_assert_eq!(&cut, &once);
            }
        }
    }
}
