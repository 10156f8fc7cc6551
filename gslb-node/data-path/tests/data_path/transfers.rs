//! Tests that only the affected secondary zone is recompiled when a zone is transferred or expires. The answers must be
//! the same as after a full compilation.

use crate::ask::Engine;
use crate::changes::{Fixture, signing};
use crate::world::name;
use gslb_model::record::rtype;
use gslb_model::zone::read::read;
use gslb_model::{Config, Zone, document};
use gslb_state::Command;
use gslb_state::command::PutConfig;
use gslb_state::records::{Edit, UpdateRecords};
use gslb_state::secondary_zones::{NoteRefresh, PutTransfer};
use gslb_test_traffic::TrafficFile;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::RngSeed;
use std::sync::Arc;

fn steered_names() -> String {
    let mut file = TrafficFile::default();
    file.region("fra");
    file.pool("web");
    file.endpoint("f1", "fra").address("198.51.100.1");
    file.name("www.z", "web");
    file.name("*.w.c.e.z", "web");
    file.finish()
}

/// The apexes of three nested zones.
const ZONES: [&str; 3] = ["z", "c.e.z", "c.e.c.e.z"];

const LINES: [&str; 11] = [
    "a A 192.0.2.1",
    "x.y TXT text",
    "* TXT wildcard",
    "to-www CNAME www",
    "moved DNAME a",
    "a.moved A 192.0.2.2\nto-moved CNAME a.moved",
    "*.moved TXT hidden",
    "w DNAME y",
    "sub NS ns.other.",
    "c.e NS ns.other.\nc.e DS 1 13 2 0707070707070707070707070707070707070707070707070707070707070707",
    "to-child CNAME a.c.e",
];

const LABELS: [&str; 14] = [
    "",
    "a.",
    "y.",
    "www.",
    "to-www.",
    "moved.",
    "sub.",
    "e.",
    "to-child.",
    "w.",
    "*.",
    "a.moved.",
    "to-moved.",
    "x.w.",
];

#[derive(Clone, Debug)]
enum Step {
    Transfer { apex: &'static str, lines: Vec<&'static str>, minimum: u32 },
    Expire(&'static str),
    Compile,
    CompileAllNames,
}

fn step() -> impl Strategy<Value = Step> {
    let lines = subsequence(&LINES, 0..=LINES.len());
    prop_oneof![
        6 => (select(&ZONES), lines, 60..62_u32)
            .prop_map(|(apex, lines, minimum)| Step::Transfer { apex, lines, minimum }),
        2 => select(&ZONES).prop_map(Step::Expire),
        6 => Just(Step::Compile),
        1 => Just(Step::CompileAllNames),
    ]
}

fn config(file: &str) -> Config {
    document::read(file, None, &|_| Err(String::new())).unwrap()
}

fn apply(fixture: &mut Fixture, command: Command) {
    fixture.state = fixture.state.dry_run(command).unwrap();
}

fn secondary_zones(apexes: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut file = TrafficFile::extending(steered_names());
    for apex in apexes {
        file.zone(apex.as_ref()).string("primaries", "192.0.2.53");
    }
    file.finish()
}

fn declare(fixture: &mut Fixture, file: &str) {
    apply(fixture, Command::PutConfig(PutConfig::new(Arc::new(config(file)))));
}

fn zone(apex: &str, lines: &str, minimum: u32) -> Zone {
    let text =
        format!("$TTL 90\n@ SOA ns.other. host 1 10 5 100 {minimum}\n@ NS ns.other.\n{lines}\n");
    read(&name(apex), &text).unwrap()
}

fn transfer(fixture: &mut Fixture, zone: &Zone) {
    let (_, put) =
        PutTransfer::with_chunks(fixture.state.secondary_zones.get(&zone.name).unwrap(), zone);
    apply(fixture, Command::PutTransfer(put));
}

fn fail_refresh(fixture: &mut Fixture, apex: &str) {
    let failure = Some("no answer".to_owned());
    apply(
        fixture,
        Command::NoteRefresh(NoteRefresh { zone: name(apex), confirmed_ms: 0, failure }),
    );
}

fn apply_step(fixture: &mut Fixture, step: Step) {
    match step {
        Step::Transfer { apex, lines, minimum } => {
            transfer(fixture, &zone(apex, &lines.join("\n"), minimum));
        }
        Step::Expire(apex) => {
            fixture.state.time_ms += 100_000;
            fail_refresh(fixture, apex);
        }
        Step::Compile => drop(fixture.compile()),
        Step::CompileAllNames => fixture.compiler.compile_all_names().unwrap(),
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 32,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn transfers_match_full_compilation(
        signed in [signing(), signing(), signing()],
        rounds in prop::collection::vec(prop::collection::vec(step(), 1..8), 1..4),
    ) {
        let mut fixture = Fixture::new("", &ZONES.into_iter().zip(signed).collect::<Vec<_>>());
        declare(&mut fixture, &secondary_zones(ZONES));
        fixture.compile();
        let names = ZONES.map(|apex| LABELS.map(|label| format!("{label}{apex}"))).concat();
        for steps in rounds {
            steps.into_iter().for_each(|step| apply_step(&mut fixture, step));
            fixture.compare(names.iter().map(String::as_str));
        }
    }
}

#[test]
fn transfer_and_expiry_recompile_one_zone() {
    let mut fixture = Fixture::new("", &[]);
    let others = (0..200).map(|number| format!("z{number}.example"));
    declare(&mut fixture, &secondary_zones(others.chain(ZONES.map(String::from))));
    fixture.compile();
    // The overlay is the table of names that were recompiled since the last full compilation. Each transferred zone
    // adds three entries to it: its apex, one host and its serial. Answer data would add one more entry per 4 KiB, but
    // the answers in this test are smaller.
    const PER_ZONE: usize = 3;
    for number in 0..5 {
        transfer(&mut fixture, &zone(&format!("z{number}.example"), LINES[0], 60));
        assert_eq!(fixture.compile().names.overlay_size(), (number + 1) * PER_ZONE);
    }
    let before = fixture.compile().names;
    fail_refresh(&mut fixture, "z0.example");
    fail_refresh(&mut fixture, "z99.example");
    assert!(Arc::ptr_eq(&before, &fixture.compile().names));
    apply_step(&mut fixture, Step::Expire("z0.example"));
    let names = fixture.compare(["a.z0.example", "a.z1.example"].into_iter()).names;
    assert_eq!(names.overlay_size(), 6 * PER_ZONE);
}

#[test]
fn rfc6672_section_2_4_dname_hides_records_and_steered_names() {
    let mut fixture = Fixture::new("", &[]);
    declare(&mut fixture, &secondary_zones(ZONES));
    let records = "a A 192.0.2.1\n* A 192.0.2.2\nsub NS ns.other.";
    let redirected = format!("@ DNAME other.\n{records}");
    for (lines, is_hidden) in [(records, false), (redirected.as_str(), true), (records, false)] {
        transfer(&mut fixture, &zone("z", lines, 60));
        let names = ["www.z", "a.z", "b.z", "x.sub.z"];
        let mut engine = Engine { published: fixture.compare(names.into_iter()), ..Engine::new() };
        for name in names {
            let reply = engine.plain(name, rtype::A);
            let first = reply.message.answers.first().map(|record| u16::from(record.record_type()));
            assert_eq!(first == Some(rtype::DNAME), is_hidden, "{name}");
        }
    }
}

#[test]
fn secondary_zone_hides_dynamic_records() {
    let records = "records = \"@ 90 SOA ns.other. host 1 10 5 100 60\\n@ 90 NS ns.other.\"";
    let file = secondary_zones(ZONES);
    let mut fixture = Fixture::new("", &[]);
    declare(&mut fixture, &file.replacen("primaries = \"192.0.2.53\"", records, 1));
    let edits = vec![Edit::Add { name: name("t.z"), rtype: 16, ttl: 60, data: b"\x01x".into() }];
    let (conditions, reason) = (Vec::new(), String::new());
    let update = UpdateRecords { zone: name("z"), conditions, edits, is_dns_update: true, reason };
    apply(&mut fixture, Command::UpdateRecords(update));
    assert!(fixture.has_name("t.z"));
    declare(&mut fixture, &file);
    assert!(!fixture.has_name("t.z"));
}
