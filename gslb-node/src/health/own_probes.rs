//! Collects the facts with which a node answers while it cannot commit its votes. `gslb_state::served` has the rules.

use gslb_consensus::raft::{Cluster, Origin};
use gslb_data_path::outlook::MoveWatch;
use gslb_model::EndpointId;
use gslb_state::command::AcceptBrake;
use gslb_state::health::CheckOutcome;
use gslb_state::served::{Connectivity, Contact, Facts, OwnResults, Survivor};
use gslb_state::{Command, State, Subject, UndoMoves};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use crate::config::WhenStale;
use crate::hosts::{HostNames, OwnLookups};
use crate::probe::{Board, Network, Unreported};

/// Time that the other nodes may need to report a failure once there is a leader.
const REPORT_TIME: Duration = Duration::from_secs(5);
/// Interval at which a node without a quorum checks its connectivity and reads its lookups.
const POLL_INTERVAL: Duration = Duration::from_secs(3);
/// Interval at which a node with local changes checks for a leader during an election.
const ELECTION_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The longest pause after an update. The pause leaves CPU time for the probes during a large failure.
const PAUSE_MAX: Duration = Duration::from_millis(100);

pub struct OwnProbes {
    node: u64,
    cluster: Cluster,
    board: Arc<Board>,
    lookups: OwnLookups,
    network: Network,
    /// Whether the node has had no quorum for so long that all its own results apply.
    lost: watch::Receiver<bool>,
    unreported: Unreported,
    /// The endpoints with an uncommitted vote that would change their health, each with the time at which it is overdue.
    uncommitted: BTreeMap<EndpointId, Instant>,
    /// The term of the leader, and the time since which this node knows it.
    leader: (Option<u64>, Instant),
    corrections: JoinSet<()>,
    move_watch: MoveWatch,
    /// The moves that the next update undoes or forgets.
    moves: Option<UndoMoves>,
}

impl OwnProbes {
    pub fn new(
        cluster: Cluster,
        board: Arc<Board>,
        hosts: Arc<HostNames>,
        lost: watch::Receiver<bool>,
        network: Network,
    ) -> Self {
        let (node, lookups, leader) =
            (cluster.status().node_id, OwnLookups::new(hosts), (None, Instant::now()));
        let (unreported, (uncommitted, corrections)) =
            (Unreported::new(node, &board), Default::default());
        Self {
            node,
            cluster,
            board,
            lookups,
            network,
            lost,
            unreported,
            uncommitted,
            leader,
            corrections,
            move_watch: MoveWatch::default(),
            moves: None,
        }
    }

    /// Keeps the node's local changes up to date, until the node stops. Sends their latest state to `previews`.
    pub async fn run(mut self, when_stale: WhenStale, previews: watch::Sender<Survivor>) {
        let (cluster, only_removes) = (self.cluster.clone(), when_stale == WhenStale::Subtract);
        if matches!(when_stale, WhenStale::Serve | WhenStale::Servfail) {
            return cluster.set_local_changes(Arc::default(), true);
        }
        let mut survivor = Survivor::new(cluster.initial_local_changes().await);
        cluster.set_local_changes(Arc::clone(&survivor.changes), true);
        let (mut verdicts, mut states, mut held) =
            (self.board.watch(), cluster.watch(), cluster.watch_emergencies());
        loop {
            verdicts.mark_unchanged();
            states.mark_unchanged();
            // Keep only the traffic state, or a waiting node would keep a replaced configuration in memory.
            let seen = State::default().with_traffic(cluster.emergency_view().state.traffic());
            let (began, poll_at) = (Instant::now(), self.update(&mut survivor, only_removes).await);
            previews.send_replace(survivor.clone());
            let next =
                self.uncommitted.values().copied().filter(|at| *at > began).chain(poll_at).min();
            let overlay =
                held.wait_for(|it| !it.view(&cluster.state()).state.has_same_traffic(&seen));
            let is_open = tokio::select! {
                changed = verdicts.changed() => changed.is_ok(),
                changed = states.changed() => changed.is_ok(),
                changed = self.lost.changed() => changed.is_ok(),
                is_open = async { overlay.await.is_ok() }, if poll_at.is_some() => is_open,
                () = sleep_until(next.unwrap_or(began)), if next.is_some() => true,
            };
            if !is_open {
                return;
            }
        }
    }

    /// Updates the local changes. Returns the time of the next update, or `None` if the committed health applies.
    async fn update(&mut self, survivor: &mut Survivor, only_removes: bool) -> Option<Instant> {
        let is_lost = self.contact_if_alone(survivor, only_removes)?.is_lost;
        let served = self.cluster.served_state();
        let mut results =
            if self.board.is_outdated(&served) { [].into() } else { self.board.results(&served) };
        let connectivity = match only_removes {
            true => Connectivity::Working,
            false => self.network.check(&served, &results).await,
        };
        self.drop_outvoted(&mut results, survivor).await;
        // The votes may have been committed during these checks.
        let (contact, began) = (self.contact_if_alone(survivor, only_removes)?, Instant::now());
        let (view, now_ms, hears_leader) =
            (self.cluster.emergency_view(), self.cluster.time_ms(), contact.hears_leader);
        let hosts = if is_lost { self.lookups.changed(self.node, &view.served) } else { [].into() };
        let (node, moves) = (self.node, self.moves.take().unwrap_or_default());
        let facts =
            Facts { node, now_ms, results, hosts, connectivity, contact, moves, only_removes };
        let step = survivor
            .advance(&view.state, facts)
            .map(|at_ms| Duration::from_millis(at_ms.saturating_sub(now_ms)));
        self.cluster.set_local_changes(Arc::clone(&survivor.changes), hears_leader);
        if hears_leader {
            self.propose_corrections(survivor, &view.state);
        } else if !only_removes {
            self.moves = self.move_watch.decide(&self.cluster.served_state(), now_ms);
        }
        sleep(began.elapsed().min(PAUSE_MAX)).await;
        let is_settled = (is_lost || hears_leader) && self.moves.is_none();
        let interval = if is_settled { POLL_INTERVAL } else { ELECTION_POLL_INTERVAL };
        Some(began + step.map_or(interval, |it| it.min(interval)))
    }

    /// Drops the failures that the cluster had outvoted, as long as a node that outvoted them still serves the endpoint.
    async fn drop_outvoted(&self, results: &mut OwnResults, survivor: &Survivor) {
        let state = self.cluster.state();
        let vote = |subject: &Subject, node| state.vote_on(subject, node).filter(|it| !it.is_old);
        let failed = results.iter().filter(|(_, it)| it.failure().is_some()).map(|(it, _)| it);
        let mut outvoted = Vec::from_iter(failed.cloned());
        outvoted.retain(|it| {
            vote(it, self.node).is_some_and(|own| !own.up)
                && !state.is_committed_down(it)
                && !state.held.contains_key(&it.endpoint)
        });
        if outvoted.is_empty() {
            return;
        }
        let others = self.cluster.local_changes_of_others().await;
        let others = Vec::from_iter(others.iter().map(|(id, it)| (*id, it.verdicts(&state))));
        for subject in outvoted {
            let serving =
                others.iter().filter(|(_, verdicts)| verdicts.get(&subject) != Some(&false));
            let mut votes = serving.filter_map(|(id, _)| vote(&subject, *id));
            let Some(other) = votes.find(|vote| vote.up && !vote.abstains()) else { continue };

            // The node's own removal ends with the other node's result, which alone can say whether the endpoint leads.
            if survivor.changes.removes(&subject.endpoint) {
                let outcome = match state.outcome_if_up(&subject.endpoint, other.degraded) {
                    CheckOutcome::Works(_) => CheckOutcome::Works(None),
                    in_election => in_election,
                };
                results.insert(subject, outcome.into());
            } else {
                results.remove(&subject);
            }
        }
    }

    /// Returns the node's contact with the cluster. Ends the local changes and returns `None` if the node needs none.
    fn contact_if_alone(&mut self, survivor: &mut Survivor, only_removes: bool) -> Option<Contact> {
        let (status, is_lost, hears_leader) =
            (self.cluster.status(), *self.lost.borrow_and_update(), self.cluster.hears_leader());
        let term = status.leader.filter(|_| !is_lost).map(|_| status.term);
        if self.leader.0 != term {
            self.leader = (term, Instant::now());
        }
        let had_changes = !survivor.changes.is_empty();
        let contact = Contact {
            is_lost,
            overdue: if only_removes {
                BTreeSet::new()
            } else {
                self.overdue(had_changes || !hears_leader)
            },
            settled_term: term.filter(|_| self.leader.1.elapsed() >= REPORT_TIME),
            hears_leader,
            voters: status.members.iter().filter(|it| it.voter).map(|it| it.id).collect(),
            unresolved: if had_changes { self.lookups.unresolved() } else { BTreeSet::new() },
        };
        let is_done = survivor.hand_over(
            &self.cluster.emergency_view().state,
            &contact,
            self.cluster.time_ms(),
        );
        if is_done {
            (self.move_watch, self.moves) = Default::default();
        }
        if is_done && had_changes {
            self.cluster.set_local_changes(Arc::default(), true);
        }
        (!is_done).then_some(contact)
    }

    /// Returns the endpoints whose failure was not committed in time, and with `includes_all` also other changes.
    fn overdue(&mut self, includes_all: bool) -> BTreeSet<EndpointId> {
        let (state, now) = (self.cluster.state(), Instant::now());
        // A report travels to the leader, is replicated to the other nodes, and returns to this node.
        let due = now + self.cluster.timers().longest_round_trip() * 4 + Duration::from_millis(50);
        let (known, mut overdue) = (std::mem::take(&mut self.uncommitted), BTreeSet::new());
        for (subject, own) in self.unreported.read(&state, known.keys().cloned().collect()) {
            let (id, vote) = (&subject.endpoint, state.vote_on(&subject, self.node));
            // No vote can be committed on an address that only this node has found.
            let is_shared =
                subject.address.is_none_or(|it| state.health_of_address(id, it).is_some());
            if is_shared
                && (own.up == state.is_committed_down(&subject) || own.degraded.is_some())
                && vote.is_none_or(|it| (it.up, it.degraded) != (own.up, own.degraded))
            {
                let due = known.get(id).copied().unwrap_or(due);
                overdue.extend((due <= now && (includes_all || !own.up)).then(|| id.clone()));
                self.uncommitted.insert(subject.endpoint, due);
            }
        }
        overdue
    }

    /// Corrects what the cluster has concluded from receiving the failures of a whole outage at once.
    fn propose_corrections(&mut self, survivor: &Survivor, state: &State) {
        while self.corrections.try_join_next().is_some() {}
        if !self.corrections.is_empty() {
            return;
        }

        let reason = "the endpoints failed one after another while there was no quorum";
        let mut commands = Vec::new();
        for pool in survivor.wrongly_frozen(state).into_iter().cloned() {
            commands.push(Command::AcceptBrake(AcceptBrake { pool, reason: reason.to_owned() }));
        }
        commands.extend(survivor.misdated_failures(state).map(Command::DateFailures));

        for command in commands {
            let cluster = self.cluster.clone();
            let origin = Origin::new(format!("node {}", self.node));
            // A later update repeats a proposal that fails.
            self.corrections.spawn(async move {
                _ = cluster.propose_within(command, origin, POLL_INTERVAL).await
            });
        }
    }
}

/// On an observer, serves the local changes of the upstream node.
pub(crate) async fn relay_upstream_changes(cluster: Cluster) {
    let (Some(mut upstream), mut states) = (cluster.fed_probes(), cluster.watch()) else { return };
    // The stored changes apply until then.
    cluster.wait_until_fed().await;
    upstream.mark_changed();
    while upstream.changed().await.is_ok() {
        let (revision, changes) = upstream.borrow_and_update().clone();
        // The upstream node drops a change once it is committed. Apply that revision first, or a failed endpoint would
        // briefly return to the answers.
        let _ = states.wait_for(|state| state.revision() >= revision).await;
        cluster.set_local_changes(changes, true);
    }
}

/// Publishes each served state, so that the probes follow the node's own lookups and the end of a pause.
pub(crate) async fn publish_served(cluster: Cluster, output: watch::Sender<Arc<State>>) {
    let (mut states, mut held) = (cluster.watch(), cluster.watch_emergencies());
    loop {
        output.send_replace(cluster.served_state().into());
        if tokio::select! { it = states.changed() => it, it = held.changed() => it }.is_err() {
            return;
        }
    }
}
