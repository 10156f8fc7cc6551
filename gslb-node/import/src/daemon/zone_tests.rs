//! The expected records are the answers of gdnsd 3.8, Knot DNS 3.2 and PowerDNS 4.7 to the same zone files.

use crate::Imported;
use crate::testing::{damaged, seeded, try_import};
use proptest::prelude::*;

const POWERDNS: &str = r#"@ 600 SOA ns1 host 1 2h 3m 1y 5
inherited A 192.0.2.1
words 60 TXT hello   (big) world ; a comment
service HTTPS 1 svc.example.net alpn=h2
        MX 1 mail
$INCLUDE inc/one ignored
after A 192.0.2.2
$ORIGIN example.com
$GENERATE 1-2 g${10}x$ A 192.0.2.$
$GENERATE 1-2 t$ 1h TXT "a $"
"#;

const GDNSD: &str = r#"@ 100000 SOA "ns1" host.@z 20260314000001 2h 3m 1w 1d
"example.com." 60 TXT "quoted"
short 1 A 192.0.2.1
long 2d A 192.0.2.1
mixed 100 A 192.0.2.1
mixed 50 A 192.0.2.2
"two words" 60 TXT a"b" x.@Z
_acme-challenge 300 TXT token
ns.example.net. A 192.0.2.53
dynamic 6 DYNA multifo!m
$INCLUDE "inc/one" "sub"
after A 192.0.2.2
"#;

fn powerdns(zone: &str) -> Option<Imported> {
    let named = "options { directory \"/var/zones\"; };\ninclude \"/etc/powerdns/more.conf\";";
    let more = "zone \".\" { type hint; file \"hints\"; };\n\
                zone \"example.com\" IN { type native; file \"com/example\"; };\n\
                logging { channel c { file \"hints\"; }; };";
    let files = [
        ("p/named.conf", named),
        ("p/more.conf", more),
        ("p/zones/hints", ". NS a.root-servers.net."),
        ("p/zones/com/example", zone),
        ("p/zones/inc/one", "in A 192.0.2.3\n$TTL 77\n$ORIGIN o.example.com\n$INCLUDE inc/two"),
        ("p/zones/inc/two", "two A 192.0.2.4"),
    ];
    try_import("powerdns", &["p/named.conf"], &files).ok()
}

fn gdnsd(zone: &str) -> Option<Imported> {
    let files = [
        (
            "g/config",
            "options => { max_ttl => 90000 } plugins => { multifo => { m => 192.0.2.9 } }",
        ),
        ("g/zones/example.com", zone),
        ("g/zones/inc/one", " MX 1 \"mail.@F\"\n$TTL 7\n$ORIGIN deep\nin A 192.0.2.3"),
    ];
    try_import("gdnsd", &["g"], &files).ok()
}

#[track_caller]
fn assert_records(imported: &Imported, expected: &[(&str, &[&str])]) {
    for (name, records) in expected {
        let mut found = imported.records(&format!("{name}example.com"));
        found.retain(|record| !record.contains(" NS "));
        assert_eq!(found, *records, "{name}");
    }
}

#[test]
fn powerdns_zone_files_follow_its_parser() {
    let imported = powerdns(POWERDNS).unwrap();
    assert_records(
        &imported,
        &[
            ("", &["600 SOA ns1.example.net. host.example.com. 1 7200 180 31536000 5"]),
            ("inherited.", &["600 A 192.0.2.1"]),
            ("words.", &["60 TXT \"hello   big world\""]),
            ("in.", &["60 A 192.0.2.3"]),
            ("two.o.", &["77 A 192.0.2.4"]),
            ("after.o.", &["77 A 192.0.2.2"]),
            ("g12x2.", &["77 A 192.0.2.2"]),
            ("t1.", &["3600 TXT \"a 1\""]),
        ],
    );
    let service = imported.records("service.example.com");
    assert_eq!(service[0], "60 MX 1 mail.example.com.");
    assert!(service[1].starts_with("60 HTTPS 1 svc.example.net. "), "{service:?}");
    assert!(imported.notes.is_empty(), "{:?}", imported.notes);
}

#[test]
fn gdnsd_zone_files_follow_its_parser() {
    let imported = gdnsd(GDNSD).unwrap();
    let soa = "10800 SOA ns1.example.net. host.example.com. 953264769 7200 180 604800 10800";
    assert_records(
        &imported,
        &[
            ("", &[soa, "86400 MX 1 mail.sub.example.com.", "60 TXT \"quoted\""]),
            ("short.", &["5 A 192.0.2.1"]),
            ("long.", &["90000 A 192.0.2.1"]),
            ("mixed.", &["100 A 192.0.2.1", "100 A 192.0.2.2"]),
            ("two\\032words.", &["60 TXT \"a\" \"b\" \"x.@Z\""]),
            ("_acme-challenge.", &["0 TXT \"token\""]),
            ("in.deep.sub.", &["7 A 192.0.2.3"]),
            ("after.", &["86400 A 192.0.2.2"]),
        ],
    );
    imported.assert_written(&["ttl = 6\nttl_min = 5"]);
    imported.assert_harmless(&["ns.example.net. A (g/zones/example.com:9): it is outside"]);
    assert_eq!(imported.notes.len(), 1, "{:?}", imported.notes);
}

#[test]
fn knot_zone_files_follow_its_parser() {
    let zone = format!(
        "@ 60 SOA ns1 host 1 2 3 4 5\nmixed 50 A 192.0.2.1\nmixed 100 A 192.0.2.2\n\
         $INCLUDE inc\nlong TXT {}",
        "x".repeat(256)
    );
    let files = [
        ("k/knot.conf", "zone:\n  - domain: example.com"),
        ("k/example.com.zone", zone.as_str()),
        ("k/inc", "$TTL 7"),
    ];
    let long = format!("3600 TXT \"{}\" \"x\"", "x".repeat(255));
    assert_records(
        &try_import("knot", &["k"], &files).unwrap(),
        &[("mixed.", &["100 A 192.0.2.1", "100 A 192.0.2.2"]), ("long.", &[long.as_str()])],
    );
}

#[test]
fn text_that_is_not_utf8_keeps_its_bytes() {
    let text = super::zone_tokens::zone_text(b"\"M\xfcller \\\xfc \\\\\xfc\"");
    assert_eq!(super::txt_strings(&text), r#""M\252ller \252 \092\252""#);
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn damaged_zone_files_cause_no_panic(one in damaged(POWERDNS), other in damaged(GDNSD), is_gdnsd: bool) {
        let _ = if is_gdnsd { gdnsd(&other) } else { powerdns(&one) };
    }
}
