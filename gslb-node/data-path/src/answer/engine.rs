//! Answers a single query.

use super::alias;
use super::parsed_query::ParsedQuery;
use super::redirect;
use super::reply::{Content, Reply, Unsigned};
use super::serial;
use super::signed;
use super::steered::steer;
use super::worker::Worker;
use crate::compile::names::{Redirect, Slot};
use crate::compile::{AnswerId, Published};
use crate::wire::code::{class, rcode, rtype};
use crate::wire::cookie::Sender;
use crate::wire::ede::Ede;
use crate::wire::edns::NotEdns;
use crate::wire::header::{self, Header};
use crate::wire::name::NameBuffer;
use crate::wire::question::Question;
use std::net::IpAddr;

/// The context of a query: every input of the answer other than the message, the worker and the serving set.
#[derive(Clone, Copy, Debug)]
pub struct Meta {
    pub source: IpAddr,
    /// Whether the query arrived over TCP, where only the DNS limit of 65,535 bytes applies.
    pub tcp: bool,
    /// Current time, in seconds since the Unix epoch.
    pub now_s: u64,
    pub stale: Staleness,
    /// Whether the DNSSEC signatures of the serving set have expired.
    pub signatures_expired: bool,
}

/// How a node answers while it is cut off from the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Staleness {
    /// The node is connected, or has been cut off only briefly.
    Fresh,
    /// Responses carry EDE 3 (Stale Answer), because they come from the last committed state.
    Marked,
    /// Responses are SERVFAIL, so that resolvers try another node.
    Refused,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disposition {
    /// Send the response, which is this many bytes at the start of the buffer.
    Send(usize),
    /// Send no response, because the message is not a query.
    Drop,
    /// Pass the query to the slow path, which handles unusual queries. The buffer is unchanged.
    Slow,
}

/// Answers the query in the first `length` bytes of `buffer`, in place.
///
/// `buffer` should hold 1,232 bytes for UDP and 65,535 for TCP. A response that does not fit is truncated and has TC
/// set. This function never allocates, blocks or panics.
#[inline]
pub fn answer(
    worker: &mut Worker,
    published: &Published,
    buffer: &mut [u8],
    length: usize,
    meta: &Meta,
) -> Disposition {
    let mut parsed_query = worker.parsed_query.take().unwrap_or_default();
    parsed_query.read(buffer.get(..length).unwrap_or_default(), published.names.seed);
    parsed_query.find(&published.names);
    let disposition = answer_parsed(worker, published, buffer, meta, &parsed_query);
    worker.parsed_query = Some(parsed_query);
    disposition
}

/// Like [`answer`], but for a message that has already been parsed and looked up in the same serving set.
#[inline]
pub fn answer_parsed(
    worker: &mut Worker,
    published: &Published,
    buffer: &mut [u8],
    meta: &Meta,
    parsed_query: &ParsedQuery,
) -> Disposition {
    let Some(question) = &parsed_query.question else {
        return answer_without_question(worker, buffer, meta, parsed_query);
    };
    if (rtype::TKEY..=rtype::AXFR).contains(&question.qtype) {
        return slow(worker);
    }
    worker.counters.count_type(question.qtype);
    let (edns, reply) = match &parsed_query.edns {
        Err(NotEdns::OtherRecord) => return slow(worker),
        Err(NotEdns::Malformed) => (None, Reply::error(rcode::FORMERR)),
        Ok(Some(edns)) if edns.dnssec_ok && published.names.has_signatures => {
            return signed::answer(worker, published, buffer, meta, parsed_query, question, edns);
        }
        Ok(edns) => {
            let reply = reply(worker, published, question, parsed_query, meta, &mut None);
            (edns.as_ref(), reply)
        }
    };
    let disposition = reply.write(worker, buffer, question.end(), edns, meta, &Unsigned);
    serial::with_current_soa(&published.names, parsed_query, buffer, disposition)
}

/// Handles a message that has no parsable question.
#[cold]
fn answer_without_question(
    worker: &mut Worker,
    buffer: &mut [u8],
    meta: &Meta,
    parsed_query: &ParsedQuery,
) -> Disposition {
    let is_query = |header: &Header| header.flags & header::QR == 0;
    let Some(header) = parsed_query.header.filter(is_query) else {
        worker.counters.dropped.add();
        return Disposition::Drop;
    };
    if header.is_cookie_only() {
        return answer_cookie(worker, buffer, meta, parsed_query).unwrap_or_else(|| slow(worker));
    }
    if !header.is_plain() {
        return slow(worker);
    }
    Reply::without_question(rcode::FORMERR).write(
        worker,
        buffer,
        header::LENGTH,
        None,
        meta,
        &Unsigned,
    )
}

/// Answers a cookie-only query (RFC 7873 5.4). Returns `None` if the message is not such a query or cookies are
/// disabled.
#[inline(never)]
fn answer_cookie(
    worker: &mut Worker,
    buffer: &mut [u8],
    meta: &Meta,
    parsed_query: &ParsedQuery,
) -> Option<Disposition> {
    let edns = parsed_query.edns.as_ref().ok()?.as_ref()?;
    let at = edns.cookie.filter(|_| edns.version == 0 && !edns.malformed)?;
    let at = header::LENGTH + usize::from(at.get());
    let (_, sender) = worker.check_cookie(buffer, at, meta)?;
    let code = if sender == Sender::Unverified { rcode::BADCOOKIE } else { rcode::NOERROR };
    Some(Reply::without_question(code).write(
        worker,
        buffer,
        header::LENGTH,
        Some(edns),
        meta,
        &Unsigned,
    ))
}

/// Overwrites a query whose handling panicked with SERVFAIL, so that the client does not wait for a timeout.
pub fn servfail_after_panic(worker: &mut Worker, buffer: &mut [u8], meta: &Meta) -> Disposition {
    worker.counters.panics.add();
    Reply::without_question(rcode::SERVFAIL).write(
        worker,
        buffer,
        header::LENGTH,
        None,
        meta,
        &Unsigned,
    )
}

fn slow(worker: &Worker) -> Disposition {
    worker.counters.slow.add();
    Disposition::Slow
}

/// Chooses the reply to a query. Checks the query for errors first, and then answers by its name. For a steered name,
/// stores the ID of the answer in `chosen`.
///
/// The function is always inlined, so that signed and unsigned responses each get their own copy of its code. The code
/// for signed responses then does not slow down unsigned responses.
#[inline(always)]
pub(super) fn reply<'a>(
    worker: &mut Worker,
    published: &'a Published,
    question: &Question,
    parsed_query: &'a ParsedQuery,
    meta: &Meta,
    chosen: &mut Option<AnswerId>,
) -> Reply<'a> {
    let edns = parsed_query.edns.as_ref().ok().and_then(Option::as_ref);
    if let Some(edns) = edns {
        if edns.version > 0 {
            return Reply::error(rcode::BADVERS);
        }
        if edns.malformed {
            return Reply::error(rcode::FORMERR);
        }
        if edns.subnet.is_some() {
            worker.counters.subnet.add();
        }
    }
    if question.qtype == rtype::OPT {
        return Reply::error(rcode::FORMERR);
    }
    if question.qclass != class::IN {
        return other_class(worker, question, &parsed_query.name);
    }
    if meta.stale == Staleness::Refused {
        return refuse_stale();
    }
    match parsed_query.found {
        Some(Slot::Body(id)) => Reply::body(published.names.body(id), 0),
        Some(Slot::Steered(id)) => match published.steered.get(id.0 as usize) {
            Some(steered) => {
                let (reply, answer) =
                    steer(worker, published, id, steered, question.qtype, edns, meta);
                *chosen = answer;
                reply
            }
            None => Reply::error(rcode::SERVFAIL),
        },
        Some(Slot::Redirect(id)) => match published.names.redirect(id) {
            Some(Redirect::Alias(alias)) => {
                alias::follow(worker, published, alias, question.qtype, edns, meta, chosen)
            }
            Some(Redirect::Below(dname)) => {
                redirect::follow(worker, published, dname, parsed_query, meta)
            }
            None if Slot::Redirect(id) == Slot::NO_RECORDS => refuse_without_records(),
            None => Reply::without_key(),
        },
        None => Reply { ede: Some(&Ede::NOT_AUTHORITATIVE), ..Reply::error(rcode::REFUSED) },
    }
}

/// Returns SERVFAIL for a node that is cut off from the cluster, so that the resolver tries another node.
#[cold]
fn refuse_stale<'a>() -> Reply<'a> {
    Reply { ede: Some(&Ede::CUT_OFF), ..Reply::error(rcode::SERVFAIL) }
}

#[cold]
fn refuse_without_records<'a>() -> Reply<'a> {
    Reply { ede: Some(&Ede::NOT_TRANSFERRED), ..Reply::error(rcode::SERVFAIL) }
}

/// Answers a query outside class IN. CHAOS identity queries get the node's identity, and all others are refused.
#[cold]
fn other_class<'a>(worker: &Worker, question: &Question, name: &'a NameBuffer) -> Reply<'a> {
    let name = name.get(..question.name_length.into()).unwrap_or_default();
    let is_identity_query = [rtype::TXT, rtype::ANY].contains(&question.qtype)
        && question.qclass == class::CH
        && worker.identity.chaos(name).is_some();
    if !is_identity_query {
        return Reply::error(rcode::REFUSED);
    }
    Reply { flags: header::AA, content: Content::Chaos(name), ..Reply::error(rcode::NOERROR) }
}
