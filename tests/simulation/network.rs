//! The simulated network. It delays, drops, duplicates and reorders calls, and can be partitioned in one or both
//! directions.

use crate::clock::{pass, pass_ms};
use futures::{Stream, StreamExt as _};
use gslb_consensus::raft::simulation::{
    Answer, Answering, Call, Lost, Opening, Pieces, Post, Routes,
};
use gslb_tests::load::random::Random;
use gslb_tests::tally::Tally;
use reqwest::StatusCode;
use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

/// Interval at which a blocked stream checks whether its link is open again.
const LOOK: Duration = Duration::from_millis(50);

/// Time after which a call without a response fails, unless the caller times out earlier. A real connection is closed
/// by then, even with the longest keep-alive timeout, which is the one for snapshots.
const GIVEN_UP: Duration = Duration::from_secs(21);

/// Maximum number of chunks of a stream that are in flight at once.
const WINDOW: usize = 8;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Weather {
    /// Minimum and maximum one-way delay of a call or a response, in ms.
    pub(crate) delay_ms: (u64, u64),
    /// Number of calls per 1,000 that are dropped. Responses are dropped at the same rate.
    pub(crate) lost: u64,
    /// Number of calls per 1,000 that are delivered a second time, later.
    pub(crate) doubled: u64,
}

pub(crate) struct Network {
    state: Mutex<State>,
    still: watch::Sender<BTreeSet<u64>>,
    tally: Arc<Tally>,
    /// The node for which log entries are corrupted in transit, if any.
    alters_for: Option<u64>,
}

struct State {
    seed: u64,
    weather: Weather,
    /// The start number of each running node. Only that start of the node may send.
    starts: BTreeMap<u64, u64>,
    doors: BTreeMap<u64, (u64, Routes)>,
    /// The cut links, each with its number of active cuts. The flag is true if calls are refused rather than dropped.
    cuts: BTreeMap<(u64, u64), (usize, bool)>,
    slower_ms: u64,
    lossier: u64,
    /// Number of calls so far on each link. The outcome of a call depends only on this number and the seed.
    count: BTreeMap<(u64, u64), u64>,
}

struct Fate {
    there_ms: u64,
    back_ms: u64,
    lost: bool,
    answer_lost: bool,
    again_ms: Option<u64>,
}

/// The connection of one start of one node to the network.
struct Line {
    network: Arc<Network>,
    node: u64,
    start: u64,
}

impl Network {
    pub(crate) fn new(
        seed: u64,
        weather: Weather,
        tally: &Arc<Tally>,
        alters_for: Option<u64>,
    ) -> Arc<Self> {
        Arc::new(Self {
            still: watch::Sender::default(),
            tally: Arc::clone(tally),
            alters_for,
            state: Mutex::new(State {
                seed,
                weather,
                starts: BTreeMap::new(),
                doors: BTreeMap::new(),
                cuts: BTreeMap::new(),
                slower_ms: 0,
                lossier: 0,
                count: BTreeMap::new(),
            }),
        })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Connects a starting node to the network. Earlier starts of that node can no longer send.
    pub(crate) fn attach(self: &Arc<Self>, node: u64, start: u64) -> Arc<dyn Post> {
        self.lock().starts.insert(node, start);
        Arc::new(Line { network: Arc::clone(self), node, start })
    }

    pub(crate) fn open(&self, node: u64, start: u64, routes: Routes) {
        self.lock().doors.insert(node, (start, routes));
    }

    pub(crate) fn detach(&self, node: u64) {
        let mut state = self.lock();
        state.starts.remove(&node);
        state.doors.remove(&node);
    }

    /// Cuts a link in one direction. With `refuses`, the sender gets an immediate error instead of a timeout.
    pub(crate) fn cut(&self, from: u64, to: u64, refuses: bool) {
        let mut state = self.lock();
        let cut = state.cuts.entry((from, to)).or_insert((0, refuses));
        cut.0 += 1;
    }

    pub(crate) fn mend(&self, from: u64, to: u64) {
        let mut state = self.lock();
        if let Some(cut) = state.cuts.get_mut(&(from, to)) {
            cut.0 -= 1;
            if cut.0 == 0 {
                state.cuts.remove(&(from, to));
            }
        }
    }

    /// Holds back all traffic from and to a node until the node is thawed.
    pub(crate) fn freeze(&self, node: u64) {
        self.still.send_modify(|still| {
            still.insert(node);
        });
    }

    pub(crate) fn thaw(&self, node: u64) {
        self.still.send_modify(|still| {
            still.remove(&node);
        });
    }

    pub(crate) async fn thawed(&self, node: u64) {
        let mut still = self.still.subscribe();
        // The wait cannot fail, because the network outlives all tasks that wait on it.
        let _ = still.wait_for(|still| !still.contains(&node)).await;
    }

    /// Adds `ms` to the delay of every message.
    pub(crate) fn set_slower(&self, ms: u64) {
        self.lock().slower_ms = ms;
    }

    /// Drops an additional `lost` calls per 1,000.
    pub(crate) fn set_lossier(&self, lost: u64) {
        self.lock().lossier = lost;
    }

    pub(crate) fn calm(&self) {
        let mut state = self.lock();
        state.weather = Weather { lost: 0, doubled: 0, ..state.weather };
        (state.slower_ms, state.lossier) = (0, 0);
        state.cuts.clear();
        drop(state);
        self.still.send_replace(BTreeSet::new());
    }

    /// Checks whether the link from one node to another is open. The error shows whether calls are dropped or refused.
    fn passes(&self, from: u64, to: u64) -> Result<(), Lost> {
        match self.lock().cuts.get(&(from, to)) {
            None => Ok(()),
            Some((_, true)) => Err(Lost::Unreachable),
            Some((_, false)) => Err(Lost::Broken),
        }
    }

    fn speaks(&self, node: u64, start: u64) -> bool {
        self.lock().starts.get(&node) == Some(&start)
    }

    async fn deliver(self: Arc<Self>, from: u64, start: u64, mut call: Call) -> Answer {
        let to = call.to;
        self.thawed(from).await;
        self.thawed(to).await;
        if !self.speaks(from, start) || self.passes(from, to) == Err(Lost::Broken) {
            return silence().await;
        }
        self.passes(from, to)?;
        let door = self.lock().doors.get(&to).cloned();
        let Some((opened, routes)) = door else { return Err(Lost::Unreachable) };
        let is_snapshot = call.path.starts_with("/raft/v1/snapshot/");
        if self.alters_for == Some(to) && call.path == "/raft/v1/append" {
            call.body = altered(&call.body).into();
        }
        // Use a separate task, because a real node finishes a request even if the caller has stopped waiting.
        let answered = tokio::spawn(async move { routes.answer(from, call).await }).await;
        if self.lock().doors.get(&to).map(|(start, _)| *start) != Some(opened) {
            return Err(Lost::Broken);
        }
        self.thawed(to).await;
        self.thawed(from).await;
        let answered = answered.unwrap_or(Err(Lost::Broken));
        if is_snapshot && matches!(&answered, Ok((status, _)) if status.is_success()) {
            self.tally.note("snapshot installed");
        }
        answered
    }

    /// Opens a stream through the target node's routes. Returns the start number of that node, and its response.
    async fn connect(&self, from: u64, start: u64, call: Call) -> Result<(u64, Opened), Lost> {
        let to = call.to;
        self.thawed(to).await;
        if !self.speaks(from, start) || self.passes(from, to) == Err(Lost::Broken) {
            return pending().await;
        }
        self.passes(from, to)?;
        let door = self.lock().doors.get(&to).cloned();
        let Some((opened, routes)) = door else { return Err(Lost::Unreachable) };
        Ok((opened, routes.open(from, call).await?))
    }

    /// Waits until a stream chunk can be delivered. Returns an error if the sender has stopped or restarted.
    async fn through(&self, (from, to): (u64, u64), opened: u64) -> Result<(), Lost> {
        loop {
            self.thawed(from).await;
            self.thawed(to).await;
            if self.lock().doors.get(&from).map(|(start, _)| *start) != Some(opened) {
                return Err(Lost::Broken);
            }
            // TCP retransmits lost segments and needs acknowledgements, so both directions must be open.
            if self.passes(from, to).is_ok() && self.passes(to, from).is_ok() {
                return Ok(());
            }
            pass(LOOK).await;
        }
    }

    /// Returns a stream that delivers the chunks in order, each after the link's delay.
    fn carry(self: Arc<Self>, way: (u64, u64), opened: u64, mut pieces: Pieces) -> Pieces {
        let (sender, receiver) = mpsc::channel(WINDOW);
        let network = Arc::clone(&self);
        tokio::spawn(async move {
            loop {
                let piece = tokio::select! {
                    piece = pieces.next() => piece,
                    () = sender.closed() => return,
                };
                let Some(piece) = piece else { return };
                // Drop some chunks, as a faulty node might. The receiver must detect the gap.
                if network.skips(way) {
                    continue;
                }
                let due = Instant::now() + network.way_ms(way);
                if sender.send((due, piece)).await.is_err() {
                    return;
                }
            }
        });
        let next = move |mut receiver: mpsc::Receiver<(Instant, Piece)>| {
            let network = Arc::clone(&self);
            async move {
                let (due, piece) = receiver.recv().await?;
                pass(due.saturating_duration_since(Instant::now())).await;
                let piece = network.through(way, opened).await.and(piece);
                Some((piece, receiver))
            }
        };
        futures::stream::unfold(receiver, next).boxed()
    }

    fn skips(&self, (from, to): (u64, u64)) -> bool {
        self.lock().fate(from, to).lost
    }

    fn way_ms(&self, (from, to): (u64, u64)) -> Duration {
        Duration::from_millis(self.lock().fate(from, to).there_ms)
    }
}

async fn silence() -> Answer {
    pass(GIVEN_UP).await;
    Err(Lost::Broken)
}

/// The status of a response, and its body as a stream of chunks.
type Opened = (StatusCode, Pieces);

type Piece = <Pieces as Stream>::Item;

/// Corrupts an append request by changing the first reason text `plan` in it, if there is one.
fn altered(body: &[u8]) -> Vec<u8> {
    let mut bytes = body.to_vec();
    if let Some(at) = bytes.windows(4).position(|four| four == b"plan") {
        bytes[at + 3] = b't';
    }
    bytes
}

impl State {
    fn fate(&mut self, from: u64, to: u64) -> Fate {
        let count = self.count.entry((from, to)).or_default();
        *count += 1;
        let mixed = self.seed.rotate_left(32) ^ (from << 48) ^ (to << 40) ^ *count;
        let mut random = Random::new(mixed.wrapping_mul(0xff51_afd7_ed55_8ccd));
        random.draw();
        let (least, most) = self.weather.delay_ms;
        let slower = self.slower_ms;
        let mut way = || least + slower + random.below((most - least + 1) as usize) as u64;
        let (there_ms, back_ms, again_ms) = (way(), way(), way() * 3);
        let mut one_of = |parts: u64| (random.below(1000) as u64) < parts;
        let lost = self.weather.lost + self.lossier;
        Fate {
            there_ms,
            back_ms,
            lost: one_of(lost),
            answer_lost: one_of(lost),
            again_ms: one_of(self.weather.doubled).then_some(again_ms),
        }
    }
}

impl Post for Line {
    fn bring(&self, call: Call) -> Answering {
        let (network, from, start) = (Arc::clone(&self.network), self.node, self.start);
        Box::pin(async move {
            let to = call.to;
            let fate = network.lock().fate(from, to);
            if let Some(ms) = fate.again_ms {
                let (network, call) = (Arc::clone(&network), call.clone());
                network.tally.note("call doubled");
                tokio::spawn(async move {
                    pass_ms(ms).await;
                    drop(network.deliver(from, start, call).await);
                });
            }
            pass_ms(fate.there_ms).await;
            if fate.lost {
                network.tally.note("call lost");
                return silence().await;
            }
            let answer = Arc::clone(&network).deliver(from, start, call).await?;
            pass_ms(fate.back_ms).await;
            if fate.answer_lost || network.passes(to, from).is_err() {
                return silence().await;
            }
            Ok(answer)
        })
    }

    fn open(&self, call: Call) -> Opening {
        let (network, from, start) = (Arc::clone(&self.network), self.node, self.start);
        Box::pin(async move {
            let to = call.to;
            pass(network.way_ms((from, to))).await;
            let (opened, (status, pieces)) = network.connect(from, start, call).await?;
            Ok((status, network.carry((to, from), opened, pieces)))
        })
    }
}
