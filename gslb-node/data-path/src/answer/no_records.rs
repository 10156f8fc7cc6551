//! The NODATA response of a steered name that has no records for a client. Resolvers must not cache it for longer than
//! the TTL of the name's normal records.

use super::reply::Tail;
use crate::compile::bodies::StoredBody;
use crate::wire::name;

/// Bytes between the owner name of a record and its RDATA.
const FIXED_FIELDS_LENGTH: usize = 10;

/// Writes the zone's negative response, with the TTLs of its SOA and denial records capped at `ttl_s`. The cap limits
/// negative caching (RFC 2308 5, RFC 8198 5.4). The signatures stay valid, because they allow any TTL up to the
/// original TTL (RFC 4035 5.3.3).
#[cold]
#[inline(never)]
pub(super) fn write<T: Tail>(
    body: &StoredBody<'_>,
    ttl_s: u32,
    out: &mut [u8],
    name_length: usize,
    turn: u32,
    tail: &T,
) -> Option<(usize, [u16; 3])> {
    let written = body.write(out, name_length, turn)?;
    let (length, counts) = tail.write(out, written, body.counts)?;
    let ([answers, authorities, _], mut at) = (counts, 0);
    for number in 0..answers + authorities {
        at += name::encoded_length(out.get(at..length)?)?;
        let head = out.get_mut(at..length)?.first_chunk_mut::<FIXED_FIELDS_LENGTH>()?;
        let [_, _, _, _, ttl @ .., l0, l1] = head;
        // CNAME records in the answer section keep their TTL.
        if number >= answers {
            *ttl = u32::from_be_bytes(*ttl).min(ttl_s).to_be_bytes();
        }
        at += FIXED_FIELDS_LENGTH + usize::from(u16::from_be_bytes([*l0, *l1]));
    }
    Some((length, counts))
}
