//! Keeps a node running when building a committed change crashes it, for example by exhausting its memory.
//!
//! ```text
//! build begins --> journal: the parts that are new --> build ends: entry removed
//!                                 `--> node crashes twice --> those parts come from the last state that worked
//! ```
//!
//! The state is divided into parts: the configuration, records, keys, latency table and GeoIP data. If building a part
//! crashes the node twice, the node serves the last working version of that part. The other parts follow the cluster as
//! usual, and so does the traffic state (such as health, drains and weights). The node tries again when a failed part
//! is replaced, or after an orderly restart.
//!
//! An observer may also crash before any build, while it receives the state. Its replication task then delivers a
//! [partial](State::is_partial) state, and the missing parts come from the last state that worked too.

mod files;
mod journal;
mod parts;
#[cfg(test)]
mod tests;

use gslb_api::ServingPart;
use gslb_clock as clock;
use gslb_consensus::background::{Priority, on_thread};
use gslb_consensus::disk_watch::DiskWatch;
use gslb_data_path::compile::pending_change::{with_structure_of, with_zones_of};
use gslb_state::{Revision, ServedState, State};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::compiling::run_low_priority;
use files::Header;
use journal::Journal;
use parts::{Suspect, Versions};

/// After writing the state, the node pauses for this multiple of the write's duration. The pause limits the write load,
/// because every DNS update changes the state.
const PAUSE_FACTOR: u32 = 100;
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// A shared handle to the build journal and the last working state.
#[derive(Clone)]
pub(crate) struct Fallback(Arc<Shared>);

struct Shared {
    data: PathBuf,
    disk: DiskWatch,
    /// Whether any build has failed. Crashes are only counted at startup, so this value never changes.
    has_failures: bool,
    journal: Mutex<Journal>,
    last_good: Mutex<LastGood>,
    /// The hashes that identify the state in the file. The lock is held while the file is written.
    stored: Mutex<Versions>,
    changed: Notify,
    traffic_changed: Notify,
}

/// The last state that was served successfully.
#[derive(Clone)]
struct LastGood {
    header: Header,
    /// The state. `None` until this process has served a state or has loaded the stored state.
    state: Option<Arc<State>>,
}

/// Marks a build as running until it is dropped.
pub(crate) struct Attempt {
    fallback: Fallback,
    suspects: Vec<Suspect>,
}

impl Fallback {
    pub(crate) fn open(data: &Path, disk: DiskWatch) -> Self {
        let journal = Journal::open(data, disk.clone());
        let has_failures = journal.has_failures();
        let state = has_failures.then(|| files::read_state(data)).flatten().map(Arc::new);
        let header = files::read_header(data).filter(|_| !has_failures || state.is_some());
        let header = header.unwrap_or_else(Header::empty);
        if has_failures {
            let revision = header.revision;
            tracing::error!(%revision, "a change has killed this node twice: using the last state that worked");
        }
        Self(Arc::new(Shared {
            data: data.to_owned(),
            disk,
            has_failures,
            journal: Mutex::new(journal),
            last_good: Mutex::new(LastGood { header, state }),
            stored: Mutex::new(header.versions),
            changed: Notify::new(),
            traffic_changed: Notify::new(),
        }))
    }

    /// Returns the committed state without the parts (such as the configuration or GeoIP data) whose build has crashed
    /// this node. If such a part is active, it is replaced with its last working version. If it still waits for
    /// activation, it is dropped.
    pub(crate) fn filter(&self, committed: &Arc<State>) -> Arc<State> {
        let (active, next) = (self.failed_in(committed), self.failed_next(committed));
        if active.is_empty() && next.is_empty() {
            return Arc::clone(committed);
        }
        let last_good = self.last_good_state();
        let mut state = State { is_partial: false, ..State::clone(committed) };
        for part in active.into_iter().chain(committed.is_partial.then_some(ServingPart::Latency)) {
            match part {
                ServingPart::Configuration | ServingPart::Records => {
                    state = with_zones_of(&state, &last_good).state;
                }
                ServingPart::Keys => state.dnssec = Arc::clone(&last_good.dnssec),
                ServingPart::Geoip => {
                    Arc::make_mut(&mut state.places).active = last_good.places.active.clone()
                }
                ServingPart::Latency => {
                    Arc::make_mut(&mut state.latency).measured =
                        Arc::clone(&last_good.latency.measured);
                }
            }
        }
        if next.contains(&ServingPart::Geoip) {
            Arc::make_mut(&mut state.places).next = None;
        }
        if next.contains(&ServingPart::Latency) {
            Arc::make_mut(&mut state.latency).next = None;
        }
        Arc::new(state)
    }

    /// Like [`Self::filter`], for the state from which the node answers.
    pub(crate) fn filter_served(&self, served: &ServedState) -> ServedState {
        served.derive(|state| self.filter(state))
    }

    /// Returns the last working state. The first call blocks if the state has to be read from its file.
    fn last_good_state(&self) -> Arc<State> {
        let mut last_good = self.0.last_good.lock();
        let LastGood { header, state } = &mut *last_good;
        Arc::clone(state.get_or_insert_with(|| {
            let stored = files::read_state(&self.0.data);
            if stored.is_none() {
                *header = Header::empty();
            }
            Arc::new(stored.unwrap_or_default())
        }))
    }

    /// Lists the parts of the state that [`Self::filter`] replaces or drops.
    pub(crate) fn failed_parts(&self, committed: &State) -> BTreeSet<ServingPart> {
        &self.failed_in(committed) | &self.failed_next(committed)
    }

    /// Returns whether building `state` would kill this node again.
    pub(crate) fn replaces_part_of(&self, state: &State) -> bool {
        !self.failed_in(state).is_empty()
    }

    fn failed_in(&self, state: &State) -> BTreeSet<ServingPart> {
        if !self.0.has_failures && !state.is_partial {
            return BTreeSet::new();
        }
        let (versions, last_good) = (Versions::new(state), self.0.last_good.lock().header.versions);
        let skipped = match versions.differs(&last_good, ServingPart::Configuration) {
            true => ServingPart::Configuration,
            false => ServingPart::Records,
        };
        let journal = self.0.journal.lock();
        let parts = journal.failed(&versions).map(|suspect| suspect.part);
        parts
            .filter(|part| versions.differs(&last_good, *part))
            .chain(state.is_partial.then_some(skipped))
            .collect()
    }

    /// Checks the GeoIP files and the latency table that wait for activation, and returns those whose build has crashed
    /// this node.
    fn failed_next(&self, state: &State) -> BTreeSet<ServingPart> {
        if !self.0.has_failures {
            return BTreeSet::new();
        }
        let (mut next, mut waiting) = (state.clone(), BTreeSet::new());
        if let Some(rollout) = &state.places.next {
            Arc::make_mut(&mut next.places).active = rollout.clone();
            waiting.insert(ServingPart::Geoip);
        }
        if let Some(measured) = &state.latency.next {
            Arc::make_mut(&mut next.latency).measured = Arc::clone(measured);
            waiting.insert(ServingPart::Latency);
        }
        &self.failed_in(&next) & &waiting
    }

    /// Records that the node begins to load or build `state`. Returns `None` if the disk hangs, so that the change is
    /// served anyway.
    pub(crate) async fn begin(
        &self,
        state: Arc<State>,
        priority: Priority,
    ) -> Result<Option<Attempt>, String> {
        // Another thread would only wait with the earlier ones, and keep its state in memory.
        if self.0.disk.hangs() {
            return Ok(None);
        }
        let fallback = self.clone();
        let attempt = on_thread(priority, move || fallback.attempt(&state));
        self.0.disk.unless_hanging(attempt).await.transpose().map_err(|error| error.to_string())
    }

    /// Writes the files that a crash during the build of `state` would need. Blocks on file I/O.
    fn attempt(&self, state: &State) -> Attempt {
        let last_good = self.0.last_good.lock().clone();
        let suspects = Versions::new(state).suspects(&last_good.header.versions);
        let is_suspect = |part| suspects.iter().any(|suspect| suspect.part == part);
        let is_large = !suspects.is_empty() && !is_suspect(ServingPart::Records);
        if is_large {
            self.store(|stored, now| {
                now.suspects(stored).iter().any(|suspect| suspect.part != ServingPart::Records)
            });
        }
        // Store the traffic state (such as health and drains) before building a new configuration. The new
        // configuration drops the health and drains of removed endpoints, and a fallback to the old configuration would
        // need them.
        if let Some(state) = last_good.state.filter(|_| is_suspect(ServingPart::Configuration)) {
            self.store_traffic(&state);
        }
        if !suspects.is_empty() {
            self.0.journal.lock().begin(&suspects);
        }
        if is_large {
            let parts: Vec<_> = suspects.iter().map(|suspect| suspect.part).collect();
            tracing::info!(?parts, "building a large change");
        }
        Attempt { fallback: self.clone(), suspects }
    }

    /// Runs `work`, which loads or builds a part of `state`, as one [attempt](Self::begin) on a background thread.
    pub(crate) async fn attempting<T: Send + 'static>(
        &self,
        state: State,
        work: impl FnOnce(&State) -> T + Send + 'static,
    ) -> Result<T, String> {
        let state = Arc::new(state);
        let attempt = self.begin(Arc::clone(&state), Priority::Low).await?;
        run_low_priority(move || {
            let _attempt = attempt;
            work(&state)
        })
        .await
    }

    /// Returns the revision up to which every change has been served.
    pub(crate) fn revision(&self) -> Revision {
        self.0.last_good.lock().header.revision
    }

    /// Records that the node serves `state`, with every change up to `revision`.
    pub(crate) fn note_served(&self, state: &Arc<State>, revision: Revision) {
        let versions = Versions::new(state);
        let mut last_good = self.0.last_good.lock();
        let known = last_good.header.revision;
        // Ignore states that are older than the last working state. A node may serve such states while it replays its
        // log.
        if state.index == 0 || (revision.history == known.history && revision < known) {
            return;
        }
        *last_good =
            LastGood { header: Header { revision, versions }, state: Some(Arc::clone(state)) };
        drop(last_good);
        // The holder of the lock may be waiting for the disk. The next build clears the counts too.
        if let Some(mut journal) = self.0.journal.try_lock() {
            journal.clear_served(&versions);
        }
        self.0.changed.notify_one();
        self.0.traffic_changed.notify_one();
    }

    /// Records a new traffic state, such as health and weights. Ignores `state` if its configuration, records, keys,
    /// latency table or GeoIP data differ from those of the last working state.
    pub(crate) fn note_traffic(&self, state: &Arc<State>) {
        let mut last_good = self.0.last_good.lock();
        if let Some(known) = &mut last_good.state
            && known.has_same_structure(state)
        {
            *known = Arc::clone(state);
            self.0.traffic_changed.notify_one();
        }
    }

    /// Writes the state to its file after each change, until the node stops.
    pub(crate) async fn persist(self) {
        loop {
            self.0.changed.notified().await;
            let (fallback, began) = (self.clone(), clock::now());
            let _ = run_low_priority(move || fallback.store(|stored, now| stored != now)).await;
            let took = clock::now().saturating_duration_since(began);
            sleep((took * PAUSE_FACTOR).max(PAUSE_MIN)).await;
        }
    }

    /// Writes the traffic state (such as health and drains) to its file after each change. An observer needs this,
    /// because it may crash while receiving a state, before [`Self::begin`] can write the file.
    pub(crate) async fn persist_traffic(self) {
        let mut written: Option<State> = None;
        loop {
            self.0.traffic_changed.notified().await;
            let Some(state) = self.0.last_good.lock().state.clone() else { continue };
            if written.as_ref().is_some_and(|written| written.has_same_traffic(&state)) {
                continue;
            }
            // Remember only the traffic state. A full copy would keep an old configuration in memory.
            written = Some(with_structure_of(&state, &State::default()).state);
            let fallback = self.clone();
            let _ = run_low_priority(move || fallback.store_traffic(&state)).await;
            sleep(PAUSE_MIN).await;
        }
    }

    fn store_traffic(&self, state: &State) {
        let _stored = self.0.stored.lock();
        if let Err(error) = files::write_traffic(&self.0.data, &self.0.disk, state) {
            tracing::warn!(%error, "cannot store the health of the last state that worked");
        }
    }

    /// Writes the state if `is_due` returns true for the stored and the current versions. Blocks on file I/O.
    fn store(&self, is_due: impl Fn(&Versions, &Versions) -> bool) {
        let mut stored = self.0.stored.lock();
        let LastGood { header, state } = self.0.last_good.lock().clone();
        let Some(state) = state.filter(|_| is_due(&stored, &header.versions)) else { return };
        match files::write_structure(&self.0.data, &self.0.disk, header, &state) {
            Ok(()) => *stored = header.versions,
            Err(error) => tracing::warn!(%error, "cannot store the last state that worked"),
        }
    }

    /// Clears all crash counts at a clean shutdown, so that the next start tries the failed builds again, perhaps with
    /// more memory.
    pub(crate) fn close(&self) {
        self.0.journal.lock().close();
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        if !self.suspects.is_empty() {
            self.fallback.0.journal.lock().end(&self.suspects);
        }
    }
}
