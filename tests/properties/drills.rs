//! Checks drills and safety rules in sequences that include all other commands. The state must be equal on every node,
//! and no drill step may be overdue or half applied.

use crate::agreement::{caller, command, name};
use crate::configs;
use crate::tape::{Tape, tape};
use gslb_model::Config;
use gslb_state::command::SetGeneration;
use gslb_state::drill::{AbortDrill, End, NoteDrill, StartDrill, StopDrill};
use gslb_state::safety::SetRule;
use gslb_state::{Command, Envelope, Generation, OverrideTarget, Proof, Reply, State};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;

const REGIONS: [&str; 4] = ["r-0", "r-1", "r-2", "r-9"];

fn drill_command(tape: &mut Tape, configs: &[Arc<Config>]) -> Command {
    match tape.count(0, 9) {
        0..=2 => Command::StartDrill(StartDrill {
            region: tape.pick(&REGIONS).parse().unwrap(),
            pool: tape.one_in(4).then(|| "p-0".parse().unwrap()),
            for_ms: 900 + tape.number(6_000),
            ramp_ms: tape.number(3_000),
            abort_if: tape.one_in(3).then(|| "healthy(r-0)<60%".parse().unwrap()),
            reason: if tape.one_in(8) { String::new() } else { "why".to_owned() },
            due: None,
            app: None,
        }),
        3 => {
            let (id, ramp) = (1 + tape.number(6), tape.one_in(2));
            Command::StopDrill(StopDrill { id, ramp, reason: String::new() })
        }
        4 => {
            let (id, taken) = (1 + tape.number(6), tape.number(4) as u32);
            Command::AbortDrill(AbortDrill { id, taken, reason: "why".to_owned() })
        }
        5 => {
            let (id, step) = (1 + tape.number(6), tape.number(4) as u32);
            let (served_ms, shares) = (BTreeMap::from([(1, 5)]), BTreeMap::new());
            Command::NoteDrill(NoteDrill { id, step, served_ms, shares })
        }
        6 => Command::SetRule(SetRule {
            name: name(tape),
            rule: (!tape.one_in(4)).then(|| {
                let rules =
                    ["at-least 2 of r-0,r-1,r-2", "never-together r-0,r-1", "max-weight-step 300"];
                tape.pick(&rules).parse().unwrap()
            }),
            reason: "why".to_owned(),
        }),
        _ => command(tape, configs),
    }
}

fn invariants(state: &State) -> Result<(), TestCaseError> {
    for drill in state.drills.running.values() {
        prop_assert!(drill.next_ms().is_some_and(|at| at > state.time_ms), "a step is overdue");
        prop_assert!(drill.ended.is_none() && drill.keep <= 1_000);
        let region = OverrideTarget::Region(drill.region.clone());
        prop_assert!(!state.overrides.contains_key(&region), "both a drill and an override");
        prop_assert!(state.config.regions.contains_key(&drill.region));
    }
    for drill in &state.drills.ended {
        prop_assert_eq!(drill.keep, 1_000);
        let ended = drill.ended.as_ref().unwrap();
        let is_restored = drill.taken.last().is_none_or(|step| step.keep == 1_000);
        prop_assert!(
            is_restored && ended.at_ms >= drill.started_ms,
            "an ended drill has restored the region's traffic"
        );
        if ended.how == End::Completed {
            prop_assert!(
                ended.at_ms >= drill.started_ms + drill.for_ms,
                "a drill must not complete early"
            );
        }
        let sealed = state.audit.entries.iter().find(|entry| entry.number == drill.record);
        prop_assert!(sealed.is_some_and(|entry| entry.after == drill.report_hash()));
    }
    prop_assert_eq!(state.audit.verify(), Ok(()));
    Ok(())
}

mod long {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 150, failure_persistence: None, ..Default::default() })]

        #[test]
        fn drills_are_deterministic_timely_and_sealed(mut tape in tape(1500)) {
            let mut configs: Vec<Arc<Config>> = Vec::new();
            configs.extend((0..3).map(|_| Arc::new(configs::config(&mut tape))));
            let mut one = State { generation: Generation::NEWEST, ..State::default() };
            let mut clock = 1_000_000;
            let first = [
                Command::SetGeneration(SetGeneration { to: Generation::NEWEST }),
                put_first_config(&configs),
            ];
            for (index, command) in (1..).zip(first) {
                one.apply(index, &admin(index, clock, command));
            }
            let mut other = one.clone();
            for index in 3..=70 {
                clock = if tape.one_in(8) { clock - tape.number(2_000) } else { clock + tape.number(900) };
                let command = drill_command(&mut tape, &configs);
                let mut envelope = admin(index, clock, command);
                envelope.proposal.override_safety = tape.one_in(9).then(|| "why".to_owned());
                if tape.one_in(3) {
                    envelope.actor = name(&mut tape);
                    // Never leave the envelope without a caller. It would then be encoded in the old log format, which has
                    // no drill commands.
                    envelope.caller = caller(&mut tape).or(envelope.caller);
                }
                let read = Envelope::decode(&envelope.encode());
                let before = one.clone();
                let reply = one.apply(index, &envelope);
                if let Ok(read) = read {
                    prop_assert_eq!(&read, &envelope);
                    prop_assert_eq!(other.apply(index, &read), reply.clone());
                } else {
                    prop_assert!(false, "the envelope cannot be decoded");
                }
                if matches!(reply, Reply::Refused { .. }) {
                    prop_assert_eq!(&one.rules, &before.rules);
                    // A refused command still advances the time, at which a temporary weight may expire.
                    let has_expired = before.weights.expiries().any(|(_, expiry)| expiry.at_ms <= one.time_ms);
                    prop_assert!(has_expired || one.weights == before.weights);
                    prop_assert_eq!(&one.config, &before.config);
                }
                if tape.one_in(5) {
                    other = State::decode(&other.encode()).unwrap();
                }
                prop_assert_eq!(one.encode(), other.encode());
                invariants(&one)?;
            }
        }
    }
}

fn put_first_config(configs: &[Arc<Config>]) -> Command {
    let config = Arc::clone(configs.first().unwrap());
    Command::PutConfig(gslb_state::command::PutConfig::new(config))
}

/// Wraps a command in an envelope from an admin, with a client ID that no other entry uses.
fn admin(index: u64, stamp_ms: u64, command: Command) -> Envelope {
    let caller = gslb_state::Caller { proof: Proof::AdminCertificate, ..Default::default() };
    let (client, seq, actor) = (u128::from(index), 1, "root".to_owned());
    Envelope { client, seq, actor, caller: Some(caller), stamp_ms, proposal: command.into() }
}
