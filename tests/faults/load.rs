//! Sends queries to all live nodes at a fixed rate, and retries each unanswered query once.

use gslb_slowdown::scaled;
use gslb_tests::load::pacer::Pacer;
use gslb_tests::load::question;
use gslb_tests::load::random::Random;
use gslb_tests::load::template::{QUERY_BYTES_MAX, Template};
use gslb_tests::load::verdict::Expected;
use nix::sys::socket::{setsockopt, sockopt};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Threshold for the gap between two loop iterations, in ns. A longer gap means that the test process itself was
/// paused.
const PAUSE_NS: u64 = 50_000_000;

/// Size of the socket receive buffer, in bytes. It is large so that the test does not drop a burst of responses.
const RECEIVE_BUFFER: usize = 4 << 20;

/// Timeout for each attempt of a query.
const QUERY_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two iterations of the send and receive loop.
const POLL_INTERVAL: Duration = Duration::from_millis(3);
/// Interval between two checks for timed-out queries.
const SWEEP_INTERVAL: Duration = Duration::from_millis(50);
/// Maximum number of wrong or missing answers that are saved as examples for the report.
const EXAMPLES_MAX: usize = 5;

const ANY: &[[u8; 4]] = &[[198, 51, 100, 1], [198, 51, 100, 2], [198, 51, 100, 3]];
/// The address of the first region in the failover order.
const FIRST: &[[u8; 4]] = &[[198, 51, 100, 1]];
/// The address of a name that is not steered.
const STATIC: &[[u8; 4]] = &[[192, 0, 2, 80]];

#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) sent: u64,
    pub(crate) retried: u64,
    /// Number of queries whose retry also timed out, although the node was live the whole time.
    pub(crate) unanswered: u64,
    pub(crate) wrong: u64,
    pub(crate) examples: Vec<String>,
}

impl Tally {
    pub(crate) fn since(&self, before: &Self) -> Self {
        Self {
            sent: self.sent - before.sent,
            retried: self.retried - before.retried,
            unanswered: self.unanswered - before.unanswered,
            wrong: self.wrong - before.wrong,
            examples: self.examples.clone(),
        }
    }
}

struct Shared {
    should_stop: AtomicBool,
    /// For each node, a counter that is incremented whenever the node goes up or down. An odd value means that the node
    /// is live.
    epochs: Vec<AtomicU64>,
    tally: Mutex<Tally>,
}

impl Shared {
    fn epoch(&self, node: usize) -> u64 {
        self.epochs[node].load(Ordering::SeqCst)
    }
}

pub(crate) struct Load {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl Load {
    /// Starts querying `nodes`, which must all be live, at a total of `rate` queries per second.
    pub(crate) fn start(nodes: &[SocketAddr], rate: u64) -> Self {
        let epochs = nodes.iter().map(|_| AtomicU64::new(1)).collect();
        let (should_stop, tally) = (AtomicBool::new(false), Mutex::default());
        let shared = Arc::new(Shared { should_stop, epochs, tally });
        let mut querier = Querier::new(nodes, Arc::clone(&shared));
        let thread = std::thread::spawn(move || querier.run(rate));
        Self { shared, thread: Some(thread) }
    }

    /// Sets whether a node is expected to answer queries from now on.
    pub(crate) fn set_live(&self, node: usize, live: bool) {
        let is_live = self.shared.epoch(node) % 2 == 1;
        if live != is_live {
            self.shared.epochs[node].fetch_add(1, Ordering::SeqCst);
        }
    }

    pub(crate) fn tally(&self) -> Tally {
        self.shared.tally.lock().clone()
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.shared.should_stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
            && !std::thread::panicking()
        {
            panic!("the query thread panicked");
        }
    }
}

struct Pending {
    sent: Instant,
    epoch: u64,
    kind: usize,
    mark: u64,
    is_retry: bool,
}

struct Querier {
    sockets: Vec<UdpSocket>,
    kinds: Vec<(Template, Expected)>,
    pending: HashMap<(usize, u16), Pending>,
    next_id: u16,
    turn: usize,
    random: Random,
    shared: Arc<Shared>,
}

impl Querier {
    fn new(nodes: &[SocketAddr], shared: Arc<Shared>) -> Self {
        let connect = |node: &SocketAddr| {
            let socket = UdpSocket::bind(("0.0.0.0", 0)).expect("a port is free");
            socket.connect(node).expect("the address can be connected to");
            let _ = setsockopt(&socket, sockopt::RcvBuf, &RECEIVE_BUFFER);
            socket.set_nonblocking(true).expect("a socket that does not block");
            socket
        };
        let kinds = vec![
            (Template::new("www-static.shop.example."), Expected::OneOf(STATIC)),
            (Template::new("www.shop.example."), Expected::OneOf(FIRST)),
            (Template::new("near.shop.example."), Expected::OneOf(ANY)),
            (Template::new("shares.shop.example."), Expected::OneOf(ANY)),
            (Template::below("shop.example."), Expected::NoSuchName),
        ];
        let sockets = nodes.iter().map(connect).collect();
        let (pending, random) = (HashMap::new(), Random::new(1));
        Self { sockets, kinds, pending, next_id: 0, turn: 0, random, shared }
    }

    fn run(&mut self, rate: u64) {
        let start = Instant::now();
        let ns = || u64::try_from(start.elapsed().as_nanos()).unwrap_or(u64::MAX);
        let mut pacer = Pacer::new(rate, 0);
        let mut sweep = start + SWEEP_INTERVAL;
        let mut last_ns = ns();
        while !self.shared.should_stop.load(Ordering::Relaxed) {
            // Skip the queries that became due while this process was paused, or they would be sent as one burst.
            let gap = ns() - last_ns;
            last_ns += gap;
            if gap > PAUSE_NS {
                pacer.pause(gap);
            }
            let due = pacer.due(ns());
            for _ in 0..due {
                self.send_next();
            }
            pacer.sent(due);
            for node in 0..self.sockets.len() {
                self.receive(node);
            }
            if Instant::now() >= sweep {
                self.sweep();
                sweep = Instant::now() + SWEEP_INTERVAL;
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
    }

    fn send_next(&mut self) {
        let kind = self.random.below(self.kinds.len());
        for _ in 0..self.sockets.len() {
            self.turn = (self.turn + 1) % self.sockets.len();
            if self.shared.epoch(self.turn) % 2 == 1 {
                self.count(|tally| tally.sent += 1);
                return self.send(self.turn, kind, false);
            }
        }
    }

    fn send(&mut self, node: usize, kind: usize, is_retry: bool) {
        let id = self.next_id;
        self.next_id = self.next_id.wrapping_add(1);
        let mut query = [0; QUERY_BYTES_MAX];
        let length = self.kinds[kind].0.write(id, &mut self.random, &mut query);
        let mark = question::fingerprint(&query[..length]).expect("a template has a question");
        let epoch = self.shared.epoch(node);
        self.pending
            .insert((node, id), Pending { sent: Instant::now(), epoch, kind, mark, is_retry });
        // A query that the kernel rejects times out like any other unanswered query.
        let _ = self.sockets[node].send(&query[..length]);
    }

    fn receive(&mut self, node: usize) {
        let mut buffer = [0; 2048];
        while let Ok(length) = self.sockets[node].recv(&mut buffer) {
            let message = &buffer[..length];
            let Some(id) = message.first_chunk::<2>().map(|id| u16::from_be_bytes(*id)) else {
                continue;
            };
            let fits = |p: &Pending| question::fingerprint(message) == Some(p.mark);
            if !self.pending.get(&(node, id)).is_some_and(fits) {
                continue;
            }
            let Some(pending) = self.pending.remove(&(node, id)) else { continue };
            let (_, expected) = &self.kinds[pending.kind];
            if !expected.matches(message) {
                let example = format!("node {node}, {expected:?}: {message:02x?}");
                self.count(|tally| {
                    tally.wrong += 1;
                    tally.add_example(example);
                });
            }
        }
    }

    /// Retries each timed-out query once, and counts it as unanswered if the retry times out too.
    fn sweep(&mut self) {
        let late = |p: &Pending| p.sent.elapsed() > scaled(QUERY_TIMEOUT);
        let keys: Vec<(usize, u16)> =
            self.pending.iter().filter(|(_, p)| late(p)).map(|(key, _)| *key).collect();
        for key in keys {
            let Some(pending) = self.pending.remove(&key) else { continue };
            let epoch = self.shared.epoch(key.0);
            if epoch != pending.epoch || epoch.is_multiple_of(2) {
                continue;
            }
            if !pending.is_retry {
                self.count(|tally| tally.retried += 1);
                self.send(key.0, pending.kind, true);
                continue;
            }
            let example = format!("node {}: no answer, kind {}", key.0, pending.kind);
            self.count(|tally| {
                tally.unanswered += 1;
                tally.add_example(example);
            });
        }
    }

    fn count(&self, change: impl FnOnce(&mut Tally)) {
        change(&mut self.shared.tally.lock());
    }
}

impl Tally {
    fn add_example(&mut self, example: String) {
        if self.examples.len() < EXAMPLES_MAX {
            self.examples.push(example);
        }
    }
}
