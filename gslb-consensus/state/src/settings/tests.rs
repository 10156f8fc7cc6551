//! Tests the scope and the ownership of runtime settings, and their return after an undo.

use crate::apps::tests::{cluster, id, put_app, revert, unconfirmed};
use crate::bench::{Bench, clear, drain, drill, in_pool};
use crate::command::{
    AddressAction, AfterExpiry, OverrideAddresses, OverrideApp, SetWeight, ShiftPool, ShiftTo,
    TimeLimit,
};
use crate::drill::{StartDrill, StopDrill};
use crate::emergency::{EmergencyView, Submission};
use crate::feed::Serving;
use crate::health::PauseProbes;
use crate::history::RevertTarget;
use crate::{
    Command, EndpointState, Envelope, Generation, OverrideKind, Proof, Proposal, RefusalCode,
    Revision, State, decode_message, encode_message,
};
use std::sync::Arc;

const NAME: &str = "www.shop.example";

/// Returns the apply of the app `shop` with pools and weights such as `blue:100 green:0`.
fn release(pools: &str) -> Proposal {
    let (mut text, mut entries) = (String::new(), String::new());
    for (pool, weight) in pools.split(' ').filter_map(|it| it.split_once(':')) {
        let endpoint = |(region, host)| {
            format!(
                "{{ id = '{pool}-{region}', region = '{region}', address = '192.0.{host}.{}' }}",
                pool.as_bytes()[0]
            )
        };
        text += &format!(
            "[[pools]]\nid = '{pool}'\nendpoints = [{}]\n",
            [("fra", 2), ("iad", 3)].map(endpoint).join(", ")
        );
        entries += &format!("{{ pool = '{pool}', weight = {weight} }},");
    }
    put_app("shop", &format!("{text}[[names]]\nname = '{NAME}'\npools = [{entries}]\n"))
}

fn blue_green() -> Bench {
    let mut bench = cluster();
    bench.done(release("blue:100 green:0"));
    bench
}

fn as_team(bench: &mut Bench, change: impl Into<Proposal>) -> Revision {
    bench.done_as(Proof::UserCertificate, "team", change);
    bench.state.revision()
}

fn undo(bench: &mut Bench, revision: Revision) {
    let app = bench.state.applied.at(revision).map(|_| "shop");
    bench.done(revert(app, RevertTarget::Undo(revision)));
}

fn app_drain(kind: Option<OverrideKind>) -> Command {
    let (region, reason) = ("fra".parse().unwrap(), "x".to_owned());
    Command::OverrideApp(OverrideApp { app: id("shop"), region, kind, for_ms: None, reason })
}

/// Sets the weight of `fra` in one pool, or in the app if `pool` is empty.
fn weight(pool: &str, weight: Option<u16>) -> Command {
    let (app, pool) = (pool.is_empty().then(|| id("shop")), pool.parse().ok());
    Command::SetWeight(SetWeight {
        app,
        pool,
        dial: weight.is_some(),
        ..SetWeight::new("fra".parse().unwrap(), weight)
    })
}

fn drill_of(pool: &str) -> Command {
    let (app, pool) = (pool.is_empty().then(|| id("shop")), pool.parse().ok());
    Command::StartDrill(StartDrill { app, pool, ramp_ms: 0, for_ms: 3_600_000, ..drill("fra") })
}

fn pause(for_ms: Option<u64>) -> Command {
    Command::PauseProbes(PauseProbes {
        region: "fra".parse().unwrap(),
        for_ms,
        reason: "x".to_owned(),
        app: Some(id("shop")),
    })
}

fn shift(pool: &str, per_mille: Option<u16>) -> Command {
    let to =
        per_mille.map_or(ShiftTo::Declared, |per_mille| ShiftTo::Share { per_mille, for_ms: None });
    Command::ShiftPool(ShiftPool {
        name: NAME.parse().unwrap(),
        pool: pool.parse().unwrap(),
        to,
        reason: String::new(),
    })
}

/// Lists the pools that send no clients to `fra`.
fn out(state: &State) -> String {
    let all = state.config.endpoints().filter(|(pool, it)| {
        state.endpoint_state(pool, it).0 == EndpointState::Drained
            || state.weight(&pool.id, &it.region) == 0
    });
    Vec::from_iter(all.map(|(pool, _)| pool.id.as_str())).join(" ")
}

fn percent(bench: &Bench, pool: &str) -> u32 {
    bench.state.millionths_of(&NAME.parse().unwrap(), &pool.parse().unwrap()) / 10_000
}

#[test]
fn a_setting_of_an_app_follows_its_pools() {
    for setting in [app_drain(Some(OverrideKind::Drain)), weight("", Some(0)), drill_of("")] {
        let mut bench = blue_green();
        let (drill, set) = (bench.done(setting), bench.state.revision());
        let replaced = as_team(&mut bench, release("next:100"));
        assert_eq!([&bench.state, Serving::from_state(&bench.state).state()].map(out), ["next"; 2]);
        assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
        match drill {
            Some(id) => {
                _ = bench.done(Command::StopDrill(StopDrill {
                    id,
                    ramp: false,
                    reason: String::new(),
                }))
            }
            None => undo(&mut bench, set),
        }
        assert_eq!(out(&bench.state), "");
        undo(&mut bench, replaced);
        assert_eq!(
            out(&bench.state),
            "",
            "the apply did not end the setting, so its undo must not restore it"
        );
    }
}

#[test]
fn an_ended_part_stays_ended() {
    for [set, part, all] in [
        [app_drain(Some(OverrideKind::Drain)), clear(in_pool("green", "fra")), app_drain(None)],
        [weight("", Some(0)), weight("green", None), weight("", None)],
    ] {
        let mut bench = blue_green();
        bench.done(set);
        bench.done(part);
        let removed = as_team(&mut bench, release("blue:100"));
        undo(&mut bench, removed);
        assert_eq!(out(&bench.state), "blue");
        bench.done(all);
        let cleared = bench.state.revision();
        as_team(&mut bench, release("blue:100 green:0 next:0"));
        undo(&mut bench, cleared);
        assert_eq!(out(&bench.state), "blue next");
    }
}

#[test]
fn a_probe_pause_covers_only_its_app_and_expires() {
    let mut bench = blue_green();
    as_team(&mut bench, pause(Some(1_000)));
    as_team(&mut bench, release("next:100"));
    let paused = |bench: &Bench| {
        ["next-fra", "next-iad", "pay-fra"]
            .map(|id| bench.state.is_probe_paused(&id.parse().unwrap()))
    };
    assert_eq!(paused(&bench), [true, false, false]);
    bench.pass(1_000);
    assert_eq!(paused(&bench), [false; 3]);
}

#[test]
fn a_team_ends_only_its_own_settings_and_those_of_version_0_5() {
    let stop = || Command::StopDrill(StopDrill { id: 1, ramp: false, reason: String::new() });
    for (set, end) in [
        (weight("blue", Some(0)), weight("blue", None).into()),
        (weight("blue", Some(0)), weight("", Some(100)).into()),
        (weight("blue", Some(0)), release("next:100")),
        (weight("", Some(0)), weight("blue", None).into()),
        (shift("green", Some(0)), shift("green", None).into()),
        (shift("green", Some(0)), shift("blue", Some(0)).into()),
        (shift("green", Some(0)), release("blue:0 green:100")),
        (drill_of("blue"), stop().into()),
        (drill_of("blue"), release("next:100")),
        (pause(Some(9_000)), pause(None).into()),
    ] {
        let [mut foreign, mut own, mut old] = [(); 3].map(|()| blue_green());
        foreign.done(&set);
        let (code, message) = foreign.refused_as(Proof::UserCertificate, "team", &end);
        assert!(code == RefusalCode::Forbidden && message.contains("ask ann"), "{message}");
        foreign.done(&end);
        as_team(&mut own, &set);
        as_team(&mut own, &end);
        // Version 0.5 had no settings that name an app.
        old.state.generation = Generation::SIXTEENTH;
        if !matches!(
            set,
            Command::SetWeight(SetWeight { app: Some(_), .. }) | Command::PauseProbes(_)
        ) {
            old.done(set);
            old.state.generation = Generation::NEWEST;
            as_team(&mut old, end);
        }
    }
}

#[test]
fn a_shift_survives_while_the_declared_shares_stay() {
    for (pool, per_mille) in [("green", 1_000), ("blue", 0)] {
        let mut bench = blue_green();
        bench.done(shift(pool, Some(per_mille)));
        for pools in ["green:0 blue:5", "blue:100 green:0 next:0"] {
            as_team(&mut bench, release(pools));
            assert_eq!(percent(&bench, "green"), 100, "{pools}");
        }
        bench.done(shift(pool, None));
        assert!(bench.state.shifts.is_empty());
    }
}

#[test]
fn an_undo_or_rollback_restores_the_settings_that_its_apply_ended() {
    for (setting, is_automatic) in [
        (drain(in_pool("blue", "fra")), false),
        (weight("blue", Some(0)), true),
        (drill_of("blue"), false),
        (drill_of("blue"), true),
    ] {
        let mut bench = blue_green();
        bench.done(setting);
        bench.done(shift("green", Some(300)));
        bench.done(if is_automatic {
            unconfirmed(release("next:100"))
        } else {
            release("next:100")
        });
        let applied = bench.state.revision();
        assert_eq!(bench.state.settings(), []);
        bench.pass(60_000);
        match bench.state.due_rollbacks().pop() {
            Some(rollback) => _ = bench.done(rollback),
            None => undo(&mut bench, applied),
        }
        assert_eq!((&*out(&bench.state), percent(&bench, "green")), ("blue", 30));
        assert!(bench.state.settings().iter().all(|it| it.origin.is_protected));
    }
}

#[test]
fn a_rollback_keeps_a_newer_shift() {
    let mut bench = blue_green();
    as_team(&mut bench, unconfirmed(release("blue:90 green:10")));
    bench.done(shift("green", Some(1_000)));
    bench.pass(60_000);
    bench.done(bench.state.due_rollbacks().remove(0));
    assert_eq!(percent(&bench, "green"), 100);
}

#[test]
fn emergency_change_with_any_optional_field_round_trips() {
    let (reason, app) = ("x".to_owned(), Some(id("shop")));
    let limit = Some(TimeLimit { for_ms: 1_000, then: AfterExpiry::Previous });
    let Command::SetWeight(set) = weight("", Some(0)) else { unreachable!() };
    let set = Command::SetWeight(SetWeight { limit, reason: reason.clone(), ..set });
    let action = AddressAction::Set { kind: OverrideKind::Drain, for_ms: Some(1_000) };
    let range = "192.0.2.98".parse().unwrap();
    let drain =
        Command::OverrideAddresses(OverrideAddresses { range, pool: None, action, reason, app });
    for command in [set, drain] {
        let state = Arc::new(blue_green().state);
        let (actor, stamp_ms, proposal) = ("ann".to_owned(), state.time_ms, command.into());
        let submission = Submission {
            envelope: &Envelope { client: 1, seq: 1, actor, caller: None, stamp_ms, proposal },
            node: 1,
            node_name: "n1",
            own_verdicts: &Default::default(),
            recent_requests: &[],
        };
        let change = EmergencyView::new(&state, [], stamp_ms).accept(submission).unwrap();
        assert!(postcard::to_vec(&change).is_err(), "the change sets no optional field");
        assert_eq!(decode_message(&encode_message(&change)), Ok(change));
    }
}

#[test]
fn team_declares_the_shares_of_a_shift_but_cannot_move_the_clients_back() {
    for (per_mille, declared) in [(1_000, "blue:0 green:100"), (333, "blue:2 green:1")] {
        let mut bench = blue_green();
        bench.done(shift("green", Some(per_mille)));
        let assert_forbidden = |bench: &mut Bench, change: Proposal| {
            let (code, message) = bench.refused_as(Proof::UserCertificate, "team", change);
            assert_eq!(code, RefusalCode::Forbidden, "{message}");
        };
        assert_forbidden(&mut bench, release("blue:50 green:50"));
        bench.state.generation = Generation::SEVENTEENTH;
        assert_forbidden(&mut bench, release(declared));
        bench.state.generation = Generation::NEWEST;
        let applied = as_team(&mut bench, release(declared));
        assert_forbidden(&mut bench, release("blue:100 green:0"));
        assert_forbidden(&mut bench, revert(Some("shop"), RevertTarget::Undo(applied)));
        assert_forbidden(&mut bench, shift("blue", Some(1_000)).into());
        bench.done(shift("green", None));
        assert_eq!(percent(&bench, "green"), u32::from(per_mille / 10));
    }
}
