//! A UDP worker: one thread that receives, answers and sends in batches.

use super::proxy::{Proxies, ProxyHeader};
use super::rate_limit::{RateAction, RateLimiter, SAMPLE};
use super::slow::{SlowJob, SlowSender};
use super::socket::STOP_POLL_INTERVAL;
use super::sys::{self, Batch, WIDTH};
use super::tap::BatchTaps;
use crate::publication::{Publication, Reader};
use gslb_clock as clock;
use gslb_data_path::answer::parsed_query::BATCH_MAX;
use gslb_data_path::answer::{
    Disposition, Meta, ParsedQuery, Staleness, Worker, answer, answer_parsed, parse_batch,
    servfail_after_panic, truncate_response,
};
use gslb_data_path::compile::Published;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Maximum number of consecutive batches from one socket before the other sockets are served. A flood on one address
/// must neither starve the other addresses nor prevent the worker from stopping.
const BATCHES_PER_ROUND: usize = 8;

// The parser's batch size must be at least the receive batch size. Otherwise the extra datagrams would be answered from
// stale parse results.
const _: () = assert!(WIDTH <= BATCH_MAX);

pub(super) struct UdpWorker {
    pub(super) worker: Worker,
    pub(super) sockets: Vec<Arc<UdpSocket>>,
    pub(super) publication: Arc<Publication>,
    pub(super) slow: SlowSender,
    pub(super) stop: Arc<AtomicBool>,
    /// Index of the CPU to pin this worker to, if any.
    pub(super) cpu: Option<usize>,
    pub(super) limiter: RateLimiter,
    /// Anycast addresses, whose queries are counted separately.
    pub(super) anycast: Arc<[IpAddr]>,
    pub(super) proxies: Proxies,
    pub(super) taps: Option<BatchTaps>,
}

/// A UDP socket with its batch buffers.
struct Lane {
    socket: Arc<UdpSocket>,
    batch: Batch,
    parsed_queries: Box<[ParsedQuery]>,
    /// The address that the socket is bound to. `None` for a wildcard socket.
    address: Option<IpAddr>,
}

/// The serving set, time and status flags that apply to all answers of a batch.
#[derive(Clone, Copy)]
struct BatchContext<'p> {
    published: &'p Published,
    now_s: u64,
    stale: Staleness,
    signatures_ended: bool,
}

impl UdpWorker {
    pub(super) fn run(mut self) {
        if let Some(cpu) = self.cpu {
            sys::pin_to_cpu(cpu);
        }
        sys::raise_priority();
        let mut reader = self.publication.reader();
        let sockets = std::mem::take(&mut self.sockets);
        let descriptors: Vec<BorrowedFd<'_>> =
            sockets.iter().map(|socket| socket.as_fd()).collect();
        let mut lanes: Vec<Lane> =
            sockets.iter().map(|socket| Lane::new(Arc::clone(socket))).collect();
        while !self.stop.load(Ordering::Relaxed) {
            if let [lane] = lanes.as_mut_slice() {
                self.serve_batch(lane, &mut reader, true);
            } else {
                self.serve_sockets(&mut lanes, &descriptors, &mut reader);
            }
        }
    }

    /// Waits until any of several sockets is readable, and serves the readable sockets.
    fn serve_sockets(
        &mut self,
        lanes: &mut [Lane],
        sockets: &[BorrowedFd<'_>],
        reader: &mut Reader,
    ) {
        let mut ready = [false; WIDTH];
        sys::wait_readable(sockets, STOP_POLL_INTERVAL.as_millis() as i32, |n| {
            if let Some(ready) = ready.get_mut(n) {
                *ready = true;
            }
        });
        // Load the current serving set even if no query arrived, so that an idle worker releases a serving set that was
        // replaced.
        reader.current();
        for (lane, _) in lanes.iter_mut().zip(ready).filter(|(_, ready)| *ready) {
            for _ in 0..BATCHES_PER_ROUND {
                if self.serve_batch(lane, reader, false) < WIDTH {
                    break;
                }
            }
        }
    }

    /// Receives and answers one batch. Returns the number of datagrams in the batch.
    fn serve_batch(&mut self, lane: &mut Lane, reader: &mut Reader, wait: bool) -> usize {
        let count = match lane.batch.receive(lane.socket.as_fd(), wait) {
            Ok(count) => count,
            Err(error) => {
                tracing::error!(%error, "cannot receive DNS queries; retrying");
                sys::wait_readable(&[], STOP_POLL_INTERVAL.as_millis() as i32, |_| {});
                return 0;
            }
        };
        if count == 0 {
            reader.current();
            return 0;
        }
        if !self.anycast.is_empty() {
            self.count_anycast(lane, count);
        }
        if !self.proxies.is_empty() {
            self.read_proxy_headers(lane, count);
        }
        if let Some(taps) = &mut self.taps {
            taps.copy_queries(&mut lane.batch, count);
        }
        let published = reader.current();
        let (now_s, stale) = (clock::unix_ms() / 1000, self.publication.staleness());
        let signatures_ended = self.publication.signatures_ended(now_s);
        let context = BatchContext { published, now_s, stale, signatures_ended };
        self.publication.sync_cookie_secrets(&mut self.worker);
        let parse_batch = AssertUnwindSafe(|| {
            parse_batch(&mut lane.parsed_queries, published, lane.batch.messages());
        });
        let mut next = 0;
        let is_parsed = catch_unwind(parse_batch).is_ok();
        if !is_parsed {
            self.answer_individually(lane, count, context);
            next = count;
        }
        while next < count {
            let rest = AssertUnwindSafe(|| self.answer_from(lane, &mut next, count, context));
            if catch_unwind(rest).is_err() {
                self.refuse(lane, next, context);
                next += 1;
            }
        }
        for _ in 0..lane.batch.send(lane.socket.as_fd()) {
            self.worker.counters().unsent.add();
        }
        if let Some(batch) = lane.parsed_queries.get(..count).filter(|_| is_parsed) {
            self.worker.sample_batch(batch, |n| lane.batch.buffer(n));
        }
        if let Some(taps) = &mut self.taps {
            taps.write_samples(&lane.batch);
        }
        count
    }

    /// Counts the queries that arrived on an anycast address. On a wildcard socket, all datagrams of a batch are
    /// assumed to have the same local address as the first one, because checking each datagram would slow down every
    /// query.
    fn count_anycast(&self, lane: &Lane, count: usize) {
        let local = lane.address.or_else(|| lane.batch.control(0).local());
        if local.is_some_and(|local| self.anycast.contains(&local)) {
            self.worker.counters().anycast.add_many(count as u64);
        }
    }

    /// Strips the PROXY header from each datagram sent by a proxy, and makes the client its source. A datagram without
    /// a valid header is emptied, which causes it to be dropped.
    #[inline(never)]
    fn read_proxy_headers(&self, lane: &mut Lane, count: usize) {
        for n in 0..count {
            let Some(datagram) = lane.batch.datagram(n) else { continue };
            if !self.proxies.contains(datagram.source.ip()) {
                continue;
            }
            let (length, proxy) = (datagram.length, datagram.source);
            let header = datagram.buffer.get(..length).and_then(ProxyHeader::read);
            match header.filter(|header| header.length <= length) {
                Some(header) => {
                    lane.batch.strip_header(n, header.length, header.client.unwrap_or(proxy))
                }
                None => {
                    self.worker.counters().bad_proxy_header.add();
                    lane.batch.strip_header(n, length, proxy);
                }
            }
        }
    }

    /// Answers each datagram of a batch separately. This is the fallback after a panic in the batch parser, so that
    /// only the offending query fails.
    #[cold]
    fn answer_individually(&mut self, lane: &mut Lane, count: usize, context: BatchContext<'_>) {
        for n in 0..count {
            let Some(datagram) = lane.batch.datagram(n) else { continue };
            let (worker, meta) = (&mut self.worker, context.meta(datagram.source));
            let (buffer, length) = (datagram.buffer, datagram.length);
            let answer_one =
                AssertUnwindSafe(|| answer(worker, context.published, buffer, length, &meta));
            match catch_unwind(answer_one) {
                Ok(Disposition::Send(length)) => lane.batch.keep(n, length),
                Ok(Disposition::Drop) => {}
                Ok(Disposition::Slow) => self.pass_to_slow_path(lane, n),
                Err(_) => self.refuse(lane, n, context),
            }
        }
    }

    /// Answers the datagrams from index `next` onwards. After a panic, `next` is the index of the datagram that caused
    /// it.
    fn answer_from(
        &mut self,
        lane: &mut Lane,
        next: &mut usize,
        count: usize,
        context: BatchContext<'_>,
    ) {
        while *next < count {
            if let Some(length) = self.answer_datagram(lane, *next, context) {
                lane.batch.keep(*next, length);
            }
            *next += 1;
        }
    }

    /// Answers datagram `n` in its buffer. Returns the length of the answer, or `None` if there is nothing to send.
    #[inline]
    fn answer_datagram(
        &mut self,
        lane: &mut Lane,
        n: usize,
        context: BatchContext<'_>,
    ) -> Option<usize> {
        let (datagram, parsed_query) = (lane.batch.datagram(n)?, lane.parsed_queries.get(n)?);
        if datagram.source.port() == 0 {
            self.worker.counters().dropped.add();
            return None;
        }
        let meta = context.meta(datagram.source);
        match answer_parsed(
            &mut self.worker,
            context.published,
            datagram.buffer,
            &meta,
            parsed_query,
        ) {
            Disposition::Send(length) => {
                let answer = parsed_query.answer_key();
                match self.limiter.check(meta.source, answer, length, context.now_s) {
                    RateAction::Send => Some(length),
                    action => self.apply_rate_limit(
                        action,
                        meta.source,
                        datagram.buffer,
                        length,
                        parsed_query,
                    ),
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
        let weight = if action == RateAction::CountOnly { SAMPLE } else { 1 };
        (0..weight).for_each(|_| counters.above_limit.add());
        if matches!(action, RateAction::Send | RateAction::CountOnly) {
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
    fn pass_to_slow_path(&mut self, lane: &mut Lane, n: usize) {
        let (control, sender) = (lane.batch.control(n), lane.batch.sender(n));
        let Some(datagram) = lane.batch.datagram(n) else { return };
        let query = datagram.buffer.get(..datagram.length).unwrap_or_default().to_vec();
        let (source, socket) = (datagram.source, Arc::clone(&lane.socket));
        let sender = sender.unwrap_or(source);
        if !self.slow.offer(SlowJob { query, source, sender, control, socket }) {
            self.worker.counters().slow_full.add();
        } else if let Some(taps) = &mut self.taps {
            taps.forget(n);
        }
    }

    /// Answers a query whose handling panicked.
    #[cold]
    fn refuse(&mut self, lane: &mut Lane, n: usize, context: BatchContext<'_>) {
        let Some(datagram) = lane.batch.datagram(n) else { return };
        let meta = context.meta(datagram.source);
        if let Disposition::Send(length) =
            servfail_after_panic(&mut self.worker, datagram.buffer, &meta)
        {
            lane.batch.keep(n, length);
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

impl Lane {
    fn new(socket: Arc<UdpSocket>) -> Self {
        let address = socket.local_addr().ok().map(|address| address.ip());
        let wildcard = address.is_some_and(|address| address.is_unspecified());
        let address = address.filter(|_| !wildcard);
        let parsed_queries = vec![ParsedQuery::default(); WIDTH].into_boxed_slice();
        Self { socket, batch: Batch::new(wildcard), parsed_queries, address }
    }
}
