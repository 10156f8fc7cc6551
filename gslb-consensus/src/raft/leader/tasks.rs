//! Background tasks. The leader removes expired overrides and discards the health verdicts of unresponsive nodes. Each
//! node keeps its own name and addresses in the replicated state up to date.

use super::wall_clock::CORRECTION_MS;
use gslb_state::sites::SetContinent;
use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use tokio::time::Instant;

use crate::raft::changes::propose::Origin;
use crate::raft::core::{Core, Metrics};
use crate::raft::types::Raft;
use gslb_state::anycast::{Condition, ReportAnnouncer};
use gslb_state::command::{ExpireProbingNode, PassTime, PutNode, SetSite};
use gslb_state::safety::SetRules;
use gslb_state::sites::MarkSilent;
use gslb_state::{Command, NodeRecord, NoteClockLead, Reply, State};

/// Interval between runs of the background tasks. A change of the state or the status triggers a run immediately.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long a node may be unresponsive before its health verdicts are discarded.
const PROBING_NODE_TIMEOUT: Duration = Duration::from_secs(15);

/// How long a node may be unresponsive before its anycast routes count as withdrawn. Routers wait about as long.
const ANNOUNCER_TIMEOUT: Duration = Duration::from_secs(5);

/// The change of the lead of cluster time over the voters' clocks that is worth a log entry. It exceeds the normal
/// differences between clocks.
const LEAD_TOLERANCE_MS: u64 = 4_000;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(5);

/// Delay before a node retries after the update of its own record was refused.
const REFUSED_RETRY_DELAY: Duration = Duration::from_secs(5);

/// Runs the background tasks until the node shuts down. While another node is the leader, only this node's own record
/// in the state is kept up to date.
pub(crate) async fn run(core: Arc<Core>) {
    let mut state = core.view.watch_state();
    let mut status = core.status.subscribe();
    let mut leads_since: Option<Instant> = None;
    let mut last_run = Instant::now();
    while !*core.closing.borrow() {
        // If this process was stalled, it could not receive responses in that time. Restart the timeouts instead of
        // blaming the other nodes.
        if last_run.elapsed() > PROBING_NODE_TIMEOUT / 2 {
            leads_since = None;
        }
        last_run = Instant::now();
        state.mark_unchanged();
        status.mark_unchanged();
        core.learn_addresses(&core.view.state());
        core.time.observe_cluster_time(core.view.state().time_ms, Instant::now());
        let metrics = core.metrics();
        match (&metrics, core.raft()) {
            (Some(metrics), Some(raft)) if metrics.state == ServerState::Leader => {
                core.hand_over_if_halted(&raft, metrics).await;
                let since = *leads_since.get_or_insert_with(Instant::now);
                core.record_itself().await;
                core.record_site().await;
                core.record_founders().await;
                core.expire_due_objects().await;
                core.drop_silent_probing_nodes(metrics, since).await;
                if since.elapsed() > ANNOUNCER_TIMEOUT + core.timers.election() {
                    core.expire_silent_announcers().await;
                }
            }
            (Some(metrics), _) => {
                leads_since = None;
                if metrics.current_leader.is_some() {
                    core.record_itself().await;
                    core.record_site().await;
                }
            }
            (None, _) => leads_since = None,
        }
        let round = core.next_delay();
        tokio::select! {
            () = tokio::time::sleep(round) => {}
            _ = state.changed() => {}
            _ = status.changed() => {}
            () = core.closed() => {}
        }
    }
}

impl Core {
    /// Transfers leadership if this node has halted on a command that it does not support.
    async fn hand_over_if_halted(&self, raft: &Raft, metrics: &Metrics) {
        let is_other = |id: &u64| *id != metrics.id && !self.view.state().is_witness(*id);
        if self.view.halted().is_some()
            && let Some(next_leader) = metrics.membership_config.voter_ids().find(is_other)
        {
            let _ = raft.trigger().transfer_leader(next_leader).await;
        }
    }

    /// Returns the current cluster time in ms, which is the timestamp that a command would get now.
    pub(in crate::raft) fn now_ms(&self) -> u64 {
        self.time.stamp(self.view.state().time_ms, Instant::now())
    }

    /// Returns the delay until the background tasks run again. The delay is shortened if a timed object expires
    /// earlier.
    fn next_delay(&self) -> Duration {
        match self.view.state().next_expiry() {
            Some(expiry_ms) => POLL_INTERVAL
                .min(Duration::from_millis(expiry_ms.saturating_sub(self.now_ms()).max(10))),
            None => POLL_INTERVAL,
        }
    }

    /// Records this node's name and addresses if they differ from the state.
    ///
    /// The founder records itself as the first node. Any other node must already have been added.
    async fn record_itself(self: &Arc<Self>) {
        let own = self.own_record();
        let (state, id) = (self.view.state(), self.identity.node_id);
        let due = match state.nodes.get(&id) {
            Some(record) => *record != own,
            None => state.nodes.is_empty() && self.identity.founder,
        };
        if due {
            let actor = self.actor();
            // Add the default safety rules before recording the first node. Once a cluster has nodes, it counts as
            // started and its rules are left unchanged.
            if state.nodes.is_empty() && !self.add_default_rules(&state, &actor).await {
                return;
            }
            if !self.propose_internal(Command::PutNode(PutNode { id, record: own }), &actor).await {
                // Wait before retrying a refused update. Its cause, such as a name that another node uses, is unlikely
                // to go away soon.
                self.sleep_unless_closed(REFUSED_RETRY_DELAY).await;
            }
        }
    }

    /// Adds the default safety rules to a new cluster.
    async fn add_default_rules(self: &Arc<Self>, state: &State, actor: &str) -> bool {
        let set = SetRules::missing_defaults(state, "default rule of a new cluster");
        set.rules.is_empty() || self.propose_internal(Command::SetRules(set), actor).await
    }

    /// Records this node's site and continent if they differ from the state.
    async fn record_site(self: &Arc<Self>) {
        let (state, node) = (self.view.state(), self.identity.node_id);
        let known = state.sites.get(&node).map_or("", String::as_str);
        let can_record = state.nodes.contains_key(&node);
        if can_record && known != self.site {
            let set = SetSite { node, site: self.site.clone() };
            self.propose_internal(Command::SetSite(set), &self.actor()).await;
        }
        if can_record && state.continents.get(&node) != self.continent.as_ref() {
            let set = SetContinent { node, continent: self.continent };
            self.propose_internal(Command::SetContinent(set), &self.actor()).await;
        }
    }

    /// Records the cluster's initial members. The leader then adds them to the Raft membership as they come up.
    ///
    /// Only IDs that have never been used are recorded, so a removed node is not added again.
    async fn record_founders(self: &Arc<Self>) {
        if !self.view.state().nodes.contains_key(&self.identity.node_id) {
            return;
        }
        for founder in &self.identity.founders {
            if founder.id > self.view.state().last_node_id {
                let (name, raft) = (founder.name.clone(), founder.raft.clone());
                let record = NodeRecord { name, raft, api: founder.api.clone() };
                let put = Command::PutNode(PutNode { id: founder.id, record });
                self.propose_internal(put, &self.actor()).await;
            }
        }
    }

    /// Advances cluster time in the state if a timed object has expired, or if its lead over the clocks has changed.
    async fn expire_due_objects(self: &Arc<Self>) {
        let state = self.view.state();
        // A leader that is cut off would log each of its rapid attempts.
        let is_cut_off = self.quorum_age().is_some_and(|age| age > self.timers.quorum_timeout());
        // While cluster time is ahead of the clocks, the log is the only record of its progress.
        let tick_ms = state.time_ms.max(self.time.clock.voters_ms()).saturating_add(CORRECTION_MS);
        let is_due = state.next_expiry().unwrap_or(u64::MAX).min(tick_ms) <= self.now_ms();
        let command =
            self.new_clock_lead(&state).or(is_due.then_some(Command::PassTime(PassTime {})));
        if let Some(command) = command.filter(|_| !is_cut_off) {
            self.propose_internal(command, "leader").await;
        }
    }

    /// Returns the command that corrects the recorded lead of cluster time over the voters' clocks, if it is outdated.
    fn new_clock_lead(&self, state: &State) -> Option<Command> {
        let voters_ms = self.time.clock.confirmed_ms()?;
        let lead_ms = self.now_ms().saturating_sub(voters_ms);
        let has_ended = lead_ms < LEAD_TOLERANCE_MS / 2 && state.clock_lead_ms > 0;
        let lead_ms = if has_ended { 0 } else { lead_ms };
        (has_ended || lead_ms.abs_diff(state.clock_lead_ms) > LEAD_TOLERANCE_MS)
            .then_some(Command::NoteClockLead(NoteClockLead { lead_ms }))
    }

    /// Marks the health verdicts of a node as old once no member has reached it for an election timeout. Discards them
    /// once, for [`PROBING_NODE_TIMEOUT`], no member has reached the node, or the node has not followed the state.
    async fn drop_silent_probing_nodes(self: &Arc<Self>, metrics: &Metrics, leads_since: Instant) {
        let state = self.view.state();
        // A leader that is cut off finds everyone silent, and its commands could be committed after its return.
        let (links, voters) = (&self.messenger.links, || metrics.membership_config.voter_ids());
        let reached = voters().filter(|id| *id == metrics.id || links.reaches(*id)).count();
        let trusts_links = reached * 2 > voters().count();
        for (node, probing_node) in &state.health.probing_nodes {
            if !probing_node.live || *node == metrics.id {
                continue;
            }
            let (node, incarnation, seq) = (*node, probing_node.incarnation, probing_node.seq);
            // A returning node answers Raft before the next ping. Marking it then would only make it repeat its votes.
            let unanswered = self.time_since_followed(metrics, node).unwrap_or(Duration::MAX);
            let silence = trusts_links.then(|| links.silence(metrics.id, node).min(unanswered));
            let ignores_leader = leads_since.elapsed()
                > PROBING_NODE_TIMEOUT + self.timers.election()
                && unanswered >= PROBING_NODE_TIMEOUT;
            let command = if !probing_node.is_silent && silence >= Some(self.timers.election()) {
                Command::MarkSilent(MarkSilent { node })
            } else if ignores_leader || silence >= Some(PROBING_NODE_TIMEOUT) {
                Command::ExpireProbingNode(ExpireProbingNode { node, incarnation, seq })
            } else {
                continue;
            };
            // Propose the command only while this node is the leader, and never forward it. If this node has lost
            // leadership, the other node may be healthy and simply responding to the new leader.
            let origin = Origin::new("leader");
            if let Err(error) = self.propose_automatic(command, origin, COMMAND_TIMEOUT).await {
                return tracing::debug!(node, %error, "cannot expire the probe results of an unreachable node");
            }
        }
    }

    async fn expire_silent_announcers(self: &Arc<Self>) {
        let state = self.view.state();
        for (node, announcer) in &state.anycast.announcers {
            // Reread the metrics for each node, because the previous command may have taken a while.
            let Some(metrics) = self.metrics() else { return };
            let silence = self.time_since_followed(&metrics, *node);
            let is_alive = silence.is_some_and(|age| age < ANNOUNCER_TIMEOUT);
            let is_alive = is_alive || state.observers.contains_key(node);
            if announcer.condition == Condition::Gone || *node == metrics.id || is_alive {
                continue;
            }
            let (node, site, condition) = (*node, announcer.site.clone(), Condition::Gone);
            let report = Command::ReportAnnouncer(ReportAnnouncer { node, site, condition });
            if self.propose_automatic(report, Origin::new("leader"), COMMAND_TIMEOUT).await.is_err()
            {
                return;
            }
        }
    }

    /// Proposes an internal command. Returns whether the command is known to have been applied.
    pub(in crate::raft) async fn propose_internal(
        self: &Arc<Self>,
        command: Command,
        actor: &str,
    ) -> bool {
        let what = command.summary();
        match self.propose(command, Origin::new(actor), COMMAND_TIMEOUT).await {
            Ok(Reply::Done { .. }) => true,
            Ok(Reply::Refused { message, .. }) => {
                tracing::warn!(what, message, "an internal command was refused");
                false
            }
            Err(error) => {
                tracing::warn!(what, %error, "an internal command failed");
                false
            }
        }
    }
}
