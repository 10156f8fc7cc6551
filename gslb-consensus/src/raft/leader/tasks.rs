//! Background tasks: the leader expires overrides and silent probing nodes; each node records itself.

use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use tokio::time::Instant;

use crate::raft::changes::propose::Origin;
use crate::raft::core::{Core, Metrics};
use crate::raft::types::Raft;
use gslb_state::anycast::{Condition, ReportAnnouncer};
use gslb_state::command::{ExpireProbingNode, PassTime, PutNode, SetSite};
use gslb_state::safety::{Rule, SetRule};
use gslb_state::{Command, Generation, NodeRecord, Reply, State};

/// How often the leader looks around; a change of state or status wakes it at once.
const ROUND: Duration = Duration::from_millis(500);

/// How long a node may be silent before its verdicts count no more.
const PROBING_NODE_SILENCE: Duration = Duration::from_secs(15);

/// How long a node may be silent before its anycast routes count as gone: about as long as routers wait.
const ANNOUNCER_SILENCE: Duration = Duration::from_secs(5);

const OWN_COMMAND: Duration = Duration::from_secs(5);

/// How long a node waits after its own record was refused.
const REFUSED: Duration = Duration::from_secs(5);

/// Runs until the node closes; idle while another node leads.
pub(crate) async fn run(core: Arc<Core>) {
    let mut state = core.view.watch_state();
    let mut status = core.status.subscribe();
    let mut leads_since: Option<Instant> = None;
    let mut looked = Instant::now();
    while !*core.closing.borrow() {
        // Who stood still heard nobody in that time, and knows nothing of their silence.
        if looked.elapsed() > PROBING_NODE_SILENCE / 2 {
            leads_since = None;
        }
        looked = Instant::now();
        state.mark_unchanged();
        status.mark_unchanged();
        core.learn_addresses(&core.view.state());
        core.time.learn(core.view.state().time_ms, Instant::now());
        let metrics = core.metrics();
        match (&metrics, core.raft()) {
            (Some(metrics), Some(raft)) if metrics.state == ServerState::Leader => {
                core.hand_over_if_halted(&raft, metrics).await;
                let since = *leads_since.get_or_insert_with(Instant::now);
                core.record_itself().await;
                core.record_site().await;
                core.record_founders().await;
                core.end_what_has_expired().await;
                if since.elapsed() > PROBING_NODE_SILENCE + core.timers.election() {
                    core.drop_silent_probing_nodes(metrics).await;
                }
                if since.elapsed() > ANNOUNCER_SILENCE + core.timers.election() {
                    core.note_silent_announcers().await;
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
        let round = core.next_round();
        tokio::select! {
            () = tokio::time::sleep(round) => {}
            _ = state.changed() => {}
            _ = status.changed() => {}
            () = core.closed() => {}
        }
    }
}

impl Core {
    /// Lets another node lead, if this one met a command that it does not know.
    async fn hand_over_if_halted(&self, raft: &Raft, metrics: &Metrics) {
        if self.view.halted().is_some()
            && let Some(next_leader) =
                metrics.membership_config.voter_ids().find(|id| *id != metrics.id)
        {
            let _ = raft.trigger().transfer_leader(next_leader).await;
        }
    }

    /// What a command would be stamped with by what is known of the clocks.
    pub(in crate::raft) fn now_ms(&self) -> u64 {
        self.time.stamp(self.view.state().time_ms, Instant::now())
    }

    /// Until when nothing is due that the passing of time brings about.
    fn next_round(&self) -> Duration {
        match self.view.state().next_expiry() {
            Some(at) => ROUND.min(Duration::from_millis(at.saturating_sub(self.now_ms()).max(10))),
            None => ROUND,
        }
    }

    /// Records this node's name and addresses, if the state says otherwise.
    ///
    /// The founder is the first to be recorded; any other node must have been added before.
    async fn record_itself(self: &Arc<Self>) {
        let own = self.own_record();
        let (state, id) = (self.view.state(), self.identity.node_id);
        let due = match state.nodes.get(&id) {
            Some(record) => *record != own,
            None => state.nodes.is_empty() && self.identity.founder,
        };
        if due {
            let actor = self.actor();
            // First, for a cluster that has nodes has begun, and keeps the rules that it has.
            if state.nodes.is_empty() && !self.begin_with_rules(&state, &actor).await {
                return;
            }
            if !self.command(Command::PutNode(PutNode { id, record: own }), &actor).await {
                // As of a name that another node has: nothing that is told soon changes that.
                self.rest(REFUSED).await;
            }
        }
    }

    /// Gives a new cluster the safety rule by which no script removes what clients need.
    async fn begin_with_rules(self: &Arc<Self>, state: &State, actor: &str) -> bool {
        let rule = Rule::MaxRemoval;
        let name = rule.to_string();
        if state.rules.contains_key(&name) {
            return true;
        }
        let reason = "every new cluster begins with it".to_owned();
        let set = SetRule { name, rule: Some(rule), reason };
        self.command(Command::SetRule(set), actor).await
    }

    /// Records where this node is, if the state says otherwise and every member reads that.
    async fn record_site(self: &Arc<Self>) {
        let (state, node) = (self.view.state(), self.identity.node_id);
        let known = state.sites.get(&node).map_or("", String::as_str);
        let may = state.nodes.contains_key(&node) && state.generation > Generation::FIRST;
        if may && known != self.site {
            let set = SetSite { node, site: self.site.clone() };
            self.command(Command::SetSite(set), &self.actor()).await;
        }
    }

    /// Records the nodes that the cluster begins with; the leader then takes them in as they appear.
    ///
    /// Only numbers that nobody ever had: one that was removed does not come back.
    async fn record_founders(self: &Arc<Self>) {
        if !self.view.state().nodes.contains_key(&self.identity.node_id) {
            return;
        }
        for founder in &self.identity.founders {
            if founder.id > self.view.state().last_node_id {
                let (name, raft) = (founder.name.clone(), founder.raft.clone());
                let record = NodeRecord { name, raft, api: founder.api.clone() };
                let put = Command::PutNode(PutNode { id: founder.id, record });
                self.command(put, &self.actor()).await;
            }
        }
    }

    /// Lets time pass in the state, if an override has ended.
    async fn end_what_has_expired(self: &Arc<Self>) {
        let state = self.view.state();
        if state.next_expiry().is_some_and(|at| at <= self.now_ms()) {
            self.command(Command::PassTime(PassTime {}), "leader").await;
        }
    }

    /// Drops the verdicts of nodes that the leader has not heard for long.
    ///
    /// The command says which report was the last one: if the node has spoken since, it is void.
    async fn drop_silent_probing_nodes(self: &Arc<Self>, metrics: &Metrics) {
        let state = self.view.state();
        for (node, probing_node) in &state.health.probing_nodes {
            if !probing_node.live || *node == metrics.id {
                continue;
            }
            if Self::silence(metrics, *node).is_some_and(|age| age < PROBING_NODE_SILENCE) {
                continue;
            }
            let (node, incarnation, seq) = (*node, probing_node.incarnation, probing_node.seq);
            let expire = ExpireProbingNode { node, incarnation, seq };
            // Not by way of another leader: this one may have been deposed, and has heard nobody since.
            let (command, origin) = (Command::ExpireProbingNode(expire), Origin::new("leader"));
            if let Err(error) = self.propose_as_leader(command, origin, OWN_COMMAND).await {
                return tracing::debug!(node, %error, "cannot expire the probe results of an unreachable node");
            }
        }
    }

    async fn note_silent_announcers(self: &Arc<Self>) {
        let state = self.view.state();
        for (node, of) in &state.anycast.announcers {
            // Anew for each: a command may have taken a while.
            let Some(metrics) = self.metrics() else { return };
            let silence = Self::silence(&metrics, *node);
            let is_heard = silence.is_some_and(|age| age < ANNOUNCER_SILENCE);
            let is_heard = is_heard || state.observers.contains_key(node);
            if of.condition == Condition::Gone || *node == metrics.id || is_heard {
                continue;
            }
            let (node, site, condition) = (*node, of.site.clone(), Condition::Gone);
            let report = Command::ReportAnnouncer(ReportAnnouncer { node, site, condition });
            if self.propose_as_leader(report, Origin::new("leader"), OWN_COMMAND).await.is_err() {
                return;
            }
        }
    }

    /// Proposes a command of the node's own; whether it was agreed, as far as that is known.
    pub(in crate::raft) async fn command(self: &Arc<Self>, command: Command, actor: &str) -> bool {
        let what = command.summary();
        match self.propose(command, Origin::new(actor), OWN_COMMAND).await {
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
