//! The traffic feed, which keeps an observer's health, drains and weights current while a large change delays the main
//! feed. It has the protocol of the main feed and its own connection, and carries no configuration.
//!
//! ```text
//! newest state --+--> for the current configuration --> observers that are up to date
//!                '--> for each earlier configuration --> observers that are still receiving a change
//! ```
//!
//! The traffic state has a meaning only together with a configuration: an endpoint that was removed has no health, but
//! it must stay down on an observer that still serves it. The sender therefore has one feed for each configuration that
//! its followers use.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::broadcast::{FeedBroadcast, FeederStatusSource};
use gslb_model::Config;
use gslb_state::{Revision, State};

/// How long the main feed may lag before the traffic feed is used. A small change arrives on both within this time, and
/// is then compiled only once.
const LAG_MAX: Duration = Duration::from_millis(200);

/// How long a feed without followers is kept, so that an observer can restart during a large change.
const UNUSED_RETENTION: Duration = Duration::from_secs(60);

/// Maximum number of feeds without followers. Each one keeps a configuration in memory.
const UNUSED_MAX: usize = 2;

/// Returns `latest` with the structure of `active`, and whether an override had to be deferred for that.
pub type CombineStates = fn(latest: &State, active: &State) -> (State, bool);

/// One of the two streams between an observer and its upstream node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Feed {
    Main,
    /// The traffic feed for the configuration of this revision.
    Traffic(Revision),
}

/// Returns the revision at which the configuration of a state was committed.
pub(crate) fn config_revision(state: &State) -> Revision {
    Revision { history: state.history, index: state.config_index }
}

/// Returns the content of the traffic feed for a state. It includes the addresses of host names, because excluded
/// addresses refer to them.
pub(crate) fn traffic_part(state: &State) -> State {
    static EMPTY: LazyLock<State> = LazyLock::new(State::default);
    State { hosts: Arc::clone(&state.hosts), ..state.clone().with_structure(EMPTY.structure()) }
}

/// The traffic feeds of this node, by the revision of their configuration.
pub(crate) struct TrafficFeeds {
    cluster_uuid: String,
    combine: Option<CombineStates>,
    feeds: Mutex<BTreeMap<Revision, TrafficFeed>>,
    /// The newest state, and the status of this node. `None` until the node runs.
    source: Mutex<Option<(Arc<State>, FeederStatusSource)>>,
}

struct TrafficFeed {
    /// The newest traffic state with the configuration of this feed.
    state: Arc<State>,
    is_current: bool,
    sender: watch::Sender<Arc<State>>,
    broadcast: Arc<FeedBroadcast>,
    last_used: Instant,
    _task: JoinSet<()>,
}

impl TrafficFeeds {
    pub(crate) fn new(cluster_uuid: &str, combine: Option<CombineStates>) -> Arc<Self> {
        let (feeds, source) = Default::default();
        Arc::new(Self { cluster_uuid: cluster_uuid.to_owned(), combine, feeds, source })
    }

    /// Returns the feed for a configuration. A new feed can start only for the configuration of `committed`.
    pub(super) fn get(
        &self,
        config: Revision,
        committed: Arc<State>,
    ) -> Option<Arc<FeedBroadcast>> {
        let mut feeds = self.feeds.lock();
        if !feeds.contains_key(&config) && config == config_revision(&committed) {
            let (latest, status) = self.source.lock().clone()?;
            let mut feed = TrafficFeed::start(&self.cluster_uuid, committed, status);
            feed.update(config, &latest, self.combine);
            feeds.insert(config, feed);
        }
        let feed = feeds.get_mut(&config)?;
        feed.last_used = Instant::now();
        Some(Arc::clone(&feed.broadcast))
    }

    /// Passes the newer of the two states to all feeds, until this future is dropped.
    pub(crate) async fn run(
        &self,
        [mut committed, mut ahead]: [watch::Receiver<Arc<State>>; 2],
        status: FeederStatusSource,
    ) {
        loop {
            let both = [&mut ahead, &mut committed].map(|it| Arc::clone(&it.borrow_and_update()));
            if let Some(latest) = both.into_iter().max_by_key(|state| state.revision()) {
                self.update(latest, &status);
            }
            tokio::select! {
                Ok(()) = committed.changed() => {}
                Ok(()) = ahead.changed() => {}
                () = tokio::time::sleep(UNUSED_RETENTION / 4) => {}
            }
        }
    }

    fn update(&self, latest: Arc<State>, status: &FeederStatusSource) {
        let (mut feeds, mut unused) = (self.feeds.lock(), Vec::new());
        for (config, feed) in feeds.iter_mut().rev() {
            match feed.broadcast.followers() {
                0 => unused.push((*config, feed.last_used)),
                _ => feed.last_used = Instant::now(),
            }
        }
        for (count, (config, last_used)) in unused.into_iter().enumerate() {
            if count >= UNUSED_MAX || last_used.elapsed() > UNUSED_RETENTION {
                feeds.remove(&config);
            }
        }
        feeds.iter_mut().for_each(|(config, feed)| feed.update(*config, &latest, self.combine));
        *self.source.lock() = Some((latest, Arc::clone(status)));
    }

    /// Ends all feeds.
    pub(crate) fn stop(&self) {
        *self.source.lock() = None;
        self.feeds.lock().clear();
    }
}

impl TrafficFeed {
    fn start(cluster_uuid: &str, state: Arc<State>, status: FeederStatusSource) -> Self {
        let (places, probes) = (watch::Sender::default(), watch::Sender::default());
        let broadcast = FeedBroadcast::new(cluster_uuid, places.subscribe(), probes.subscribe());
        broadcast.set_status_source(status);
        let (sender, mut task) = (watch::Sender::new(traffic_part(&state).into()), JoinSet::new());
        task.spawn(Arc::clone(&broadcast).run(sender.subscribe()));
        Self { state, is_current: true, sender, broadcast, last_used: Instant::now(), _task: task }
    }

    fn update(&mut self, config: Revision, latest: &Arc<State>, combine: Option<CombineStates>) {
        if Arc::ptr_eq(latest, &self.state) || latest.revision() < self.state.revision() {
            return;
        }
        if config == config_revision(latest) || Arc::ptr_eq(&latest.config, &self.state.config) {
            self.state = Arc::clone(latest);
        } else if let Some(combine) = combine {
            let (mut state, is_deferred) = combine(latest, &self.state);
            let known = &self.state.config;
            Arc::make_mut(&mut state.health).agreed.retain(|id, _| known.endpoint(id).is_some());
            // Observers report this revision as served. It must stay behind a deferred override, or `--wait` would
            // succeed too early. It advances once, because observers ignore a state that is not ahead of the main feed.
            if is_deferred {
                state.index = self.state.index + u64::from(self.is_current);
            }
            (self.state, self.is_current) = (Arc::new(state), false);
        }
        self.sender.send_replace(Arc::new(traffic_part(&self.state)));
    }
}

/// Publishes each state of the traffic feed that the main feed does not deliver in time. `config` is the configuration
/// of that feed.
pub(crate) async fn publish_ahead(
    config: Arc<Config>,
    mut traffic: watch::Receiver<Arc<State>>,
    mut main: watch::Receiver<Arc<State>>,
    ahead: &watch::Sender<Arc<State>>,
) {
    while traffic.changed().await.is_ok() {
        let revision = traffic.borrow().revision();
        let is_lagging = ahead.borrow().revision() > main.borrow().revision();
        let caught_up = main.wait_for(|state| state.revision() >= revision);
        if is_lagging || timeout(LAG_MAX, caught_up).await.is_err() {
            let newest = State::clone(&traffic.borrow_and_update());
            let state = State { config: Arc::clone(&config), ..newest };
            if state.revision() >= ahead.borrow().revision() {
                ahead.send_replace(Arc::new(state));
            }
        } else if ahead.borrow().index > 0 {
            // Free the configuration of the outdated state.
            ahead.send_replace(Arc::default());
        }
    }
}
