//! Sends queries to all live nodes at a fixed rate, and retries each unanswered query once.

use gslb_slowdown::scaled;
use gslb_tests::load::pacer::Pacer;
use gslb_tests::load::question;
use gslb_tests::load::random::Random;
use gslb_tests::load::template::{LONGEST, Template};
use gslb_tests::load::verdict::Expected;
use nix::sys::socket::{setsockopt, sockopt};
use std::collections::HashMap;
use std::net::{SocketAddr, UdpSocket};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// A longer gap between two loop iterations, in ns, means that the test process itself was paused.
const STOOD_STILL_NS: u64 = 50_000_000;

/// Size of the socket receive buffer, in bytes. It is large so that the test does not drop a burst of responses.
const RECEIVE_BUFFER: usize = 4 << 20;

/// Timeout for each attempt of a query.
const PATIENCE: Duration = Duration::from_secs(1);
/// Pause between two iterations of the send and receive loop.
const TURN: Duration = Duration::from_millis(3);
/// Interval between two checks for timed-out queries.
const SWEEP: Duration = Duration::from_millis(50);
/// Maximum number of wrong or missing answers that are saved as examples for the report.
const KEPT: usize = 5;

const ANY: &[[u8; 4]] = &[[198, 51, 100, 1], [198, 51, 100, 2], [198, 51, 100, 3]];
/// The address of the first region in the failover order.
const FIRST: &[[u8; 4]] = &[[198, 51, 100, 1]];
/// The address of a name that is not steered.
const STATIC: &[[u8; 4]] = &[[192, 0, 2, 80]];

#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) asked: u64,
    pub(crate) again: u64,
    /// Number of queries whose retry also timed out, although the node was live the whole time.
    pub(crate) unanswered: u64,
    pub(crate) wrong: u64,
    pub(crate) examples: Vec<String>,
}

impl Tally {
    pub(crate) fn since(&self, before: &Self) -> Self {
        Self {
            asked: self.asked - before.asked,
            again: self.again - before.again,
            unanswered: self.unanswered - before.unanswered,
            wrong: self.wrong - before.wrong,
            examples: self.examples.clone(),
        }
    }
}

struct Shared {
    ends: AtomicBool,
    /// For each node, a counter that is incremented whenever the node goes up or down. An odd value means that the node
    /// is live.
    lives: Vec<AtomicU64>,
    tally: Mutex<Tally>,
}

impl Shared {
    fn life(&self, node: usize) -> u64 {
        self.lives[node].load(Ordering::SeqCst)
    }
}

pub(crate) struct Load {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl Load {
    /// Starts querying `nodes`, which must all be live, at a total of `rate` queries per second.
    pub(crate) fn start(nodes: &[SocketAddr], rate: u64) -> Self {
        let lives = nodes.iter().map(|_| AtomicU64::new(1)).collect();
        let (ends, tally) = (AtomicBool::new(false), Mutex::default());
        let shared = Arc::new(Shared { ends, lives, tally });
        let mut asker = Asker::new(nodes, Arc::clone(&shared));
        let thread = std::thread::spawn(move || asker.run(rate));
        Self { shared, thread: Some(thread) }
    }

    /// Sets whether a node is expected to answer queries from now on.
    pub(crate) fn set_live(&self, node: usize, live: bool) {
        let is_live = self.shared.life(node) % 2 == 1;
        if live != is_live {
            self.shared.lives[node].fetch_add(1, Ordering::SeqCst);
        }
    }

    pub(crate) fn tally(&self) -> Tally {
        self.shared.tally.lock().expect("the query thread does not panic while holding the lock").clone()
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.shared.ends.store(true, Ordering::Relaxed);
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
    life: u64,
    kind: usize,
    mark: u64,
    again: bool,
}

struct Asker {
    sockets: Vec<UdpSocket>,
    kinds: Vec<(Template, Expected)>,
    pending: HashMap<(usize, u16), Pending>,
    next: u16,
    turn: usize,
    random: Random,
    shared: Arc<Shared>,
}

impl Asker {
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
        Self { sockets, kinds, pending, next: 0, turn: 0, random, shared }
    }

    fn run(&mut self, rate: u64) {
        let start = Instant::now();
        let ns = || u64::try_from(start.elapsed().as_nanos()).unwrap_or(u64::MAX);
        let mut pacer = Pacer::new(rate, 0);
        let mut sweep = start + SWEEP;
        let mut last_ns = ns();
        while !self.shared.ends.load(Ordering::Relaxed) {
            // Skip the queries that became due while this process was paused, or they would be sent as one burst.
            let gap = ns() - last_ns;
            last_ns += gap;
            if gap > STOOD_STILL_NS {
                pacer.pause(gap);
            }
            let due = pacer.due(ns());
            for _ in 0..due {
                self.ask_next();
            }
            pacer.sent(due);
            for node in 0..self.sockets.len() {
                self.receive(node);
            }
            if Instant::now() >= sweep {
                self.sweep();
                sweep = Instant::now() + SWEEP;
            }
            std::thread::park_timeout(TURN);
        }
    }

    fn ask_next(&mut self) {
        let kind = self.random.below(self.kinds.len());
        for _ in 0..self.sockets.len() {
            self.turn = (self.turn + 1) % self.sockets.len();
            if self.shared.life(self.turn) % 2 == 1 {
                self.count(|tally| tally.asked += 1);
                return self.send(self.turn, kind, false);
            }
        }
    }

    fn send(&mut self, node: usize, kind: usize, again: bool) {
        let id = self.next;
        self.next = self.next.wrapping_add(1);
        let mut query = [0; LONGEST];
        let length = self.kinds[kind].0.write(id, &mut self.random, &mut query);
        let mark = question::mark(&query[..length]).expect("a template has a question");
        let life = self.shared.life(node);
        self.pending.insert((node, id), Pending { sent: Instant::now(), life, kind, mark, again });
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
            let fits = |p: &Pending| question::mark(message) == Some(p.mark);
            if !self.pending.get(&(node, id)).is_some_and(fits) {
                continue;
            }
            let Some(pending) = self.pending.remove(&(node, id)) else { continue };
            let (_, expected) = &self.kinds[pending.kind];
            if !expected.fits(message) {
                let what = format!("node {node}, {expected:?}: {message:02x?}");
                self.count(|tally| {
                    tally.wrong += 1;
                    tally.keep(what);
                });
            }
        }
    }

    /// Retries each timed-out query once, and counts it as unanswered if the retry times out too.
    fn sweep(&mut self) {
        let late = |p: &Pending| p.sent.elapsed() > scaled(PATIENCE);
        let keys: Vec<(usize, u16)> =
            self.pending.iter().filter(|(_, p)| late(p)).map(|(key, _)| *key).collect();
        for key in keys {
            let Some(pending) = self.pending.remove(&key) else { continue };
            let life = self.shared.life(key.0);
            if life != pending.life || life.is_multiple_of(2) {
                continue;
            }
            if !pending.again {
                self.count(|tally| tally.again += 1);
                self.send(key.0, pending.kind, true);
                continue;
            }
            let what = format!("node {}: no answer, kind {}", key.0, pending.kind);
            self.count(|tally| {
                tally.unanswered += 1;
                tally.keep(what);
            });
        }
    }

    fn count(&self, change: impl FnOnce(&mut Tally)) {
        change(&mut self.shared.tally.lock().expect("the lock is not poisoned"));
    }
}

impl Tally {
    fn keep(&mut self, what: String) {
        if self.examples.len() < KEPT {
            self.examples.push(what);
        }
    }
}
