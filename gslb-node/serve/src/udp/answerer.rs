//! Answers a batch of datagrams, whether it came from a socket or from an AF_XDP queue.

use super::Lane;
use crate::config::ServeConfig;
use crate::proxy::Proxies;
use crate::publication::{Publication, Reader};
use crate::rate_limit::{RateAction, RateLimiter};
use crate::slow::SlowSender;
use crate::sys::{Datagram, WIDTH};
use crate::tap::BatchTaps;
use gslb_clock as clock;
use gslb_data_path::answer::parsed_query::BATCH_MAX;
use gslb_data_path::answer::{
    Disposition, Meta, ParsedQuery, Staleness, Worker, answer, answer_parsed, parse_batch,
    servfail_after_panic, truncate_response,
};
use gslb_data_path::compile::Published;
use std::net::{IpAddr, SocketAddr};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

// The parser's batch size must be at least the receive batch size. Otherwise the extra datagrams would be answered from
// stale parse results.
const _: () = assert!(WIDTH <= BATCH_MAX && gslb_xdp::Queue::BATCH <= WIDTH);

pub(crate) struct Answerer {
    publication: Arc<Publication>,
    reader: Reader,
    parsed_queries: Box<[ParsedQuery]>,
    /// Anycast addresses, whose queries are counted separately.
    anycast: Vec<IpAddr>,
    proxies: Proxies,
    responder: Responder,
}

/// The state that changes with each answer.
struct Responder {
    worker: Worker,
    limiter: RateLimiter,
    slow: SlowSender,
    taps: Option<BatchTaps>,
}

/// The serving set, time and status flags that apply to all answers of a batch.
#[derive(Clone, Copy)]
struct BatchContext<'p> {
    published: &'p Published,
    now_s: u64,
    stale: Staleness,
    signatures_ended: bool,
}

impl Answerer {
    pub(crate) fn new(
        config: &ServeConfig,
        publication: &Arc<Publication>,
        worker: Worker,
        limiter: RateLimiter,
        slow: SlowSender,
    ) -> Self {
        Self {
            publication: Arc::clone(publication),
            reader: publication.reader(),
            parsed_queries: vec![ParsedQuery::default(); WIDTH].into(),
            anycast: config.anycast.clone(),
            proxies: config.proxies.clone(),
            responder: Responder { worker, limiter, slow, taps: BatchTaps::new(&config.taps) },
        }
    }

    /// Loads the current serving set, so that an idle worker releases a serving set that was replaced.
    pub(super) fn release_old_set(&mut self) {
        self.reader.current();
    }

    /// Answers the `count` datagrams that a lane has just received.
    pub(super) fn serve(&mut self, lane: &mut impl Lane, count: usize) {
        let (published, responder) = (self.reader.current(), &mut self.responder);
        let Some(queries @ [_, ..]) = self.parsed_queries.get_mut(..count) else { return };
        let counters = responder.worker.counters();
        if !self.anycast.is_empty() {
            counters.anycast.add_many(lane.count_sent_to(&self.anycast) as u64);
        }
        if !self.proxies.is_empty() {
            counters.bad_proxy_header.add_many(lane.read_proxy_headers(&self.proxies) as u64);
        }
        if let Some(taps) = &mut responder.taps {
            taps.copy_queries(lane, count);
        }
        let (now_s, stale) = (clock::unix_ms() / 1000, self.publication.staleness());
        let signatures_ended = self.publication.signatures_ended(now_s);
        let context = BatchContext { published, now_s, stale, signatures_ended };
        self.publication.sync_cookie_secrets(&mut responder.worker);
        let parse = AssertUnwindSafe(|| parse_batch(queries, published, lane.messages()));
        let is_parsed = catch_unwind(parse).is_ok();
        if is_parsed {
            responder.answer_all(lane, queries, context);
        } else {
            responder.answer_individually(lane, count, context);
        }
        responder.send(lane);
        if is_parsed {
            responder.worker.sample_batch(queries, |n| lane.buffer(n));
        }
        if let Some(taps) = &mut responder.taps {
            taps.write_samples(lane);
        }
    }

    /// Sends the answers that a lane could not send earlier.
    pub(super) fn send(&self, lane: &mut impl Lane) {
        self.responder.send(lane);
    }
}

impl Responder {
    #[inline]
    fn send(&self, lane: &mut impl Lane) {
        if let unsent @ 1.. = lane.send() {
            self.worker.counters().unsent.add_many(unsent as u64);
        }
    }

    /// Answers all datagrams of a parsed batch. A panic affects only the query that caused it.
    #[inline]
    fn answer_all(
        &mut self,
        lane: &mut impl Lane,
        queries: &[ParsedQuery],
        context: BatchContext<'_>,
    ) {
        let mut next = 0;
        while next < queries.len() {
            let answer_rest = AssertUnwindSafe(|| {
                while let Some(query) = queries.get(next) {
                    if let Some(length) = self.answer_datagram(lane, next, query, context) {
                        lane.keep(next, length);
                    }
                    next += 1;
                }
            });
            if catch_unwind(answer_rest).is_err() {
                self.refuse(lane, next, context);
                next += 1;
            }
        }
    }

    /// Answers each datagram of a batch separately. This is the fallback after a panic in the batch parser, so that
    /// only the offending query fails.
    #[cold]
    fn answer_individually(
        &mut self,
        lane: &mut impl Lane,
        count: usize,
        context: BatchContext<'_>,
    ) {
        for n in 0..count {
            let Some(Datagram { buffer, length, source }) = lane.datagram(n) else { continue };
            let (worker, meta) = (&mut self.worker, context.meta(source));
            let answer_one =
                AssertUnwindSafe(|| answer(worker, context.published, buffer, length, &meta));
            match catch_unwind(answer_one) {
                Ok(Disposition::Send(length)) => lane.keep(n, length),
                Ok(Disposition::Drop) => {}
                Ok(Disposition::Slow) => self.pass_to_slow_path(lane, n),
                Err(_) => self.refuse(lane, n, context),
            }
        }
    }

    /// Answers datagram `n` in its buffer. Returns the length of the answer, or `None` if there is nothing to send.
    #[inline]
    fn answer_datagram(
        &mut self,
        lane: &mut impl Lane,
        n: usize,
        query: &ParsedQuery,
        context: BatchContext<'_>,
    ) -> Option<usize> {
        let datagram = lane.datagram(n).filter(|datagram| datagram.source.port() != 0);
        let Some(Datagram { buffer, source, .. }) = datagram else {
            self.worker.counters().dropped.add();
            return None;
        };
        let meta = context.meta(source);
        match answer_parsed(&mut self.worker, context.published, buffer, &meta, query) {
            Disposition::Send(length) => {
                match self.limiter.check(meta.source, query.answer_key(), length, context.now_s) {
                    RateAction::Send => Some(length),
                    action => self.apply_rate_limit(action, meta.source, buffer, length, query),
                }
            }
            Disposition::Drop => None,
            Disposition::Slow => {
                self.pass_to_slow_path(lane, n);
                None
            }
        }
    }

    /// Applies the rate limiter's action to an answer above the limit. Clients with a valid server cookie are exempt.
    #[cold]
    fn apply_rate_limit(
        &self,
        action: RateAction,
        source: IpAddr,
        buffer: &mut [u8],
        length: usize,
        parsed_query: &ParsedQuery,
    ) -> Option<usize> {
        if parsed_query.has_cookie() && self.worker.last_cookie().1 {
            return Some(length);
        }
        let counters = self.worker.counters();
        counters.above_limit.add();
        if self.limiter.spares(source) {
            return Some(length);
        }
        counters.limited.add();
        self.limiter.record_limited(source);
        if action == RateAction::Truncate {
            truncate_response(&self.worker, buffer, parsed_query)
        } else {
            None
        }
    }

    /// Passes an unusual query to the slow path.
    #[cold]
    fn pass_to_slow_path(&mut self, lane: &mut impl Lane, n: usize) {
        let Some(job) = lane.slow_job(n) else { return };
        if !self.slow.offer(job) {
            self.worker.counters().slow_full.add();
        } else if let Some(taps) = &mut self.taps {
            taps.forget(n);
        }
    }

    /// Answers a query whose handling panicked.
    #[cold]
    fn refuse(&mut self, lane: &mut impl Lane, n: usize, context: BatchContext<'_>) {
        let Some(datagram) = lane.datagram(n) else { return };
        let meta = context.meta(datagram.source);
        if let Disposition::Send(length) =
            servfail_after_panic(&mut self.worker, datagram.buffer, &meta)
        {
            lane.keep(n, length);
        }
    }
}

impl BatchContext<'_> {
    #[inline]
    fn meta(&self, source: SocketAddr) -> Meta {
        let Self { now_s, stale, signatures_ended, .. } = *self;
        Meta {
            source: source.ip().to_canonical(),
            tcp: false,
            now_s,
            stale,
            signatures_expired: signatures_ended,
        }
    }
}
