//! Collects the facts with which a node answers while it cannot commit its votes. `gslb_state::served` has the rules.

use gslb_consensus::raft::{Cluster, Origin};
use gslb_data_path::outlook::MoveWatch;
use gslb_model::EndpointId;
use gslb_state::command::AcceptBrake;
use gslb_state::health::CheckOutcome;
use gslb_state::served::{Connectivity, Contact, Facts, OwnResults, Survivor};
use gslb_state::{Command, Hosts, State, Subject, UndoMoves, Vote};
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
    /// The term of the leader, or `None` without a leader.
    leader_term: Option<u64>,
    /// The time at which `leader_term` last changed.
    leader_since: Instant,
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
        let node = cluster.status().node_id;
        let unreported = Unreported::new(node, &board);
        Self {
            node,
            cluster,
            board,
            lookups: OwnLookups::new(hosts),
            network,
            lost,
            unreported,
            uncommitted: BTreeMap::new(),
            leader_term: None,
            leader_since: Instant::now(),
            corrections: JoinSet::new(),
            move_watch: MoveWatch::default(),
            moves: None,
        }
    }

    /// Keeps the node's local changes up to date, until the node stops. Sends their latest state to `previews`.
    pub async fn run(mut self, when_stale: WhenStale, previews: watch::Sender<Survivor>) {
        let cluster = self.cluster.clone();
        if matches!(when_stale, WhenStale::Serve | WhenStale::Servfail) {
            cluster.set_local_changes(Arc::default(), true);
            return;
        }
        let only_removes = when_stale == WhenStale::Subtract;
        let mut survivor = Survivor::new(cluster.initial_local_changes().await);
        cluster.set_local_changes(Arc::clone(&survivor.changes), true);

        let mut verdicts = self.board.watch();
        let mut states = cluster.watch();
        let mut emergencies = cluster.watch_emergencies();
        loop {
            verdicts.mark_unchanged();
            states.mark_unchanged();
            // Keep only the traffic state, or a waiting node would keep a replaced configuration in memory.
            let seen = State::default().with_traffic(cluster.emergency_view().state.traffic());
            let began = Instant::now();
            let poll_at = self.update(&mut survivor, only_removes).await;
            previews.send_replace(survivor.clone());

            // Wait until an input changes, a vote becomes overdue, or the next poll is due.
            let due_times = self.uncommitted.values().copied().filter(|due| *due > began);
            let wake_at = due_times.chain(poll_at).min();
            let emergency_change = emergencies
                .wait_for(|held| !held.view(&cluster.state()).state.has_same_traffic(&seen));
            let is_open = tokio::select! {
                changed = verdicts.changed() => changed.is_ok(),
                changed = states.changed() => changed.is_ok(),
                changed = self.lost.changed() => changed.is_ok(),
                is_open = async { emergency_change.await.is_ok() }, if poll_at.is_some() => is_open,
                () = sleep_until(wake_at.unwrap_or(began)), if wake_at.is_some() => true,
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
        let mut results = if self.board.is_outdated(&served) {
            OwnResults::new()
        } else {
            self.board.results(&served)
        };
        let connectivity = if only_removes {
            Connectivity::Working
        } else {
            self.network.check(&served, &results).await
        };
        self.drop_outvoted(&mut results, survivor).await;

        // The votes may have been committed during these checks.
        let contact = self.contact_if_alone(survivor, only_removes)?;
        let began = Instant::now();
        let view = self.cluster.emergency_view();
        let now_ms = self.cluster.time_ms();
        let hears_leader = contact.hears_leader;
        let hosts =
            if is_lost { self.lookups.changed(self.node, &view.served) } else { Hosts::default() };
        let facts = Facts {
            node: self.node,
            now_ms,
            results,
            hosts,
            connectivity,
            contact,
            moves: self.moves.take().unwrap_or_default(),
            only_removes,
        };
        let next_step_ms = survivor.advance(&view.state, facts);
        self.cluster.set_local_changes(Arc::clone(&survivor.changes), hears_leader);

        if hears_leader {
            self.propose_corrections(survivor, &view.state);
        } else if !only_removes {
            self.moves = self.move_watch.decide(&self.cluster.served_state(), now_ms);
        }
        sleep(began.elapsed().min(PAUSE_MAX)).await;

        let is_settled = (is_lost || hears_leader) && self.moves.is_none();
        let mut wait = if is_settled { POLL_INTERVAL } else { ELECTION_POLL_INTERVAL };
        if let Some(at_ms) = next_step_ms {
            wait = wait.min(Duration::from_millis(at_ms.saturating_sub(now_ms)));
        }
        Some(began + wait)
    }

    /// Drops the failures that the cluster had outvoted, as long as a node that outvoted them still serves the endpoint.
    async fn drop_outvoted(&self, results: &mut OwnResults, survivor: &Survivor) {
        let state = self.cluster.state();
        let mut outvoted = Vec::new();
        for (subject, result) in results.iter() {
            if result.failure().is_some() && is_outvoted(&state, subject, self.node) {
                outvoted.push(subject.clone());
            }
        }
        if outvoted.is_empty() {
            return;
        }

        let changes = self.cluster.local_changes_of_others().await;
        let others: Vec<_> =
            changes.iter().map(|(node, changes)| (*node, changes.verdicts(&state))).collect();
        for subject in outvoted {
            let serving =
                others.iter().filter(|(_, verdicts)| verdicts.get(&subject) != Some(&false));
            let mut votes = serving.filter_map(|(node, _)| current_vote(&state, &subject, *node));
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
        let status = self.cluster.status();
        let is_lost = *self.lost.borrow_and_update();
        let hears_leader = self.cluster.hears_leader();
        let term = if status.leader.is_some() && !is_lost { Some(status.term) } else { None };
        if self.leader_term != term {
            self.leader_term = term;
            self.leader_since = Instant::now();
        }

        let had_changes = !survivor.changes.is_empty();
        let overdue =
            if only_removes { BTreeSet::new() } else { self.overdue(had_changes || !hears_leader) };
        let voters = status.members.iter().filter(|member| member.voter);
        let contact = Contact {
            is_lost,
            overdue,
            settled_term: if self.leader_since.elapsed() >= REPORT_TIME { term } else { None },
            hears_leader,
            voters: voters.map(|member| member.id).collect(),
            unresolved: if had_changes { self.lookups.unresolved() } else { BTreeSet::new() },
        };

        let is_done = survivor.hand_over(
            &self.cluster.emergency_view().state,
            &contact,
            self.cluster.time_ms(),
        );
        if !is_done {
            return Some(contact);
        }
        self.move_watch = MoveWatch::default();
        self.moves = None;
        if had_changes {
            self.cluster.set_local_changes(Arc::default(), true);
        }
        None
    }

    /// Returns the endpoints whose failure was not committed in time, and with `includes_all` also other changes.
    fn overdue(&mut self, includes_all: bool) -> BTreeSet<EndpointId> {
        let state = self.cluster.state();
        let now = Instant::now();
        // A report travels to the leader, is replicated to the other nodes, and returns to this node.
        let new_due =
            now + self.cluster.timers().longest_round_trip() * 4 + Duration::from_millis(50);

        let known = std::mem::take(&mut self.uncommitted);
        let mut overdue = BTreeSet::new();
        for (subject, own) in self.unreported.read(&state, known.keys().cloned().collect()) {
            let id = &subject.endpoint;
            // No vote can be committed on an address that only this node has found.
            let is_shared = subject
                .address
                .is_none_or(|address| state.health_of_address(id, address).is_some());
            if !is_shared {
                continue;
            }
            let contradicts_health = own.up == state.is_committed_down(&subject);
            let is_committed = state
                .vote_on(&subject, self.node)
                .is_some_and(|vote| vote.up == own.up && vote.degraded == own.degraded);
            if is_committed || (!contradicts_health && own.degraded.is_none()) {
                continue;
            }

            let due = known.get(id).copied().unwrap_or(new_due);
            if due <= now && (includes_all || !own.up) {
                overdue.insert(id.clone());
            }
            self.uncommitted.insert(subject.endpoint, due);
        }
        overdue
    }

    /// Proposes corrections once the quorum has returned. The cluster then receives all failures of the outage at once,
    /// and would otherwise treat them as simultaneous.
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

/// Returns the committed vote of a node, unless the node has been silent since.
fn current_vote<'s>(state: &'s State, subject: &Subject, node: u64) -> Option<&'s Vote> {
    state.vote_on(subject, node).filter(|vote| !vote.is_old)
}

/// Returns whether the cluster knows a node's down vote, and has decided against it.
fn is_outvoted(state: &State, subject: &Subject, node: u64) -> bool {
    current_vote(state, subject, node).is_some_and(|vote| !vote.up)
        && !state.is_committed_down(subject)
        && !state.held.contains_key(&subject.endpoint)
}

/// On an observer, serves the local changes of the upstream node.
pub(crate) async fn relay_upstream_changes(cluster: Cluster) {
    let Some(mut upstream) = cluster.fed_probes() else { return };
    let mut states = cluster.watch();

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
    let mut states = cluster.watch();
    let mut emergencies = cluster.watch_emergencies();
    loop {
        output.send_replace(cluster.served_state().into());
        let changed = tokio::select! {
            changed = states.changed() => changed,
            changed = emergencies.changed() => changed,
        };
        if changed.is_err() {
            return;
        }
    }
}
