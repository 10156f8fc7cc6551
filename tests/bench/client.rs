//! The benchmark client: one thread that queries one server, in a closed loop or at a fixed rate.

use crate::batch::BATCH;
use crate::socket::Socket;
use crate::tally::Tally;
use gslb_tests::load::flight::InFlight;
use gslb_tests::load::pacer::Pacer;
use gslb_tests::load::question;
use gslb_tests::load::random::Random;
use gslb_tests::load::template::Template;
use gslb_tests::load::verdict::Expected;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

/// Time after which an unanswered query counts as lost.
const QUERY_TIMEOUT: Duration = Duration::from_millis(500);
/// Longest normal gap between two polls of the sockets, in ns. A longer gap means that the client itself was paused, so
/// the delay is not attributed to the server.
const PAUSE_NS: u64 = 1_000_000;
/// Interval between two checks for timed-out queries.
const SWEEP_NS: u64 = 50_000_000;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Pace {
    /// Keeps `in_flight` queries outstanding. Measures the server's throughput.
    Closed { in_flight: usize },
    /// Sends `rate` queries per second, regardless of the responses. Measures the server's latency.
    Fixed { rate: u64 },
}

/// A client that sends the queries of one scenario to one server, from several sockets.
pub(crate) struct Client {
    lanes: Vec<Lane>,
    templates: Vec<Template>,
    expected: Expected,
    random: Random,
    start: Instant,
}

struct Lane {
    socket: Socket,
    flight: InFlight,
}

struct Run {
    tally: Tally,
    last_poll_ns: u64,
    /// Latency is not recorded for queries that were sent before this time.
    timed_from_ns: u64,
    next_sweep_ns: u64,
}

impl Client {
    /// Connects `sockets` sockets to `server`, cycling through the source addresses in `sources`.
    pub(crate) fn new(
        server: SocketAddr,
        sockets: u64,
        sources: &[Ipv4Addr],
        templates: Vec<Template>,
        expected: Expected,
        seed: u64,
    ) -> Self {
        let sources = sources.iter().cycle().take(sockets as usize);
        let connect = |s: &Ipv4Addr| Lane {
            socket: Socket::connect(*s, server),
            flight: InFlight::default(),
        };
        let lanes = sources.map(connect).collect();
        Self { lanes, templates, expected, random: Random::new(seed), start: Instant::now() }
    }

    /// Sends queries for `duration`, then waits until every query is answered or has timed out.
    pub(crate) fn run(&mut self, pace: Pace, duration: Duration) -> Tally {
        let begin = self.now();
        let end = begin + duration.as_nanos() as u64;
        let mut run = Run {
            tally: Tally { duration, ..Tally::default() },
            last_poll_ns: begin,
            timed_from_ns: begin,
            next_sweep_ns: begin + SWEEP_NS,
        };
        let mut pacer = match pace {
            Pace::Fixed { rate } => Some(Pacer::new(rate, begin)),
            Pace::Closed { .. } => None,
        };
        let mut turn = 0;
        loop {
            let now = self.now();
            run.record_poll(now, pacer.as_mut());
            if now < end {
                match (&mut pacer, pace) {
                    (Some(pacer), _) => self.send_due(pacer, &mut turn, &mut run),
                    (None, Pace::Closed { in_flight }) => self.fill(in_flight, &mut run),
                    (None, Pace::Fixed { .. }) => unreachable!("a fixed rate has a pacer"),
                }
            } else if self.lanes.iter().all(|lane| lane.flight.outstanding() == 0) {
                return run.tally;
            }
            let received: usize =
                (0..self.lanes.len()).map(|number| self.receive(number, &mut run)).sum();
            if received == 0 {
                // Yield, because the kernel may have deferred packet delivery to a thread on this core. On a
                // single-core machine the server also needs the core.
                std::thread::yield_now();
            }
            if now > run.next_sweep_ns {
                run.next_sweep_ns = now + SWEEP_NS;
                let before = now.saturating_sub(QUERY_TIMEOUT.as_nanos() as u64);
                let lost = self.lanes.iter_mut().map(|lane| lane.flight.expire(before));
                run.tally.unanswered += lost.sum::<u64>();
            }
        }
    }

    /// Returns the nanoseconds since the client was created. The result is never 0.
    fn now(&self) -> u64 {
        self.start.elapsed().as_nanos() as u64 + 1
    }

    /// Sends the queries that are due, using the sockets round-robin.
    fn send_due(&mut self, pacer: &mut Pacer, turn: &mut usize, run: &mut Run) {
        for _ in 0..pacer.due(self.now()).min(BATCH as u64) {
            *turn = (*turn + 1) % self.lanes.len();
            self.send(*turn, 1, run);
            // Count the query as sent even if the kernel rejects it. The benchmark reports the rejection, and a retry
            // would miss the query's scheduled time.
            pacer.sent(1);
        }
    }

    /// Sends queries until every socket has its share of `in_flight` outstanding.
    fn fill(&mut self, in_flight: usize, run: &mut Run) {
        let share = in_flight.div_ceil(self.lanes.len());
        for number in 0..self.lanes.len() {
            let room = share.saturating_sub(self.lanes[number].flight.outstanding());
            self.send(number, room.min(BATCH), run);
        }
    }

    fn send(&mut self, number: usize, count: usize, run: &mut Run) {
        if count == 0 {
            return;
        }
        let now = self.now();
        let lane = &mut self.lanes[number];
        for n in 0..count {
            let template = &self.templates[self.random.below(self.templates.len())];
            let (id, random) = (lane.flight.next_id(), &mut self.random);
            let query = lane.socket.put(n, |buffer| template.write(id, random, buffer));
            let mark = question::fingerprint(query).expect("a template has a question");
            run.tally.unanswered += lane.flight.send(now, mark);
        }
        let accepted = lane.socket.send(count);
        lane.flight.take_back(count - accepted);
        run.tally.sent += accepted as u64;
    }

    /// Processes the responses that are queued on one socket, and returns their number.
    fn receive(&mut self, number: usize, run: &mut Run) -> usize {
        let count = self.lanes[number].socket.receive();
        if count == 0 {
            return 0;
        }
        let now = self.now();
        let lane = &mut self.lanes[number];
        for n in 0..count {
            let message = lane.socket.received(n);
            let id = message.first_chunk::<2>().map(|id| u16::from_be_bytes(*id));
            let sent =
                id.zip(question::fingerprint(message)).and_then(|(i, m)| lane.flight.answer(i, m));
            let Some(sent) = sent else {
                run.tally.stray += 1;
                continue;
            };
            run.tally.answered += 1;
            run.tally.wrong += u64::from(!self.expected.matches(message));
            if sent < run.timed_from_ns || now - run.last_poll_ns > PAUSE_NS {
                run.tally.untimed += 1;
            } else {
                run.tally.latency.record(now - sent);
            }
        }
        count
    }
}

impl Run {
    /// Records the time of a loop iteration. A long gap since the previous iteration means that the client was paused,
    /// so queries that span the gap are not timed.
    fn record_poll(&mut self, now: u64, pacer: Option<&mut Pacer>) {
        let gap = now - self.last_poll_ns;
        if gap > PAUSE_NS {
            self.tally.pauses += 1;
            self.timed_from_ns = now;
            // The server may have been paused too, so postpone the next timeout check.
            self.next_sweep_ns = now + QUERY_TIMEOUT.as_nanos() as u64;
            if let Some(pacer) = pacer {
                pacer.pause(gap);
            }
        }
        self.last_poll_ns = now;
    }
}
