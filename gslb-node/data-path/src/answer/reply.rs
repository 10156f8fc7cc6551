//! Writes a response over its query, in place. The question is left untouched, which preserves 0x20 case randomization.

use super::engine::{Disposition, Meta, Staleness};
use super::redirect::DnameRecords;
use super::worker::Worker;
use super::{alias, no_records};
use crate::compile::bodies::StoredBody;
use crate::compile::names::{Denied, Dname};
use crate::wire::code::rcode;
use crate::wire::ede::Ede;
use crate::wire::edns::Edns;
use crate::wire::header;
use crate::wire::opt::{OptReply, Options, PAYLOAD, PLAIN_UDP};

/// The contents of a response, other than the question and the OPT record.
pub(super) struct Reply<'a> {
    pub(super) flags: u8,
    pub(super) code: u16,
    pub(super) content: Content<'a>,
    /// Whether the response includes the question. `false` if the question could not be parsed.
    pub(super) has_question: bool,
    pub(super) scope: u8,
    pub(super) ede: Option<&'static Ede>,
}

pub(super) enum Content<'a> {
    Nothing,
    Body(StoredBody<'a>),
    /// A negative response of a steered name.
    NoRecords(StoredBody<'a>, Denial),
    /// The node's identity record for this CHAOS name.
    Chaos(&'a [u8]),
    /// The answer for a name below this DNAME record. Its encoded records are in the worker's buffer.
    Redirect(&'a Dname, DnameRecords),
    /// CNAME records, and the answer of the steered name at the end of their chain.
    Alias(StoredBody<'a>, StoredBody<'a>),
}

#[derive(Clone, Copy)]
pub(super) struct Denial {
    pub(super) denied: Denied,
    /// The longest time for which resolvers may cache the response, in seconds.
    pub(super) ttl_s: u32,
}

/// The signatures and denial proofs that follow the pre-encoded body of a response. An unsigned response has none.
pub(super) trait Tail {
    /// Appends the records after a body that ends at offset `at`. Returns the total length and the record count of each
    /// section.
    fn write(&self, out: &mut [u8], at: usize, counts: [u16; 3]) -> Option<(usize, [u16; 3])>;
}

pub(super) struct Unsigned;

impl Tail for Unsigned {
    #[inline(always)]
    fn write(&self, _: &mut [u8], at: usize, counts: [u16; 3]) -> Option<(usize, [u16; 3])> {
        Some((at, counts))
    }
}

impl<'a> Reply<'a> {
    pub(super) fn error(code: u16) -> Self {
        Self { flags: 0, code, content: Content::Nothing, has_question: true, scope: 0, ede: None }
    }

    /// Creates a reply without a question section, for a query whose question is missing or malformed.
    pub(super) fn without_question(code: u16) -> Self {
        Self { has_question: false, ..Self::error(code) }
    }

    /// Creates a reply from a stored body, or a SERVFAIL reply if `body` is `None`. The body is missing if a policy
    /// requests SERVFAIL or if the compiler has a bug.
    #[inline]
    pub(super) fn body(body: Option<StoredBody<'a>>, scope: u8) -> Self {
        let Some(body) = body else { return Self::error(rcode::SERVFAIL) };
        Self {
            flags: body.flags,
            code: body.rcode.into(),
            content: Content::Body(body),
            scope,
            ..Self::error(0)
        }
    }

    /// Creates a negative reply of a steered name.
    #[cold]
    pub(super) fn no_records(body: Option<StoredBody<'a>>, denial: Denial, scope: u8) -> Self {
        let mut reply = Self::body(body, scope);
        if let Content::Body(body) = reply.content {
            reply.content = Content::NoRecords(body, denial);
        }
        reply
    }

    /// Creates the SERVFAIL reply for a signed zone whose key is unavailable.
    #[cold]
    pub(super) fn without_key() -> Self {
        Self { ede: Some(&Ede::NO_SIGNATURES), ..Self::error(rcode::SERVFAIL) }
    }

    /// Writes the response after the question, which ends at offset `end`. An oversized response has TC set and
    /// contains no record except OPT, so a partial RRset is never sent (RFC 2181 9).
    #[inline]
    pub(super) fn write(
        &self,
        worker: &mut Worker,
        buffer: &mut [u8],
        end: usize,
        edns: Option<&Edns>,
        meta: &Meta,
        tail: &impl Tail,
    ) -> Disposition {
        let limit = match edns {
            _ if meta.tcp => u16::MAX,
            None => PLAIN_UDP,
            Some(edns) => edns.payload.clamp(PLAIN_UDP, PAYLOAD),
        };
        let turn = worker.next_turn();
        // Read the cookie before the response overwrites the query.
        let cookie = edns.and_then(|edns| edns.cookie);
        let has_cookie = cookie
            .is_some_and(|at| worker.answer_cookie(buffer, end + usize::from(at.get()), meta));
        let opt = edns.map(|edns| self.opt(worker, edns, meta, has_cookie));
        let limit = buffer.len().min(limit.into());
        let room = limit.saturating_sub(opt.as_ref().map_or(0, OptReply::length));
        let Some(out) = buffer.get_mut(end..room) else { return Disposition::Drop };
        let mut flags = self.flags;
        let (written, mut counts) = match self.write_records(worker, out, end, turn, tail) {
            Some(written) => written,
            None => {
                flags |= header::TC;
                worker.counters.truncated.add();
                (0, [0; 3])
            }
        };
        let mut length = end + written;
        if let Some(opt) = &opt {
            let Some(out) = buffer.get_mut(length..limit) else { return Disposition::Drop };
            let Some(written) = opt.write(out) else { return Disposition::Drop };
            length += written;
            let [_, _, additionals] = &mut counts;
            *additionals = additionals.saturating_add(1);
        }
        let [answers, authorities, additionals] = counts;
        let questions = u16::from(self.has_question);
        let counts = [questions, answers, authorities, additionals];
        header::write_answer(buffer, flags, self.code, counts);
        worker.counters.count_code(self.code);
        Disposition::Send(length)
    }

    /// Writes the records that follow the question. Returns `None` if they do not fit.
    #[inline(always)]
    pub(super) fn write_records<T: Tail>(
        &self,
        worker: &Worker,
        out: &mut [u8],
        end: usize,
        turn: u32,
        tail: &T,
    ) -> Option<(usize, [u16; 3])> {
        let name_length = end.saturating_sub(header::LENGTH + 4);
        match &self.content {
            Content::Nothing => Some((0, [0; 3])),
            Content::Body(body) => {
                let written = body.write(out, name_length, turn)?;
                tail.write(out, written, body.counts)
            }
            Content::NoRecords(body, denial) => {
                no_records::write(body, denial.ttl_s, out, name_length, turn, tail)
            }
            Content::Chaos(name) => {
                let record = worker.identity.chaos(name)?;
                out.get_mut(..record.len())?.copy_from_slice(record);
                Some((record.len(), [1, 0, 0]))
            }
            Content::Redirect(_, DnameRecords { length, counts }) => {
                out.get_mut(..*length)?.copy_from_slice(worker.dname_buffer.get(..*length)?);
                Some((*length, *counts))
            }
            Content::Alias(aliases, target_body) => {
                alias::write(aliases, target_body, out, end, name_length, turn, tail)
            }
        }
    }

    /// Builds the OPT record, which every response to an EDNS query must have (RFC 6891 6.1.1).
    #[inline(always)]
    fn opt<'w>(
        &self,
        worker: &'w Worker,
        edns: &'w Edns,
        meta: &Meta,
        has_cookie: bool,
    ) -> OptReply<'w> {
        let is_stale = meta.stale == Staleness::Marked;
        let has_options = edns.has_options || self.ede.is_some() || is_stale;
        let options = has_options.then(|| Options {
            subnet: edns.subnet.as_ref().map(|subnet| (subnet, self.scope)),
            ede: self.ede,
            stale: is_stale,
            nsid: worker.identity.nsid().filter(|_| edns.nsid),
            cookie: if has_cookie { worker.last_cookie().0 } else { None },
        });
        OptReply { rcode: self.code, dnssec_ok: edns.dnssec_ok, options }
    }
}
