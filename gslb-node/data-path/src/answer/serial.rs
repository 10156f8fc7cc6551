//! Patches the current SOA serial into a response.
//!
//! Every pre-encoded negative response contains the SOA record, including the response of each CNAME, and the serial
//! changes with every update. Instead of recompiling those responses, the serial and the SOA signatures are overwritten
//! in each outgoing message. Their lengths never change.

use super::engine::Verdict;
use super::parsed_query::ParsedQuery;
use crate::compile::Names;
use crate::compile::names::Soa;
use crate::wire::code::rtype;
use crate::wire::{header, name};

/// Bytes between the owner name of a record and its RDATA.
const FIXED: usize = 10;
/// Length of the five numeric fields that end a SOA record. The serial is the first of them (RFC 1035 3.3.13).
const NUMBERS: usize = 20;
/// Length of the leading RRSIG fields, which include the covered type, the TTL and the key tag (RFC 4034 3.1).
const SIGNS: usize = 18;

/// Patches the SOA record of the response in `buffer` if the zones changed since the last full compilation. Returns
/// `disposition` unchanged.
#[inline]
pub(super) fn renewed(
    names: &Names,
    parsed_query: &ParsedQuery,
    buffer: &mut [u8],
    verdict: Verdict,
) -> Verdict {
    if names.has_overlay() && matches!(verdict, Verdict::Send(_)) {
        renew(names, parsed_query, buffer);
    }
    verdict
}

#[cold]
#[inline(never)]
fn renew(names: &Names, parsed_query: &ParsedQuery, message: &mut [u8]) -> Option<()> {
    let question = parsed_query.question.as_ref()?;
    let [.., a0, a1, n0, n1, _, _] = *message.first_chunk::<{ header::LENGTH }>()?;
    let (answers, authorities) = (u16::from_be_bytes([a0, a1]), u16::from_be_bytes([n0, n1]));
    if authorities == 0 && ![rtype::SOA, rtype::ANY].contains(&question.qtype) {
        return None;
    }
    let asked = parsed_query.name.get(..question.name_length.into())?;
    let (mut owner, mut soa) = (question.end(), None::<&Soa>);
    for _ in 0..answers.saturating_add(authorities) {
        let fixed = owner + name::encoded_length(message.get(owner..)?)?;
        let [t0, t1, .., l0, l1] = *message.get(fixed..)?.first_chunk::<FIXED>()?;
        let end = fixed + FIXED + usize::from(u16::from_be_bytes([l0, l1]));
        match (u16::from_be_bytes([t0, t1]), soa) {
            (rtype::SOA, None) => {
                let now = soa.insert(names.soa(apex(message, owner, asked)?)?);
                let serial = message.get_mut(end.checked_sub(NUMBERS)?..)?.first_chunk_mut()?;
                *serial = now.serial.to_be_bytes();
            }
            (rtype::RRSIG, Some(soa)) => {
                let data = message.get_mut(fixed + FIXED..end)?;
                let fits =
                    |of: &&Vec<u8>| of.len() == data.len() && of.get(..SIGNS) == data.get(..SIGNS);
                let signature = soa.signatures.iter().find(fits)?;
                data.copy_from_slice(signature);
            }
            // The signatures directly follow the SOA record, so any other record ends the search.
            (_, Some(_)) => break,
            (_, None) => {}
        }
        owner = end;
    }
    Some(())
}

/// Returns the owner of the SOA record at offset `at`. The owner is a suffix of the query name, so its length
/// identifies it.
fn apex<'n>(message: &[u8], mut at: usize, asked: &'n [u8]) -> Option<&'n [u8]> {
    let (mut length, question_end) = (0, header::LENGTH + asked.len());
    for _ in 0..name::MAX_LENGTH {
        match *message.get(at..)?.first_chunk()? {
            _ if at < question_end => return asked.get(at.checked_sub(header::LENGTH + length)?..),
            [0, _] => return asked.get(asked.len().checked_sub(length + 1)?..),
            [high @ 0xc0..=0xff, low] => at = usize::from(u16::from_be_bytes([high & 0x3f, low])),
            [label, _] => {
                length += 1 + usize::from(label);
                at += 1 + usize::from(label);
            }
        }
    }
    None
}
