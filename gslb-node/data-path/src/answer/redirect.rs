//! Answers for names below a DNAME record: the DNAME record, the synthesized CNAME (RFC 6672 3.1), and the zone's
//! answer for the substituted name (3.2).
//!
//! The substituted name is known only at query time. It is answered like a query name, and the compression pointers of
//! that answer are then relocated to match the actual response.

use super::engine::{Meta, reply};
use super::parsed_query::ParsedQuery;
use super::reply::{Content, Reply, Unsigned};
use super::signed;
use super::worker::Worker;
use crate::compile::names::{Dname, Redirect, Slot};
use crate::compile::{Names, Published};
use crate::wire::body::{POINTER_MAX, compressed_names};
use crate::wire::code::{class, rcode, rtype};
use crate::wire::question::Question;
use crate::wire::{header, name};

/// Bytes before the RDATA of a record whose owner is a compression pointer.
const RECORD_HEADER_LENGTH: usize = 12;

/// Maximum size of the records in a DNAME response, in bytes. If the records of the substituted name do not fit, the
/// resolver queries that name itself.
pub(super) const RECORDS_LENGTH_MAX: usize = 4_096;

/// Maximum number of DNAME substitutions in one response. Resolvers follow the rest of a longer chain themselves.
const CHAIN_LENGTH_MAX: usize = 8;

/// One substitution of a DNAME chain.
#[derive(Clone, Copy)]
struct Step<'a> {
    dname: &'a Dname,
    /// Hash of the name before the substitution.
    name_hash: u64,
    /// Message offset of the DNAME target.
    target: usize,
}

/// Length and section counts of the records that [`follow`] stored in the worker.
#[derive(Clone, Copy, Default)]
pub(super) struct DnameRecords {
    pub(super) length: usize,
    pub(super) counts: [u16; 3],
}

/// Position of a compressed name in the message. The first `length` bytes of the name are at offset `start`, and the
/// name continues at offset `rest`.
#[derive(Clone, Copy)]
struct NamePosition {
    start: usize,
    length: usize,
    rest: usize,
}

/// The records of a DNAME response under construction.
struct Records {
    bytes: [u8; RECORDS_LENGTH_MAX],
    written: DnameRecords,
    /// Offset in the message at which the records will start.
    start: usize,
    /// Position of the next name to resolve.
    name: NamePosition,
}

/// Builds the reply for a name below a DNAME record, and stores its records in the worker.
#[cold]
#[inline(never)]
pub(super) fn follow<'a>(
    worker: &mut Worker,
    published: &'a Published,
    dname: &'a Dname,
    parsed_query: &ParsedQuery,
    meta: &Meta,
) -> Reply<'a> {
    let Some(question) = parsed_query.question else { return Reply::error(rcode::SERVFAIL) };
    let name = NamePosition { start: header::LENGTH, length: name::MAX_LENGTH, rest: 0 };
    let mut records = Records {
        bytes: [0; RECORDS_LENGTH_MAX],
        written: DnameRecords::default(),
        start: question.end(),
        name,
    };
    let Some(reply) = records.add_all(worker, published, dname, parsed_query, meta) else {
        return Reply::error(rcode::SERVFAIL);
    };
    if reply.code == rcode::SERVFAIL {
        return reply;
    }
    let written = records.bytes.get(..records.written.length).unwrap_or_default();
    if let Some(to) = worker.dname_buffer.get_mut(..written.len()) {
        to.copy_from_slice(written);
    }
    Reply { flags: header::AA, content: Content::Redirect(dname, records.written), ..reply }
}

impl Records {
    /// Follows the DNAME chain and adds all records that the zone has for the query. The returned reply holds no
    /// records, only the RCODE, ECS scope and EDE.
    fn add_all<'a>(
        &mut self,
        worker: &mut Worker,
        published: &'a Published,
        mut dname: &'a Dname,
        original: &ParsedQuery,
        meta: &Meta,
    ) -> Option<Reply<'static>> {
        let (names, mut query) = (&published.names, original.clone());
        let zone = names.zone(&original.name, &original.question?);
        let mut steps: [Option<Step<'a>>; CHAIN_LENGTH_MAX] = [None; CHAIN_LENGTH_MAX];
        for depth in 0..CHAIN_LENGTH_MAX {
            let question = query.question?;
            let name = query.name.get(..question.name_length.into())?;
            let prefix = name.get(..name.len().checked_sub(dname.owner_length.into())?)?;
            let name_hash = name::hash(name, name::STABLE_SEED);
            let earlier = || steps.iter().flatten().filter(|step| std::ptr::eq(step.dname, dname));
            let known_target = earlier().next().map(|step| step.target);
            // A loop either returns to a name, or has a DNAME whose target is at or below its own owner.
            let is_loop = earlier().any(|step| step.name_hash == name_hash)
                || (known_target.is_some()
                    && is_at_or_below(&dname.target, name.get(prefix.len()..)?));
            if is_loop {
                break;
            }
            let (before, is_signed) = (self.written, wants_signatures(original));
            // A DNAME that is passed again appears only once, because an RRset has no duplicates (RFC 2181 5).
            let target = known_target.or_else(|| self.add_dname(dname, prefix.len(), is_signed));
            if target.is_some() && prefix.len() + dname.target.len() > name::MAX_LENGTH {
                return Some(Reply::error(rcode::YXDOMAIN));
            }
            let target = target.filter(|at| self.add_alias(dname.ttl, prefix, *at).is_some());
            let Some(target) = target else {
                // The buffer is full, so end the response at the previous CNAME.
                self.written = before;
                return (depth > 0).then(|| Reply::error(rcode::NOERROR));
            };
            *steps.get_mut(depth)? = Some(Step { dname, name_hash, target });
            query = query.renamed([prefix, &dname.target], names)?;
            let is_inside = names.zone(&query.name, &query.question?) == zone;
            let is_answered = [rtype::CNAME, rtype::ANY].contains(&question.qtype);
            if is_answered || !is_inside {
                break;
            }
            let next = match query.found {
                Some(Slot::Redirect(id)) => names.redirect(id),
                _ => None,
            };
            let Some(Redirect::Below(next)) = next else {
                let end = self.add_final_answer(worker, published, &query, meta);
                return end.or(Some(Reply::error(rcode::NOERROR)));
            };
            dname = next;
        }
        Some(Reply::error(rcode::NOERROR))
    }

    /// Adds the DNAME record, whose owner is the current name without its first `prefix_length` bytes. Returns the
    /// message offset of the DNAME target.
    fn add_dname(&mut self, dname: &Dname, prefix_length: usize, is_signed: bool) -> Option<usize> {
        let owner = self.name.suffix_offset(prefix_length);
        let target = self.add(owner, rtype::DNAME, dname.ttl, [&dname.target, &[]])?;
        for signature in dname.signatures.iter().filter(|_| is_signed) {
            self.add(owner, rtype::RRSIG, dname.ttl, [signature, &[]])?;
        }
        Some(target)
    }

    /// Adds the synthesized CNAME record, which needs no signature (RFC 6672 5.3.1).
    fn add_alias(&mut self, ttl: u32, prefix: &[u8], target: usize) -> Option<()> {
        let start = self.add(self.name.start, rtype::CNAME, ttl, [prefix, &pointer(target)?])?;
        self.name = NamePosition { start, length: prefix.len(), rest: target };
        Some(())
    }

    /// Adds a record whose owner name is at offset `owner` in the message. Returns the message offset of its RDATA.
    fn add(&mut self, owner: usize, rtype: u16, ttl: u32, data: [&[u8]; 2]) -> Option<usize> {
        let [start, rest] = data;
        let length = u16::try_from(start.len() + rest.len()).ok()?.to_be_bytes();
        let (rtype, class, ttl) = (rtype.to_be_bytes(), class::IN.to_be_bytes(), ttl.to_be_bytes());
        let DnameRecords { length: at, counts: [answers, ..] } = &mut self.written;
        let data_at = self.start + *at + RECORD_HEADER_LENGTH;
        for part in [&pointer(owner)?[..], &rtype, &class, &ttl, &length, start, rest] {
            self.bytes.get_mut(*at..*at + part.len())?.copy_from_slice(part);
            *at += part.len();
        }
        *answers += 1;
        Some(data_at)
    }

    /// Adds the answer for the last name of the chain. Returns `None` if that name is delegated or its records do not
    /// fit.
    fn add_final_answer(
        &mut self,
        worker: &mut Worker,
        published: &Published,
        query: &ParsedQuery,
        meta: &Meta,
    ) -> Option<Reply<'static>> {
        let (question, mut chosen) = (query.question?, None);
        let mut end = reply(worker, published, &question, query, meta, &mut chosen);
        let (at, turn) = (self.written.length, worker.next_turn());
        let out = self.bytes.get_mut(at..)?;
        let (length, counts) = if wants_signatures(query) {
            let signatures;
            (end, signatures) = signed::sign(published, query, &question, end, chosen);
            end.write_records(worker, out, question.end(), turn, &signatures)?
        } else {
            end.write_records(worker, out, question.end(), turn, &Unsigned)?
        };
        if end.flags & header::AA == 0 && end.code == rcode::NOERROR {
            return None;
        }
        let (name, start) = (self.name, self.start + at);
        move_pointers(out.get_mut(..length)?, |to| match to.checked_sub(question.end()) {
            Some(in_records) => start + in_records,
            None => name.suffix_offset(to.saturating_sub(header::LENGTH)),
        })?;
        self.written.length += length;
        self.written.counts.iter_mut().zip(counts).for_each(|(all, more)| *all += more);
        // The RCODE comes from the last name of the chain (RFC 6604 3).
        Some(Reply { scope: end.scope, ede: end.ede, ..Reply::error(end.code) })
    }
}

impl NamePosition {
    /// Returns the message offset of the suffix that remains after the first `skipped` bytes of the name.
    fn suffix_offset(self, skipped: usize) -> usize {
        skipped.checked_sub(self.length).map_or(self.start + skipped, |more| self.rest + more)
    }
}

impl ParsedQuery {
    /// Returns a copy of this query whose name is the concatenation of `parts`.
    fn renamed(&self, parts: [&[u8]; 2], names: &Names) -> Option<Self> {
        let Question { qtype, qclass, .. } = self.question?;
        let [prefix, target] = parts;
        let (mut message, mut at) = ([0; header::LENGTH + name::MAX_LENGTH + 4], header::LENGTH);
        for part in [prefix, target, &qtype.to_be_bytes(), &qclass.to_be_bytes()] {
            message.get_mut(at..at + part.len())?.copy_from_slice(part);
            at += part.len();
        }
        let mut renamed = self.clone();
        renamed.question = Question::read(&message, names.seed, &mut renamed.name);
        renamed.find(names);
        Some(renamed)
    }
}

/// Returns whether `target`, in any letter case, equals `owner` or is a subdomain of it.
fn is_at_or_below(target: &[u8], owner: &[u8]) -> bool {
    name::ancestry(target).any(|suffix| suffix.eq_ignore_ascii_case(owner))
}

fn wants_signatures(query: &ParsedQuery) -> bool {
    query.edns.ok().flatten().is_some_and(|edns| edns.dnssec_ok)
}

/// Rewrites each compression pointer in `records`. `moved` maps an old message offset to the new offset.
fn move_pointers(records: &mut [u8], moved: impl Fn(usize) -> usize) -> Option<()> {
    // Relocates the pointer of one name and returns the offset after that name.
    let move_name = |records: &mut [u8], mut at: usize| loop {
        match *records.get(at)? {
            0 => return Some(at + 1),
            0xc0.. => {
                let both = records.get_mut(at..)?.first_chunk_mut::<2>()?;
                *both = pointer(moved(usize::from(u16::from_be_bytes(*both)) & POINTER_MAX))?;
                return Some(at + 2);
            }
            length => at += 1 + usize::from(length),
        }
    };
    let mut at = 0;
    while at < records.len() {
        at = move_name(records, at)?;
        let [t0, t1, .., l0, l1] = *records.get(at..)?.first_chunk::<10>()?;
        let (before, names) = compressed_names(u16::from_be_bytes([t0, t1]));
        (0..names).try_fold(at + 10 + before, |at, _| move_name(records, at))?;
        at += 10 + usize::from(u16::from_be_bytes([l0, l1]));
    }
    Some(())
}

/// Encodes a compression pointer to the message offset `to` (RFC 1035 4.1.4).
pub(super) fn pointer(to: usize) -> Option<[u8; 2]> {
    (to <= POINTER_MAX).then(|| (0xc000 | to as u16).to_be_bytes())
}
