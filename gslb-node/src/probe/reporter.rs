//! Brings the agreed votes of this probing node in line with its own verdicts.

use futures::future::BoxFuture;
use gslb_model::EndpointId;
use gslb_state::command::{ExpireProbingNode, ReportFailures};
use gslb_state::{Command, Generation, ProbingNode, Report, Revision, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::board::{Board, Held};
use super::failure::Evidence;
use super::references::References;

/// The first edge goes out at once; those within this time after it go together.
pub(super) const BATCH: Duration = Duration::from_millis(20);
/// Pause after a report that was not accepted, at first.
const RETRY_FIRST: Duration = Duration::from_millis(50);
/// Pause after reports that were not accepted, at most.
const RETRY_LAST: Duration = Duration::from_secs(1);
/// How long the own state may need to show a report that was accepted, before it is sent again.
const SETTLE: Duration = Duration::from_secs(5);

/// Pause between looks at the references while none of them is reached.
const LOOK: Duration = Duration::from_secs(1);

/// Proposes what a probing node has to say, under a number of its own; gives the revision at which it was accepted, or why not.
pub type Sink =
    Arc<dyn Fn(u64, Command) -> BoxFuture<'static, Result<Revision, String>> + Send + Sync>;

/// Whether another node answers this one.
pub type Hears = Arc<dyn Fn(u64) -> BoxFuture<'static, bool> + Send + Sync>;

/// Compares own verdicts with agreed votes and reports the difference.
///
/// It is driven by levels, not by edges: whatever was lost - a report, a leader, the votes themselves
/// when this probing node was taken for silent - is found as a difference and sent again.
///
/// Before it calls anything down it looks whether its references can be reached. If none can any more, the fault
/// is its own: it abstains, which takes its votes back, and begins anew once one is reached. With what it calls down it
/// says which failures are confirmed, for that decides whether the brake holds a pool.
pub struct Reporter {
    node: u64,
    incarnation: u64,
    seq: u64,
    board: Arc<Board>,
    states: watch::Receiver<Arc<State>>,
    sink: Sink,
    references: References,
    hears: Hears,
}

impl Reporter {
    /// A reporter of `node`; `incarnation` rises from start to start.
    pub fn new(
        node: u64,
        incarnation: u64,
        board: Arc<Board>,
        states: watch::Receiver<Arc<State>>,
        sink: Sink,
        references: References,
        hears: Hears,
    ) -> Self {
        Self { node, incarnation, seq: 0, board, states, sink, references, hears }
    }

    /// Reports until the agreed state's sender is gone.
    pub async fn run(mut self) {
        let mut verdicts_changed = self.board.watch();
        let mut pause = RETRY_FIRST;
        loop {
            verdicts_changed.borrow_and_update();
            let state = Arc::clone(&self.states.borrow_and_update());
            self.outdo_earlier_starts(&state);
            let own = self.board.all();
            let changes = difference(&state, self.node, self.incarnation, &own);
            let doubted = doubted(&state, self.node, &own, changes.as_deref());
            let calls_down = changes.iter().flatten().any(|(_, up, _)| !up);
            let is_silent = |(_, held): &(&EndpointId, &Held)| held.evidence == Evidence::Silence;
            // No new verdict waits for references that only matter once the brake holds a pool.
            let asks = match &changes {
                Some(_) => calls_down && self.may_abstain(),
                None => doubted.iter().any(is_silent),
            };
            let reached = if asks { (self.references)().await } else { None };
            if calls_down && reached == Some(false) && self.is_alone().await {
                self.abstain().await;
                continue;
            }
            let least = if reached == Some(true) { Evidence::Silence } else { Evidence::Refusal };
            let confirmed: Vec<_> =
                doubted.into_iter().filter(|(_, held)| held.evidence >= least).collect();
            if changes.is_none() && confirmed.is_empty() {
                tokio::select! {
                    _ = verdicts_changed.changed() => {}
                    changed = self.states.changed() => if changed.is_err() { return },
                    () = sleep_until(Instant::now() + LOOK), if reached == Some(false) => {}
                }
                continue;
            }
            let sent = Instant::now();
            self.seq += 1;
            let report = self.report(changes.unwrap_or_default(), &confirmed);
            match (self.sink)(self.seq, report).await {
                Ok(revision) => {
                    pause = RETRY_FIRST;
                    if !self.shows(revision, sent + SETTLE).await {
                        return;
                    }
                    sleep_until(sent + BATCH).await;
                }
                Err(error) => {
                    if pause == RETRY_FIRST {
                        tracing::warn!(seq = self.seq, "health report rejected: {error}; retrying");
                    }
                    sleep_until(Instant::now() + pause).await;
                    pause = (pause * 2).min(RETRY_LAST);
                }
            }
        }
    }

    /// The next report, with what is confirmed of the endpoints that it calls down.
    fn report(&self, mut changes: Vec<Verdict>, confirmed: &[(&EndpointId, &Held)]) -> Command {
        let known: BTreeSet<EndpointId> = changes.iter().map(|(id, _, _)| id.clone()).collect();
        let again = confirmed.iter().filter(|(id, _)| !known.contains(*id));
        changes.extend(again.map(|(id, held)| ((*id).clone(), held.up, held.reason.clone())));
        let (node, incarnation, seq) = (self.node, self.incarnation, self.seq);
        let report = Report { node, incarnation, seq, changes };
        if confirmed.is_empty() {
            return Command::ReportHealth(report);
        }
        let confirmed = confirmed.iter().map(|(id, _)| (*id).clone()).collect();
        Command::ReportFailures(ReportFailures { report, confirmed })
    }

    /// Takes back the votes of this probing node until a reference is reached; what it saw meanwhile is void.
    async fn abstain(&mut self) {
        tracing::warn!("no reference is reachable: the probe results of this node are ignored");
        loop {
            let known = self.states.borrow().health.probing_nodes.get(&self.node).cloned();
            if let Some(ProbingNode { incarnation, seq, live: true }) = known {
                self.seq += 1;
                let expire = ExpireProbingNode { node: self.node, incarnation, seq };
                // One that cannot be heard either is dropped by the leader.
                let _ = (self.sink)(self.seq, Command::ExpireProbingNode(expire)).await;
            }
            sleep_until(Instant::now() + LOOK).await;
            let is_cut_off = self.may_abstain()
                && (self.references)().await == Some(false)
                && self.is_alone().await;
            if !is_cut_off {
                break;
            }
        }
        self.board.renew().await;
        tracing::info!(
            "references are reachable again: the probe results of this node count again"
        );
    }

    /// Whether this node may abstain, if it reaches no reference.
    fn may_abstain(&self) -> bool {
        self.must_be_silent().is_some()
    }

    /// Whether it is this node's own network that is at fault if no reference is reached.
    async fn is_alone(&self) -> bool {
        // Others may have begun to abstain meanwhile.
        let mut asked = BTreeSet::new();
        while let Some(silent) = self.must_be_silent() {
            let Some(node) = silent.into_iter().find(|node| !asked.contains(node)) else {
                return true;
            };
            if (self.hears)(node).await {
                return false;
            }
            asked.insert(node);
        }
        false
    }

    /// Which nodes must be silent for this one to abstain; none: it must not.
    ///
    /// Nobody, if there is evidence without it: as many others, of as many sites, as the monitors need. If there
    /// is not, it is more likely that the references are gone, and somebody has to say what dies. But if this
    /// site has most of the nodes, and all others are silent indeed and do not only abstain as well, then it is
    /// this site that is cut off.
    fn must_be_silent(&self) -> Option<Vec<u64>> {
        let state = self.states.borrow();
        let site = |node: &u64| state.sites.get(node).map_or("", String::as_str);
        let is_live = |node: &u64| state.health.probing_nodes.get(node).is_some_and(|of| of.live);
        let others = || state.nodes.keys().filter(|node| **node != self.node);
        let live: Vec<&u64> = others().filter(|node| is_live(node)).collect();
        let sites: BTreeSet<&str> = live.iter().map(|node| site(node)).collect();
        let quorums = || state.config.monitors.values().map(|monitor| &monitor.quorum);
        let needed = quorums().map(|quorum| usize::from(quorum.min_vantages)).max().unwrap_or(1);
        let needed_sites =
            quorums().map(|quorum| usize::from(quorum.min_regions)).max().unwrap_or(1);
        if live.len() >= needed.max(1) && sites.len() >= needed_sites {
            return Some(Vec::new());
        }
        let (here, elsewhere): (Vec<u64>, Vec<u64>) =
            others().copied().partition(|node| site(node) == site(&self.node));
        let has_most = (here.len() + 1) * 2 > state.nodes.len();
        (has_most && !elsewhere.is_empty() && !elsewhere.iter().any(is_live)).then_some(elsewhere)
    }

    /// Takes a higher number, if an earlier start of this node had one that is not below its own.
    ///
    /// The numbers come from the node's clock, which may have been ahead then, or be behind now: the
    /// reports would be refused as those of a start that is over.
    fn outdo_earlier_starts(&mut self, state: &State) {
        let known = state
            .health
            .probing_nodes
            .get(&self.node)
            .map_or(0, |probing_node| probing_node.incarnation);
        let is_own = known == self.incarnation && self.seq > 0;
        if known >= self.incarnation && !is_own {
            self.incarnation = known.saturating_add(1);
        }
    }

    /// Waits until the own state has reached `revision`; false if its sender is gone.
    async fn shows(&mut self, revision: Revision, deadline: Instant) -> bool {
        let reached = self.states.wait_for(|state| state.revision() >= revision);
        !matches!(timeout_at(deadline, reached).await, Ok(Err(_)))
    }
}

/// A verdict as it is reported: up or down, and why.
type Verdict = (EndpointId, bool, String);

/// The endpoints that are down here and of which the votes do not say that their failure is confirmed: those that are to
/// be reported anyway, and those of pools that the brake holds.
fn doubted<'o>(
    state: &State,
    node: u64,
    own: &'o BTreeMap<EndpointId, Held>,
    changes: Option<&[Verdict]>,
) -> Vec<(&'o EndpointId, &'o Held)> {
    if state.generation < Generation::FOURTEENTH {
        return Vec::new();
    }
    let changes: BTreeSet<&EndpointId> = changes.into_iter().flatten().map(|of| &of.0).collect();
    let is_held = |id: &EndpointId| {
        let vote = state.health.votes.get(id).and_then(|votes| votes.get(&node));
        let pool = state.config.endpoint(id).map(|(pool, _)| &pool.id);
        vote.is_some_and(|vote| !vote.up && !vote.is_confirmed)
            && pool.is_some_and(|pool| state.brakes.since(pool).is_some())
    };
    let down = own.iter().filter(|(_, held)| !held.up && held.evidence > Evidence::Doubtful);
    down.filter(|(id, _)| changes.contains(id) || is_held(id)).collect()
}

/// The verdicts that the agreed votes of this probing node do not show; `None` if nothing is to be said.
fn difference(
    state: &State,
    node: u64,
    incarnation: u64,
    own: &BTreeMap<EndpointId, Held>,
) -> Option<Vec<Verdict>> {
    let probing_node =
        state.health.probing_nodes.get(&node).filter(|probing_node| probing_node.live);
    let counts = probing_node.is_some_and(|probing_node| probing_node.incarnation >= incarnation);
    let agreed = |id: &EndpointId| {
        state.health.votes.get(id).and_then(|votes| votes.get(&node)).map(|vote| vote.up)
    };
    let mut changes: Vec<_> = own
        .iter()
        .filter(|(id, held)| !counts || agreed(id) != Some(held.up))
        .map(|(id, held)| (id.clone(), held.up, held.reason.clone()))
        .collect();
    if !changes.is_empty() {
        let monitored = state.config.endpoints().filter(|(pool, _)| pool.monitor.is_some());
        let probed: BTreeSet<&EndpointId> = monitored.map(|(_, e)| &e.id).collect();
        changes.retain(|(id, _, _)| probed.contains(id));
    }
    // Where some nodes probe only, one is asked to once it has said that it is there.
    let is_chosen = || state.config.monitors.values().any(|monitor| monitor.vantages.is_some());
    let says = !changes.is_empty() || (probing_node.is_none() && is_chosen());
    // A node that was removed, or is not yet added, has no vote.
    (says && state.nodes.contains_key(&node)).then_some(changes)
}
