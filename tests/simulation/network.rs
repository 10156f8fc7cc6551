//! The simulated network. It delays, drops, duplicates and reorders calls, and can be partitioned in one or both
//! directions.

use crate::clock::{sleep, sleep_ms};
use futures::{Stream, StreamExt as _};
use gslb_consensus::raft::simulation::{
    Call, CallFuture, CallResult, DeliveryError, OpenFuture, ResponseStream, Routes, Transport,
};
use gslb_tests::load::random::Random;
use gslb_tests::tally::Tally;
use parking_lot::{Mutex, MutexGuard};
use reqwest::StatusCode;
use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

/// Interval at which a blocked stream checks whether its link is open again.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Time after which a call without a response fails, unless the caller times out earlier. By this time, a real
/// connection would have been closed by its keep-alive timeout. Connections for snapshots have the longest such
/// timeout.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(21);

/// Maximum number of chunks of a stream that are in flight at once.
const WINDOW: usize = 8;

#[derive(Clone, Copy, Debug)]
pub(crate) struct NetworkConditions {
    /// Minimum and maximum one-way delay of a call or a response, in ms.
    pub(crate) delay_ms: (u64, u64),
    /// Number of calls per 1,000 that are dropped. Responses are dropped at the same rate.
    pub(crate) lost: u64,
    /// Number of calls per 1,000 that are delivered a second time, later.
    pub(crate) duplicated: u64,
}

pub(crate) struct Network {
    state: Mutex<State>,
    frozen: watch::Sender<BTreeSet<u64>>,
    tally: Arc<Tally>,
    /// The node for which log entries are corrupted in transit, if any.
    corrupts_entries_for: Option<u64>,
}

struct State {
    seed: u64,
    conditions: NetworkConditions,
    /// For each running node, a start number that increases at each restart. A connection from before the restart has
    /// an older number, and can no longer send.
    starts: BTreeMap<u64, u64>,
    listeners: BTreeMap<u64, (u64, Routes)>,
    /// The directed links that are cut. Each has the number of faults that currently cut it, and a flag that is true if
    /// calls are refused rather than dropped.
    cuts: BTreeMap<(u64, u64), (usize, bool)>,
    extra_delay_ms: u64,
    extra_loss: u64,
    /// Number of calls so far on each link. The outcome of a call depends only on this number and the seed.
    count: BTreeMap<(u64, u64), u64>,
}

struct Delivery {
    request_ms: u64,
    response_ms: u64,
    lost: bool,
    answer_lost: bool,
    duplicate_ms: Option<u64>,
}

/// A node's connection to the network, which is valid until the node stops or restarts.
struct Attachment {
    network: Arc<Network>,
    node: u64,
    start: u64,
}

impl Network {
    pub(crate) fn new(
        seed: u64,
        conditions: NetworkConditions,
        tally: &Arc<Tally>,
        corrupts_entries_for: Option<u64>,
    ) -> Arc<Self> {
        Arc::new(Self {
            frozen: watch::Sender::default(),
            tally: Arc::clone(tally),
            corrupts_entries_for,
            state: Mutex::new(State {
                seed,
                conditions,
                starts: BTreeMap::new(),
                listeners: BTreeMap::new(),
                cuts: BTreeMap::new(),
                extra_delay_ms: 0,
                extra_loss: 0,
                count: BTreeMap::new(),
            }),
        })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Connects a starting node to the network. Connections from before its restart can no longer send.
    pub(crate) fn attach(self: &Arc<Self>, node: u64, start: u64) -> Arc<dyn Transport> {
        self.lock().starts.insert(node, start);
        Arc::new(Attachment { network: Arc::clone(self), node, start })
    }

    pub(crate) fn open(&self, node: u64, start: u64, routes: Routes) {
        self.lock().listeners.insert(node, (start, routes));
    }

    pub(crate) fn detach(&self, node: u64) {
        let mut state = self.lock();
        state.starts.remove(&node);
        state.listeners.remove(&node);
    }

    /// Cuts a link in one direction. With `refuses`, the sender gets an immediate error instead of a timeout.
    pub(crate) fn cut(&self, from: u64, to: u64, refuses: bool) {
        let mut state = self.lock();
        let cut = state.cuts.entry((from, to)).or_insert((0, refuses));
        cut.0 += 1;
    }

    pub(crate) fn repair(&self, from: u64, to: u64) {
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
        self.frozen.send_modify(|frozen| {
            frozen.insert(node);
        });
    }

    pub(crate) fn thaw(&self, node: u64) {
        self.frozen.send_modify(|frozen| {
            frozen.remove(&node);
        });
    }

    pub(crate) async fn thawed(&self, node: u64) {
        let mut frozen = self.frozen.subscribe();
        // The wait cannot fail, because the network outlives all tasks that wait on it.
        let _ = frozen.wait_for(|frozen| !frozen.contains(&node)).await;
    }

    /// Adds `ms` to the delay of every message.
    pub(crate) fn set_extra_delay(&self, ms: u64) {
        self.lock().extra_delay_ms = ms;
    }

    /// Drops an additional `lost` calls per 1,000.
    pub(crate) fn set_extra_loss(&self, lost: u64) {
        self.lock().extra_loss = lost;
    }

    pub(crate) fn repair_all(&self) {
        let mut state = self.lock();
        state.conditions = NetworkConditions { lost: 0, duplicated: 0, ..state.conditions };
        (state.extra_delay_ms, state.extra_loss) = (0, 0);
        state.cuts.clear();
        drop(state);
        self.frozen.send_replace(BTreeSet::new());
    }

    /// Checks whether the link from one node to another is open. The error shows whether calls are dropped or refused.
    fn check_link(&self, from: u64, to: u64) -> Result<(), DeliveryError> {
        match self.lock().cuts.get(&(from, to)) {
            None => Ok(()),
            Some((_, true)) => Err(DeliveryError::Unreachable),
            Some((_, false)) => Err(DeliveryError::Broken),
        }
    }

    fn is_attached(&self, node: u64, start: u64) -> bool {
        self.lock().starts.get(&node) == Some(&start)
    }

    async fn deliver(self: Arc<Self>, from: u64, start: u64, mut call: Call) -> CallResult {
        let to = call.to;
        self.thawed(from).await;
        self.thawed(to).await;
        if !self.is_attached(from, start) || self.check_link(from, to) == Err(DeliveryError::Broken)
        {
            return time_out().await;
        }
        self.check_link(from, to)?;
        let listener = self.lock().listeners.get(&to).cloned();
        let Some((peer_start, routes)) = listener else { return Err(DeliveryError::Unreachable) };
        let is_snapshot = call.path.starts_with("/raft/v1/snapshot/");
        if self.corrupts_entries_for == Some(to) && call.path == "/raft/v1/append" {
            call.body = altered(&call.body).into();
        }
        // Use a separate task, because a real node finishes a request even if the caller has stopped waiting.
        let answered = tokio::spawn(async move { routes.answer(from, call).await }).await;
        if self.lock().listeners.get(&to).map(|(start, _)| *start) != Some(peer_start) {
            return Err(DeliveryError::Broken);
        }
        self.thawed(to).await;
        self.thawed(from).await;
        let answered = answered.unwrap_or(Err(DeliveryError::Broken));
        if is_snapshot && matches!(&answered, Ok((status, _)) if status.is_success()) {
            self.tally.note("snapshot installed");
        }
        answered
    }

    /// Opens a stream through the target node's request handlers. Returns the response, and the target's start number,
    /// which increases at each restart.
    async fn connect(
        &self,
        from: u64,
        start: u64,
        call: Call,
    ) -> Result<(u64, Opened), DeliveryError> {
        let to = call.to;
        self.thawed(to).await;
        if !self.is_attached(from, start) || self.check_link(from, to) == Err(DeliveryError::Broken)
        {
            return pending().await;
        }
        self.check_link(from, to)?;
        let listener = self.lock().listeners.get(&to).cloned();
        let Some((peer_start, routes)) = listener else { return Err(DeliveryError::Unreachable) };
        Ok((peer_start, routes.open(from, call).await?))
    }

    /// Waits until a stream chunk can be delivered. Returns an error if the sender has stopped or restarted.
    async fn wait_for_link(
        &self,
        (from, to): (u64, u64),
        peer_start: u64,
    ) -> Result<(), DeliveryError> {
        loop {
            self.thawed(from).await;
            self.thawed(to).await;
            if self.lock().listeners.get(&from).map(|(start, _)| *start) != Some(peer_start) {
                return Err(DeliveryError::Broken);
            }
            // TCP retransmits lost segments and needs acknowledgements, so both directions must be open.
            if self.check_link(from, to).is_ok() && self.check_link(to, from).is_ok() {
                return Ok(());
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns a stream that delivers the chunks in order, each after the link's delay.
    fn carry(
        self: Arc<Self>,
        link: (u64, u64),
        peer_start: u64,
        mut pieces: ResponseStream,
    ) -> ResponseStream {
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
                if network.drops_chunk(link) {
                    continue;
                }
                let due = Instant::now() + network.link_delay(link);
                if sender.send((due, piece)).await.is_err() {
                    return;
                }
            }
        });
        let next = move |mut receiver: mpsc::Receiver<(Instant, Piece)>| {
            let network = Arc::clone(&self);
            async move {
                let (due, piece) = receiver.recv().await?;
                sleep(due.saturating_duration_since(Instant::now())).await;
                let piece = network.wait_for_link(link, peer_start).await.and(piece);
                Some((piece, receiver))
            }
        };
        futures::stream::unfold(receiver, next).boxed()
    }

    fn drops_chunk(&self, (from, to): (u64, u64)) -> bool {
        self.lock().next_delivery(from, to).lost
    }

    fn link_delay(&self, (from, to): (u64, u64)) -> Duration {
        Duration::from_millis(self.lock().next_delivery(from, to).request_ms)
    }
}

async fn time_out() -> CallResult {
    sleep(CONNECTION_TIMEOUT).await;
    Err(DeliveryError::Broken)
}

/// The status of a response, and its body as a stream of chunks.
type Opened = (StatusCode, ResponseStream);

type Piece = <ResponseStream as Stream>::Item;

/// Corrupts a log entry in a Raft append request. The simulation's commands have the reason text `plan`, and this
/// changes its first occurrence to `plat`.
fn altered(body: &[u8]) -> Vec<u8> {
    let mut bytes = body.to_vec();
    if let Some(at) = bytes.windows(4).position(|four| four == b"plan") {
        bytes[at + 3] = b't';
    }
    bytes
}

impl State {
    fn next_delivery(&mut self, from: u64, to: u64) -> Delivery {
        let count = self.count.entry((from, to)).or_default();
        *count += 1;
        let mixed = self.seed.rotate_left(32) ^ (from << 48) ^ (to << 40) ^ *count;
        let mut random = Random::new(mixed.wrapping_mul(0xff51_afd7_ed55_8ccd));
        random.draw();
        let (least, most) = self.conditions.delay_ms;
        let slower = self.extra_delay_ms;
        let mut delay = || least + slower + random.below((most - least + 1) as usize) as u64;
        let (request_ms, response_ms, duplicate_ms) = (delay(), delay(), delay() * 3);
        let mut happens = |per_mille: u64| (random.below(1000) as u64) < per_mille;
        let lost = self.conditions.lost + self.extra_loss;
        Delivery {
            request_ms,
            response_ms,
            lost: happens(lost),
            answer_lost: happens(lost),
            duplicate_ms: happens(self.conditions.duplicated).then_some(duplicate_ms),
        }
    }
}

impl Transport for Attachment {
    fn send_call(&self, call: Call) -> CallFuture {
        let (network, from, start) = (Arc::clone(&self.network), self.node, self.start);
        Box::pin(async move {
            let to = call.to;
            let delivery = network.lock().next_delivery(from, to);
            if let Some(ms) = delivery.duplicate_ms {
                let (network, call) = (Arc::clone(&network), call.clone());
                network.tally.note("call doubled");
                tokio::spawn(async move {
                    sleep_ms(ms).await;
                    drop(network.deliver(from, start, call).await);
                });
            }
            sleep_ms(delivery.request_ms).await;
            if delivery.lost {
                network.tally.note("call lost");
                return time_out().await;
            }
            let answer = Arc::clone(&network).deliver(from, start, call).await?;
            sleep_ms(delivery.response_ms).await;
            if delivery.answer_lost || network.check_link(to, from).is_err() {
                return time_out().await;
            }
            Ok(answer)
        })
    }

    fn open(&self, call: Call) -> OpenFuture {
        let (network, from, start) = (Arc::clone(&self.network), self.node, self.start);
        Box::pin(async move {
            let to = call.to;
            sleep(network.link_delay((from, to))).await;
            let (peer_start, (status, pieces)) = network.connect(from, start, call).await?;
            Ok((status, network.carry((to, from), peer_start, pieces)))
        })
    }
}
