//! Sends one question to a list of resolvers, and returns the response of the first one in the list that has an answer.
//!
//! As in glibc, an error or a timeout leads to the next server, and NXDOMAIN and NODATA are final. Unlike glibc, the
//! next server is queried while the previous one may still respond. The order of the list still decides.

use super::response::{self, ChainEnd, Response, header_rcode};
use super::{Answer, LookupError, ResolvConf};
use crate::exchange::{UDP_PAYLOAD_SIZE, is_truncated, matches_query, random_id};
use crate::transport;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use gslb_data_path::wire::code::{rcode, rtype};
use gslb_data_path::wire::{header, records};
use gslb_model::DnsName;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

/// How long a server has to respond before the next server is queried too.
const HEAD_START: Duration = Duration::from_millis(200);
/// How long the answers of later servers do not wait for a server that has stopped responding.
const SILENCE_MEMORY: Duration = Duration::from_secs(30);

type Outcome = Result<Response, LookupError>;

/// One question, and the time at which its lookup ends.
#[derive(Clone, Copy)]
pub(super) struct Question<'q> {
    pub(super) name: &'q DnsName,
    pub(super) rtype: u16,
    pub(super) deadline: Instant,
}

/// The last sign of life or death of a server.
#[derive(Clone, Copy)]
enum Contact {
    Responded(Instant),
    /// A query timed out, and the server responded to no other query in the meantime.
    TimedOut(Instant),
}

/// The state that all lookups share.
#[derive(Default)]
pub(super) struct Servers {
    contacts: Mutex<BTreeMap<SocketAddr, Contact>>,
    /// The number of questions so far, for the option `rotate`.
    questions: AtomicUsize,
}

impl Servers {
    /// Tries the servers up to `attempts` times.
    pub(super) async fn query(&self, conf: &ResolvConf, question: Question<'_>) -> Outcome {
        let mut conf = conf.clone();
        if conf.rotates {
            let count = self.questions.fetch_add(1, Ordering::Relaxed);
            let first = count.checked_rem(conf.servers.len()).unwrap_or(0);
            conf.servers.rotate_left(first);
        }
        let mut outcome = self.attempt(&conf, question).await;
        // Some firewalls and forwarders drop queries with EDNS.
        conf.uses_edns = false;
        for _ in 1..conf.attempts {
            if outcome.is_err() && Instant::now() < question.deadline {
                outcome = self.attempt(&conf, question).await;
            }
        }
        outcome
    }

    /// Queries each server at most once.
    async fn attempt(&self, conf: &ResolvConf, question: Question<'_>) -> Outcome {
        let query = |index: usize, server: SocketAddr| async move {
            (index, self.query_server(server, conf, question).await)
        };
        let mut pending = FuturesUnordered::new();
        let mut started: Vec<(SocketAddr, Option<Outcome>)> = Vec::new();
        while Instant::now() < question.deadline {
            let has_answer = started.iter().any(|(_, outcome)| matches!(outcome, Some(Ok(_))));
            let mut until = question.deadline;
            if let Some(server) = conf.servers.get(started.len()).filter(|_| !has_answer) {
                pending.push(query(started.len(), *server));
                started.push((*server, None));
                until = until.min(Instant::now() + HEAD_START);
            }
            let Ok(finished) = timeout_at(until, pending.next()).await else { continue };
            let Some((index, outcome)) = finished else { break };
            if let Some((_, slot)) = started.get_mut(index) {
                *slot = Some(outcome);
            }
            let deciding = started.iter().find(|(server, outcome)| match outcome {
                Some(outcome) => outcome.is_ok(),
                None => !self.is_silent(*server),
            });
            if let Some((_, Some(outcome))) = deciding {
                return outcome.clone();
            }
        }
        without_waiting(started.into_iter().filter_map(|(_, outcome)| outcome).collect())
    }

    /// Queries one server, and repeats the query without EDNS if the server rejects EDNS (RFC 6891 7).
    async fn query_server(
        &self,
        server: SocketAddr,
        conf: &ResolvConf,
        question: Question<'_>,
    ) -> Outcome {
        match self.exchange(server, conf, question, conf.uses_edns).await {
            Err(LookupError::Rcode(rcode::FORMERR | rcode::NOTIMP | rcode::BADVERS))
                if conf.uses_edns =>
            {
                self.exchange(server, conf, question, false).await
            }
            outcome => outcome,
        }
    }

    /// Sends one query, and repeats it over TCP if the response is truncated (RFC 7766 5).
    async fn exchange(
        &self,
        server: SocketAddr,
        conf: &ResolvConf,
        question: Question<'_>,
        with_edns: bool,
    ) -> Outcome {
        let query = encode(question, with_edns)?;
        if !conf.uses_only_tcp {
            let accept = |message: &[u8]| is_response(message, &query).then(|| message.to_vec());
            let exchange = transport::over_udp(server, &query, usize::from(u16::MAX), accept);
            let message = self.wait(server, conf.timeout, exchange).await?;
            if !is_truncated(&message) {
                return response::read(&message, question.name, question.rtype);
            }
        }
        let message = self.wait(server, conf.timeout, transport::over_tcp(server, &query)).await;
        let message = message.map_err(|error| LookupError::OverTcp(Box::new(error)))?;
        if !is_response(&message, &query) || is_truncated(&message) {
            return Err(LookupError::Malformed);
        }
        response::read(&message, question.name, question.rtype)
    }

    /// Waits for the response of a server, and records whether the server is silent.
    async fn wait(
        &self,
        server: SocketAddr,
        limit: Duration,
        exchange: impl Future<Output = std::io::Result<Vec<u8>>>,
    ) -> Result<Vec<u8>, LookupError> {
        let sent = Instant::now();
        let result = timeout(limit, exchange).await;
        if let Some(shortage) =
            result.as_ref().ok().and_then(|it| crate::shortage(it.as_ref().err()?))
        {
            return Err(LookupError::Shortage(crate::shortage_towards(shortage, server)));
        }
        let mut contacts = self.contacts.lock();
        let Ok(result) = result else {
            if !matches!(contacts.get(&server), Some(Contact::Responded(at)) if *at > sent) {
                contacts.insert(server, Contact::TimedOut(Instant::now()));
            }
            return Err(LookupError::Timeout);
        };
        contacts.insert(server, Contact::Responded(Instant::now()));
        result.map_err(|error| LookupError::Io(error.kind()))
    }

    fn is_silent(&self, server: SocketAddr) -> bool {
        let contact = self.contacts.lock().get(&server).copied();
        matches!(contact, Some(Contact::TimedOut(at)) if at.elapsed() < SILENCE_MEMORY)
    }
}

/// Returns the result of an attempt in which all servers failed or the deadline passed. A negative answer does not
/// count, because an earlier server that has not responded yet may have addresses.
fn without_waiting(outcomes: Vec<Outcome>) -> Outcome {
    let rank = |outcome: &Outcome| match outcome {
        Ok(Response { end: ChainEnd::Answer(Answer::Addresses(_)), .. }) => Some(0),
        Ok(_) => None,
        Err(LookupError::Timeout | LookupError::Io(_) | LookupError::Shortage(_)) => Some(2),
        Err(_) => Some(1),
    };
    let usable = outcomes.into_iter().filter(|outcome| rank(outcome).is_some());
    usable.min_by_key(rank).unwrap_or(Err(LookupError::Timeout))
}

fn encode(question: Question<'_>, with_edns: bool) -> Result<Vec<u8>, LookupError> {
    let id = random_id().map_err(|_| LookupError::Io(std::io::ErrorKind::Other))?;
    let mut query = records::request(id, header::RD, question.name, question.rtype);
    if with_edns && let Some(additional_count) = query.get_mut(header::LENGTH - 1) {
        *additional_count = 1;
        // An OPT record without flags or options (RFC 6891 6.1.2).
        query.push(0);
        query.extend([rtype::OPT, UDP_PAYLOAD_SIZE, 0, 0, 0].map(u16::to_be_bytes).concat());
    }
    Ok(query)
}

/// Returns whether a message is the response to a query (RFC 5452 9.1). Some servers omit the question from errors.
fn is_response(message: &[u8], query: &[u8]) -> bool {
    let is_bare_error = message.get(..2) == query.get(..2)
        && message.get(2).is_some_and(|flags| flags & header::QR != 0)
        && records::Reader::new(message).is_some_and(|it| matches!(it.counts, [0, 0, 0, _]))
        && !matches!(header_rcode(message), rcode::NOERROR | rcode::NXDOMAIN);
    is_bare_error || matches_query(message, query)
}
