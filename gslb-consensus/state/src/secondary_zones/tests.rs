use super::*;
use crate::bench::{Bench, user};
use crate::command::StageChunk;
use crate::feed::Serving;
use crate::{Command, Generation, Grant, Proof, RefusalCode, Role};
use gslb_model::zone::{read, write};
use gslb_test_traffic::TrafficFile;
use std::assert_matches;

pub(super) fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("a.example").string("primaries", "192.0.2.53");
    file.zone("one.invalid").string("primaries", "192.0.2.53").value("catalog", true);
    file.zone("two.invalid").string("primaries", "192.0.2.54").value("catalog", true);
    file.region("fra");
    file.pool("web");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.name("www.a.example", "web");
    file.finish()
}

pub(super) fn name(text: &str) -> DnsName {
    text.parse().unwrap()
}

/// Builds a version of a zone that expires after 100 s.
pub(super) fn version(apex: &str, serial: u32, lines: &str) -> Zone {
    let text = format!("$TTL 60\n@ SOA ns host {serial} 10 5 100 5\n@ NS invalid.\n{lines}\n");
    read::read(&name(apex), &text).unwrap()
}

/// Stages a transfer from a primary and returns the command that applies it.
fn transfer(bench: &mut Bench, apex: &str, serial: u32, lines: &str) -> Command {
    let zone = version(apex, serial, lines);
    let (chunks, put) =
        PutTransfer::with_chunks(bench.state.secondary_zones.get(&name(apex)).unwrap(), &zone);
    for bytes in chunks {
        bench.done(Command::StageChunk(StageChunk { bytes }));
    }
    Command::PutTransfer(put)
}

pub(super) fn put(bench: &mut Bench, apex: &str, serial: u32, lines: &str) {
    let put = transfer(bench, apex, serial, lines);
    bench.done(put);
}

pub(super) fn served(state: &State, apex: &str) -> String {
    write::write(&state.served_config().zones[&name(apex)])
}

pub(super) fn fail(bench: &mut Bench, apex: &str) {
    let failure = Some("no answer".to_owned());
    bench.done(Command::NoteRefresh(NoteRefresh { zone: name(apex), confirmed_ms: 0, failure }));
}

/// Lists each member zone with its catalog.
pub(super) fn members(bench: &Bench) -> Vec<String> {
    let describe = |(apex, secondary): &(DnsName, SecondaryZone)| {
        Some(format!("{apex} {}", secondary.member_of.as_ref()?.catalog))
    };
    bench.state.secondary_zones.iter().filter_map(describe).collect()
}

pub(super) fn catalog(bench: &mut Bench, apex: &str, lines: &str) {
    put(bench, apex, 1, &format!("version TXT 2\n{lines}"));
}

#[test]
fn transfer_logs_differences_and_steered_names_override() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    assert_eq!(served(&bench.state, "a.example."), "");
    let hosts = "$GENERATE 1-9000 host$ A 192.0.2.9\nwww A 192.0.2.7\nwww TXT kept";
    let first = transfer(&mut bench, "a.example.", 4_000_000_000, hosts);
    assert!(!bench.state.staged.is_empty());
    bench.done(first.clone());
    assert!(bench.state.staged.is_empty());
    bench.refused_because(first, RefusalCode::Conflict, "changed during its transfer");
    let zone = served(&bench.state, "a.example.");
    assert!(zone.contains("\"kept\"") && !zone.contains("192.0.2.7"));
    let serial = |bench: &Bench| *bench.state.serials.get(&name("a.example.")).unwrap();
    assert_eq!(serial(&bench), 4_000_000_000);

    let next = transfer(&mut bench, "a.example.", 7, &hosts.replace("kept", "other"));
    assert_matches!(&next, Command::PutTransfer(put) if put.rest.as_slice().len() < 300);
    bench.done(next);
    assert_eq!(serial(&bench), 7, "RFC 1982");
    assert!(served(&bench.state, "a.example.").contains("\"other\""));
    assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
    assert_eq!(
        Serving::from_state(&bench.state).state().served_config().zones,
        bench.state.served_config().zones
    );
    put(&mut bench, "a.example.", 3, "");
    assert_eq!(serial(&bench), 8, "the serial that is served never goes back");
    let broken = transfer(&mut bench, "a.example.", 9, "x CNAME y\nx TXT z");
    bench.refused_because(broken, RefusalCode::Invalid, "a CNAME stands alone");
}

#[test]
fn zone_expires_after_soa_expire() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    put(&mut bench, "a.example.", 1, "");
    bench.pass(90_000);
    fail(&mut bench, "a.example.");
    assert!(bench.state.zone(&name("a.example.")).is_some());
    bench.pass(10_000);
    fail(&mut bench, "a.example.");
    assert_eq!(served(&bench.state, "a.example."), "");
}

#[test]
fn expired_zone_keeps_its_last_copy_until_the_next_transfer() {
    let known = |state: &State| state.secondary_zones.get(&name("a.example.")).unwrap().clone();
    for (generation, is_kept) in [(Generation::FOURTEENTH, false), (Generation::FIFTEENTH, true)] {
        let mut bench = Bench::new(generation, 1, &traffic_file());
        put(&mut bench, "a.example.", 7, "x TXT x");
        let copy = known(&bench.state).zone.filter(|_| is_kept);
        bench.pass(100_000);
        fail(&mut bench, "a.example.");
        fail(&mut bench, "a.example.");
        bench.put(&traffic_file().replace("192.0.2.53", "192.0.2.55"));
        let backup = bench.state.encode();
        assert_eq!(known(&State::decode(&backup).unwrap()).last_copy(), copy.as_ref());
        assert!(known(&bench.state).accepts_older_serial());
        put(&mut bench, "a.example.", 1, "");
        assert_eq!(known(&bench.state).expired, None);
    }
}

#[test]
fn only_a_retransfer_or_a_new_member_label_accepts_an_older_serial() {
    let accepts = |state: &State, apex: &str| {
        let state = State::decode(&state.encode()).unwrap();
        let known = state.secondary_zones.get(&name(apex)).unwrap();
        assert!(known.needs_full_transfer);
        known.accepts_older_serial()
    };
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    catalog(&mut bench, "one.invalid.", "x.zones PTR b.example.");
    put(&mut bench, "a.example.", 20, "");
    put(&mut bench, "b.example.", 20, "");
    bench.put(&traffic_file().replace("192.0.2.53", "192.0.2.55"));
    assert!(!accepts(&bench.state, "a.example.") && !accepts(&bench.state, "b.example."));

    catalog(&mut bench, "one.invalid.", "y.zones PTR b.example.");
    bench.done(Command::Retransfer(Retransfer { zone: name("a.example."), reason: String::new() }));
    bench.put(&traffic_file());
    assert!(accepts(&bench.state, "a.example.") && accepts(&bench.state, "b.example."));
}

#[test]
fn new_secondary_serves_old_records_until_transfer() {
    let own = "records = \"@ 60 SOA ns host 50 10 5 100 5\\n@ 60 NS invalid.\\nold 60 TXT x\"";
    let mut bench = Bench::new(
        Generation::NEWEST,
        1,
        &traffic_file().replacen("primaries = \"192.0.2.53\"", own, 1),
    );
    bench.put(&traffic_file());
    assert!(served(&bench.state, "a.example.").contains("old.a.example."));
    assert!(bench.state.secondary_zones.get(&name("a.example.")).unwrap().needs_full_transfer);
    put(&mut bench, "a.example.", 1, "");
    assert!(!served(&bench.state, "a.example.").contains("old.a.example."));
    assert!(*bench.state.serials.get(&name("a.example.")).unwrap() > 50);
}

#[test]
fn rfc9432_section_4_1_members_yield_to_traffic_file() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    let lines = "x.zones PTR b.example.\ngroup.x.zones TXT g\ny.zones PTR a.example.\n\
                 z.zones PTR www.a.example.";
    catalog(&mut bench, "one.invalid.", lines);
    assert_eq!(members(&bench), ["b.example. one.invalid."]);
    put(&mut bench, "b.example.", 5, "");
    bench.put(&traffic_file().replace("192.0.2.1", "192.0.2.2"));
    assert_eq!(*bench.state.serials.get(&name("b.example.")).unwrap(), 5);
    assert!(!bench.state.secondary_zones.get(&name("b.example.")).unwrap().needs_full_transfer);
    let zones: Vec<_> = bench.state.served_config().zones.keys().map(DnsName::to_string).collect();
    assert_eq!(zones, ["a.example.", "b.example."]);
    catalog(&mut bench, "one.invalid.", "");
    assert!(members(&bench).is_empty());
}

#[test]
fn catalog_adds_only_delegated_subzones() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    let lines = "x.zones PTR mail.a.example.\ny.zones PTR deep.sub.a.example.";
    catalog(&mut bench, "one.invalid.", lines);
    assert!(members(&bench).is_empty());
    put(&mut bench, "a.example.", 1, "mail A 192.0.2.7\nsub NS invalid.");
    assert_eq!(members(&bench), ["deep.sub.a.example. one.invalid."]);
    bench.pass(100_000);
    fail(&mut bench, "a.example.");
    catalog(&mut bench, "two.invalid.", "");
    assert_eq!(members(&bench), ["deep.sub.a.example. one.invalid."], "while it has expired");
    put(&mut bench, "a.example.", 2, "");
    assert!(members(&bench).is_empty());
}

#[test]
fn member_is_retransferred_if_declared_or_dropped() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    catalog(&mut bench, "one.invalid.", "x.zones PTR b.example.");
    put(&mut bench, "b.example.", 5, "");
    let without = crate::bench::read(&traffic_file().replace("one.invalid", "three.invalid"));
    let left = bench.state.with_config(without).with_secondary_zones();
    assert_eq!(left.zones.keys().collect::<Vec<_>>(), [&name("a.example.")]);
    bench.put(&format!(
        "{}[[zones]]\nname = \"b.example\"\nprimaries = \"192.0.2.9\"\n",
        traffic_file()
    ));
    assert!(bench.state.secondary_zones.get(&name("b.example.")).unwrap().needs_full_transfer);
}

#[test]
fn rfc9432_section_5_1_broken_catalog_changes_nothing() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    catalog(&mut bench, "one.invalid.", "x.zones PTR b.example.");
    for (lines, reason) in [
        ("", "version"),
        ("version TXT 1", "version"),
        ("version TXT 2\nx.zones PTR c.example.\nx.zones PTR d.example.", "more than one PTR"),
        ("version TXT 2\nx.zones PTR c.example.\ny.zones PTR C.example.", "twice"),
    ] {
        let broken = transfer(&mut bench, "one.invalid.", 2, lines);
        bench.refused_because(broken, RefusalCode::Invalid, reason);
    }
    bench.pass(100_000);
    fail(&mut bench, "one.invalid.");
    assert!(bench.state.secondary_zones.get(&name("one.invalid.")).unwrap().zone.is_none());
    catalog(&mut bench, "two.invalid.", "");
    assert_eq!(members(&bench), ["b.example. one.invalid."]);
}

#[test]
fn rfc9432_section_5_5_member_moves_only_by_coo() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    let member = "x.zones PTR b.example.";
    catalog(&mut bench, "two.invalid.", member);
    put(&mut bench, "b.example.", 5, "");
    catalog(&mut bench, "one.invalid.", member);
    assert_eq!(members(&bench), ["b.example. two.invalid."]);
    catalog(&mut bench, "two.invalid.", &format!("{member}\ncoo.x.zones PTR one.invalid."));
    assert_eq!(members(&bench), ["b.example. one.invalid."]);
    assert!(bench.state.secondary_zones.get(&name("b.example.")).unwrap().needs_full_transfer);
    let primaries = bench.state.primaries(&name("b.example.")).unwrap();
    assert_eq!(primaries.addresses, ["192.0.2.53:53".parse().unwrap()]);
}

#[test]
fn zone_operator_cannot_create_a_catalog() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    let zones = [name("b.example.")].into();
    bench.done(user("bo", Grant { zones, ..Grant::new(Role::Operator) }));
    let own =
        format!("{}[[zones]]\nname = \"b.example\"\nprimaries = \"192.0.2.9\"\n", traffic_file());
    bench.done_as(Proof::UserCertificate, "bo", crate::bench::put(&own));
    let (_, reason) = bench.refused_as(
        Proof::UserCertificate,
        "bo",
        crate::bench::put(&(own + "catalog = true")),
    );
    assert!(reason.contains("catalogs[b.example.]"), "{reason}");
}

#[test]
fn first_transfer_skips_unaffected_catalogs() {
    let mut file = TrafficFile::extending(traffic_file());
    for n in 0..4 {
        file.zone(format!("z{n}.example")).string("primaries", "192.0.2.53");
    }
    let mut bench = Bench::new(Generation::NEWEST, 1, &file.finish());
    catalog(&mut bench, "one.invalid.", "x.zones PTR b.example.\ny.zones PTR sub.z3.example.");
    let evaluation = |bench: &Bench| match &bench.state.secondary_zones.catalogs {
        zone_map::Catalogs::Settled(listed) => Arc::clone(listed),
        other => panic!("{other:?}"),
    };
    put(&mut bench, "z0.example.", 1, "");
    let first = evaluation(&bench);
    put(&mut bench, "z1.example.", 1, "sub NS invalid.");
    put(&mut bench, "z2.example.", 1, "");
    assert!(Arc::ptr_eq(&first, &evaluation(&bench)));

    // A node that starts from a snapshot has no cache, and must reach the same state.
    let restarted = State::decode(&bench.state.encode()).unwrap();
    let delegating = transfer(&mut bench, "z3.example.", 1, "sub NS invalid.");
    assert_eq!(restarted.dry_run(&delegating), bench.state.dry_run(&delegating));
    bench.done(delegating);
    assert_eq!(members(&bench), ["b.example. one.invalid.", "sub.z3.example. one.invalid."]);
}

#[test]
fn late_catalog_sees_new_delegations() {
    let without_catalogs = traffic_file().replace("catalog = true\n", "");
    let mut bench = Bench::new(Generation::NEWEST, 1, &without_catalogs);
    put(&mut bench, "a.example.", 1, "");
    bench.put(&traffic_file());
    catalog(&mut bench, "one.invalid.", "x.zones PTR sub.a.example.");
    put(&mut bench, "a.example.", 2, "sub NS invalid.");
    assert_eq!(members(&bench), ["sub.a.example. one.invalid."]);
}

#[test]
fn total_size_tracks_transfers_expiry_and_snapshots() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    let records = |state: &State| state.secondary_zones.total().records;
    put(&mut bench, "a.example.", 1, "x TXT x\ny TXT y");
    catalog(&mut bench, "one.invalid.", "");
    assert_eq!(records(&bench.state), 7);
    put(&mut bench, "a.example.", 2, "x TXT x");
    assert_eq!(records(&State::decode(&bench.state.encode()).unwrap()), 6);
    bench.pass(100_000);
    fail(&mut bench, "a.example.");
    assert_eq!(records(&bench.state), 6, "the last copy still takes memory");
    put(&mut bench, "a.example.", 3, "");
    assert_eq!(records(&bench.state), 5);
}

#[test]
fn transfer_trial_isolates_small_zones() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    let tried = |bench: &mut Bench, apex: &str, lines: &str| {
        let previous = bench.state.clone();
        put(bench, apex, 1, lines);
        bench.state.transferred_zone_alone(&previous, &name(apex))
    };
    assert_eq!(tried(&mut bench, "one.invalid.", "version TXT 2\nx.zones PTR b.example."), None);
    let large = "$GENERATE 1-4094 host$ A 192.0.2.9";
    for (apex, lines) in
        [("b.example.", ""), ("a.example.", "www A 192.0.2.7"), ("a.example.", large)]
    {
        let alone = tried(&mut bench, apex, lines).unwrap();
        assert_eq!(alone.apexes().collect::<Vec<_>>(), [&name(apex)]);
        assert_eq!(served(&alone, apex), served(&bench.state, apex));
    }
    assert_eq!(tried(&mut bench, "a.example.", &format!("{large}\nnew TXT x")), None);
}

#[test]
fn only_a_zone_that_differs_from_its_primary_gets_its_own_serial() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    catalog(&mut bench, "one.invalid", "m.zones PTR b.example.");
    let zones = ["a.example", "b.example"];
    zones.iter().for_each(|apex| put(&mut bench, apex, 5, ""));
    let past = zones.map(|apex| bench.state.serial_past(&name(apex), 9));
    assert_eq!(past, [Some(109), None], "only a.example has a steered name");
    let saved = bench.state.clone();
    zones.iter().for_each(|apex| put(&mut bench, apex, 6, ""));
    let restored = saved.with_unused_serials(0, 0, &bench.state);
    let serials = zones.map(|apex| *restored.serials.get(&name(apex)).unwrap());
    assert_eq!(serials, [10_006, 5]);
}
