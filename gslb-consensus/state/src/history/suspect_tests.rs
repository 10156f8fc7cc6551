//! Tests for attributing worse answers to recent changes.

use super::{RecentChanges, Revert, RevertTarget, Suspect, Symptom};
use crate::bench::{Bench, region, set_override};
use crate::health::verdict_tests::{ALL, traffic};
use crate::{Command, Generation, OverrideKind, Revision};
use gslb_model::limits::{SUSPECT_MS, SUSPECT_ONSET_MS};
use gslb_test_traffic::TrafficFile;

/// Returns a traffic file whose name uses the pool `web`. The pool `spare` has one endpoint.
fn file() -> String {
    let mut file = TrafficFile::extending(traffic("", ""));
    file.pool("spare").monitor("m");
    file.endpoint("spare-1", "fra").address("198.51.100.1");
    file.zone("a.example").records("@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53");
    file.name("www.a.example", "web").ttl(30);
    file.finish()
}

fn renumbered() -> String {
    file().replace("address = \"192.0.2.", "address = \"203.0.113.")
}

fn healthy() -> Bench {
    let mut bench = Bench::new(Generation::NEWEST, 1, &file());
    bench.tick_ms = 1;
    bench.vote(1, true, &ALL);
    bench
}

fn apply(bench: &mut Bench, text: &str) -> Revision {
    bench.put(text);
    bench.state.revision()
}

fn revert(bench: &mut Bench, to: RevertTarget) -> Revision {
    bench.done(Command::Revert(Revert {
        to,
        expect: None,
        reason: String::new(),
        overrules: false,
    }));
    bench.state.revision()
}

fn suspects(bench: &Bench) -> Vec<Suspect> {
    RecentChanges::default().suspects(&bench.state, bench.now_ms)
}

fn only(mut suspects: Vec<Suspect>) -> Suspect {
    assert_eq!(suspects.len(), 1, "{suspects:?}");
    suspects.remove(0)
}

fn blamed(bench: &Bench) -> Vec<Revision> {
    suspects(bench).iter().map(|suspect| suspect.revision).collect()
}

#[test]
fn change_that_breaks_endpoints_is_blamed() {
    let wrong_port = file().replace("port = 80", "port = 81");
    let renamed = renumbered().replace("fra-1", "fra-9");
    for (text, failing) in [
        (renumbered(), &ALL[..]),
        (renumbered(), &ALL[..1]),
        (wrong_port, &ALL[..]),
        (renamed, &["fra-9"][..]),
    ] {
        let mut bench = healthy();
        let revision = apply(&mut bench, &text);
        assert!(blamed(&bench).is_empty());
        bench.vote(1, false, failing);
        let ids = failing.iter().map(|id| id.parse().unwrap()).collect();
        let suspect = only(suspects(&bench));
        assert_eq!(suspect.symptoms, [Symptom::EndpointsFail("web".parse().unwrap(), ids)]);
        assert_eq!((suspect.revision, suspect.way_back), (revision, RevertTarget::Undo(revision)));
    }
}

#[test]
fn outage_after_unrelated_change_is_not_blamed() {
    let added = "id = \"new\"\nregion = \"fra\"\naddress = \"192.0.2.99\"\n[[pools.endpoints]]\nid = \"fra-1\"";
    for text in [
        file(),
        file().replace("ttl = 30", "ttl = 60"),
        file().replace("port = 80", "port = 80\nrise = 5"),
        file().replace("198.51.100.1", "198.51.100.2"),
        file().replace("192.0.2.53", "192.0.2.54"),
        file().replace("address = \"192.0.2.11\"", "address = \"192.0.2.11\"\nweight = 7"),
        file().replace("id = \"fra-1\"", added),
    ] {
        for failing in [&ALL[..2], &ALL[..]] {
            let mut bench = healthy();
            bench.put(&text);
            bench.vote(1, false, failing);
            assert!(blamed(&bench).is_empty(), "{text}");
        }
    }
}

#[test]
fn earlier_outage_is_not_blamed_on_an_attempted_fix() {
    let mut bench = healthy();
    bench.vote(1, false, &ALL);
    bench.put(&renumbered());
    bench.vote(1, false, &ALL);
    assert!(blamed(&bench).is_empty());
}

#[test]
fn change_that_exposes_failed_endpoints_is_blamed() {
    let lost_fra = Symptom::RegionsDown("web".parse().unwrap(), vec!["fra".parse().unwrap()]);
    let fra_2 = "[[pools.endpoints]]\nid = \"fra-2\"\nregion = \"fra\"\naddress = \"192.0.2.12\"\n";
    let without_fra_2 = file().replace(fra_2, "");
    for (text, symptom) in [
        (without_fra_2, lost_fra.clone()),
        (file().replace("id = \"web\"", "id = \"web\"\nmin_healthy = 2"), lost_fra),
        (
            file().replace("pool = \"web\"", "pool = \"spare\""),
            Symptom::PoolDown("spare".parse().unwrap()),
        ),
    ] {
        let mut bench = healthy();
        bench.vote(1, false, &["fra-1", "spare-1"]);
        bench.put(&text);
        let suspect = only(suspects(&bench));
        assert_eq!(suspect.symptoms, [symptom]);
    }
}

#[test]
fn move_of_static_name_to_dead_pool_is_blamed_unlike_new_name() {
    for (name, count) in [("ns", 1), ("new", 0)] {
        let mut bench = healthy();
        bench.vote(1, false, &["spare-1"]);
        let steered = format!("[[names]]\nname = \"{name}.a.example\"\npool = \"spare\"\n");
        let zone = file().replace("NS ns\nns 60 A 192.0.2.53", "NS ns.test.");
        bench.put(&(zone + &steered));
        assert_eq!(suspects(&bench).len(), count, "{name}");
    }
}

#[test]
fn zone_without_first_transfer_is_blamed() {
    let mut bench = healthy();
    bench.put(&(file() + "[[zones]]\nname = \"sub.a.example\"\nprimaries = [\"192.0.2.9\"]\n"));
    let suspect = only(suspects(&bench));
    assert_eq!(suspect.symptoms, [Symptom::ZoneEmpty("sub.a.example".parse().unwrap())]);
}

#[test]
fn neither_undone_change_nor_its_prompt_undo_is_blamed() {
    let mut bench = healthy();
    let revision = apply(&mut bench, &renumbered());
    revert(&mut bench, RevertTarget::Undo(revision));
    bench.vote(1, false, &ALL);
    assert!(blamed(&bench).is_empty());
}

#[test]
fn late_undo_to_dead_servers_is_blamed() {
    let mut bench = healthy();
    let revision = apply(&mut bench, &renumbered());
    bench.pass(SUSPECT_ONSET_MS);
    let undo = revert(&mut bench, RevertTarget::Undo(revision));
    bench.vote(1, false, &ALL);
    assert_eq!(blamed(&bench), [undo]);
}

#[test]
fn way_back_works_after_later_changes() {
    let other_object = renumbered().replace("ttl = 30", "ttl = 60");
    let same_pool = renumbered().replace("203.0.113.11", "203.0.113.99");
    for (later, is_undo) in [(other_object, true), (same_pool, false)] {
        let (mut bench, mut cache) = (healthy(), RecentChanges::default());
        let (good, revision) = (bench.state.config.clone(), apply(&mut bench, &renumbered()));
        bench.vote(1, false, &ALL);
        assert_eq!(cache.suspects(&bench.state, bench.now_ms).len(), 1);
        bench.put(&later);
        bench.vote(1, false, &ALL);
        let suspect = only(cache.suspects(&bench.state, bench.now_ms));
        assert_eq!(suspect.revision, revision);
        assert_eq!(suspect.way_back == RevertTarget::Undo(revision), is_undo);
        revert(&mut bench, suspect.way_back);
        assert_eq!(bench.state.config.pools, good.pools);
    }
}

#[test]
fn blame_is_limited_in_time() {
    let count = |onset_ms, age_ms| {
        let mut bench = healthy();
        bench.put(&renumbered());
        let at_ms = bench.now_ms;
        (bench.tick_ms, bench.now_ms) = (0, at_ms + onset_ms);
        bench.vote(1, false, &ALL[..2]);
        RecentChanges::default().suspects(&bench.state, at_ms + age_ms).len()
    };
    assert_eq!(count(SUSPECT_ONSET_MS, SUSPECT_MS), 1);
    assert_eq!(count(SUSPECT_ONSET_MS + 1, SUSPECT_MS), 0);
    assert_eq!(count(SUSPECT_ONSET_MS, SUSPECT_MS + 1), 0);
}

#[test]
fn drain_of_the_last_healthy_region_is_blamed() {
    let (mut bench, web) = (healthy(), "web".parse().unwrap());
    bench.done(set_override(region("sin"), OverrideKind::Drain, 2 * SUSPECT_MS));
    let (drain, at_ms) = (bench.state.revision(), bench.now_ms);
    bench.vote(1, false, &ALL[..4]);
    let suspect = bench.state.suspect_override(&web, at_ms + SUSPECT_MS).unwrap();
    assert_eq!(suspect.way_back, RevertTarget::Undo(drain));
    assert_eq!(bench.state.suspect_override(&web, at_ms + SUSPECT_MS + 1), None);
}
