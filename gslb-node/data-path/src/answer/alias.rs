//! Answers for a CNAME chain that ends at a steered name: the CNAME records, followed by the steered answer for the
//! client.

use super::engine::Meta;
use super::redirect::pointer;
use super::reply::{Content, Reply, Tail};
use super::steered::steer;
use super::worker::Worker;
use crate::compile::bodies::StoredBody;
use crate::compile::names::SteeredAlias;
use crate::compile::{AnswerId, Published};
use crate::wire::code::{rcode, rtype};
use crate::wire::edns::Edns;
use crate::wire::name;

/// Bytes before the RDATA of a record whose owner is a compression pointer.
const RECORD_HEADER_LENGTH: usize = 12;

/// Chooses the steered answer that follows the CNAME records, and stores the ID of that answer in `chosen`.
#[cold]
#[inline(never)]
pub(super) fn follow<'a>(
    worker: &mut Worker,
    published: &'a Published,
    alias: &SteeredAlias,
    qtype: u16,
    edns: Option<&Edns>,
    meta: &Meta,
    chosen: &mut Option<AnswerId>,
) -> Reply<'a> {
    let Some(steered) = published.steered.get(alias.to.0 as usize) else {
        return Reply::error(rcode::SERVFAIL);
    };
    worker.counters.aliased.add();
    let (mut reply, answer) = steer(worker, published, alias.to, steered, qtype, edns, meta);
    let Some(aliases) = published.names.body(alias.aliases) else { return reply };
    reply.content = match reply.content {
        Content::Body(target_body) => Content::Alias(aliases, target_body),
        Content::NoRecords(own, denial) => {
            let nodata = alias.nodata.get(denial.denied).and_then(|id| published.names.body(id));
            Content::NoRecords(nodata.unwrap_or(own), denial)
        }
        other => other,
    };
    *chosen = answer;
    reply
}

/// Writes the CNAME records, followed by the steered records with the last CNAME target as their owner.
#[cold]
#[inline(never)]
pub(super) fn write<T: Tail>(
    aliases: &StoredBody<'_>,
    target_body: &StoredBody<'_>,
    out: &mut [u8],
    end: usize,
    name_length: usize,
    turn: u32,
    tail: &T,
) -> Option<(usize, [u16; 3])> {
    let [alias_count, ..] = aliases.counts;
    let start = aliases.write(out, name_length, turn)?;
    let owner = last_target(out.get(..start)?, alias_count, end)?;
    let length = target_body.write(out.get_mut(start..)?, name_length, turn)?;
    let [target_count, ..] = target_body.counts;
    let (length, counts) = tail.write(out, start + length, [alias_count + target_count, 0, 0])?;
    // Change the owner of each steered record to the last CNAME target. The records were encoded with the query name as
    // their owner.
    let ([all, ..], mut at) = (counts, start);
    for _ in alias_count..all {
        let head = out.get_mut(at..)?.first_chunk_mut::<RECORD_HEADER_LENGTH>()?;
        let [o0, o1, .., l0, l1] = head;
        [*o0, *o1] = owner;
        at += RECORD_HEADER_LENGTH + usize::from(u16::from_be_bytes([*l0, *l1]));
    }
    Some((length, counts))
}

/// Returns a compression pointer to the target of the last CNAME among the first `count` records. `records` starts at
/// offset `end` in the message.
fn last_target(records: &[u8], count: u16, end: usize) -> Option<[u8; 2]> {
    let (mut at, mut found) = (0, None);
    for _ in 0..count {
        at += name::encoded_length(records.get(at..)?)?;
        let head = records.get(at..)?.first_chunk::<10>()?;
        let [t0, t1, .., l0, l1] = *head;
        at += head.len();
        if u16::from_be_bytes([t0, t1]) == rtype::CNAME {
            found = Some(at);
        }
        at += usize::from(u16::from_be_bytes([l0, l1]));
    }
    let found = found?;
    match *records.get(found..)?.first_chunk::<2>()? {
        // The target is already a pointer. Reuse it, because some resolvers do not follow a pointer to a pointer.
        [first, second] if first >= 0xc0 => Some([first, second]),
        _ => pointer(end + found),
    }
}
