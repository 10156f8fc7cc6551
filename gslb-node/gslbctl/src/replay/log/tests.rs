use super::*;
use crate::message::query;
use flate2::{Compression, write::GzEncoder};
use gslb_model::zone::type_mnemonic;
use proptest::prelude::*;
use std::io::Write;

/// 2026-03-01T12:00:00Z, in seconds since the Unix epoch.
const NOON: u32 = 1_772_366_400;
const EXPECTED_QUERY: &str = "1772366400 192.0.2.7 198.51.100.0/24 www.shop.example. AAAA";

/// Reads a log, and returns one line of text per query and the warnings.
fn read_log(bytes: &[u8]) -> io::Result<(Vec<String>, Vec<String>)> {
    let (mut lines, mut skipped) = (Vec::new(), Skipped::default());
    let each = &mut |logged: LoggedQuery| {
        let subnet = logged.subnet.map_or("-".to_owned(), |subnet| subnet.to_string());
        let (time, qtype) = (logged.time_s.unwrap_or(0), type_mnemonic(logged.qtype));
        let answered = if logged.was_answered { " answered" } else { "" };
        lines.push(format!("{time} {} {subnet} {} {qtype}{answered}", logged.client, logged.name));
    };
    let mut sink =
        Sink { file: "log", skipped: &mut skipped, each, exchanges: Exchanges::default() };
    read_from(Box::new(Cursor::new(bytes.to_vec())), &mut sink)?;
    Ok((lines, skipped.warnings().collect()))
}

/// A sample log line from each supported program. Each tuple holds the line, whether the line has a client subnet, and
/// whether it records NOERROR.
const LINES: [(&str, bool, bool); 12] = [
    (
        r#"{"time":"2026-03-01T12:00:00.1Z","client":"192.0.2.7","name":"www.shop.example.","type":"AAAA","subnet":"198.51.100.0/24","rcode":"NOERROR","answers":["::1"]}"#,
        true,
        true,
    ),
    (
        "1.0 2026-03-01T12:00:00.130Z Z1 WWW.shop.example AAAA NOERROR UDP FRA6 192.0.2.7 198.51.100.0/24",
        true,
        true,
    ),
    (
        "2026-03-01T12:00:09Z 1.0 2026-03-01T12:00:00Z Z1 www.shop.example AAAA NXDOMAIN TCP FRA6 192.0.2.7 -",
        false,
        false,
    ),
    (
        r#"{"timestamp":1772366400000,"message":"1.0 2026-03-01T12:00:00Z Z1 www.shop.example AAAA NOERROR UDP FRA6 192.0.2.7 -"}"#,
        false,
        true,
    ),
    (
        "01-Mar-2026 12:00:00.123 queries: info: client @0x7f 192.0.2.7#4123 (www.shop.example): query: www.shop.example IN AAAA -E(0)DC (192.0.2.53) [ECS 198.51.100.0/24/0]",
        true,
        false,
    ),
    (
        r#"{"network":{"query-ip":"192.0.2.7"},"dns":{"rcode":"NOERROR","qname":"www.shop.example","qtype":"AAAA","resource-records":{"an":[{"name":"x"}]}},"edns":{"rcode":0,"options":[{"name":"CSUBNET","data":"198.51.100.0/24"},{"name":"COOKIE","data":"-"}]},"dnstap":{"operation":"AUTH_QUERY","timestamp-rfc3339ns":"2026-03-01T12:00:00.5Z"}}"#,
        true,
        false,
    ),
    (
        r#"{"dns.qname":"www.shop.example","dns.qtype":"AAAA","dns.rcode":"NOERROR","dnstap.operation":"CLIENT_RESPONSE","dnstap.timestamp-rfc3339ns":"2026-03-01T12:00:00Z","edns.options.0.data":"198.51.100.0/24","network.query-ip":"192.0.2.7"}"#,
        true,
        true,
    ),
    (
        r#"{"query_timestamp":"2026-03-01T12:00:00Z","query_name":"www.shop.example.","query_type":"AAAA","rcode":"NOERROR","answers":[{"Type":"A"}],"srcaddr":"192.0.2.7"}"#,
        false,
        true,
    ),
    (
        r#"{"EDNSSubnet":"198.51.100.0","EDNSSubnetLength":24,"QueryName":"www.shop.example","QueryType":28,"ResponseCode":3,"SourceIP":"::ffff:192.0.2.7","Timestamp":1772366400000000000}"#,
        true,
        false,
    ),
    (
        r#"{"jsonPayload":{"queryName":"www.shop.example.","queryType":"AAAA","responseCode":"NOERROR","sourceIP":"192.0.2.7"},"resource":{"type":"dns_query"},"timestamp":"2026-03-01T12:00:00Z"}"#,
        false,
        true,
    ),
    (
        r#"{"ts":1772366400.25,"id.orig_h":"192.0.2.7","query":"www.shop.example","qtype":28,"rcode":0,"AA":true}"#,
        false,
        true,
    ),
    (
        r#"{"timestamp":"2026-03-01T13:00:00.000001+0100","src_ip":"192.0.2.7","dns":{"type":"request","rcode":"NOERROR","queries":[{"rrname":"www.shop.example","rrtype":"AAAA"}]}}"#,
        false,
        false,
    ),
];

#[test]
fn all_line_formats_give_the_same_query() {
    for (line, has_subnet, was_answered) in LINES {
        let expected = if has_subnet {
            EXPECTED_QUERY.to_owned()
        } else {
            EXPECTED_QUERY.replace("198.51.100.0/24", "-")
        };
        let expected = expected + if was_answered { " answered" } else { "" };
        let text = format!("\u{feff}{line}\r\n\r\n");
        assert_eq!(read_log(text.as_bytes()).unwrap(), (vec![expected], vec![]), "{line}");
    }
}

#[test]
fn skipped_and_dropped_entries_are_reported() {
    let long = "x".repeat(ENTRY_BYTES_MAX + 1);
    let text =
        format!("{{\"dropped\":312}}\n{{\"name\":\"a\",\"type\":1}}\n{long}\n{}", LINES[0].0);
    let (lines, warnings) = read_log(text.as_bytes()).unwrap();
    let entries = "entries that are not queries: 2, such as log:2: no address of a client";
    assert_eq!(warnings, [entries, "the log reports 312 dropped queries"]);
    assert_eq!(lines.len(), 1);
    let (lines, warnings) =
        read_log(&[&pcap(101, &[ip(17, &message())])[..], &[1, 2]].concat()).unwrap();
    assert_eq!((lines.len(), &*warnings[0]), (1, "log ends in the middle of an entry"));
}

fn message() -> Vec<u8> {
    query(0x1234, &"www.shop.example".parse().unwrap(), 28, "198.51.100.0/24".parse().ok())
}

fn ip(protocol: u8, payload: &[u8]) -> Vec<u8> {
    let head = if protocol == 17 { vec![0; 8] } else { [&[0; 12][..], &[0x50; 8]].concat() };
    let [high, low] = ((20 + head.len() + payload.len()) as u16).to_be_bytes();
    let ip = [0x45, 0, high, low, 0, 0, 0x40, 0, 64, protocol, 0, 0, 192, 0, 2, 7, 192, 0, 2, 53];
    [&ip[..], &head, payload].concat()
}

/// Builds the packet of the response to `message`.
fn response(rcode: u8) -> Vec<u8> {
    let mut message = message();
    message[2] |= header::QR;
    message[3] |= rcode;
    let mut packet = ip(17, &message);
    packet[12..20].rotate_left(4);
    packet
}

fn words(numbers: &[u32]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_be_bytes()).collect()
}

/// Builds a big-endian pcap file. The end-to-end test covers little-endian files from tcpdump.
fn pcap(link: u32, frames: &[Vec<u8>]) -> Vec<u8> {
    let record = |frame: &Vec<u8>| {
        [words(&[NOON, 0, frame.len() as u32, frame.len() as u32]), frame.clone()].concat()
    };
    let head = words(&[0xa1b2_c3d4, 0x2_0004, 0, 0, 65_535, link]);
    head.into_iter().chain(frames.iter().flat_map(record)).collect()
}

fn block(kind: u32, mut body: Vec<u8>) -> Vec<u8> {
    body.resize(body.len().next_multiple_of(4), 0);
    let length = body.len() as u32 + 12;
    [words(&[kind, length]), body, words(&[length])].concat()
}

/// Builds a pcapng file with one packet. The `options` of the interface set the unit of `ticks`, and each block also
/// has the options in `descriptions`.
fn pcapng_with(frame: &[u8], options: &[u32], ticks: u64, descriptions: &[u32]) -> Vec<u8> {
    let length = frame.len() as u32;
    let mut packet = words(&[0, (ticks >> 32) as u32, ticks as u32, length, length]);
    packet.extend(frame);
    packet.resize(packet.len().next_multiple_of(4), 0);

    let end = [words(descriptions), words(&[0])].concat();
    [
        block(
            0x0a0d_0d0a,
            [&words(&[0x1a2b_3c4d, 0x1_0000, u32::MAX, u32::MAX])[..], &end].concat(),
        ),
        block(1, [&words(&[101 << 16, 0])[..], &words(options), &end].concat()),
        block(5, words(&[0, 0, 0])),
        block(6, [packet, end].concat()),
    ]
    .concat()
}

/// Builds a pcapng file with nanosecond timestamps.
fn pcapng(frame: &[u8]) -> Vec<u8> {
    pcapng_with(frame, &[0x9_0001, 9 << 24], u64::from(NOON) * 1_000_000_000, &[])
}

fn dnstap() -> Vec<u8> {
    let (message, time) = (message(), [0xc0, 0xd4, 0x90, 0xcd, 6]);
    let inner =
        [&[8, 1, 0x22, 4, 192, 0, 2, 7, 0x40][..], &time, &[0x52, message.len() as u8], &message]
            .concat();
    let frame = [&[0x72, inner.len() as u8][..], &inner].concat();
    [words(&[0, 4, 2, frame.len() as u32]), frame, words(&[0, 4, 3])].concat()
}

fn binary_logs() -> Vec<Vec<u8>> {
    let (udp, message) = (ip(17, &message()), message());
    let tagged = [&[0; 12][..], &[0x81, 0, 0, 5, 8, 0], &udp, &[0; 4]].concat();
    let framed = [&[0, message.len() as u8][..], &message].concat();
    let mut zipped = GzEncoder::new(Vec::new(), Compression::fast());
    zipped.write_all(&pcapng(&udp)).unwrap();
    vec![
        pcap(1, &[tagged]),
        pcap(113, &[[&[0; 16][..], &udp].concat()]),
        pcap(101, &[udp.clone(), response(3)]),
        pcap(101, &[ip(6, &[]), ip(6, &framed)]),
        pcap(101, &[ip(6, &framed[..2]), ip(6, &message)]),
        pcap(276, &[[&[0; 20][..], &udp].concat()]),
        pcap(0, &[[&[0, 0, 0, 2][..], &udp].concat()]),
        pcap(12, std::slice::from_ref(&udp)),
        // The first of several fragments.
        pcap(101, &[[&udp[..6], &[0x20], &udp[7..]].concat()]),
        // A total length of 0, as with segmentation offload.
        pcap(101, &[[&udp[..2], &[0, 0], &udp[4..]].concat()]),
        pcapng(&udp),
        zipped.finish().unwrap(),
        dnstap(),
    ]
}

#[test]
fn captures_and_dnstap_give_the_same_query_once() {
    for (number, log) in binary_logs().iter().enumerate() {
        assert_eq!(read_log(log).unwrap(), (vec![EXPECTED_QUERY.to_owned()], vec![]), "{number}");
    }
}

#[test]
fn malformed_descriptions_are_ignored() {
    let latin_1 = u32::from_be_bytes(*b"r\xe9se");
    // A comment and a description in Latin-1, an option of the wrong size, and one that is longer than its block.
    for descriptions in
        [[0x1_0004, latin_1], [0x3_0004, latin_1], [0x6_0001, 0], [0x2_0fff, latin_1]]
    {
        let log = pcapng_with(&ip(17, &message()), &[], u64::from(NOON) * 1_000_000, &descriptions);
        assert_eq!(read_log(&log).unwrap(), (vec![EXPECTED_QUERY.to_owned()], vec![]));
    }
}

#[test]
fn timestamps_have_the_resolution_and_offset_of_their_interface() {
    let options = [0x9_0001, (0x80 | 10) << 24, 0xe_0008, 0, NOON - 3];
    let log = pcapng_with(&ip(17, &message()), &options, 3 << 10, &[]);
    assert_eq!(read_log(&log).unwrap().0, [EXPECTED_QUERY]);
}

#[test]
fn damaged_length_is_not_taken_for_a_truncated_file() {
    let udp = ip(17, &message());
    let with_record = |length| [pcap(101, &[]), words(&[NOON, 0, length, length, 0])].concat();
    let (_, warnings) = read_log(&with_record(ENTRY_BYTES_MAX as u32)).unwrap();
    assert_eq!(warnings, ["log ends in the middle of an entry"]);

    for log in [
        with_record(ENTRY_BYTES_MAX as u32 + 1),
        [pcap(101, &[]), words(&[NOON, 0, 100_000, 80, 0])].concat(),
        [pcapng(&udp), words(&[6, 1 << 30, 0])].concat(),
        [pcapng(&udp), words(&[6, 16, 0, 20])].concat(),
    ] {
        let error = read_log(&log).unwrap_err().to_string();
        assert!(error.starts_with("it is damaged"), "{error}");
    }
}

#[test]
fn zeros_end_the_reading() {
    for start in [Vec::new(), dnstap(), pcapng(&ip(17, &message()))] {
        let error = read_log(&[start, vec![0; 64]].concat()).unwrap_err().to_string();
        assert!(error.starts_with("it is damaged"), "{error}");
    }
}

#[test]
fn damaged_packet_is_skipped() {
    let udp = ip(17, &message());
    let longer_than_its_block = block(6, words(&[0, 0, 0, 99, 99]));
    let log = [pcapng(&udp), longer_than_its_block].concat();
    let (lines, warnings) = read_log(&log).unwrap();
    assert_eq!(lines, [EXPECTED_QUERY]);
    assert_eq!(warnings, ["entries that are not queries: 1, such as log:2: the packet is damaged"]);
}

#[test]
fn response_marks_its_query_as_answered() {
    let answered = (vec![format!("{EXPECTED_QUERY} answered")], vec![]);
    assert_eq!(read_log(&pcap(101, &[ip(17, &message()), response(0)])).unwrap(), answered);
    assert_eq!(read_log(&pcap(101, &[response(0)])).unwrap(), answered);
    let lines = format!("{}\n{}\n", LINES[5].0, LINES[6].0);
    assert_eq!(read_log(lines.as_bytes()).unwrap(), answered);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 1_000,
        rng_seed: proptest::test_runner::RngSeed::Fixed(43),
        ..ProptestConfig::default()
    })]

    #[test]
    fn damaged_log_does_not_panic(which in 0..25_usize, damage: [(usize, u8); 3], cut: u16) {
        let lines = LINES.iter().map(|(line, ..)| line.as_bytes().to_vec());
        let mut log = lines.chain(binary_logs()).nth(which).unwrap();
        let length = log.len();
        damage.iter().for_each(|(at, byte)| log[at % length] = *byte);
        log.truncate(usize::from(cut) % (2 * length));
        prop_assert!(read_log(&log).map_or(0, |(lines, _)| lines.len()) <= 2);
    }
}
