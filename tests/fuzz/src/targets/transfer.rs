//! Fuzzes the reception of AXFR and IXFR, including the TSIG chain across messages.
//!
//! An input is a flag byte followed by messages, each with a two-byte length prefix. Bit 0 of the
//! flags selects IXFR. If bit `n + 1` is set, message `n` (modulo 7) is left unsigned.

use super::fixtures::{NOW_S, SECRET, apex, key_name, mac, sample_records, small_zone};
use gslb_data_path::wire::code::rtype;
use gslb_data_path::wire::header;
use gslb_data_path::wire::records::{put, request};
use gslb_data_path::wire::tsig::{Tsig, error};
use gslb_model::{RecordRef, Zone};
use gslb_node::Fuzzing;
use std::sync::{Arc, LazyLock};

const IXFR: u8 = 1;
const SECOND_UNSIGNED: u8 = 1 << 2;

/// The version of the zone that an IXFR starts from.
static BASE: LazyLock<Arc<Zone>> = LazyLock::new(|| Arc::new(small_zone(1)));

pub(super) fn run(input: &[u8]) -> bool {
    let Some((&flags, stream)) = input.split_first() else { return false };
    let messages = split_messages(stream);
    // Assemble the zone even if the TSIG signatures are invalid, so that the fuzzer also reaches the code behind the
    // signature check.
    let is_signed = check_signatures(&messages, flags);
    let base = (flags & IXFR != 0).then(|| Arc::clone(&BASE));
    let Some(zone) = Fuzzing::transfer(apex(), base, &messages) else { return false };

    assert!(zone.records.iter().all(|record| record.owner_name().is_in(&zone.name)));
    let soa = zone.soa_record().expect("a transferred zone has an SOA record");
    let others = zone.records.iter().filter(|r| (r.owner, r.rtype) != (soa.owner, soa.rtype));
    let axfr: Vec<_> =
        [soa].into_iter().chain(others).chain([soa]).map(|r| message(&[r])).collect();
    let copy = Fuzzing::transfer(apex(), None, &axfr);
    assert_eq!(copy.as_ref(), Some(&zone), "an AXFR of the received zone changed it");
    is_signed
}

/// Splits the stream into length-prefixed messages. If a length exceeds the remaining bytes, the message takes all of
/// them. Most mutated inputs therefore still split into messages.
fn split_messages(mut stream: &[u8]) -> Vec<Vec<u8>> {
    let mut messages = Vec::new();
    while let Some((length, rest)) = stream.split_first_chunk() {
        let (message, rest) = rest.split_at(rest.len().min(u16::from_be_bytes(*length).into()));
        messages.push(message.to_vec());
        stream = rest;
    }
    messages
}

/// Signs the messages as a primary server would, and returns whether the node accepts them.
fn check_signatures(messages: &[Vec<u8>], flags: u8) -> bool {
    // A message can be signed only if it has a complete header whose ARCOUNT can be incremented for the TSIG record.
    let is_signable = |message: &Vec<u8>| message.len() >= header::LENGTH && message[10] < 0xff;
    if messages.is_empty() || !messages.iter().all(is_signable) {
        return false;
    }
    let is_signed = |index: usize| flags & (2 << (index % 7)) == 0;
    let respond = |request: &[u8]| {
        let tsig = Tsig::find(request).expect("the request is signed");
        let (mut previous_mac, mut unsigned) = (tsig.mac.clone(), Vec::new());
        let mut responses = messages.to_vec();
        for (index, response) in responses.iter_mut().enumerate() {
            response[..2].copy_from_slice(&request[..2]);
            if !is_signed(index) {
                unsigned.extend_from_slice(response);
                continue;
            }
            // The digest covers the previous MAC, then all unsigned messages since, then this message (RFC 8945 5.3.1).
            let sign = |bytes: &[u8]| {
                let (previous, rest) = bytes.split_at(2 + previous_mac.len());
                mac(&[previous, &unsigned, rest].concat())
            };
            let signature = match index {
                0 => tsig.answer(response, error::NONE, NOW_S, Some(&sign), usize::MAX),
                _ => tsig.answer_next(response, NOW_S, &sign, &previous_mac),
            };
            (previous_mac, unsigned) = (signature.unwrap(), Vec::new());
        }
        responses
    };
    let query = request(0, 0, &apex(), rtype::AXFR);
    let is_accepted =
        Fuzzing::verify_responses(query, &key_name(), SECRET, NOW_S, &respond).is_ok();
    if is_accepted {
        assert!(is_signed(0) && is_signed(messages.len() - 1), "an unsigned end was accepted");
    }
    is_accepted
}

fn message(records: &[RecordRef<'_>]) -> Vec<u8> {
    let mut message = request(0, 0, &apex(), rtype::AXFR);
    records.iter().for_each(|record| put(&mut message, *record));
    header::write_answer(&mut message, header::AA, 0, [1, records.len() as u16, 0, 0]);
    message
}

fn seed(flags: u8, messages: &[&[RecordRef<'_>]]) -> Vec<u8> {
    let mut input = vec![flags];
    for (index, records) in messages.iter().enumerate() {
        let message = message(records);
        let length = if index + 1 == messages.len() { u16::MAX } else { message.len() as u16 };
        input.extend(length.to_be_bytes());
        input.extend(message);
    }
    input
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let zones = [1, 2, 3].map(small_zone);
    let [soa1, soa2, soa3] = zones.each_ref().map(|zone| zone.soa_record().unwrap());
    let old = BASE.records.iter().find(|record| record.rtype == rtype::A).unwrap();
    // The owner ends in a compression pointer to the zone name.
    let new = RecordRef { owner: b"\x03new\xc0\x0c", ..old };
    let mut seeds = vec![
        seed(IXFR, &[&[soa2, soa1, old, soa2, new, soa2]]),
        seed(IXFR, &[&[soa3, soa1, soa2, new], &[soa2, new, old, soa3, old, soa3]]),
        seed(IXFR, &[&[soa2, new, soa2]]),
        seed(SECOND_UNSIGNED, &[&[soa1], &[old, new], &[soa1]]),
    ];
    seeds.extend(sample_records().map(|record| seed(0, &[&[soa1, record, soa1]])));
    seeds
}
