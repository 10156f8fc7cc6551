use super::*;
use crate::dns::name::DnsName;
use crate::dns::record::rtype;
use crate::zone::{Soa, Zone, write};
use crate::{Fault, Faults};
use std::collections::BTreeMap;

fn zone(text: &str) -> Result<Zone, Faults> {
    read(&"example.org.".parse().unwrap(), text)
}

/// Parses a zone from in-memory files, starting with the file named `z`.
fn files(files: &[(&str, &[u8])]) -> Result<ReadZone, Faults> {
    let files: BTreeMap<&str, &[u8]> = files.iter().copied().collect();
    let sources = |name: &str| {
        files.get(name).map(|bytes| bytes.to_vec()).ok_or_else(|| "No such file".to_owned())
    };
    let text = ZoneText { bytes: files["z"], file: Some("z"), sources: &sources };
    read_all(&"example.org.".parse().unwrap(), &text, &mut GenerateBudget::default())
}

/// Returns each record as a line of text, without the class.
fn lines(zone: &Zone) -> Vec<String> {
    let text = write::write(zone);
    text.lines().map(|line| line.replacen(" IN ", " ", 1)).collect()
}

/// Asserts that a zone text yields the expected records, in any order. The expected lines omit the TTL and the zone
/// suffix of the owner.
fn assert_data(text: &str, expected: &[&str]) {
    let zone =
        zone(&format!("$TTL 60\n{text}")).unwrap_or_else(|errors| panic!("{errors}\n{text}"));
    let again = zone_of(&write::write(&zone));
    assert_eq!(again, zone, "the written zone reads back unchanged");
    let short = |line: &String| line.replacen(".example.org. 60 ", " ", 1);
    let mut found: Vec<String> = lines(&zone).iter().map(short).collect();
    let mut expected = expected.to_vec();
    found.sort();
    expected.sort_unstable();
    assert_eq!(found, expected);
}

fn zone_of(text: &str) -> Zone {
    zone(text).unwrap_or_else(|errors| panic!("{errors}\n{text}"))
}

const GOOD: &str = "$TTL 1h\n@ IN SOA ns1 host.example.org. ( 7 3600 600 86400\n 60 )\n NS ns1\n\
    ns1 A 192.0.2.53\n AAAA 2001:db8::53\nwww 60 IN TXT \"a;b\" \"c d\"\nsub NS ns.sub\n\
    sub DS 1 13 2 ( AABB CCDD )\nns.sub A 192.0.2.54\n*.w CAA 0 issue \"ca.example\"\nx TYPE65280 \\# 3 010203\n";

#[test]
fn common_records_are_parsed() {
    let zone = zone(GOOD).unwrap();
    assert_eq!(zone.records.len(), 10);
    let Soa { ttl, serial, minimum, .. } = zone.soa().unwrap();
    assert_eq!((ttl, serial, minimum), (3600, 7, 60));
    let rdata = |owner: &str, rtype| {
        let owner = owner.parse().unwrap();
        zone.rrset(&owner, rtype).next().unwrap().rdata.to_vec()
    };
    assert_eq!(rdata("x.example.org.", 65280), [1, 2, 3]);
    assert_eq!(rdata("sub.example.org.", rtype::DS), [0, 1, 13, 2, 0xAA, 0xBB, 0xCC, 0xDD]);
    assert_eq!(rdata("www.example.org.", rtype::TXT), b"\x03a;b\x03c d");
    let text = write::write(&zone);
    assert_eq!(zone_of(&text), zone, "{text}");
}

#[test]
fn each_invalid_entry_reports_its_line() {
    let text = "@ 60 SOA a b 1 2 3 4 5\nwww 60 A 300.1.1.1\nok 60 A 192.0.2.1\na..b 60 A 192.0.2.1\n A \
                192.0.2.2\n$INCLUDE /etc/passwd\nx 60 MX 10\ny 60 A 192.0.2.1 home\nz 60 CH A 192.0.2.1\n";
    let errors = zone(text).unwrap_err();
    let messages: Vec<String> = errors.0.iter().map(ToString::to_string).collect();
    assert_eq!(
        messages,
        [
            "line 2: \"300.1.1.1\" is not an IPv4 address (A ADDRESS)",
            "line 4: \"a..b\": a domain name cannot hold an empty label",
            "line 6: \"/etc/passwd\": other files are not available here",
            "line 7: SERVER is missing (MX PREFERENCE SERVER)",
            "line 8: \"home\" is one value too many (A ADDRESS); a comment starts with ';'",
            "line 9: class \"CH\" is not supported, only IN",
        ]
    );
    assert_eq!(zone("a 60 A 192.0.2.1\nb TXT ( x\n").unwrap_err().0[0].line, Some(2));
}

#[test]
fn ttl_inheritance_matches_bind() {
    let ttls = |text: &str| -> Vec<u32> {
        zone_of(text).records.iter().filter(|r| r.rtype == rtype::A).map(|r| r.ttl).collect()
    };
    // The expected TTLs are the output of named-compilezone 9.18 for the same text.
    let soa = "@ SOA ns1 h ( 7 900 600 86400 5400 )\n";
    let some = "a 100 A 192.0.2.1\nb A 192.0.2.2\n";
    assert_eq!(
        ttls(&format!("{soa}{some}$TTL 50\nc A 192.0.2.4\nd 1m A 192.0.2.5\ne A 192.0.2.6\n")),
        [100, 5400, 50, 60, 50]
    );
    assert_eq!(ttls(&format!("@ 3600 SOA ns1 h 7 900 600 86400 5400\n{some}")), [100, 100]);
    assert_eq!(
        ttls(&format!("b 1h30m A 192.0.2.2\nc A 192.0.2.2\n{soa}d A 192.0.2.3\n")),
        [5400, 5400, 5400]
    );
    let errors = zone(&format!("b A 192.0.2.2\n{soa}")).unwrap_err();
    assert!(errors.to_string().contains("line 1: this record has no TTL"), "{errors}");
}

#[test]
fn ttl_class_and_age_in_any_order() {
    let text = "a 60 IN a 192.0.2.1\nb in 60 A 192.0.2.1\nc\tClass1\t60\tA\t192.0.2.1\n\
                d [AGE:3533442] 60 A 192.0.2.1\ne ( 1M\nIN\nA ) 192.0.2.1\n";
    let zone = zone_of(text);
    assert_eq!(zone.records.len(), 5);
    assert!(zone.records.iter().all(|r| r.ttl == 60 && r.rtype == rtype::A));
}

#[test]
fn escapes_and_quotes_are_decoded() {
    let text = "a TXT v=DKIM1\\;k=rsa\\;p=MIGf\nb TXT \"caf\\195\\169\"\nc TXT \"x\\032y\"\n\
        d CAA 0 iodef \"mailto:a\\064example.com\"\ne HINFO \"a\\032b\" \"c\"\nf TXT a\\ b\n\
        g TXT \"x\"\"y\" $5 @\nh TXT \"café\" \"say \\\"hi\\\"\" \\007\n\"i\" CNAME b\\046c.example.net.\n\
        \\065\\064\\000\\255 TXT a\n";
    assert_data(
        text,
        &[
            "a\\@\\000\\255 TXT \"a\"",
            "a TXT \"v=DKIM1;k=rsa;p=MIGf\"",
            "b TXT \"café\"",
            "c TXT \"x y\"",
            "d CAA 0 iodef \"mailto:a@example.com\"",
            "e HINFO \"a b\" \"c\"",
            "f TXT \"a b\"",
            "g TXT \"x\" \"y\" \"$5\" \"@\"",
            "h TXT \"café\" \"say \\\"hi\\\"\" \"\\007\"",
            "i CNAME b\\.c.example.net.",
        ],
    );
    for bad in ["a TXT a\\1b", "a TXT \\256", "a\\999 TXT a", "a CNAME b\\1"] {
        assert_eq!(zone(&format!("$TTL 60\n{bad}\n")).unwrap_err().0.len(), 1, "{bad}");
    }
}

#[test]
fn rdata_names_are_relative_to_origin() {
    let text = "a CNAME host_1\nb CNAME key_a.send.example.net.\nc MX 10 mail+1\n_s._tcp SRV 0 0 1 App_1\n\
        d CNAME -x.example.net.\ne CNAME @\nf HTTPS 1 svc alpn=h2\ng HTTPS 0 svc\n1 CNAME 1.0/25\n\
        $ORIGIN low\nh CNAME x\n$ORIGIN .\ni.example.org PTR x\n";
    assert_data(
        text,
        &[
            "1 CNAME 1.0/25.example.org.",
            "a CNAME host_1.example.org.",
            "b CNAME key_a.send.example.net.",
            "c MX 10 mail+1.example.org.",
            "d CNAME -x.example.net.",
            "e CNAME example.org.",
            "f HTTPS 1 svc.example.org. alpn=\"h2\"",
            "g HTTPS 0 svc.example.org.",
            "i PTR x.",
            "h.low CNAME x.low.example.org.",
            "_s._tcp SRV 0 0 1 App_1.example.org.",
        ],
    );
}

#[test]
fn non_ascii_names_become_punycode() {
    let text = "$TTL 60\nbücher CNAME Bücher.example.net.\nb\\252cher CNAME b\\252cher\n";
    let expected = [
        "b\\252cher.example.org. 60 CNAME b\\252cher.example.org.",
        "xn--bcher-kva.example.org. 60 CNAME xn--bcher-kva.example.net.",
    ];
    assert_eq!(lines(&zone_of(text)), expected);
    assert_eq!("Bücher.de".parse::<DnsName>().unwrap().to_string(), "xn--bcher-kva.de.");
    let mixed = zone("ü\\065 60 A 192.0.2.1\n").unwrap_err();
    assert!(mixed.to_string().contains("cannot mix non-ASCII letters and escapes"), "{mixed}");
    let latin: Vec<u8> = text.chars().map(|c| u32::from(c) as u8).collect();
    let read = files(&[("z", &latin)]).unwrap();
    assert_eq!(lines(&read.zone), expected);
    assert_eq!(read.warnings.len(), 1, "{:?}", read.warnings);
    let comment = files(&[("z", b"a 60 A 192.0.2.1 ; B\xfcro\n")]).unwrap();
    assert!(comment.warnings.is_empty() && comment.zone.records.len() == 1);
}

#[test]
fn generic_rdata_is_validated_for_known_types() {
    let good = "b TYPE1 \\# 4 C0000203\nc A \\# 4 C0 0002 04\nm TYPE15 \\# 3 000A00\n\
                s CAA \\# 9 0005697373756578 79\n";
    let expected = ["b A 192.0.2.3", "c A 192.0.2.4", "m MX 10 .", "s CAA 0 issue \"xy\""];
    assert_data(good, &expected);
    for bad in ["MX \\# 2 000A", "TXT \\# 2 09aa", "MX \\# 4 000A00FF", "A \\# 3 C00002", "A \\# x"]
    {
        assert!(zone(&format!("m 60 {bad}\n")).is_err(), "{bad}");
    }
}

#[test]
fn unsupported_entries_give_helpful_errors() {
    for (line, expected) in [
        ("@ 60 WINS L1 C900 ( 192.0.2.9 )", "remove the line"),
        ("@ 60 AXFR x", "is not a record type"),
        ("@ 60 OPT x", "is not a record type"),
        ("@ 60 TYPE41 \\# 0", "cannot be stored in a zone"),
        ("@ 60 NULL x", "write NULL \\# LENGTH HEX"),
        ("@ 60 TYPE731 x", "write TYPE731 \\# LENGTH HEX"),
        ("$FOO x", "is not a zone file directive"),
        (" 60 A 192.0.2.1", "the first record has no owner"),
        ("a 60", "has no type"),
    ] {
        let errors = zone(&format!("{line}\n")).unwrap_err();
        assert!(errors.0.len() == 1 && errors.to_string().contains(expected), "{line}: {errors}");
    }
}

#[test]
fn rrset_has_one_ttl_and_no_duplicates() {
    let zone = zone("www 60 A 192.0.2.1\nwww 30 A 192.0.2.2\nwww 60 A 192.0.2.1\n").unwrap();
    assert_eq!(zone.records.iter().map(|r| r.ttl).collect::<Vec<_>>(), [30, 30]);
}

#[test]
fn name_may_equal_a_type_mnemonic() {
    let text = "@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ds\nwww 60 IN CNAME ds\n@ 60 MX 10 ds\n\
                t 60 TXT DS\nds 60 A 192.0.2.1\nsub 60 NS ds\nsub IN 60 DS 1 13 2 00\na 60 A 192.0.2.1\n";
    let zone = read(&"z.".parse().unwrap(), text).unwrap();
    let types: Vec<u16> = zone.records.iter().map(|r| r.rtype).collect();
    assert_eq!(types.iter().filter(|t| **t == rtype::DS).count(), 1);
    assert_eq!(types.len(), 9);
}

#[test]
fn out_of_zone_records_are_dropped_with_warning() {
    let text = "@ 60 NS ns2.example.net.\nns2.example.net. 60 A 192.0.2.54\n AAAA not-read\nw 60 A 192.0.2.1\n";
    let read = files(&[("z", text.as_bytes())]).unwrap();
    assert_eq!(read.zone.records.len(), 2);
    let messages: Vec<String> = read.warnings.iter().map(Fault::to_string).collect();
    assert_eq!(
        messages[0],
        "z:2: ns2.example.net.: this name is outside the zone example.org.: its A record is ignored"
    );
    assert_eq!(messages.len(), 2);
    let errors = zone("other.test. 60 SOA a b 1 2 3 4 5\n").unwrap_err();
    assert!(errors.to_string().contains("is `name` correct?"), "{errors}");
}

#[test]
fn dnssec_records_are_dropped_with_one_warning() {
    let text = "w 60 A 192.0.2.1\nw 60 RRSIG A 13 3 60 20300101000000 20200101000000 1 example.org. AA==\n\
                w 60 NSEC x A RRSIG\n@ 60 DNSKEY 257 3 ECDSAP256SHA256 AAAA\n";
    let read = files(&[("z", text.as_bytes())]).unwrap();
    assert_eq!(read.zone.records.len(), 2);
    assert_eq!(read.warnings.len(), 1);
    assert_eq!(read.warnings[0].line, Some(2));
    assert!(read.warnings[0].message.starts_with("2 records of a signed zone"));
}

#[test]
fn generate_matches_bind() {
    // The expected records are the output of named-compilezone 9.18.
    let text = "$GENERATE 10-12 host$ A 192.0.2.$\n$GENERATE 1-2 g$ MX \"10 m$\"\n\
        $GENERATE 1-2 h${10,4,d} 60 IN A 192.0.2.$\n$GENERATE 0-6/3 n.${0,4,x}.$$.\\$ TXT \"te xt $\"\n\
        $GENERATE 15-16 ${0,5,n} CNAME a${-1}.b\n";
    let expected = [
        "host10 A 192.0.2.10",
        "host11 A 192.0.2.11",
        "host12 A 192.0.2.12",
        "g1 MX 10 m1.example.org.",
        "g2 MX 10 m2.example.org.",
        "h0011 A 192.0.2.1",
        "h0012 A 192.0.2.2",
        "n.0000.\\$.\\$ TXT \"te\" \"xt\" \"0\"",
        "n.0003.\\$.\\$ TXT \"te\" \"xt\" \"3\"",
        "n.0006.\\$.\\$ TXT \"te\" \"xt\" \"6\"",
        "f.0.0 CNAME a14.b.example.org.",
        "0.1.0 CNAME a15.b.example.org.",
    ];
    assert_data(text, &expected);
    for (line, expected) in [
        ("$GENERATE 5-1 a$ A 192.0.2.1", "is not a range"),
        ("$GENERATE 0-4294967295 a$ A 192.0.2.1", "at most 262144 records"),
        ("$GENERATE 1-2 a${1,2,q} A 192.0.2.1", "is not ${OFFSET,WIDTH,BASE}"),
        ("$GENERATE 254-300 a$ A 192.0.2.$", "\"192.0.2.256\" is not an IPv4 address"),
    ] {
        let errors = zone(&format!("$TTL 60\n{line}\n")).unwrap_err();
        assert!(errors.0.len() == 1 && errors.to_string().contains(expected), "{line}: {errors}");
    }
}

#[test]
fn includes_are_relative_to_the_including_file() {
    let read = files(&[
        ("z", b"$TTL 60\n$ORIGIN low\na A 192.0.2.1\n$INCLUDE sub/one top.example.org.\n A 192.0.2.2\nb A 192.0.2.3\n"),
        ("sub/one", b"i A 192.0.2.4\n$ORIGIN x.example.org.\n$INCLUDE two\n$TTL 99\n"),
        ("sub/two", b"@ A 192.0.2.5\n"),
    ])
    .unwrap();
    // As in BIND, the `$TTL` of an included file stays in effect afterwards, but its origin and owner do not.
    assert_eq!(
        lines(&read.zone),
        [
            "a.low.example.org. 60 A 192.0.2.1",
            "a.low.example.org. 60 A 192.0.2.2",
            "b.low.example.org. 99 A 192.0.2.3",
            "i.top.example.org. 60 A 192.0.2.4",
            "x.example.org. 60 A 192.0.2.5",
        ]
    );
    let errors = files(&[("z", b"$INCLUDE sub/one\n"), ("sub/one", b"\n$INCLUDE gone\n")]);
    assert_eq!(errors.unwrap_err().to_string(), "sub/one:2: \"sub/gone\": No such file");
    let errors = files(&[("z", b"$INCLUDE one\n"), ("one", b"$INCLUDE z\n")]).unwrap_err();
    assert_eq!(errors.to_string(), "one:1: \"z\" includes itself");
    let many: Vec<(String, Vec<u8>)> =
        (0..20).map(|n| (format!("f{n}"), format!("$INCLUDE f{}\n", n + 1).into_bytes())).collect();
    let mut all: Vec<(&str, &[u8])> =
        many.iter().map(|(n, b)| (n.as_str(), b.as_slice())).collect();
    all.push(("z", b"$INCLUDE f0\n"));
    assert!(files(&all).unwrap_err().to_string().contains("include each other at most 16 deep"));
}

#[test]
fn parsing_stops_at_the_error_limit() {
    let text = "a 60 A x\n".repeat(crate::limits::DIAGNOSTICS_MAX + 5);
    assert_eq!(zone(&text).unwrap_err().0.len(), crate::limits::DIAGNOSTICS_MAX);
}

#[test]
fn generate_budget_is_shared() {
    let sources = |_: &str| Ok(b"$GENERATE 1-3 i$ 60 TXT x".to_vec());
    let read = |text: &str, budget: &mut GenerateBudget| {
        let text = ZoneText { bytes: text.as_bytes(), file: None, sources: &sources };
        read_all(&"example.org.".parse().unwrap(), &text, budget).map(|read| read.zone)
    };
    let mut budget = GenerateBudget { records: 10, ..GenerateBudget::default() };
    read("a 60 TXT x\n$GENERATE 1-2 b$ 60 TXT x\n$INCLUDE i", &mut budget).unwrap();
    // A zone with an error also consumes the `$GENERATE` budget.
    read("$GENERATE 255-256 c$ 60 A 192.0.2.$", &mut budget).unwrap_err();
    // This directive exceeds the remaining budget and is not expanded, so the error reports the limit rather than the
    // invalid address.
    let refused = read("$GENERATE 1-3 d$ 60 A x", &mut budget).unwrap_err().to_string();
    assert!(refused.contains("limit of 1000000 records"), "{refused}");
    assert_eq!(read("$GENERATE 1-2 d$ 60 TXT x", &mut budget).unwrap().records.len(), 2);

    let line = "$GENERATE 1-9 e$ 60 TXT x";
    let bytes = 9 * "e1 60 TXT x ".len();
    read(line, &mut GenerateBudget { bytes, records: 9 }).unwrap();
    let refused = read(line, &mut GenerateBudget { bytes: bytes - 1, records: 9 }).unwrap_err();
    assert!(refused.to_string().contains("at most 64 MiB"), "{refused}");
    let wide = format!("$GENERATE 1-1 f 60 TXT {}", "${0,255}".repeat(5_000));
    assert!(zone(&wide).unwrap_err().to_string().contains("too long for a record"));
}

#[test]
fn includes_stop_after_size_limit() {
    let reads = std::cell::Cell::new(0);
    let sources = |_: &str| {
        reads.set(reads.get() + 1);
        Ok(vec![0; crate::limits::DOCUMENT_BYTES_MAX + 1])
    };
    let text = ZoneText { bytes: b"$INCLUDE a\n$INCLUDE b\n", file: None, sources: &sources };
    let read = read_all(&"example.org.".parse().unwrap(), &text, &mut GenerateBudget::default());
    assert!(read.map(drop).unwrap_err().to_string().contains("the included files exceed"));
    assert_eq!(reads.get(), 1);
}
