//! Tests of DNSSEC-signed responses (RFC 4035 3.1).

use crate::ask::{Engine, ask};
use crate::signed_world::{Signed, signed};
use crate::world::name;
use gslb_data_path::compile::Published;
use gslb_data_path::compile::bodies::Proof;
use gslb_data_path::wire::name::{canonical_cmp, encoded_length, length_at_start, uncompressed};
use gslb_data_path::wire::question::Question;
use hickory_proto::op::ResponseCode;
use proptest::prelude::*;
use std::cmp::Ordering;
use std::sync::LazyLock;

const RRSIG: u16 = 46;
const NSEC: u16 = 47;
const NSEC3: u16 = 50;

fn engine(how: Signed) -> Engine {
    Engine { published: signed(how), ..Engine::new() }
}

/// Returns the numbers of answer records, authority records, RRSIG records and denial records in a response.
fn counts(engine: &mut Engine, name: &str, qtype: u16, flags: u8) -> [usize; 4] {
    let reply = engine.ask(&ask(name, qtype).opt(1232, 0, flags));
    let (answers, authorities) = (&reply.message.answers, &reply.message.authorities);
    let count = |rtype: u16| {
        let all = answers.iter().chain(authorities);
        all.filter(|record| u16::from(record.record_type()) == rtype).count()
    };
    [answers.len(), authorities.len(), count(RRSIG), count(NSEC) + count(NSEC3)]
}

#[test]
fn kept_keys_are_published_and_the_ksk_signs_only_key_rrsets() {
    const DNSKEY: u16 = 48;
    let mut engine = engine(Signed::WithKeptKeys);
    assert_eq!(counts(&mut engine, "z.example", DNSKEY, 0x80), [5, 0, 2, 0]);
    for name in ["b.z.example", "www.z.example"] {
        assert_eq!(counts(&mut engine, name, 1, 0x80), [2, 0, 1, 0], "{name}");
    }
}

#[test]
fn signatures_are_sent_only_with_do_bit() {
    let mut engine = engine(Signed::Plainly);
    for (name, qtype, plain, signed) in [
        ("b.z.example", 1, [1, 0, 0, 0], [2, 0, 1, 0]),
        ("www.z.example", 1, [1, 0, 0, 0], [2, 0, 1, 0]),
        ("www.z.example", 28, [0, 1, 0, 0], [0, 4, 2, 1]),
        ("x.wild.z.example", 1, [1, 0, 0, 0], [2, 2, 2, 1]),
        // One NSEC record is enough here. The wildcard's NSEC record proves that the query name does not exist, and
        // also lists the wildcard's types.
        ("a.wild.z.example", 28, [0, 1, 0, 0], [0, 4, 2, 1]),
        ("x.wild.z.example", 28, [0, 1, 0, 0], [0, 6, 3, 2]),
        ("ent.z.example", 1, [0, 1, 0, 0], [0, 4, 2, 1]),
        ("c.z.example", 1, [0, 1, 0, 0], [0, 6, 3, 2]),
        ("x.sub.z.example", 1, [0, 1, 0, 0], [0, 3, 1, 1]),
    ] {
        assert_eq!(counts(&mut engine, name, qtype, 0), plain, "{name} {qtype}");
        assert_eq!(counts(&mut engine, name, qtype, 0x80), signed, "{name} {qtype} with DO");
    }
}

#[test]
fn nsec3_zone_proves_nonexistence() {
    let mut engine = engine(Signed::ByHash);
    for (name, qtype, signed) in [
        ("b.z.example", 1, [2, 0, 1, 0]),
        ("z.example", 51, [2, 0, 1, 0]),
        ("b.z.example", 46, [1, 0, 1, 0]),
        ("www.z.example", 28, [0, 4, 2, 1]),
        // A wildcard answer only has to prove that the query name does not exist, because the RRSIG identifies the
        // closest encloser.
        ("x.wild.z.example", 1, [2, 2, 2, 1]),
        ("ent.z.example", 1, [0, 4, 2, 1]),
        ("x.sub.z.example", 1, [0, 3, 1, 1]),
    ] {
        assert_eq!(counts(&mut engine, name, qtype, 0x80), signed, "{name} {qtype}");
    }
    // An NXDOMAIN response needs NSEC3 proofs for the closest encloser, the next closer name and the wildcard. One
    // record may serve as several proofs, so expect one to three records.
    for name in ["c.z.example", "x.y.z.example", "0.b.z.example"] {
        let [answers, authorities, signatures, denials] = counts(&mut engine, name, 1, 0x80);
        assert!(answers == 0 && (1..=3).contains(&denials), "{name} {denials}");
        assert_eq!((authorities, signatures), (2 + 2 * denials, 1 + denials), "{name}");
    }
}

#[test]
fn algorithm_rollover_signs_with_both_keys() {
    let (mut one, mut both) = (engine(Signed::Plainly), engine(Signed::Twice));
    for (name, qtype) in [
        ("z.example", 48),
        ("b.z.example", 1),
        ("www.z.example", 1),
        ("www.z.example", 28),
        ("x.wild.z.example", 1),
        ("x.d.z.example", 1),
        ("c.z.example", 1),
        ("x.sub.z.example", 1),
    ] {
        let [answers, authorities, signatures, denials] = counts(&mut one, name, qtype, 0x80);
        let [all_answers, all_authorities, twice, same] = counts(&mut both, name, qtype, 0x80);
        assert_eq!((twice, same), (2 * signatures, denials), "{name} {qtype}");
        assert_eq!(all_answers + all_authorities, answers + authorities + signatures, "{name}");
    }
}

#[test]
fn proof_owners_are_compressed() {
    for (how, label) in [(Signed::ByHash, 33), (Signed::Plainly, 0), (Signed::Twice, 0)] {
        let reply = engine(how).ask(&ask("Nothing.z.example", 1).opt(1232, 0, 0x80));
        let (bytes, mut at) = (&reply.bytes, ask("Nothing.z.example", 1).bytes().len());
        assert!(reply.message.authorities.len() >= 6);
        for record in &reply.message.authorities {
            let length = encoded_length(&bytes[at..]).unwrap();
            match u16::from(record.record_type()) {
                NSEC3 => assert_eq!(length, label + 2),
                NSEC => assert_eq!(length, record.name.len() - "z.example.".len() + 2),
                _ => assert_eq!(length, 2, "{record}"),
            }
            at += length + 10;
            at += usize::from(u16::from_be_bytes([bytes[at - 2], bytes[at - 1]]));
        }
    }
}

#[test]
fn double_signed_nsec3_proof_fits_udp() {
    let mut engine = engine(Signed::TwiceByHash);
    let answer = |n| engine.ask(&ask(&format!("x.n{n}.ent.z.example"), 1).opt(1232, 0, 0x80));
    let all: Vec<_> = (0..20).map(answer).collect();
    assert!(all.iter().all(|reply| !reply.truncated()));
    assert!(all.iter().any(|reply| reply.message.authorities.len() == 12));
}

#[test]
fn proof_beyond_pointer_range_repeats_owner() {
    for how in [Signed::ByHash, Signed::Twice] {
        let mut engine = engine(how);
        engine.meta.tcp = true;
        let mut answer = |qtype| engine.ask(&ask("x.many.z.example", qtype).opt(1232, 0, 0x80));
        let (long, short) = (answer(28), answer(1).authorities());
        assert!(long.bytes.len() > 1 << 15 && long.authorities().len() >= 2);
        assert!(long.authorities().iter().all(|record| short.contains(record)));
    }
}

#[test]
fn cds_requests_ds_removal() {
    // The records that request the removal of the DS record are `CDS 0 0 0 00` and `CDNSKEY 0 3 0 AA==` (RFC 8078 4).
    for (qtype, rdata) in [(59, [0, 0, 0, 0, 0]), (60, [0, 0, 3, 0, 0])] {
        let reply = engine(Signed::Plainly).plain("z.example", qtype);
        let record = [[0, 5].as_slice(), &rdata].concat();
        assert_eq!(reply.message.answers.len(), 1);
        assert!(reply.bytes.ends_with(&record), "{qtype}: {:?}", reply.bytes);
    }
}

#[test]
fn signed_zone_without_key_gets_servfail() {
    let mut engine = engine(Signed::WithoutKey);
    for name in ["z.example", "b.z.example", "www.z.example", "x.y.z.example"] {
        let reply = engine.ask(&ask(name, 1).opt(1232, 0, 0));
        assert_eq!(reply.code(), ResponseCode::ServFail, "{name}");
        assert_eq!(reply.option(15).unwrap()[..2], [0, 10], "{name}");
    }
}

#[test]
fn expired_signatures_fail_only_do_queries() {
    let mut engine = engine(Signed::Plainly);
    engine.meta.signatures_expired = true;
    let signed = ["b", "www", "al", "x.below", "c", "x.wild", "x.sub"];
    for name in signed.map(|label| format!("{label}.z.example")) {
        let reply = engine.ask(&ask(&name, 1).opt(1232, 0, 0x80));
        assert_eq!(
            (reply.code(), reply.message.answers.len()),
            (ResponseCode::ServFail, 0),
            "{name}"
        );
        assert_eq!(reply.option(15).unwrap()[..2], [0, 14], "{name}");
        assert_ne!(engine.ask(&ask(&name, 1).opt(1232, 0, 0)).code(), ResponseCode::ServFail);
    }
    for name in ["y.example", "www.y.example"] {
        let reply = engine.ask(&ask(name, 1).opt(1232, 0, 0x80));
        assert_eq!(reply.code(), ResponseCode::NoError, "{name} is not signed");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    /// The owner of the NSEC proof sorts at or before the query name, and its next name sorts after it.
    #[test]
    fn nsec_proof_covers_query_name(labels in prop::collection::vec("[a-x0-9*]{1,3}", 1..4)) {
        let text = format!("{}.z.example", labels.join("."));
        prop_assume!(!text.ends_with("sub.z.example"));
        static PUBLISHED: LazyLock<Published> = LazyLock::new(|| signed(Signed::Plainly));
        let published = &*PUBLISHED;
        let (mut lowered, qname) = ([0; 256], name(&text).wire().to_vec());
        let question = Question::read(&ask(&text, 99).bytes(), published.names.seed, &mut lowered);
        let proofs = published.names.proofs(&lowered, &question.unwrap(), Proof::Negative);
        let apex = name("z.example");
        let mut message = ask(&text, 99).bytes();
        let end = message.len();
        message.resize(1_232, 0);
        let first = published.names.proof(proofs[0].unwrap()).unwrap();
        first.write_after(&mut message[end..], 0, qname.len()).unwrap();
        let owner = &uncompressed(&message, end).unwrap();
        let next = &message[end + encoded_length(&message[end..]).unwrap() + 10..];
        let next = &next[..length_at_start(next).unwrap().0];
        prop_assert_ne!(canonical_cmp(owner, &qname), Ordering::Greater);
        prop_assert!(next == apex.wire() || canonical_cmp(&qname, next) == Ordering::Less, "{} {:?}", text, next);
    }
}
