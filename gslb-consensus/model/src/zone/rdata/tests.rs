use super::types::{TYPES_BY_NUMBER, Type};
use crate::dns::name::DnsName;
use crate::zone::read::read as read_zone;
use crate::zone::write;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

/// Returns a property test runner with a fixed seed, so that every run uses the same cases.
fn runner() -> TestRunner {
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &[14; 32]);
    TestRunner::new_with_rng(
        Config { cases: 2_000, failure_persistence: None, ..Config::default() },
        rng,
    )
}

fn apex() -> DnsName {
    "example.org.".parse().unwrap()
}

/// Parses a record from its type and RDATA text, and returns the RDATA in wire format.
fn rdata(text: &str) -> Result<Vec<u8>, String> {
    let zone =
        read_zone(&apex(), &format!("x 60 {text}\n")).map_err(|errors| errors.to_string())?;
    Ok(zone.records.iter().next().unwrap().rdata.to_vec())
}

/// An example of each record type, with its canonical text if that differs from the input.
const EXAMPLES: [(&str, &str); 61] = [
    ("A 192.0.2.1", ""),
    ("NS Ns1", "NS Ns1.example.org."),
    ("MD a.", ""),
    ("MF a.", ""),
    ("CNAME a.", ""),
    ("SOA ns h 1 2h 3 4 5", "SOA ns.example.org. h.example.org. 1 7200 3 4 5"),
    ("MB a.", ""),
    ("MG a.", ""),
    ("MR a.", ""),
    ("PTR a.", ""),
    ("HINFO PC Unix", "HINFO \"PC\" \"Unix\""),
    ("MINFO a. b.", ""),
    ("MX 10 a.", ""),
    ("TXT a \"b c\" \"\"", "TXT \"a\" \"b c\" \"\""),
    ("RP a. b.", ""),
    ("AFSDB 1 a.", ""),
    ("X25 \"311061700956\"", ""),
    ("ISDN \"150862028003217\" \"004\"", ""),
    ("RT 2 a.", ""),
    ("NSAP 0x47.0005.80", "NSAP 0x47000580"),
    ("KEY 256 3 5 AQPS", ""),
    ("PX 50 a. b.", ""),
    ("GPOS \"-32.6882\" \"116.8652\" \"10.0\"", ""),
    ("AAAA 2001:db8:0:0::1", "AAAA 2001:db8::1"),
    (
        "LOC 52 22 23.000 N 4 53 32.000 E -2.00m 0.00m 10000m 10m",
        "LOC 52 22 23.000 N 4 53 32.000 E -2.00m 0.00m 10000.00m 10.00m",
    ),
    ("SRV 0 1 443 a.", ""),
    ("NAPTR 100 10 \"u\" \"E2U+sip\" \"!^.*$!sip:\\\\1@x!\" .", ""),
    ("KX 10 a.", ""),
    ("CERT PKIX 1 RSASHA256 MxFc by9k", "CERT PKIX 1 8 MxFcby9k"),
    ("APL 1:192.0.2.0/24 !2:2001:db8::/32 1:0.0.0.0/0", ""),
    ("DS 1 RSASHA256 2 aa bb", "DS 1 8 2 AABB"),
    ("SSHFP 4 2 D4FC3CFD 95d0c3cd", "SSHFP 4 2 D4FC3CFD95D0C3CD"),
    ("IPSECKEY 10 1 2 192.0.2.38 AQNR", ""),
    ("DNSKEY 257 3 13 AQNR", ""),
    ("DHCID AAIBY2/AuCccgoJbsaxcQc9TUapptP69lOjxfNuVAA2kjEA=", ""),
    ("TLSA 3 1 1 AA bb", "TLSA 3 1 1 AABB"),
    ("SMIMEA 3 1 1 AABB", ""),
    ("HIP 2 200100107B1A74DF AwEAAbdx a. b.", ""),
    ("NINFO \"a\"", ""),
    ("RKEY 0 1 1 AQNR", ""),
    ("TALINK a. b.", ""),
    ("CDS 0 0 0 00", ""),
    ("CDNSKEY 0 3 0 AA==", ""),
    ("OPENPGPKEY mQCN AzIG", "OPENPGPKEY mQCNAzIG"),
    ("CSYNC 66 3 NS A AAAA TYPE700", "CSYNC 66 3 A NS AAAA TYPE700"),
    ("ZONEMD 2018031500 1 1 FEBE3D4C", ""),
    (
        "SVCB 1 . alpn=dot dohpath=/dns-query{?dns}",
        "SVCB 1 . alpn=\"dot\" dohpath=\"/dns-query{?dns}\"",
    ),
    ("DSYNC CDS 1 5359 a.", ""),
    ("SPF \"v=spf1 -all\"", ""),
    ("NID 10 14:4fff:ff20:ee64", "NID 10 0014:4fff:ff20:ee64"),
    ("L32 10 10.1.2.0", ""),
    ("L64 10 2001:0db8:1140:1000", ""),
    ("LP 10 a.", ""),
    ("EUI48 00-00-5E-00-53-2a", "EUI48 00-00-5e-00-53-2a"),
    ("EUI64 00-00-5e-ef-10-00-00-2a", ""),
    ("URI 10 1 \"ftp://ftp.example.com/public\"", ""),
    ("CAA 128 issue \"ca.example; a=b\"", ""),
    ("AMTRELAY 10 1 3 a.", ""),
    ("TA 1 8 2 AABB", ""),
    ("DLV 1 8 2 AABB", ""),
    ("DOA 0 1 2 \"text/plain\" aGk=", ""),
];

#[test]
fn every_type_round_trips() {
    for (text, written) in EXAMPLES {
        let bytes = rdata(text).unwrap_or_else(|errors| panic!("{text}: {errors}"));
        let number = super::number_of(text.split(' ').next().unwrap().as_bytes()).unwrap();
        let mut again = String::new();
        super::write(number, &bytes, &mut again);
        assert_eq!(again, if written.is_empty() { text } else { written });
        assert_eq!(rdata(&again).as_ref(), Ok(&bytes));
        let mut generic = String::new();
        super::write_generic(number, &bytes, &mut generic);
        assert_eq!(rdata(&generic), Ok(bytes), "{generic}");
    }
    let has_example = |record_type: &Type| {
        EXAMPLES.iter().any(|(text, _)| text.split(' ').next() == Some(record_type.mnemonic))
            || ["DNAME", "HTTPS", "AVC", "RESINFO", "WALLET"].contains(&record_type.mnemonic)
    };
    assert!(TYPES_BY_NUMBER.iter().all(has_example));
    assert!(TYPES_BY_NUMBER.is_sorted_by(|a, b| a.number < b.number));
}

#[test]
fn wire_format_matches_rfc_examples() {
    for (text, bytes) in [
        // Test vectors from RFC 9460 D.2.
        ("SVCB 16 foo.example.org. alpn=h2,h3-19 mandatory=ipv4hint,alpn ipv4hint=192.0.2.1",
         &b"\0\x10\x03foo\x07example\x03org\0\0\0\0\x04\0\x01\0\x04\0\x01\0\x09\x02h2\x05h3-19\0\x04\0\x04\xc0\0\x02\x01"[..]),
        ("SVCB 16 foo.example.org. alpn=\"f\\\\\\\\oo\\\\,bar,h2\"",
         b"\0\x10\x03foo\x07example\x03org\0\0\x01\0\x0c\x08f\\oo,bar\x02h2"),
        ("SVCB 16 foo.example.org. alpn=f\\\\\\092oo\\092,bar,h2",
         b"\0\x10\x03foo\x07example\x03org\0\0\x01\0\x0c\x08f\\oo,bar\x02h2"),
        ("SVCB 1 foo.example.com. key667=\"hello\\210qoo\"",
         b"\0\x01\x03foo\x07example\x03com\0\x02\x9b\0\x09hello\xd2qoo"),
        ("SVCB 1 . key1=\\002h2 key3=8443", b"\0\x01\0\0\x01\0\x03\x02h2\0\x03\0\x02\x20\xfb"),
        ("SVCB 1 . key3=\\001\\187 key0=port", b"\0\x01\0\0\0\0\x02\0\x03\0\x03\0\x02\x01\xbb"),
        ("SVCB 1 foo.example.com. key667=hello", b"\0\x01\x03foo\x07example\x03com\0\x02\x9b\0\x05hello"),
        ("SVCB 1 . key9=x key8=x", b"\0\x01\0\0\x08\0\x01x\0\x09\0\x01x"),
        ("SVCB 1 . key9=290 key5=x", b"\0\x01\0\0\x05\0\x01x\0\x09\0\x03290"),
        ("SVCB 1 . key9", b"\0\x01\0\0\x09\0\0"),
        ("SVCB 0 foo.example.com.", b"\0\0\x03foo\x07example\x03com\0"),
        ("SVCB 16 foo.example.com. port=53", b"\0\x10\x03foo\x07example\x03com\0\0\x03\0\x02\0\x35"),
        // Examples from RFC 3123 4, RFC 1876 2 and RFC 4034 4.3.
        ("APL 1:192.168.32.0/21 !1:192.168.38.0/28", b"\0\x01\x15\x03\xc0\xa8\x20\0\x01\x1c\x83\xc0\xa8\x26"),
        ("LOC 0 N 0 E 0m", b"\0\x12\x16\x13\x80\0\0\0\x80\0\0\0\0\x98\x96\x80"),
        ("CSYNC 0 0 A MX RRSIG NSEC TYPE1234", b"\0\0\0\0\0\0\0\x06\x40\x01\0\0\0\x03\x04\x1b\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x20"),
        ("URI 10 1 a", b"\0\x0a\0\x01a"),
        ("EUI48 00-00-5e-00-53-2a", b"\0\0\x5e\0\x53\x2a"),
    ] {
        assert_eq!(rdata(text).as_deref(), Ok(bytes), "{text}");
    }
}

#[test]
fn malformed_service_parameters_are_refused() {
    // Failure cases from RFC 9460 D.3.
    for parameters in [
        "key123=abc key123=def",
        "mandatory",
        "alpn",
        "port",
        "ipv4hint",
        "ipv6hint",
        "no-default-alpn=abc",
        "mandatory=key123",
        "mandatory=mandatory",
        "mandatory=key123,key123 key123=abc",
        "key65535=x",
        "key3=x",
        "tls-supported-groups=x",
        "port=70000",
        "alpn=a,,b",
    ] {
        assert!(rdata(&format!("SVCB 1 foo.example.com. {parameters}")).is_err(), "{parameters}");
    }
}

#[test]
fn arbitrary_rdata_round_trips_through_text() {
    let types = proptest::sample::select(
        TYPES_BY_NUMBER.iter().map(|record_type| record_type.number).collect::<Vec<_>>(),
    );
    let small = prop_oneof![0..8_u8, any::<u8>()];
    let bytes = proptest::collection::vec(small, 0..40);
    runner()
        .run(&(types, bytes), |(number, bytes)| {
            let mut text = String::new();
            super::write(number, &bytes, &mut text);
            if text.starts_with("TYPE") {
                return Ok(());
            }
            let again = rdata(&text).map_err(TestCaseError::fail)?;
            prop_assert_eq!(again, bytes, "{}", text);
            Ok(())
        })
        .unwrap();
}

#[test]
fn parser_never_panics_on_arbitrary_text() {
    let piece = prop_oneof![
        proptest::sample::select(
            TYPES_BY_NUMBER
                .iter()
                .map(|record_type| record_type.mnemonic.to_owned())
                .collect::<Vec<_>>()
        ),
        proptest::sample::select(
            [
                "\n",
                " ",
                "\"",
                "\\",
                "(",
                ")",
                ";",
                "@",
                "$ORIGIN ",
                "$GENERATE 1-3 ",
                "$TTL ",
                "60",
                ".",
                "\\#",
                "$",
                "${",
                "}",
                "=",
                ",",
                "/"
            ]
            .map(str::to_owned)
            .to_vec()
        ),
        "[a-z0-9.:-]{0,8}",
        any::<char>().prop_map(String::from),
    ];
    runner()
        .run(&proptest::collection::vec(piece, 0..40), |pieces| {
            let text = pieces.concat();
            if let Ok(zone) = read_zone(&apex(), &text) {
                let written = write::write(&zone);
                let again = read_zone(&apex(), &written);
                let again =
                    again.map_err(|errors| TestCaseError::fail(format!("{errors}\n{written}")))?;
                prop_assert_eq!(again, zone);
            }
            Ok(())
        })
        .unwrap();
}
