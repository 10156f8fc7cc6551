//! Checks that writing and reparsing a zone file gives the same records, for arbitrary octets in the records.

use crate::tape::{Tape, tape};
use gslb_model::{DnsName, Record, Zone, zone};
use gslb_tests::tree;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use std::fmt::Write as _;
use std::sync::LazyLock;

/// Sample records of every type that has a presentation format.
static SEEDS: LazyLock<Vec<Record>> = LazyLock::new(|| {
    let mut seeds = Vec::new();
    for file in tree::files("tests/data/zones", ".zone") {
        let zone = read(&std::fs::read_to_string(file).unwrap()).unwrap();
        seeds.extend(zone.records.iter().map(|r| {
            let (owner, rdata) = (r.owner_name(), r.rdata.to_vec());
            Record { owner, rtype: r.rtype, ttl: r.ttl, rdata }
        }));
    }
    seeds
});

fn read(text: &str) -> Result<Zone, String> {
    let apex: DnsName = "example.com.".parse().unwrap();
    zone::read::read(&apex, text).map_err(|errors| errors.to_string())
}

/// Generates a zone file line for a sample record with some RDATA octets changed, inserted or removed, in the generic
/// format of RFC 3597.
fn mutated_record(tape: &mut Tape) -> String {
    let seed = &SEEDS[tape.number(SEEDS.len() as u64 - 1) as usize];
    let mut rdata = seed.rdata.clone();
    for _ in 0..tape.count(0, 3) {
        let (at, octet) = (tape.number(rdata.len() as u64) as usize, tape.byte());
        match tape.count(0, 3) {
            0 => rdata.insert(at, octet),
            1 if at < rdata.len() => drop(rdata.remove(at)),
            _ if at < rdata.len() => rdata[at] = octet,
            _ => {}
        }
    }
    let mut line = format!("\\{:03}x 60 TYPE{} \\# {} ", tape.byte(), seed.rtype, rdata.len());
    rdata.iter().for_each(|octet| write!(line, "{octet:02x}").unwrap());
    line
}

/// Generates text from zone file tokens in a random and usually invalid order.
fn random_tokens(tape: &mut Tape) -> String {
    const PIECES: [&str; 40] = [
        "a",
        "@",
        "*",
        "60",
        "1h",
        "IN",
        "CH",
        "A",
        "TXT",
        "MX",
        "SVCB",
        "LOC",
        "APL",
        "HIP",
        "10",
        "192.0.2.1",
        "::1",
        "(",
        ")",
        "\"",
        "\"x y\"",
        "\\",
        "\\032",
        "\\\"",
        ";",
        "\n",
        "\n ",
        "\t",
        "$TTL",
        "$ORIGIN",
        "$GENERATE 1-3",
        "$",
        "${1,2,x}",
        "\\#",
        "4",
        "0A0B",
        "alpn=h2",
        "é",
        "!1:",
        "N",
    ];
    let mut text = String::new();
    for _ in 0..tape.count(0, 60) {
        text.push_str(tape.pick::<&str>(&PIECES));
        text.push_str(if tape.one_in(3) { "" } else { " " });
    }
    text
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3_000, failure_persistence: None, ..Default::default() })]

    #[test]
    fn accepted_record_round_trips(mut tape in tape(40)) {
        let line = mutated_record(&mut tape);
        if let Ok(zone) = read(&line) {
            let text = zone::write::write(&zone);
            prop_assert_eq!(read(&text), Ok(zone.clone()), "{}\n{}", line, text);
            let mut portable = String::new();
            zone.records.iter().for_each(|r| zone::write::portable_line(r, &mut portable));
            prop_assert_eq!(read(&portable), Ok(zone), "{}\n{}", line, portable);
        }
    }

    #[test]
    fn arbitrary_text_is_refused_or_round_trips(mut tape in tape(130)) {
        let text = random_tokens(&mut tape);
        if let Ok(zone) = read(&text) {
            let written = zone::write::write(&zone);
            prop_assert_eq!(read(&written), Ok(zone), "{:?}\n{}", text, written);
        }
    }
}

#[test]
fn most_mutated_records_are_accepted() {
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let tapes = (0..1_000).map(|_| tape(40).new_tree(&mut runner).unwrap().current());
    let accepted = tapes.filter(|tape| read(&mutated_record(&mut tape.clone())).is_ok()).count();
    assert!((400..1_000).contains(&accepted), "{accepted} of 1,000");
}
