//! Remembers the local changes and manual failovers that a node makes without a quorum.
//!
//! ```text
//! own probes -> memory -> served state, and the file `failovers`
//!                 |  <--poll-- nodes that have just started or lack a quorum, so that they do not fail back
//!                 `--quorum--> RecordFailovers: reversed if another site had a quorum throughout, otherwise kept
//! ```

use super::reserved_file;
use super::served_alone::ServedAlone;
use super::served_apart::ServedApart;
use parking_lot::MutexGuard;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use axum::Json;
use bytes::Bytes;
use futures::stream::{FuturesUnordered, StreamExt as _};
use gslb_state::served::LocalChanges;
use gslb_state::traffic::{LocalFailover, RecordFailovers};
use gslb_state::{Command, Feature, Revision, State, Subject, decode_message, encode_message};
use reqwest::Method;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::Instant;

use crate::background::Saved;
use crate::raft::Cluster;
use crate::raft::core::Core;
use crate::raft::transport::client::Lane;

pub(in crate::raft) const PATH: &str = "/cluster/v1/failovers";
pub(in crate::raft) const CHANGES_PATH: &str = "/cluster/v1/local-changes";
const FILE: &str = "failovers";

/// The space that the file reserves for the failovers of every `POOLS_PER_RESERVE` pools with manual failback.
const RESERVE_BYTES: usize = 64 << 10;
const POOLS_PER_RESERVE: usize = 256;

/// The content of the file, as JSON.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
enum Stored {
    #[default]
    Empty,
    /// Only read.
    V1 {
        own: Vec<LocalFailover>,
        verdicts: Vec<(Subject, bool)>,
    },
    V2 {
        own: Vec<LocalFailover>,
        changes: Vec<u8>,
    },
    /// The failovers can have a destination, and the changes can have safeguards.
    V3 {
        own: Vec<LocalFailover>,
        changes: Vec<u8>,
    },
}

impl Stored {
    fn changes(&self, state: &State) -> LocalChanges {
        match self {
            Self::Empty => LocalChanges::default(),
            Self::V1 { verdicts, .. } => LocalChanges::from_verdicts(state, verdicts.clone()),
            Self::V2 { changes, .. } | Self::V3 { changes, .. } => {
                decode_message(changes).unwrap_or_default()
            }
        }
    }

    /// Writes the file. On a full disk, uses its reserved space, and omits the probe results unless they fit too.
    fn write(&self, path: &Path, reserved_bytes: usize) -> io::Result<()> {
        let json = serde_json::to_vec(self)?;
        let Err(error) = reserved_file::replace(path, &json, reserved_bytes) else { return Ok(()) };
        if reserved_file::overwrite(path, &json).is_ok() {
            return Ok(());
        }
        let mut only_failovers = self.clone();
        let (Self::V2 { changes, .. } | Self::V3 { changes, .. }) = &mut only_failovers else {
            return Err(error);
        };
        changes.clear();
        reserved_file::overwrite(path, &serde_json::to_vec(&only_failovers)?).or(Err(error))
    }
}

/// Returns the failovers that the node of a data directory has made without a quorum.
pub(in crate::raft) fn stored_in(data_dir: &Path) -> Vec<LocalFailover> {
    Memory::load(data_dir).own
}

/// The time within which a node finds a new quorum over a working link, in ms.
const REJOIN_MS_MAX: u64 = 8_000;

#[derive(Default)]
pub(super) struct Memory {
    own: Vec<LocalFailover>,
    pub(super) local: Arc<LocalChanges>,
    /// Whether `local` still comes from the file, which must stay until the daemon has read it with the state.
    is_loaded: bool,
    /// The content of the file at startup.
    saved: Stored,
    /// The failovers in `own` that the majority has outlasted. Each ends together with the verdicts that caused it.
    overruled: Vec<LocalFailover>,
    /// The failovers of other nodes that this node serves.
    adopted: Vec<LocalFailover>,
    /// The time since which this node has had its uplink, and a quorum except during elections.
    serving_since_ms: Option<u64>,
}

/// The response to a poll.
#[derive(Serialize, Deserialize)]
pub(in crate::raft) struct Report {
    revision: Revision,
    serving_since_ms: Option<u64>,
    own: Vec<LocalFailover>,
    committed: Vec<LocalFailover>,
}

impl Memory {
    pub(super) fn load(data_dir: &Path) -> Self {
        let path = data_dir.join(FILE);
        match std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
            Ok(
                ref saved @ (Stored::V1 { ref own, .. }
                | Stored::V2 { ref own, .. }
                | Stored::V3 { ref own, .. }),
            ) => {
                return Self {
                    own: own.clone(),
                    local: Arc::new(saved.changes(&State::default())),
                    is_loaded: true,
                    saved: saved.clone(),
                    ..Self::default()
                };
            }
            Ok(Stored::Empty) => {}
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => {
                tracing::error!(path = %path.display(), %error, "cannot read the remembered failovers")
            }
        }
        Self::default()
    }

    /// Returns the stored changes together with the failovers, for observers that connect before the first build.
    pub(super) fn for_feed(&self) -> Arc<LocalChanges> {
        let mut changes = LocalChanges::clone(&self.local);
        for failover in &self.own {
            changes.add_failover(failover);
            changes.add_destination(failover);
        }
        Arc::new(changes)
    }

    fn stored(&self, base: &State) -> Stored {
        if self.is_loaded {
            return self.saved.clone();
        }
        if self.own.is_empty() && self.local.is_empty() {
            return Stored::Empty;
        }

        let own = self.own.clone();
        let changes = encode_message(&self.local.for_storage(base));
        if base.has(Feature::HeldNames) {
            Stored::V3 { own, changes }
        } else {
            Stored::V2 { own, changes }
        }
    }

    /// Returns whether the node's own verdicts still keep the region out. The majority may be about to agree.
    fn still_fails(&self, state: &State, LocalFailover { key, .. }: &LocalFailover) -> bool {
        let (local, linked) = (&self.local, state.linked_pools(&key.0).pools);
        let mut behind = linked.iter().flat_map(|pool| state.endpoints_behind(pool, &key.1));
        behind.any(|(_, endpoint)| local.removes(&endpoint.id))
    }

    pub(super) fn all(&self) -> Vec<LocalFailover> {
        [&*self.own, &self.adopted].concat()
    }
}

impl Cluster {
    /// Returns whether the heartbeats between this node and the quorum are on time.
    pub fn hears_leader(&self) -> bool {
        self.core.quorum_age().is_some_and(|age| age <= self.core.timers.heartbeat() * 2)
    }

    /// Serves and stores the node's local changes. `hears_leader` is the value under which they were made.
    pub fn set_local_changes(&self, changes: Arc<LocalChanges>, hears_leader: bool) {
        self.core.change_failovers(|memory| {
            if !hears_leader {
                changes.update_failovers(&self.state(), &mut memory.own);
            }
            (memory.local, memory.is_loaded) = (changes, false);
        });
    }

    /// Returns the local changes with which a node starts, so that it does not return clients to a dead site. These are
    /// its stored changes, or else those of another member.
    pub async fn initial_local_changes(&self) -> Arc<LocalChanges> {
        let (core, state) = (&self.core, self.state());
        let stored = Arc::new(core.failovers().saved.changes(&state));
        self.set_local_changes(Arc::clone(&stored), true);
        if !stored.verdicts(&state).is_empty() {
            return stored;
        }
        let mut responses = core.poll_members(&state, CHANGES_PATH, |_| true);
        while let Some(response) = responses.next().await {
            let changes = response.and_then(|(_, body)| decode_message::<LocalChanges>(&body).ok());
            if let Some(changes) = changes.and_then(|it| it.adoptable(&state)) {
                return Arc::new(changes);
            }
        }
        stored
    }

    /// Returns the local changes of the other members that this node reaches.
    pub async fn local_changes_of_others(&self) -> Vec<(u64, LocalChanges)> {
        let state = self.state();
        let responses = self.core.poll_members(&state, CHANGES_PATH, |id| self.is_alive(id));
        let decode = |(id, body): (u64, Bytes)| Some((id, decode_message(&body).ok()?));
        responses.collect::<Vec<_>>().await.into_iter().flatten().filter_map(decode).collect()
    }

    /// Returns whether other members have reported failovers that this node's committed state lacks.
    pub fn has_adopted_failovers(&self) -> bool {
        !self.core.failovers().adopted.is_empty()
    }

    /// Records that clients cannot reach this node. Its quorum then does not outweigh the failovers of other sites.
    pub fn note_uplink_down(&self) {
        self.core.failovers().serving_since_ms = None;
    }
}

impl Core {
    fn failovers(&self) -> MutexGuard<'_, Memory> {
        self.emergency.failovers.lock()
    }

    fn change_failovers(&self, change: impl FnOnce(&mut Memory)) {
        let mut memory = self.failovers();
        change(&mut memory);
        let (mut served, state) = (memory.all(), self.view.state());
        served.retain(|failover| {
            !memory.overruled.contains(failover) || memory.still_fails(&state, failover)
        });
        self.emergency.store.set_local(served, &memory.local);
    }

    fn poll_members(
        &self,
        state: &State,
        path: &'static str,
        is_wanted: impl Fn(u64) -> bool,
    ) -> FuturesUnordered<impl Future<Output = Option<(u64, Bytes)>>> {
        self.learn_addresses(state);
        let poll = |id: u64| async move {
            let call = self.messenger.call(
                Lane::Request,
                Method::GET,
                path,
                id,
                "",
                self.timers.ping_timeout(),
            );
            call.await.ok().filter(|(status, _)| *status == 200).map(|(_, body)| (id, body))
        };
        let others = state.nodes.keys().copied().filter(|id| *id != self.identity.node_id);
        others.filter(|id| is_wanted(*id)).map(poll).collect()
    }
}

pub(in crate::raft) async fn report(core: axum::extract::State<Arc<Core>>) -> Json<Report> {
    // Read the state last, so that a failover that is committed meanwhile is in one of the lists.
    let (own, serving_since_ms) = {
        let memory = core.failovers();
        (memory.own.clone(), memory.serving_since_ms)
    };
    let state = core.view.state();
    let committed =
        state.awaiting_failback.iter().map(|(key, at_ms)| LocalFailover::new(key.clone(), *at_ms));
    Json(Report {
        revision: state.revision(),
        serving_since_ms,
        own,
        committed: committed.collect(),
    })
}

pub(in crate::raft) async fn changes(core: axum::extract::State<Arc<Core>>) -> Vec<u8> {
    encode_message(&core.emergency.store.held().local.for_storage(&core.emergency_view().state))
}

/// Stores, exchanges and commits failovers until the node shuts down. It sends nothing while the quorum is stable.
pub(in crate::raft) async fn run(core: Arc<Core>) {
    let mut exchange = Exchange {
        core: &core,
        reports: BTreeMap::new(),
        unstable_at: Instant::now(),
        alone: ServedAlone::default(),
        apart: ServedApart::default(),
        file: Saved::new((core.failovers().saved.clone(), 0), core.disk.watch.clone()),
    };
    let mut held = core.emergency.store.watch();
    loop {
        let round = async {
            held.mark_unchanged();
            exchange.round().await;
            let _ = tokio::time::timeout(core.timers.ping_interval(), held.changed()).await;
        };
        tokio::select! {
            () = round => {}
            () = core.closed() => return,
        }
    }
}

struct Exchange<'c> {
    core: &'c Arc<Core>,
    /// The recent responses of the other members, with the time of their arrival.
    reports: BTreeMap<u64, (Instant, Report)>,
    /// The last time at which this node had no leader.
    unstable_at: Instant,
    alone: ServedAlone,
    apart: ServedApart,
    /// The content of the file, and its reserved size in bytes.
    file: Saved<(Stored, usize)>,
}

impl Exchange<'_> {
    async fn round(&mut self) {
        let (core, timers, state) = (self.core, self.core.timers, self.core.view.state());
        let (age, now_ms) = (core.quorum_age(), core.estimated_time_ms());
        if age.is_none_or(|age| age > timers.election().max(timers.ping_timeout() * 2)) {
            self.unstable_at = Instant::now();
        }
        let view = core.emergency_view();
        let has_quorum = core.has_recent_quorum(timers.quorum_timeout());
        core.change_failovers(|memory| {
            memory.serving_since_ms = has_quorum.then(|| memory.serving_since_ms.unwrap_or(now_ms));
            if !has_quorum {
                view.remember_failovers(&mut memory.own);
            }
            // A node without a quorum may lack the configuration that its file refers to.
            memory.own.retain(|failover| !has_quorum || state.is_unsettled(failover));
        });
        let splits = self.unrecorded_splits(&state, &view.served, has_quorum, now_ms);
        self.record(Vec::new(), splits).await;
        if let Err(error) = self.save(&state).await {
            tracing::error!(%error, "cannot write the file for failovers; retrying");
        }
        let is_settled = self.unstable_at.elapsed() > timers.quorum_timeout()
            && core.failovers().all().is_empty();
        let mut failovers = state.config.policies.values().filter_map(|policy| policy.failover());
        if is_settled || !failovers.any(|it| it.is_manual()) {
            return;
        }
        self.poll(&state).await;
        let (node, own, state) =
            (core.identity.node_id, core.failovers().own.clone(), core.view.state());
        let (mut overruled, mut kept): (Vec<_>, Vec<_>) =
            own.into_iter().partition(|failover| self.is_overruled(&state, node, failover));
        // Let the other nodes report their probe results first, or old votes could end the failover at once.
        // A poll during an interruption misses the sites that would overrule the failover.
        let was_connected = [age, core.quorum_age()]
            .iter()
            .all(|age| age.is_some_and(|age| age <= timers.heartbeat() * 2));
        let delay = timers.election() + timers.ping_timeout();
        if !was_connected || self.unstable_at.elapsed() <= delay {
            kept.clear();
        }
        // A short interruption can pass between two rounds, and still break the connections of the next polls.
        kept.retain(|failover| Duration::from_millis(now_ms.abs_diff(failover.at_ms)) > delay);
        core.change_failovers(|memory| memory.overruled.clone_from(&overruled));
        overruled.retain(|failover| !core.failovers().still_fails(&state, failover));
        let served = kept.iter().filter(|it| self.was_served_by_others(&state, it));
        overruled
            .extend(served.map(|failover| LocalFailover::new_return(failover.key.clone(), now_ms)));
        self.record(kept, overruled).await;
    }

    /// Returns the periods in which this node has served another single site than the rest of the cluster.
    fn unrecorded_splits(
        &mut self,
        committed: &State,
        served: &Arc<State>,
        has_quorum: bool,
        now_ms: u64,
    ) -> Vec<LocalFailover> {
        let core = self.core;
        let mut splits = self.alone.update(committed, served, has_quorum, now_ms);
        if core.observer.is_none() && !core.identity.witness {
            let has_adopted = !core.failovers().adopted.is_empty();
            self.apart.update(core.identity.node_id, served, has_adopted, now_ms);
        }
        if has_quorum {
            splits.extend(self.apart.unrecorded(committed));
        }
        splits
    }

    async fn save(&self, state: &State) -> io::Result<()> {
        let (core, path) = (self.core, self.core.data_dir.join(FILE));
        let reserved_bytes = state.active_sites.len().div_ceil(POOLS_PER_RESERVE) * RESERVE_BYTES;
        let write = move |(stored, reserved): &(Stored, usize)| stored.write(&path, *reserved);
        let base = Arc::clone(&core.emergency_view().state);
        self.file.update(|| (core.failovers().stored(&base), reserved_bytes), write).await
    }

    /// Returns whether other nodes have served a single site that this node had left, because they returned and formed
    /// a quorum well before their link to this node did.
    fn was_served_by_others(
        &self,
        state: &State,
        LocalFailover { key, is_return, .. }: &LocalFailover,
    ) -> bool {
        let own_ms = self.core.failovers().serving_since_ms;
        let earliest_ms = self.reports.values().filter_map(|(_, it)| it.serving_since_ms).min();
        let works = state
            .config
            .pools
            .get(&key.0)
            .is_some_and(|pool| !state.site(pool, &key.1).has_failed());
        state.guards_against_two_sites(&key.0)
            && !is_return
            && works
            && earliest_ms
                .zip(own_ms)
                .is_some_and(|(earliest_ms, own_ms)| earliest_ms + REJOIN_MS_MAX < own_ms)
    }

    async fn record(&self, kept: Vec<LocalFailover>, overruled: Vec<LocalFailover>) {
        let (core, node) = (self.core, self.core.identity.node_id);
        if !kept.is_empty() || !overruled.is_empty() {
            core.propose_internal(
                Command::RecordFailovers(RecordFailovers { node, kept, overruled }),
                &core.actor(),
            )
            .await;
        }
    }

    /// Polls the other members, and adopts their failovers as the responses arrive.
    async fn poll(&mut self, state: &State) {
        let core = self.core;
        self.reports.retain(|_, (at, _)| at.elapsed() < core.timers.quorum_timeout());
        let mut responses = core.poll_members(state, PATH, |_| true);
        while let Some(response) = responses.next().await {
            self.reports.extend(response.and_then(|(id, body)| {
                Some((id, (Instant::now(), serde_json::from_slice(&body).ok()?)))
            }));
            let adopted = self.adopted(&core.view.state());
            core.change_failovers(|memory| memory.adopted = adopted);
        }
    }

    fn adopted(&self, state: &State) -> Vec<LocalFailover> {
        let mut adopted = Vec::new();
        for (id, (_, report)) in &self.reports {
            let stands = |failover: &&LocalFailover| !self.is_overruled(state, *id, failover);
            adopted.extend(report.own.iter().filter(stands));
            // After a takeover, the other side may be a minority.
            let newer = report.committed.iter().filter(|_| report.revision > state.revision());
            adopted
                .extend(newer.filter(|it| report.revision.history == state.history || stands(it)));
        }
        adopted.into_iter().filter(|failover| state.is_unsettled(failover)).cloned().collect()
    }

    /// Returns whether a node outside the site of `origin` has had a quorum since before the failover, and the
    /// region is still healthy or that quorum has chosen another successor.
    fn is_overruled(&self, state: &State, origin: u64, failover: &LocalFailover) -> bool {
        // A report from before the failover does not show that its sender kept the quorum.
        let age =
            Duration::from_millis(self.core.estimated_time_ms().saturating_sub(failover.at_ms));
        let peers = self.reports.iter().filter(|(_, (at, report))| {
            report.revision.history == state.history && at.elapsed() <= age
        });
        let peers = peers.map(|(id, (_, report))| (*id, report.serving_since_ms));
        let own = (self.core.identity.node_id, self.core.failovers().serving_since_ms);
        let pools = state.linked_pools(&failover.key.0).pools;
        let regions = pools
            .iter()
            .map(|pool| state.region_in(pool, &failover.key.1))
            .filter(|it| it.declared > 0);
        // The majority will accept a `force down` as a failure too.
        let view = self.core.emergency_view();
        let is_forced = pools.iter().any(|it| {
            state.is_single_site(&it.id) && view.state.site(it, &failover.key.1).has_failed()
        });
        let is_healthy = regions.map(|region| region.healthy).min() > Some(0) && !is_forced;
        (is_healthy || state.has_chosen_again(failover))
            && peers.chain([own]).any(|(id, since_ms)| {
                state.site_of(id) != state.site_of(origin)
                    && since_ms.is_some_and(|since_ms| since_ms < failover.at_ms)
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::Generation;

    #[test]
    fn observer_restarts_with_the_failovers_of_its_upstream_node() {
        let left = LocalFailover::new(("db".parse().unwrap(), "fra".parse().unwrap()), 7);
        let failover = LocalFailover { destination: "sin".parse().ok(), ..left };
        let upstream = Memory { own: vec![failover], ..Memory::default() };
        let local = Arc::new(upstream.for_feed().for_observers());
        assert!(!local.is_empty());

        let dir = tempfile::tempdir().unwrap();
        let observer = Memory { local, ..Memory::default() };
        observer
            .stored(&State { generation: Generation::NEWEST, ..State::default() })
            .write(&dir.path().join(FILE), 0)
            .unwrap();
        assert_eq!(Memory::load(dir.path()).local, observer.local);
    }
}
