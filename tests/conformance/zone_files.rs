//! Checks that zone files are parsed the same way as by BIND, NSD and Knot.
//!
//! BIND's result is read from its binary zone format. NSD and Knot print the zone as text, which is parsed again.

use gslb_model::{DnsName, RecordRef, zone};
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs, tree, wait};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

/// A record's owner, type, TTL and RDATA. The RDATA is lowercased, because the names in it may use either case.
type Row = (Vec<u8>, u16, u32, Vec<u8>);

const APEX: &str = "example.com.";

fn assert_same_records(ours: &BTreeSet<Row>, theirs: &BTreeSet<Row>, server: &str) {
    let format_row = |(owner, rtype, ttl, data): &Row| {
        let record = RecordRef { owner, rtype: *rtype, ttl: *ttl, rdata: data };
        let mut text = String::new();
        zone::write::line(record, &mut text);
        format!("{text}  {data:?}")
    };
    let only_ours: Vec<String> = ours.difference(theirs).map(format_row).collect();
    let only_theirs: Vec<String> = theirs.difference(ours).map(format_row).collect();
    assert!(
        only_ours.is_empty() && only_theirs.is_empty(),
        "only ours:\n{}\nonly {server}'s:\n{}",
        only_ours.join("\n"),
        only_theirs.join("\n")
    );
}

fn read(text: &str) -> BTreeSet<Row> {
    let apex: DnsName = APEX.parse().unwrap();
    let zone = zone::read::read(&apex, text).unwrap_or_else(|errors| panic!("{errors}\n{text}"));
    let rows = zone.records.iter();
    rows.map(|r| (r.owner.to_vec(), r.rtype, r.ttl, r.rdata.to_ascii_lowercase())).collect()
}

/// Runs a program and returns its stdout. The stdout is wrapped in `Ok` if the program succeeded, and in `Err` if it
/// failed.
fn run(program: &str, arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(programs::find(program).unwrap()).args(arguments).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() { Ok(printed) } else { Err(printed) }
}

/// Returns the records that BIND parses from a zone file, using BIND's raw zone format.
fn read_by_bind(file: &str) -> BTreeSet<Row> {
    let checks = ["-i", "none", "-k", "ignore", "-m", "ignore", "-r", "ignore"];
    let directory = tempfile::tempdir().unwrap();
    let raw = directory.path().join("raw");
    let out = ["-F", "raw", "-o", raw.to_str().unwrap(), APEX, file];
    run("named-compilezone", &[&checks[..], &out].concat()).unwrap();
    let bytes = fs::read(raw).unwrap();
    // Skip the header: format, version, time, flags, serial and time of the last transfer.
    let mut rest = &bytes[24..];
    let mut rows = BTreeSet::new();
    while !rest.is_empty() {
        // Each RRset starts with length, class, type, covered type, TTL, record count and the length-prefixed owner.
        let _ = take_number(&mut rest, 6);
        let rtype = take_number(&mut rest, 2) as u16;
        let _ = take_number(&mut rest, 2);
        let (ttl, count) = (take_number(&mut rest, 4), take_number(&mut rest, 4));
        let owner = take_length_prefixed(&mut rest).to_ascii_lowercase();
        for _ in 0..count {
            rows.insert((
                owner.clone(),
                rtype,
                ttl,
                take_length_prefixed(&mut rest).to_ascii_lowercase(),
            ));
        }
    }
    rows
}

fn take_number(rest: &mut &[u8], length: usize) -> u32 {
    let (bytes, after) = rest.split_at(length);
    *rest = after;
    bytes.iter().fold(0, |number, byte| number << 8 | u32::from(*byte))
}

fn take_length_prefixed<'b>(rest: &mut &'b [u8]) -> &'b [u8] {
    let length = take_number(rest, 2) as usize;
    let (bytes, after) = rest.split_at(length);
    *rest = after;
    bytes
}

/// Returns the records that Knot parses from a zone file, using a zone transfer.
fn read_by_knot(file: &str) -> BTreeSet<Row> {
    let directory = tempfile::tempdir().unwrap();
    let (dir, address) = (directory.path().display(), loopback::fresh());
    let config = format!(
        "server:\n  listen: {address}@5300\n  rundir: \"{dir}\"\ndatabase:\n  storage: \"{dir}\"\nacl:\n\
         \x20 - id: all\n    address: 127.0.0.0/8\n    action: transfer\nzone:\n  - domain: {APEX}\n\
         \x20   file: \"{file}\"\n    acl: all\n    zonefile-sync: -1\n    semantic-checks: off\n"
    );
    let path = directory.path().join("knot.conf");
    fs::write(&path, config).unwrap();
    let mut command = Command::new(programs::find("knotd").unwrap());
    let _knot =
        Process::start("knotd", command.arg("-c").arg(&path), &directory.path().join("knot.log"));
    let server = format!("@{address}");
    let text = wait::until("Knot to transfer the zone", || {
        let text = run("dig", &[&server, "-p", "5300", APEX, "AXFR"])?;
        if text.contains("XFR size") { Ok(text) } else { Err(text) }
    });
    read(&text)
}

fn file(name: &str) -> String {
    tree::data(Path::new("zones").join(name).to_str().unwrap()).to_str().unwrap().to_owned()
}

#[test]
fn record_types_match_bind_nsd_and_knot() {
    let needed = ["named-compilezone", "nsd-checkzone", "knotd", "dig"];
    programs::need(&needed);
    let types = file("types.zone");
    let ours = read(&fs::read_to_string(&types).unwrap());
    assert_same_records(&ours, &read_by_bind(&types), "BIND");
    let nsd = run("nsd-checkzone", &["-p", APEX, &types]).unwrap();
    assert_same_records(&ours, &read(nsd.trim_start_matches("OK\n")), "NSD");
    assert_same_records(&ours, &read_by_knot(&types), "Knot");
}

#[test]
fn bind_specific_syntax_matches_bind() {
    programs::need(&["named-compilezone"]);
    let more = file("bind.zone");
    assert_same_records(&read(&fs::read_to_string(&more).unwrap()), &read_by_bind(&more), "BIND");
}
