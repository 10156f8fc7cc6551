//! The answer for a name below a DNAME record: that record, the alias which follows from it (RFC 6672 3.1), and what the
//! zone answers for the new name (3.2).
//!
//! The new name is known only when a query comes. It is answered as if it had been asked, and the pointers in that answer
//! are then moved to where the name and the records stand in this one.

use super::engine::{Meta, reply};
use super::parsed_query::ParsedQuery;
use super::reply::{Content, Reply, Unsigned};
use super::signed;
use super::worker::Worker;
use crate::compile::names::{Dname, Redirect, Slot};
use crate::compile::{Names, Published};
use crate::wire::body::{FURTHEST, compressed_names};
use crate::wire::code::{class, rcode, rtype};
use crate::wire::question::Question;
use crate::wire::{header, name};

/// Length of what stands between a record's owner, written as a pointer, and its data.
const FIXED: usize = 12;

/// Most bytes of the records of such an answer; resolvers ask for the new name if its records take more.
pub(super) const ROOM: usize = 4_096;

/// Most DNAME records in one answer; resolvers follow a longer chain themselves.
const DEPTH: usize = 4;

/// What [`follow`] left in the worker.
#[derive(Clone, Copy, Default)]
pub(super) struct Followed {
    pub(super) length: usize,
    pub(super) counts: [u16; 3],
}

/// Where a name stands in the message: its first `length` bytes at `start`, the others at `rest`.
#[derive(Clone, Copy)]
struct Place {
    start: usize,
    length: usize,
    rest: usize,
}

/// The records of the answer while they are written.
struct Records {
    bytes: [u8; ROOM],
    written: Followed,
    /// Where they will begin in the message.
    start: usize,
    /// The name that is to be answered next.
    name: Place,
}

/// Decides the answer, and leaves its records in the worker.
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
    let name = Place { start: header::LENGTH, length: name::MAX_LENGTH, rest: 0 };
    let mut records =
        Records { bytes: [0; ROOM], written: Followed::default(), start: question.end(), name };
    let Some(reply) = records.add_all(worker, published, dname, parsed_query, meta) else {
        return Reply::error(rcode::SERVFAIL);
    };
    if reply.code == rcode::SERVFAIL {
        return reply;
    }
    let own = records.bytes.get(..records.written.length).unwrap_or_default();
    if let Some(to) = worker.followed.get_mut(..own.len()) {
        to.copy_from_slice(own);
    }
    Reply { flags: header::AA, content: Content::Redirect(dname, records.written), ..reply }
}

impl Records {
    /// Adds all that the zone has for a query; gives what the answer says beside its records.
    fn add_all<'a>(
        &mut self,
        worker: &mut Worker,
        published: &'a Published,
        mut dname: &'a Dname,
        asked: &ParsedQuery,
        meta: &Meta,
    ) -> Option<Reply<'static>> {
        let (names, mut query) = (&published.names, asked.clone());
        let zone = names.zone(&asked.name, &asked.question?);
        let mut seen = [None; DEPTH];
        for depth in 0..DEPTH {
            *seen.get_mut(depth)? = query.found;
            let question = query.question?;
            let name = query.name.get(..question.name_length.into())?;
            let kept = name.get(..name.len().checked_sub(dname.owner_length.into())?)?;
            let target = self.add_dname(dname, kept.len(), wants_signatures(asked))?;
            if kept.len() + dname.target.len() > name::MAX_LENGTH {
                return Some(Reply::error(rcode::YXDOMAIN));
            }
            self.add_alias(dname.ttl, kept, target)?;
            query = query.renamed([kept, &dname.target], names)?;
            let is_inside = names.zone(&query.name, &query.question?) == zone;
            let is_answered = [rtype::CNAME, rtype::ANY].contains(&question.qtype);
            if is_answered || !is_inside || seen.contains(&query.found) {
                break;
            }
            let next = match query.found {
                Some(Slot::Redirect(id)) => names.redirect(id),
                _ => None,
            };
            let Some(Redirect::Below(next)) = next else {
                let end = self.add_end(worker, published, &query, meta);
                return end.or(Some(Reply::error(rcode::NOERROR)));
            };
            dname = next;
        }
        Some(Reply::error(rcode::NOERROR))
    }

    /// Adds a DNAME record above the first `kept` bytes of the name; tells where its target stands.
    fn add_dname(&mut self, dname: &Dname, kept: usize, is_signed: bool) -> Option<usize> {
        let owner = self.name.of(kept);
        let target = self.add(owner, rtype::DNAME, dname.ttl, [&dname.target, &[]])?;
        for signature in dname.signatures.iter().filter(|_| is_signed) {
            self.add(owner, rtype::RRSIG, dname.ttl, [signature, &[]])?;
        }
        Some(target)
    }

    /// Adds the alias to the new name. It needs no signature (RFC 6672 5.3.1).
    fn add_alias(&mut self, ttl: u32, kept: &[u8], target: usize) -> Option<()> {
        let start = self.add(self.name.start, rtype::CNAME, ttl, [kept, &pointer(target)?])?;
        self.name = Place { start, length: kept.len(), rest: target };
        Some(())
    }

    /// Adds a record whose owner stands at `owner` in the message, and tells where its data does.
    fn add(&mut self, owner: usize, rtype: u16, ttl: u32, data: [&[u8]; 2]) -> Option<usize> {
        let [start, rest] = data;
        let length = u16::try_from(start.len() + rest.len()).ok()?.to_be_bytes();
        let (rtype, class, ttl) = (rtype.to_be_bytes(), class::IN.to_be_bytes(), ttl.to_be_bytes());
        let Followed { length: at, counts: [answers, ..] } = &mut self.written;
        let data_at = self.start + *at + FIXED;
        for part in [&pointer(owner)?[..], &rtype, &class, &ttl, &length, start, rest] {
            self.bytes.get_mut(*at..*at + part.len())?.copy_from_slice(part);
            *at += part.len();
        }
        *answers += 1;
        Some(data_at)
    }

    /// Adds the answer for the last name; none: it is delegated, or takes too much room.
    fn add_end(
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
            end.content(worker, out, question.end(), turn, &signatures)?
        } else {
            end.content(worker, out, question.end(), turn, &Unsigned)?
        };
        if end.flags & header::AA == 0 && end.code == rcode::NOERROR {
            return None;
        }
        let (name, start) = (self.name, self.start + at);
        move_pointers(out.get_mut(..length)?, |to| match to.checked_sub(question.end()) {
            Some(in_records) => start + in_records,
            None => name.of(to.saturating_sub(header::LENGTH)),
        })?;
        self.written.length += length;
        self.written.counts.iter_mut().zip(counts).for_each(|(all, more)| *all += more);
        // The code is that of the last name (RFC 6604 3).
        Some(Reply { scope: end.scope, ede: end.ede, ..Reply::error(end.code) })
    }
}

impl Place {
    /// Where the name stands without its first so many bytes.
    fn of(self, skipped: usize) -> usize {
        skipped.checked_sub(self.length).map_or(self.start + skipped, |more| self.rest + more)
    }
}

impl ParsedQuery {
    /// The same query for the name that these parts make.
    fn renamed(&self, parts: [&[u8]; 2], names: &Names) -> Option<Self> {
        let Question { qtype, qclass, .. } = self.question?;
        let [kept, target] = parts;
        let (mut message, mut at) = ([0; header::LENGTH + name::MAX_LENGTH + 4], header::LENGTH);
        for part in [kept, target, &qtype.to_be_bytes(), &qclass.to_be_bytes()] {
            message.get_mut(at..at + part.len())?.copy_from_slice(part);
            at += part.len();
        }
        let mut renamed = self.clone();
        renamed.question = Question::read(&message, names.seed, &mut renamed.name);
        renamed.find(names);
        Some(renamed)
    }
}

fn wants_signatures(query: &ParsedQuery) -> bool {
    query.edns.ok().flatten().is_some_and(|edns| edns.dnssec_ok)
}

/// Has each pointer in these records lead to where `moved` says that its name stands now.
fn move_pointers(records: &mut [u8], moved: impl Fn(usize) -> usize) -> Option<()> {
    // Gives where the name ends.
    let move_name = |records: &mut [u8], mut at: usize| loop {
        match *records.get(at)? {
            0 => return Some(at + 1),
            0xc0.. => {
                let both = records.get_mut(at..)?.first_chunk_mut::<2>()?;
                *both = pointer(moved(usize::from(u16::from_be_bytes(*both)) & FURTHEST))?;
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

/// A pointer to a name in the message (RFC 1035 4.1.4).
pub(super) fn pointer(to: usize) -> Option<[u8; 2]> {
    (to <= FURTHEST).then(|| (0xc000 | to as u16).to_be_bytes())
}
