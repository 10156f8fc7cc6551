//! Fuzzes TSIG verification and the DNS update parser. An input is one DNS message.

use super::fixtures::{NOW_S, SECRET, apex, key_name, mac, sample_records, small_zone};
use gslb_data_path::wire::code::{class, rtype};
use gslb_data_path::wire::records::{put, request};
use gslb_data_path::wire::tsig::{Tsig, error};
use gslb_data_path::wire::{header, name};
use gslb_model::digest::hex;
use gslb_model::zone::parse_rdata;
use gslb_model::{Config, RecordRef};
use gslb_node::Fuzzing;
use gslb_state::records::Edit;
use std::sync::LazyLock;

/// The DNS class NONE, which prerequisites and deletions use (RFC 2136 2.4.3 and 2.5.4).
const CLASS_NONE: u16 = 254;

static CONFIG: LazyLock<Config> = LazyLock::new(|| Config {
    zones: [(apex(), small_zone(1).into())].into(),
    ..Config::default()
});

pub(super) fn run(input: &[u8]) -> bool {
    // Parse the update even if its TSIG signature is invalid, so that the fuzzer also reaches the code behind the
    // signature check.
    let (is_signed, is_update) = (check_signature(input), check_update(input));
    is_signed && is_update
}

fn verify(message: &[u8]) -> Option<u16> {
    Fuzzing::verify_request(message, &key_name(), SECRET, NOW_S)
}

/// Replaces the MAC with the correct one, and returns whether the signature is then accepted.
fn check_signature(input: &[u8]) -> bool {
    let (Some(tsig), Some(_)) = (Tsig::find(input), verify(input)) else { return false };
    let record_start = tsig.without(input).len();
    let owner_length = name::encoded_length(&input[record_start..]).unwrap();
    // Locate the MAC in the TSIG record. Ten bytes of fixed fields precede the algorithm name, and ten more lie between
    // that name and the MAC (RFC 8945 4.2).
    let mac_start = record_start + owner_length + 10 + tsig.algorithm.len() + 10;
    let mac_range = mac_start..mac_start + tsig.mac.len();
    assert_eq!(input[mac_range.clone()], tsig.mac);
    let mut message = input.to_vec();
    message[mac_range].copy_from_slice(&mac(&tsig.request_mac_input(input))[..tsig.mac.len()]);

    // A compressed key name can overlap the MAC, in which case no correct MAC can be computed.
    let Some(repaired) = Tsig::find(&message).filter(|new| new.key == tsig.key) else {
        return false;
    };
    let code = verify(&message).expect("only the MAC changed");
    assert_ne!(code, error::BADSIG);
    check_response(&repaired, code);
    message[3] ^= 1;
    assert_ne!(verify(&message), Some(error::NONE), "a modified message passed verification");
    code == error::NONE
}

/// Checks that a signed response fits its size limit and has a valid signature.
fn check_response(request_tsig: &Tsig, code: u16) {
    let mut response = request(1, header::QR | header::UPDATE, &apex(), rtype::SOA);
    let signature = request_tsig.answer(&mut response, code, NOW_S, Some(&mac), 512);
    assert!(response.len() <= 512);
    if signature.is_some() {
        let tsig = Tsig::find(&response).expect("the response is signed");
        assert!(tsig.is_well_formed);
        assert_eq!(tsig.mac, mac(&tsig.response_mac_input(&response, &request_tsig.mac)));
    }
}

/// Checks that an accepted update stays within its zone and adds only canonical RDATA.
fn check_update(message: &[u8]) -> bool {
    let Some(update) = Fuzzing::update(message, &CONFIG) else { return false };
    assert_eq!(update.zone, apex());
    assert!(update.conditions.iter().all(|condition| condition.name.is_in(&update.zone)));
    for edit in &update.edits {
        assert!(edit.name().is_in(&update.zone));
        if let Edit::Add { rtype, data, .. } = edit {
            let generic = format!("\\# {} {}", data.len(), hex(data));
            assert_eq!(parse_rdata(*rtype, &generic).as_ref(), Ok(data));
        }
    }
    true
}

/// Encodes a record with the given class.
fn encode(record: RecordRef<'_>, class: u16) -> Vec<u8> {
    let mut bytes = Vec::new();
    put(&mut bytes, record);
    bytes[record.owner.len() + 2..][..2].copy_from_slice(&class.to_be_bytes());
    bytes
}

/// Builds a signed update with an OPT record.
fn signed_update(prerequisites: &[Vec<u8>], edits: &[Vec<u8>]) -> Vec<u8> {
    let mut message = request(1, header::UPDATE, &apex(), rtype::SOA);
    (message[7], message[9], message[11]) = (prerequisites.len() as u8, edits.len() as u8, 1);
    let opt = encode(RecordRef { owner: &[0], rtype: rtype::OPT, ttl: 0, rdata: &[] }, 1_232);
    message.extend([prerequisites.concat(), edits.concat(), opt].concat());
    Tsig::sign_request(&mut message, key_name().wire(), b"\x0bhmac-sha256\0", NOW_S, &mac).unwrap();
    message
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    // The owner and the mail exchange end in a compression pointer to the zone name.
    let mx = RecordRef { owner: b"\x01x\xc0\x0c", rtype: 15, ttl: 0, rdata: b"\0\x0a\xc0\x0c" };
    let rrset = RecordRef { rdata: &[], ..mx };
    let all_types = RecordRef { rtype: rtype::ANY, ..rrset };
    let mut seeds = vec![signed_update(
        &[encode(mx, class::IN), encode(rrset, class::ANY), encode(all_types, CLASS_NONE)],
        &[encode(mx, CLASS_NONE), encode(rrset, class::ANY), encode(all_types, class::ANY)],
    )];
    seeds.extend(sample_records().map(|record| signed_update(&[], &[encode(record, class::IN)])));
    seeds
}
