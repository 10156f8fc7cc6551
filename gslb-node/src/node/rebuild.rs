//! Builds the serving set anew whenever the agreed state or the place data changes.

use bytes::Bytes;
use futures::future::OptionFuture;
use geo::PlaceTable;
use gslb_consensus::raft::Reading;
use gslb_model::{Config, EndpointId};
use gslb_state::{Revision, State};
use std::mem::replace;
use std::sync::Arc;
use std::thread;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::compiling::Compiling;
use super::fed_signatures::SignatureFeed;
use super::place_tables::PlaceTables;
use super::signatures::Signatures;
use super::signatures_end::{SignaturesEnd, has_passed};
use super::start_error::StartError;
use crate::telemetry::Metrics;
use gslb_clock as clock;
use gslb_data_path::compile::subtract::Subtracted;
use gslb_data_path::compile::{OwnVerdicts, ZoneKeys};
use gslb_serve::Publication;
use gslb_serve::{give_back_memory, stand_back};

/// Builds the serving set anew whenever what it follows from changes.
///
/// Changes that come while one is built are built together. What cannot be built is a bug: it is said,
/// counted, and the last good set goes on answering.
pub(super) struct Rebuild {
    compiling: Compiling,
    states: watch::Receiver<Arc<State>>,
    tables: watch::Receiver<PlaceTables>,
    /// What counts beside the agreed health, while the node cannot agree with the others.
    own: watch::Receiver<OwnVerdicts>,
    pub(super) publication: Arc<Publication>,
    /// The revision that is answered by.
    pub(super) served: watch::Sender<Revision>,
    /// The place data with the operators' prefixes over it.
    pub(super) laid: watch::Sender<Arc<PlaceTable>>,
    /// The same once it is answered by, for those who follow this node.
    fed_on: watch::Sender<OwnVerdicts>,
    /// What is left out by the node's own probes alone.
    pub(super) subtracted: watch::Sender<Arc<Subtracted>>,
    metrics: Metrics,
    signatures: Signatures,
    /// What the signed zones are signed with.
    keys: Arc<ZoneKeys>,
    ahead: Option<JoinHandle<()>>,
    /// Compiles all names together, so that their overlay is empty again.
    all_names: Option<JoinHandle<()>>,
}

/// What the voters' clocks said, with every correction.
type Corrections = watch::Receiver<Option<Reading>>;

impl Rebuild {
    /// Starts with the empty set, which nothing answers from.
    pub(super) fn new(
        compiling: &Compiling,
        states: watch::Receiver<Arc<State>>,
        tables: watch::Receiver<PlaceTables>,
        own: watch::Receiver<OwnVerdicts>,
        fed_on: watch::Sender<OwnVerdicts>,
        metrics: &Metrics,
        signatures: Signatures,
    ) -> Result<Self, StartError> {
        let table = Arc::clone(&tables.borrow().own);
        let fed = signatures.feed.is_some().then(ZoneKeys::new);
        let built = compiling.build(&Arc::default(), (&OwnVerdicts::new(), &table), fed);
        let (empty, laid, _) = built.map_err(StartError::System)?;
        Ok(Self {
            compiling: compiling.clone(),
            states,
            tables,
            own,
            publication: Publication::new(Arc::new(empty)),
            served: watch::Sender::new(Revision::default()),
            laid: watch::Sender::new(laid),
            fed_on,
            subtracted: watch::Sender::default(),
            metrics: metrics.clone(),
            signatures,
            keys: Arc::default(),
            ahead: None,
            all_names: None,
        })
    }

    /// Follows the state and the place data until one of their senders is gone. It takes so long at most until the clocks
    /// of the other nodes were read.
    pub(super) async fn run(self, clocks: Duration) {
        let (signatures, feed) = (self.signatures.clone(), self.signatures.feed.clone());
        tokio::select! {
            () = self.follow(clocks) => {}
            () = signatures.keep_in_file() => {}
            Some(()) = OptionFuture::from(feed.map(SignatureFeed::follow_zones)) => {}
        }
    }

    async fn follow(mut self, clocks: Duration) {
        let mut served: Option<Arc<Config>> = None;
        let mut corrections = self.compiling.keys.clock().corrections();
        // Signatures that are made before the clocks were compared may have to be made again.
        if self.signatures.feed.is_none() && !self.states.borrow().dnssec.is_empty() {
            let _ = timeout(clocks, corrections.wait_for(Option::is_some)).await;
        }
        loop {
            if self.signatures.feed.is_none() && has_passed(&self.publication) {
                self.ask_time(&mut corrections, clocks).await;
            }
            let began = clock::now();
            corrections.mark_unchanged();
            // Before the state: what counts no more because it was agreed must not go before that is known.
            let mut own = self.own.borrow_and_update().clone();
            let mut state = Arc::clone(&self.states.borrow_and_update());
            let table = Arc::clone(self.tables.borrow_and_update().of(&state));
            let fed = self.fed_keys(&mut state, &mut own, &table).await;
            let (compiling, revision) = (self.compiling.clone(), state.revision());
            let (signed, counting) = (Arc::clone(&state), own.clone());
            // The start used much memory that is worth giving back, and so did whoever read a new configuration.
            let is_new = served.as_ref().is_none_or(|served| !Arc::ptr_eq(served, &state.config));
            let is_new = self.all_names.take_if(|task| task.is_finished()).is_some() || is_new;
            served = Some(Arc::clone(&state.config));
            match aside(move || compiling.build(&state, (&own, &table), fed)).await {
                Ok(Ok((published, laid, subtracted))) => {
                    self.tell_subtracted(subtracted);
                    if published.names.overlay_size() > published.names.overlay_limit() {
                        self.compile_all_names();
                    }
                    self.publication.publish(Arc::new(published));
                    self.fed_on.send_if_modified(|known| replace(known, counting) != *known);
                    let took = clock::now().saturating_duration_since(began);
                    self.metrics.compiled(took);
                    self.laid.send_replace(laid);
                    self.served.send_replace(revision);
                    self.keys = self.compiling.keys.note_served();
                    if !self.keys.is_empty() {
                        self.sign_ahead(signed);
                    }
                }
                Ok(Err(error)) => {
                    tracing::error!(%revision, error, "cannot serve the new state; still serving the previous one");
                    self.metrics.compile_failed();
                }
                Err(error) => {
                    tracing::error!(error, "cannot build the new state; retrying");
                    self.metrics.compile_failed();
                    sleep(AGAIN).await;
                    continue;
                }
            }
            let is_large = is_new || clock::now().saturating_duration_since(began) > LARGE;
            let is_signing = self.signatures.feed.is_none() && !self.keys.is_empty();
            let goes_on = tokio::select! {
                goes_on = self.changed(is_large) => goes_on,
                corrected = corrections.changed(), if is_signing => corrected.is_ok(),
            };
            if !goes_on {
                return;
            }
        }
    }

    /// Has all names compiled together, unless that goes on already. Nobody waits for it.
    fn compile_all_names(&mut self) {
        let compiling = self.compiling.clone();
        let compile = async move {
            let began = clock::now();
            let done = aside(move || compiling.compile_all_names()).await.flatten();
            let ms = clock::now().saturating_duration_since(began).as_millis();
            match done {
                Ok(()) => tracing::info!(ms, "compiled all names again after changes of records"),
                Err(error) => {
                    tracing::warn!(error, "cannot compile all names again; retrying");
                    sleep(QUIET).await;
                }
            }
        };
        self.all_names.get_or_insert_with(|| tokio::spawn(compile));
    }

    /// The signatures ended: the machine slept, or its clock was set. Waits until it is known what time it is.
    async fn ask_time(&self, corrections: &mut Corrections, clocks: Duration) {
        tracing::warn!(
            "the signatures of signed zones ended while this machine slept: signing anew"
        );
        // Observers are to wait for the new ones.
        self.signatures.store.set_zones(Bytes::new());
        if self.compiling.keys.clock().forget_if_set() {
            let _ = timeout(clocks, corrections.wait_for(Option::is_some)).await;
        }
    }

    /// The keys of signed zones with their signatures, if this is an observer. It may go on to a later state.
    async fn fed_keys(
        &self,
        state: &mut Arc<State>,
        own: &mut OwnVerdicts,
        table: &Arc<PlaceTable>,
    ) -> Option<ZoneKeys> {
        let feed = self.signatures.feed.as_ref()?;
        let keys =
            feed.prepare(&self.compiling, state, &self.states, (own, table), &self.keys).await;
        if own.is_empty() || keys.values().all(Option::is_some) {
            return Some(keys);
        }
        // Cut off, and nobody signs what is left without the endpoints that fail here: what was signed before is better
        // than no answer.
        own.clear();
        Some(feed.prepare(&self.compiling, state, &self.states, (own, table), &self.keys).await)
    }

    /// Has what would be answered if regions failed signed, and keeps the signatures, unless that goes on already.
    fn sign_ahead(&mut self, state: Arc<State>) {
        if self.ahead.as_ref().is_none_or(JoinHandle::is_finished) {
            let (compiling, keys) = (self.compiling.clone(), Arc::clone(&self.keys));
            let signatures = self.signatures.clone();
            self.ahead = Some(tokio::spawn(signatures.sign_ahead(compiling, keys, state)));
        }
    }

    /// Says what own probes alone leave out, if that is news.
    fn tell_subtracted(&self, mut now: Subtracted) {
        let before = Arc::clone(&self.subtracted.borrow());
        if before.keys().eq(now.keys()) {
            return;
        }
        let now_ms = clock::unix_ms();
        for (id, since_ms) in &mut now {
            *since_ms = before.get(id).copied().unwrap_or(now_ms);
        }
        if now.is_empty() {
            tracing::info!("no endpoints are removed by this node's own probes any more");
        } else {
            let endpoints = now.keys().map(EndpointId::as_str).collect::<Vec<_>>().join(", ");
            tracing::warn!(
                endpoints,
                "no quorum: endpoints that fail probes are removed from the answers"
            );
        }
        self.subtracted.send_replace(Arc::new(now));
    }

    /// Waits for a change; false once nothing can change any more. Meanwhile frees the set before
    /// the present one, and gives its memory back if that `is_large`.
    async fn changed(&mut self, is_large: bool) -> bool {
        let mut held = true;
        let mut zones = self.signatures.store.zones();
        // Signatures are made anew long before they end.
        let has_all = self.signatures.feed.is_none() || self.keys.values().all(Option::is_some);
        let sign_again = if has_all { SIGN_AGAIN } else { AGAIN };
        let (clock, feed) = (self.compiling.keys.clock(), self.signatures.feed.clone());
        let end = SignaturesEnd::new(&self.keys, clock, feed, &self.publication);
        let has_overlay = self.publication.current().names.has_overlay();
        loop {
            tokio::select! {
                () = sleep(QUIET), if has_overlay && self.all_names.is_none() => self.compile_all_names(),
                Some(_) = OptionFuture::from(self.all_names.as_mut()) => return true,
                changed = self.states.changed() => return changed.is_ok(),
                changed = self.tables.changed() => return changed.is_ok(),
                Ok(()) = self.own.changed() => return true,
                () = sleep(sign_again), if !self.keys.is_empty() => return true,
                () = end.reached(), if !self.keys.is_empty() => return true,
                _ = zones.changed(), if self.signatures.feed.is_some() => return true,
                () = sleep(SETTLE), if held => {
                    held = self.publication.sweep() > 0;
                    if is_large && !held {
                        let _ = aside(give_back_memory).await;
                    }
                }
            }
        }
    }
}

/// How often it is looked whether signatures are due.
const SIGN_AGAIN: Duration = Duration::from_secs(3_600);

/// When a build is tried again for which no thread could be had, or signatures.
const AGAIN: Duration = Duration::from_secs(1);

/// How long the readers are given to move on to a new set before the one before it is freed.
const SETTLE: Duration = Duration::from_millis(500);

/// After so long without a change all names are compiled together: an overlay costs each query a little.
const QUIET: Duration = Duration::from_secs(60);

/// What took longer than this used memory that is worth giving back.
const LARGE: Duration = Duration::from_millis(100);

/// Runs `work` on a thread of its own that stands back behind those that answer and agree.
pub(super) async fn aside<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, String> {
    let (done, result) = oneshot::channel();
    let run = move || {
        stand_back();
        // Nobody waits any more: the node ends.
        let _ = done.send(work());
    };
    thread::Builder::new().name("compile".to_owned()).spawn(run).map_err(|e| e.to_string())?;
    result.await.map_err(|_| "the compiler thread panicked".to_owned())
}
