//! Patches the current SOA serial into a response.
//!
//! Every pre-encoded negative response contains the SOA record, including the response of each CNAME, and the serial
//! changes with every update. Instead of recompiling those responses, the serial and the SOA signatures are overwritten
//! in each outgoing message. Their lengths never change.

use super::engine::Disposition;
use super::parsed_query::ParsedQuery;
use crate::compile::Names;
use crate::compile::names::Soa;
use crate::wire::code::rtype;
use crate::wire::{header, name};

/// Bytes between the owner name of a record and its RDATA.
const FIXED_FIELDS_LENGTH: usize = 10;
/// Length of the five numeric fields that end a SOA record. The serial is the first of them (RFC 1035 3.3.13).
const SOA_NUMBERS_LENGTH: usize = 20;
/// Length of the leading RRSIG fields, which include the covered type, the TTL and the key tag (RFC 4034 3.1).
const RRSIG_FIELDS_LENGTH: usize = 18;

/// Patches the SOA record of the response in `buffer` if the zones changed since the last full compilation. Returns
/// `disposition` unchanged.
#[inline]
pub(super) fn with_current_soa(
    names: &Names,
    parsed_query: &ParsedQuery,
    buffer: &mut [u8],
    disposition: Disposition,
) -> Disposition {
    if names.has_overlay() && matches!(disposition, Disposition::Send(_)) {
        patch_soa(names, parsed_query, buffer);
    }
    disposition
}

#[cold]
#[inline(never)]
fn patch_soa(names: &Names, parsed_query: &ParsedQuery, message: &mut [u8]) -> Option<()> {
    let question = parsed_query.question.as_ref()?;
    let [.., a0, a1, n0, n1, _, _] = *message.first_chunk::<{ header::LENGTH }>()?;
    let (answers, authorities) = (u16::from_be_bytes([a0, a1]), u16::from_be_bytes([n0, n1]));
    if authorities == 0 && ![rtype::SOA, rtype::ANY].contains(&question.qtype) {
        return None;
    }
    let qname = parsed_query.name.get(..question.name_length.into())?;
    let (mut owner, mut soa) = (question.end(), None::<&Soa>);
    for _ in 0..answers.saturating_add(authorities) {
        let fixed = owner + name::encoded_length(message.get(owner..)?)?;
        let [t0, t1, .., l0, l1] = *message.get(fixed..)?.first_chunk::<FIXED_FIELDS_LENGTH>()?;
        let end = fixed + FIXED_FIELDS_LENGTH + usize::from(u16::from_be_bytes([l0, l1]));
        match (u16::from_be_bytes([t0, t1]), soa) {
            (rtype::SOA, None) => {
                let current = soa.insert(names.soa(apex(message, owner, qname)?)?);
                let serial =
                    message.get_mut(end.checked_sub(SOA_NUMBERS_LENGTH)?..)?.first_chunk_mut()?;
                *serial = current.serial.to_be_bytes();
            }
            (rtype::RRSIG, Some(soa)) => {
                let data = message.get_mut(fixed + FIXED_FIELDS_LENGTH..end)?;
                let fits = |signature: &&Vec<u8>| {
                    signature.len() == data.len()
                        && signature.get(..RRSIG_FIELDS_LENGTH) == data.get(..RRSIG_FIELDS_LENGTH)
                };
                let signature = soa.signatures.iter().find(fits)?;
                data.copy_from_slice(signature);
            }
            // Stop at the first record after the SOA that is not a signature, because the SOA's signatures directly
            // follow it.
            (_, Some(_)) => break,
            (_, None) => {}
        }
        owner = end;
    }
    Some(())
}

/// Returns the owner name of the SOA record at offset `at`. The owner is always a suffix of the query name, so it is
/// enough to determine its length.
fn apex<'n>(message: &[u8], mut at: usize, qname: &'n [u8]) -> Option<&'n [u8]> {
    let (mut length, question_end) = (0, header::LENGTH + qname.len());
    for _ in 0..name::MAX_LENGTH {
        match *message.get(at..)?.first_chunk()? {
            _ if at < question_end => return qname.get(at.checked_sub(header::LENGTH + length)?..),
            [0, _] => return qname.get(qname.len().checked_sub(length + 1)?..),
            [high @ 0xc0..=0xff, low] => at = usize::from(u16::from_be_bytes([high & 0x3f, low])),
            [label, _] => {
                length += 1 + usize::from(label);
                at += 1 + usize::from(label);
            }
        }
    }
    None
}
