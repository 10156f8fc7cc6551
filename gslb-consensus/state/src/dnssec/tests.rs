use super::*;
use crate::bench::read;
use crate::command::PutConfig;
use crate::{Caller, Command, Envelope, Generation, ObserverRecord, RefusalCode, Reply, State};
use gslb_model::{Config, DnsName, SigningAlgorithm};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

const HOUR: u64 = 3_600_000;

/// Builds a configuration with one zone whose records all have the given TTL.
fn config(ttl: u32) -> Arc<Config> {
    let mut file = TrafficFile::default();
    file.zone("shop.example").records(format!(
        "@ {ttl} SOA ns1 host 1 7200 900 86400 60\n@ {ttl} NS ns1\nns1 {ttl} A 192.0.2.53\n"
    ));
    read(&file.finish())
}

fn state() -> State {
    State { config: config(3_600), generation: Generation::NEWEST, ..State::default() }
}

/// Builds a state whose zone was signed at `at_ms`.
fn signed(at_ms: u64) -> State {
    let mut state = state();
    assert_eq!(send(&mut state, at_ms, sign("shop.example")), Ok(()));
    state
}

fn send(state: &mut State, stamp_ms: u64, command: Command) -> Result<(), RefusalCode> {
    let index = state.index + 1;
    let (client, seq, actor) = (u128::from(index), 1, "ann".to_owned());
    let caller = Some(Caller::default());
    match state.apply_next(&Envelope {
        client,
        seq,
        actor,
        caller,
        stamp_ms,
        proposal: command.into(),
    }) {
        Reply::Done { .. } => Ok(()),
        Reply::Refused { code, .. } => Err(code),
    }
}

fn zone() -> DnsName {
    "shop.example".parse().unwrap()
}

fn put(ttl: u32) -> Command {
    Command::PutConfig(PutConfig::new(config(ttl)))
}

fn unsign() -> Command {
    Command::UnsignZone(UnsignZone { zone: zone(), reason: String::new() })
}

fn allow() -> Command {
    Command::AllowDs(AllowDs { zone: zone() })
}

fn start(public: Vec<u8>) -> StartRollover {
    StartRollover { zone: zone(), public, sealed: vec![1], reason: String::new() }
}

fn step() -> Command {
    Command::StepRollover(StepRollover { zone: zone() })
}

fn confirm(ds_ttl_ms: u64) -> Command {
    Command::ConfirmDs(ConfirmDs { zone: zone(), ds_ttl_ms, reason: String::new() })
}

fn abandon() -> Command {
    Command::AbandonRollover(AbandonRollover { zone: zone(), reason: String::new() })
}

fn sign(zone: &str) -> Command {
    Command::SignZone(SignZone {
        zone: zone.parse().unwrap(),
        algorithm: SigningAlgorithm::Ed25519,
        public: vec![7; 32],
        sealed: vec![9; 90],
        reason: "CHG-1".to_owned(),
    })
}

#[test]
fn ds_is_allowed_after_unsigned_answers_expire() {
    let mut state = state();
    assert_eq!(send(&mut state, 1_000, sign("other.example")), Err(RefusalCode::NotFound));
    assert_eq!(send(&mut state, 1_000, sign("shop.example")), Ok(()));
    assert_eq!(send(&mut state, 1_000, sign("shop.example")), Err(RefusalCode::Conflict));
    let zone = zone();
    assert_eq!(send(&mut state, 3_600_999, allow()), Err(RefusalCode::Conflict));
    assert_eq!(send(&mut state, 3_601_000, allow()), Ok(()));
    assert!(state.dnssec[&zone].ds_allowed);
    assert_eq!(state.dnssec[&zone].dnskey()[..5], [1, 1, 3, 15, 7]);
    assert_eq!(State::decode(&state.encode()).unwrap(), state);
    let observer = Command::AddObserver(ObserverRecord { name: "o".into(), ..Default::default() });
    assert_eq!(send(&mut state, 3_601_000, observer), Ok(()));
    assert_eq!(send(&mut state, 3_601_000, unsign()), Ok(()));
    assert_eq!(send(&mut state, 3_601_000, unsign()), Err(RefusalCode::NotFound));
    assert!(state.dnssec.is_empty());
}

#[test]
fn signing_waits_for_recently_lowered_ttl() {
    let (mut state, zone) = (state(), zone());
    assert_eq!(send(&mut state, 1_000_000, put(60)), Ok(()));
    // Half an hour after the TTL was lowered, old answers may stay cached for another half hour.
    assert_eq!(send(&mut state, 2_800_000, sign("shop.example")), Ok(()));
    assert_eq!(state.dnssec[&zone].unsigned_cached_until_ms, 4_600_000);
    assert_eq!(send(&mut state, 5_000_000, unsign()), Ok(()));
    assert_eq!(send(&mut state, 5_000_000, sign("shop.example")), Ok(()));
    assert_eq!(state.dnssec[&zone].unsigned_cached_until_ms, 5_060_000);
}

#[test]
fn newly_signed_zone_hides_its_names_from_generation_21() {
    assert!(signed(1_000).dnssec[&zone()].hides_names);

    let mut older = State { generation: Generation::TWENTIETH, ..state() };
    assert_eq!(send(&mut older, 1_000, sign("shop.example")), Ok(()));
    assert!(!older.dnssec[&zone()].hides_names);
    older.raise_generation(Generation::NEWEST);
    assert!(!older.dnssec[&zone()].hides_names);
}

#[test]
fn nsec3_setting_is_cleared_by_unsigning() {
    let (mut state, zone) = (state(), zone());
    let hide =
        |hide| Command::HideNames(HideNames { zone: zone.clone(), hide, reason: String::new() });
    assert_eq!(send(&mut state, 1_000, hide(true)), Err(RefusalCode::NotFound));
    assert_eq!(send(&mut state, 1_000, sign("shop.example")), Ok(()));
    assert_eq!(send(&mut state, 1_000, hide(true)), Ok(()));
    assert!(state.dnssec[&zone].hides_names);
    assert_eq!(State::decode(&state.encode()).unwrap(), state);
    assert_eq!(send(&mut state, 1_000, hide(false)), Ok(()));
    assert!(state.dnssec.get(&zone).is_none_or(|signed| !signed.hides_names));
    assert_eq!(send(&mut state, 1_000, hide(true)), Ok(()));
    assert_eq!(send(&mut state, 1_000, unsign()), Ok(()));
    assert!(state.dnssec.get(&zone).is_none_or(|signed| !signed.hides_names));
    assert_eq!(hide(true).kind(), 150);
}

#[test]
fn zsk_rollover_and_removal_wait_for_caches() {
    let (mut state, zone) = (state(), zone());
    let set = |key: Option<u8>| {
        let key = key.map(|byte| Zsk { public: vec![byte; 32], sealed: vec![byte] });
        let (every_ms, reason) = (key.as_ref().map(|_| 86_400_000), String::new());
        Command::SetZoneSigning(SetZoneSigning { zone: zone.clone(), key, every_ms, reason })
    };
    let step = || Command::StepZoneSigning(StepZoneSigning { zone: zone.clone() });
    // Returns the first byte of the current, next and previous ZSK, or 0 for a missing key.
    let keys = |state: &State| {
        let signing = state.dnssec[&zone].zone_signing.clone().unwrap_or_default();
        [signing.current, signing.next, signing.previous]
            .map(|key| key.map_or(0, |key| key.public[0]))
    };
    assert_eq!(send(&mut state, 1_000, set(Some(1))), Err(RefusalCode::NotFound));
    assert_eq!(send(&mut state, 1_000, sign("shop.example")), Ok(()));
    assert_eq!(send(&mut state, 1_000, set(None)), Err(RefusalCode::NotFound));
    assert_eq!(send(&mut state, 1_000, set(Some(1))), Ok(()));
    assert_eq!(send(&mut state, 2_000, set(Some(2))), Err(RefusalCode::Conflict));
    assert_eq!(keys(&state), [0, 1, 0]);
    assert_eq!(send(&mut state, 3_600_999, step()), Err(RefusalCode::Conflict));
    assert_eq!(send(&mut state, 3_601_000, step()), Ok(()));
    assert_eq!(keys(&state), [1, 0, 0], "the KSK signed before, so there is no previous ZSK");
    assert_eq!(send(&mut state, 3_602_000, step()), Err(RefusalCode::Conflict));
    assert!(!state.dnssec[&zone].zone_signing.as_ref().unwrap().is_due(93_600_999));
    assert!(state.dnssec[&zone].zone_signing.as_ref().unwrap().is_due(93_601_000));
    assert_eq!(send(&mut state, 90_001_000, set(Some(2))), Ok(()));
    assert_eq!(send(&mut state, 93_601_000, step()), Ok(()));
    assert_eq!(keys(&state), [2, 0, 1]);
    assert_eq!(State::decode(&state.encode()).unwrap(), state);
    assert_eq!(send(&mut state, 97_201_000, step()), Ok(()));
    assert_eq!(send(&mut state, 97_202_000, set(None)), Ok(()));
    assert_eq!(keys(&state), [0, 0, 2]);
    assert_eq!(send(&mut state, 100_802_000, step()), Ok(()));
    assert_eq!(state.dnssec[&zone].zone_signing, None);
}

#[test]
fn algorithm_rollover_signs_while_key_is_cached() {
    let (mut state, zone) = (signed(1_000), zone());
    let change = || Command::ChangeAlgorithm(ChangeAlgorithm(start(vec![8; 64])));
    // Returns the rollover stage, whether the second key is published, and the zone's algorithm number.
    let now = |state: &State| {
        let other = state.dnssec[&zone].rollover.as_ref();
        (
            other.map(|rollover| (rollover.stage, rollover.is_published())),
            state.dnssec[&zone].algorithm.number(),
        )
    };
    assert_eq!(send(&mut state, 1_000, change()), Err(RefusalCode::Conflict), "the DS is not due");
    assert_eq!(send(&mut state, 4_000_000, allow()), Ok(()));
    for abandoned_in in [Some(Stage::Signing), Some(Stage::Next), None] {
        let from = state.time_ms;
        assert_eq!(send(&mut state, from, change()), Ok(()));
        assert_eq!(now(&state), (Some((Stage::Signing, false)), 15));
        if abandoned_in == Some(Stage::Signing) {
            assert_eq!(send(&mut state, from, abandon()), Ok(()));
            assert_eq!(now(&state), (None, 15));
            continue;
        }
        assert_eq!(send(&mut state, from + 3_599_999, step()), Err(RefusalCode::Conflict));
        assert_eq!(send(&mut state, from + 3_600_000, step()), Ok(()));
        assert_eq!(now(&state), (Some((Stage::Next, true)), 15));
        if abandoned_in == Some(Stage::Next) {
            assert_eq!(send(&mut state, from + 3_600_000, abandon()), Ok(()));
            assert_eq!(now(&state), (Some((Stage::Leaving, false)), 15));
            assert_eq!(send(&mut state, from + 7_200_000, step()), Ok(()));
            assert_eq!(now(&state), (None, 15));
            continue;
        }
        assert_eq!(send(&mut state, from + 7_200_000, step()), Ok(()));
        assert_eq!(now(&state), (Some((Stage::Previous, true)), 13));
        assert_eq!(State::decode(&state.encode()).unwrap(), state);
        assert_eq!(send(&mut state, from + 7_200_000, confirm(1_000)), Ok(()));
        assert_eq!(now(&state), (Some((Stage::Retired, true)), 13));
        assert_eq!(send(&mut state, from + 10_800_000, step()), Ok(()));
        assert_eq!(now(&state), (Some((Stage::Leaving, false)), 13));
        assert_eq!(send(&mut state, from + 10_800_000, abandon()), Err(RefusalCode::Conflict));
        assert_eq!(send(&mut state, from + 14_400_000, step()), Ok(()));
        assert_eq!(now(&state), (None, 13));
    }
}

#[test]
fn resealing_requires_all_private_keys() {
    let mut state = signed(1_000);
    let key = Some(Zsk { public: vec![1; 32], sealed: vec![1] });
    let set = SetZoneSigning { zone: zone(), key, every_ms: None, reason: String::new() };
    assert_eq!(send(&mut state, 1_000, Command::SetZoneSigning(set)), Ok(()));
    let seal = |publics: &[u8]| {
        let sealed = publics.iter().map(|public| (vec![*public; 32], vec![*public, 2])).collect();
        Command::SealZoneKeys(SealZoneKeys { sealed, reason: String::new() })
    };
    assert_eq!(send(&mut state, 1_000, seal(&[7])), Err(RefusalCode::Conflict));
    assert_eq!(send(&mut state, 1_000, seal(&[7, 1])), Ok(()));
    let sealed: Vec<&[u8]> = state.zone_secrets().into_iter().map(|(_, sealed)| sealed).collect();
    assert_eq!(sealed, [[7, 2], [1, 2]]);
}

#[test]
fn dnssec_commands_round_trip() {
    for (command, kind) in [sign("shop.example"), unsign(), allow()].into_iter().zip(130..) {
        let bytes = command.append_to(Vec::new());
        assert_eq!(command.kind(), kind);
        assert_eq!(Command::read(kind, &bytes), Ok(command));
    }
}

#[test]
fn ksk_rollover_waits_for_caches_and_parent() {
    let mut state = state();
    let zone = zone();
    let start = || Command::StartRollover(start(vec![8; 32]));
    let confirm = || confirm(2 * HOUR);
    let conflict = Err(RefusalCode::Conflict);
    assert_eq!(send(&mut state, 0, start()), Err(RefusalCode::NotFound));
    assert_eq!(send(&mut state, 0, sign("shop.example")), Ok(()));
    assert_eq!(send(&mut state, 0, start()), conflict, "the parent cannot have a DS record yet");
    assert_eq!(send(&mut state, HOUR, allow()), Ok(()));

    let keys = |state: &State| {
        let second = state.dnssec[&zone].rollover.as_ref();
        (state.dnssec[&zone].public[0], second.map(|rollover| (rollover.public[0], rollover.stage)))
    };
    assert_eq!(send(&mut state, HOUR, start()), Ok(()));
    assert_eq!(send(&mut state, HOUR, start()), conflict);
    assert_eq!(keys(&state), (7, Some((8, Stage::Next))));
    assert_eq!(send(&mut state, 2 * HOUR - 1, step()), conflict);
    assert_eq!(send(&mut state, 2 * HOUR - 1, confirm()), conflict);
    assert_eq!(send(&mut state, 2 * HOUR, step()), Ok(()));
    assert_eq!(keys(&state), (8, Some((7, Stage::Previous))));
    assert_eq!(State::decode(&state.encode()).unwrap(), state);

    // Abandon the rollover while the parent has the old DS record. The new key stays published, because its signatures
    // are still cached.
    let mut back = state.clone();
    assert_eq!(send(&mut back, 3 * HOUR, abandon()), Ok(()));
    assert_eq!(keys(&back), (7, Some((8, Stage::Previous))));
    // The abandoned rollover still needs a DS confirmation, because the parent may have published the new DS record
    // briefly.
    assert_eq!(send(&mut back, 3 * HOUR, confirm()), Ok(()));
    assert_eq!(send(&mut back, 5 * HOUR - 1, step()), conflict);
    assert_eq!(send(&mut back, 5 * HOUR, step()), Ok(()));
    assert_eq!(keys(&back), (7, None));

    assert_eq!(send(&mut state, 9 * HOUR, step()), conflict, "it waits for the parent");
    assert_eq!(send(&mut state, 9 * HOUR, confirm()), Ok(()));
    assert_eq!(send(&mut state, 9 * HOUR, abandon()), conflict);
    assert_eq!(send(&mut state, 11 * HOUR - 1, step()), conflict);
    assert_eq!(send(&mut state, 11 * HOUR, step()), Ok(()));
    assert_eq!(keys(&state), (8, None));
}

#[test]
fn manual_rollover_restarts_the_schedule() {
    let mut state = state();
    let zone = zone();
    let day = |days: u64| days * 24 * HOUR;
    let plan = |every_ms| {
        let (zone, reason) = (zone.clone(), String::new());
        Command::PlanRollovers(PlanRollovers { zone, every_ms, reason })
    };
    let due = |state: &State| state.dnssec.get(&zone)?.key_plan.map(|plan| plan.due_ms());
    assert_eq!(send(&mut state, 0, plan(Some(day(30)))), Err(RefusalCode::NotFound));
    assert_eq!(send(&mut state, 0, sign("shop.example")), Ok(()));
    assert_eq!(send(&mut state, 0, plan(Some(day(1) - 1))), Err(RefusalCode::Invalid));
    assert_eq!(send(&mut state, day(1), plan(Some(day(30)))), Ok(()));
    assert_eq!(due(&state), Some(day(31)));
    assert_eq!(plan(Some(day(30))).summary(), "dnssec roll shop.example. --every 30d");
    assert_eq!(send(&mut state, day(2), allow()), Ok(()));
    assert_eq!(send(&mut state, day(10), Command::StartRollover(start(vec![8; 32]))), Ok(()));
    assert_eq!(due(&state), Some(day(40)));
    assert_eq!(State::decode(&state.encode()).unwrap(), state);
    assert_eq!(send(&mut state, day(11), plan(None)), Ok(()));
    assert_eq!(due(&state), None);
    assert_eq!(send(&mut state, day(11), plan(Some(day(30)))), Ok(()));
    assert_eq!(send(&mut state, day(12), unsign()), Ok(()));
    assert!(due(&state).is_none());
}

#[test]
fn lowered_ttl_outlives_config_history() {
    let (mut state, zone) = (state(), zone());
    let mut apply = |at_ms, ttl| assert_eq!(send(&mut state, at_ms, put(ttl)), Ok(()));
    apply(1_000_000, 60);
    (0..2 * gslb_model::limits::APPLIED_MAX as u64).for_each(|at| {
        apply(1_000_000 + at * 1_000, if at % 2 == 0 { 61 } else { 60 });
    });
    assert!(
        state.applied.iter().all(|applied| applied.at_ms > 1_000_000),
        "the history is shorter"
    );
    assert_eq!(send(&mut state, 2_000_000, sign("shop.example")), Ok(()));
    assert_eq!(state.dnssec[&zone].unsigned_cached_until_ms, 4_600_000);
    assert_eq!(State::decode(&state.encode()).unwrap(), state);
    // Once the records with the old TTL have expired from caches, the state tracks only the expiry of the records
    // replaced since.
    assert_eq!(send(&mut state, 4_600_000, put(5)), Ok(()));
    assert_eq!(state.replaced_until_ms.get(&zone), Some(&4_660_000));
}

#[test]
fn disabling_waits_for_ds_and_dnskey_expiry() {
    let (mut state, zone) = (state(), zone());
    let step = |step| {
        let (zone, reason) = (zone.clone(), String::new());
        Command::DisableZone(DisableZone { zone, step, reason })
    };
    let (begin, back) = (step(DisableStep::Begin), step(DisableStep::DsBack));
    let (end, cancel) = (step(DisableStep::End), step(DisableStep::Cancel));
    let removed = step(DisableStep::DsRemoved { ttl_ms: 24 * HOUR });
    let conflict = Err(RefusalCode::Conflict);
    assert_eq!(send(&mut state, 0, begin.clone()), Err(RefusalCode::NotFound));
    assert_eq!(send(&mut state, 0, sign("shop.example")), Ok(()));
    for early in [&end, &cancel, &removed, &back] {
        assert_eq!(send(&mut state, 0, early.clone()), conflict, "{}", early.summary());
    }
    let until =
        |state: &State| state.dnssec.get(&zone)?.disabling.map(|disabling| disabling.until_ms);
    assert_eq!(send(&mut state, HOUR, begin.clone()), Ok(()));
    assert_eq!(send(&mut state, HOUR, begin.clone()), conflict);
    assert_eq!((until(&state), send(&mut state, 99 * HOUR, end.clone())), (Some(None), conflict));
    // The wait starts when the parent removes the DS record, and starts over if the record reappears.
    assert_eq!(send(&mut state, 100 * HOUR, removed.clone()), Ok(()));
    assert_eq!(until(&state), Some(Some(125 * HOUR)));
    assert_eq!(send(&mut state, 101 * HOUR, removed.clone()), conflict);
    assert_eq!(send(&mut state, 102 * HOUR, back), Ok(()));
    assert_eq!(until(&state), Some(None));
    assert_eq!(send(&mut state, 110 * HOUR, removed), Ok(()));
    assert_eq!(State::decode(&state.encode()).unwrap(), state);
    assert_eq!(send(&mut state, 135 * HOUR - 1, end.clone()), conflict);
    let mut cancelled = state.clone();
    assert_eq!(send(&mut cancelled, 120 * HOUR, cancel), Ok(()));
    assert_eq!(send(&mut cancelled, 135 * HOUR, end.clone()), conflict, "it stays signed");
    assert_eq!((cancelled.dnssec.len(), until(&cancelled)), (1, None));
    assert_eq!(send(&mut state, 135 * HOUR, end), Ok(()));
    assert!(state.dnssec.is_empty());
}
