//! TSIG signatures (RFC 8945) on updates, queries and transfers.

use crate::updates::message::{Answer, Key, Message, Signed, Signing, now_s, seconds};
use crate::updates::shared;
use gslb_tests::client::Query;
use std::net::SocketAddr;

const BADSIG: u16 = 16;
const BADKEY: u16 = 17;
const BADTIME: u16 = 18;
const BADTRUNC: u16 = 22;

/// Sends an update, a query and a transfer request with invalid signatures, and returns the responses.
fn refusals(node: SocketAddr, sign: impl Fn(Message) -> Signed) -> [Answer; 3] {
    let update = Message::update("shop.example", &[], &["forged 60 IN TXT x"]);
    let answers = [
        sign(update).over_udp(node),
        sign(Message::query("shop.example", "SOA")).over_udp(node),
        sign(Message::query("shop.example", "AXFR")).over_tcp(node),
    ];
    assert!(answers.iter().all(|answer| answer.message().answers.is_empty()), "{answers:?}");
    assert_eq!(Query::new("forged.shop.example.", "TXT").ask(node).rcode, "NXDOMAIN");
    answers
}

#[track_caller]
fn assert_error(answers: &[Answer], error: u16) {
    // The response is unsigned if the request was not signed with a valid key (section 5.3.2).
    let is_signed = ![BADKEY, BADSIG].contains(&error);
    for answer in answers {
        let signature = answer.signature.as_ref().unwrap();
        assert_eq!((answer.code, signature.error), ("NOTAUTH", error), "{answer:?}");
        assert_eq!((signature.is_valid, signature.mac.is_empty()), (is_signed, !is_signed));
    }
}

#[test]
fn section_5_2_tsig_must_be_last_and_unique() {
    let cluster = shared();
    let key = Key::add(&cluster, "t5-2", "--zone shop.example --transfer");
    type Corruption = fn(&mut Vec<u8>, usize);
    let corruptions: [Corruption; 5] = [
        |bytes, _| {
            bytes.extend([0, 0, 41, 4, 208, 0, 0, 0, 0, 0, 0]);
            bytes[11] += 1;
        },
        |bytes, start| {
            bytes.extend_from_within(start..);
            bytes[11] += 1;
        },
        |bytes, _| (bytes[9], bytes[11]) = (bytes[9] + 1, 0),
        // Give the TSIG record class IN or a nonzero TTL, which section 4.2 forbids.
        |bytes, start| bytes[start + 9] = 1,
        |bytes, start| bytes[start + 13] = 1,
    ];
    for (number, corrupt) in corruptions.into_iter().enumerate() {
        let answers = refusals(cluster.nodes[0].dns(), |message| {
            let mut signed = message.sign(&key);
            corrupt(&mut signed.bytes, message.bytes.len());
            signed
        });
        assert_eq!(answers.map(|answer| answer.code), ["FORMERR"; 3], "corruption {number}");
    }
}

#[test]
fn section_5_2_1_unknown_name_or_algorithm_is_badkey() {
    let cluster = shared();
    let key = Key::add(&cluster, "t5-2-1", "--zone shop.example --transfer");
    for other in [
        Key { name: "unknown".into(), ..key.clone() },
        Key { algorithm: "hmac-sha512".into(), ..key.clone() },
        Key { algorithm: "hmac-sha1".into(), ..key.clone() },
    ] {
        assert_error(&refusals(cluster.nodes[0].dns(), |message| message.sign(&other)), BADKEY);
    }
}

#[test]
fn section_5_2_2_wrong_mac_is_badsig() {
    let cluster = shared();
    let key = Key::add(&cluster, "t5-2-2", "--zone shop.example --transfer");
    let (node, other) = (cluster.nodes[0].dns(), Key { secret: "A".repeat(44), ..key.clone() });
    let old = Signing { time_s: 1, length: None };
    assert_error(&refusals(node, |message| message.sign_with(&other, old)), BADSIG);
    let changed = |message: Message| {
        let mut signed = message.sign(&key);
        signed.bytes[13] = b'S';
        signed
    };
    assert_error(&refusals(node, changed), BADSIG);
}

#[test]
fn section_5_2_3_wrong_time_is_badtime() {
    let cluster = shared();
    let (key, node) = (Key::add(&cluster, "t5-2-3", "--zone shop.example"), cluster.nodes[0].dns());
    // The last request has both a wrong time and a truncated MAC. It must get BADTIME too, because the time is checked
    // first.
    for (time_s, length) in [(now_s() - 400, None), (now_s() + 900, None), (1, Some(16))] {
        let answers = refusals(node, |message| message.sign_with(&key, Signing { time_s, length }));
        assert_error(&answers, BADTIME);
        for signature in answers.into_iter().filter_map(|answer| answer.signature) {
            assert_eq!((signature.time_s, signature.other.len()), (time_s, 6));
            assert!(seconds(&signature.other).abs_diff(now_s()) < 100, "{signature:?}");
        }
    }
    for time_s in [now_s() - 200, now_s() + 200] {
        let query = Message::query("shop.example", "SOA");
        query.sign_with(&key, Signing { time_s, length: None }).over_udp(node).valid();
    }
}

#[test]
fn section_5_2_4_truncated_mac_is_badtrunc_or_formerr() {
    let cluster = shared();
    let (key, node) = (Key::add(&cluster, "t5-2-4", "--zone shop.example"), cluster.nodes[0].dns());
    let cut = |length| {
        let how = Signing { time_s: now_s(), length: Some(length) };
        refusals(node, |message| message.sign_with(&key, how))
    };
    for length in [16, 31] {
        assert_error(&cut(length), BADTRUNC);
    }
    // Section 5.2.2.1: a MAC that is too short or too long is a format error.
    for length in [0, 15, 33] {
        assert_eq!(cut(length).map(|answer| answer.code), ["FORMERR"; 3], "{length}");
    }
}

#[test]
fn section_5_3_every_response_message_is_signed() {
    let cluster = shared();
    let key = Key::add(&cluster, "t5-3", "--zone shop.example --transfer");
    let node = cluster.nodes[0].dns();
    let text = "x".repeat(250);
    let records: Vec<_> = (0..150).map(|n| format!("m{} 60 IN TXT {n}{text}", n / 3)).collect();
    let records: Vec<&str> = records.iter().map(String::as_str).collect();
    assert_eq!(key.update(node, "shop.example", &records), "NOERROR");
    let zone = key.transfer(node, "shop.example");
    assert_eq!(zone.iter().filter(|record| record.ends_with(&text)).count(), 150);
    let query = Message::query("m0.shop.example", "TXT").sign(&key);
    let cut = query.over_udp(node).valid().message();
    assert!(cut.metadata.truncation && cut.answers.is_empty());
    assert_eq!(query.over_tcp(node).valid().message().answers.len(), 3);
}

#[test]
fn section_6_sha2_algorithms_are_case_insensitive() {
    let cluster = shared();
    for bits in [256, 384, 512] {
        let options = format!("--zone shop.example --algorithm hmac-sha{bits}");
        let key = Key::add(&cluster, &format!("t6-{bits}"), &options);
        let key =
            Key { name: key.name.to_uppercase(), algorithm: key.algorithm.to_uppercase(), ..key };
        assert_eq!(key.update(cluster.nodes[0].dns(), "shop.example", &[]), "NOERROR");
    }
}
