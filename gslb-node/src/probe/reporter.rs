//! Keeps this node's committed health votes in line with its own verdicts.

use futures::future::BoxFuture;
use gslb_model::EndpointId;
use gslb_state::addresses::AddressReport;
use gslb_state::command::{ExpireProbingNode, ReportProbes};
use gslb_state::{Command, Feature, ProbingNode, Report, Revision, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::board::{Board, OwnVerdict};
use super::failure::Evidence;
use super::other_sites::OtherSites;
use super::references::ReferenceCheck;
use super::unreported::Unreported;

/// The batching window. The first change is reported immediately, and changes within this time after it go into one
/// report.
pub(super) const BATCH: Duration = Duration::from_millis(20);
/// Initial delay before a report that was not accepted is retried.
const RETRY_FIRST: Duration = Duration::from_millis(50);
/// Maximum delay before a report that was not accepted is retried.
const RETRY_MAX: Duration = Duration::from_secs(1);
/// Maximum time to wait for an accepted report to appear in the local state, before it is sent again.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of verdicts on addresses in one report. The others follow in the next report.
const ADDRESS_BATCH: usize = 4_096;

/// Interval for checking the references, or the members at other sites, while none of them is reachable.
const REFERENCE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A callback that proposes a probing node's command under the given sequence number. Returns the revision at which the
/// command was accepted, or an error message.
pub type Sink =
    Arc<dyn Fn(u64, Command) -> BoxFuture<'static, Result<Revision, String>> + Send + Sync>;

/// A callback that returns whether the node with the given ID responds to this node.
pub type PeerCheck = Arc<dyn Fn(u64) -> BoxFuture<'static, bool> + Send + Sync>;

/// Compares this node's verdicts with its committed votes, and reports the difference.
///
/// The reporter is level-triggered, not edge-triggered. If a report is lost, the leader changes, or the votes expire
/// because this node seemed silent, the difference is detected and sent again.
///
/// Before it reports an endpoint as down, the reporter checks the reference hosts, which the node should always reach.
/// If none is reachable any more, the node's own network is at fault. The node then abstains, which withdraws its
/// votes, and restarts its probes once a reference host is reachable.
///
/// Reports also mark the confirmed failures, which are failures with strong evidence such as a refused connection. The
/// mass-failure brake uses these marks to decide whether to freeze a pool.
pub struct Reporter {
    node: u64,
    incarnation: u64,
    seq: u64,
    board: Arc<Board>,
    unreported: Unreported,
    /// The endpoints whose verdicts were uncommitted at the last comparison.
    open: BTreeSet<EndpointId>,
    states: watch::Receiver<Arc<State>>,
    sink: Sink,
    references: ReferenceCheck,
    peer_check: PeerCheck,
    other_sites: OtherSites,
}

impl Reporter {
    /// Creates the reporter of `node`. `incarnation` must increase with every start of the node.
    pub fn new(
        node: u64,
        incarnation: u64,
        board: Arc<Board>,
        states: watch::Receiver<Arc<State>>,
        sink: Sink,
        references: ReferenceCheck,
        peer_check: PeerCheck,
    ) -> Self {
        let (unreported, open) = (Unreported::new(node, &board), BTreeSet::new());
        Self {
            node,
            incarnation,
            seq: 0,
            board,
            unreported,
            open,
            states,
            sink,
            references,
            other_sites: OtherSites::new(node, Arc::clone(&peer_check)),
            peer_check,
        }
    }

    /// Runs until the sender of the committed state is dropped.
    pub async fn run(mut self) {
        let mut verdicts_changed = self.board.watch();
        let mut pause = RETRY_FIRST;
        loop {
            verdicts_changed.borrow_and_update();
            let state = Arc::clone(&self.states.borrow_and_update());
            self.raise_incarnation(&state);
            let (own, addresses) = self.current_verdicts(&state);
            let changes = difference(&state, self.node, self.incarnation, &own);
            let changes = changes.or_else(|| (!addresses.is_empty()).then(Vec::new));
            let unconfirmed = unconfirmed_failures(&state, self.node, &own, changes.as_deref());
            let reports_down = changes.iter().flatten().any(|(_, up, _)| !up)
                || addresses.iter().any(|address| !address.up);
            // If there are new verdicts to send, check the reference hosts only if one verdict is down and this node
            // may abstain.
            //
            // Reaching a reference host also confirms timeouts as real failures. That confirmation is left for a later
            // report, because it only matters once the mass-failure brake has frozen a pool.
            let checks_references = match &changes {
                Some(_) => reports_down && self.may_abstain(),
                None => unconfirmed.iter().any(is_timeout),
            };
            let reached = if checks_references { (self.references)().await } else { None };
            if reports_down && reached == Some(false) && self.is_isolated().await {
                self.abstain().await;
                continue;
            }
            let uses_sites = checks_references
                && reached.is_none()
                && self.other_sites.replace_references(&state);
            // Only a node without references and other sites can never confirm a timeout.
            if reached.is_some() || uses_sites || !checks_references {
                self.open.extend(unconfirmed.iter().map(|(id, _)| (*id).clone()));
            }
            let confirmed = if uses_sites && changes.is_none() && unconfirmed.iter().all(is_timeout)
            {
                // A dead site responds only with a timeout, for which no new verdict may wait.
                tokio::select! {
                    confirmed = self.confirmed_by_sites(&state, unconfirmed) => confirmed,
                    _ = verdicts_changed.changed() => continue,
                }
            } else {
                confirmed_by_evidence(unconfirmed, reached == Some(true))
            };
            if changes.is_none() && confirmed.is_empty() {
                let polls = uses_sites || reached == Some(false);
                tokio::select! {
                    _ = verdicts_changed.changed() => {}
                    changed = self.states.changed() => if changed.is_err() { return },
                    () = sleep_until(Instant::now() + REFERENCE_POLL_INTERVAL), if polls => {}
                }
                continue;
            }
            let sent = Instant::now();
            self.seq += 1;
            let report =
                self.report(&state, &own, changes.unwrap_or_default(), &confirmed, addresses);
            match (self.sink)(self.seq, report).await {
                Ok(revision) => {
                    pause = RETRY_FIRST;
                    if !self.wait_for_revision(revision, sent + APPLY_TIMEOUT).await {
                        return;
                    }
                    sleep_until(sent + BATCH).await;
                }
                Err(error) => pause = self.wait_for_retry(&error, pause).await,
            }
        }
    }

    /// Waits for `pause` after a rejected report, and returns the next pause.
    async fn wait_for_retry(&mut self, error: &str, pause: Duration) -> Duration {
        if pause == RETRY_FIRST {
            tracing::warn!(seq = self.seq, "health report rejected: {error}; retrying");
        } else if pause == RETRY_MAX {
            // An election causes only a few rejections.
            self.other_sites.note_lost_contact();
        }
        sleep_until(Instant::now() + pause).await;
        (pause * 2).min(RETRY_MAX)
    }

    /// Returns the `timeouts` that contact with another site confirms.
    async fn confirmed_by_sites<'o>(
        &mut self,
        state: &State,
        mut timeouts: Vec<OwnFailure<'o>>,
    ) -> Vec<OwnFailure<'o>> {
        if !self.other_sites.reach(state).await {
            return Vec::new();
        }
        timeouts.retain(|(id, _)| self.other_sites.has_outlasted_loss(state, id));
        timeouts
    }

    /// Returns this node's verdicts that may differ from its committed votes, on endpoints and on addresses. The former
    /// include the down verdicts in frozen pools, which may need a confirmation.
    fn current_verdicts(
        &mut self,
        state: &Arc<State>,
    ) -> (BTreeMap<EndpointId, OwnVerdict>, Vec<AddressReport>) {
        // A verdict on an endpoint's previous address must not replace the first verdict on its new address.
        if self.board.is_outdated(state) {
            return Default::default();
        }
        let is_committed = is_committed(state, self.node, self.incarnation);
        let frozen = state.brakes.pools.keys().filter(|id| state.brakes.since(id).is_some());
        let frozen =
            frozen.filter_map(|id| state.config.pools.get(id)).flat_map(|pool| &pool.endpoints);
        self.open.extend(frozen.map(|it| it.id.clone()));
        let all = self.unreported.read(state, std::mem::take(&mut self.open));
        let (whole, mut changed): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|(it, _)| it.address.is_none());
        let own =
            BTreeMap::from_iter(whole.into_iter().map(|(it, verdict)| (it.endpoint, verdict)));
        self.open
            .extend(own.iter().filter(|(id, it)| !is_committed(id, it)).map(|(id, _)| id.clone()));
        changed.retain(|(subject, verdict)| {
            state
                .vote_on(subject, self.node)
                .filter(|vote| !vote.is_old)
                .map(|vote| (vote.up, vote.degraded))
                != Some((verdict.up, verdict.degraded))
        });
        self.open.extend(changed.iter().map(|(it, _)| it.endpoint.clone()));
        if changed.is_empty() || !state.nodes.contains_key(&self.node) {
            return (own, Vec::new());
        }
        // Failures go first, so that they do not wait for a later batch.
        changed.sort_by_key(|(_, verdict)| verdict.up);
        let probed = state.probed_addresses();
        let reports = changed.into_iter().filter_map(|(subject, verdict)| {
            let OwnVerdict { up, reason, degraded, .. } = verdict;
            let (address, endpoint) = (subject.address?, subject.endpoint);
            let is_probed = probed.get(&endpoint)?.contains(&address);
            is_probed.then_some(AddressReport { endpoint, address, up, reason, degraded })
        });
        (own, reports.take(ADDRESS_BATCH).collect())
    }

    /// Builds the next report from the changed verdicts and the confirmed failures.
    fn report(
        &self,
        state: &State,
        own: &BTreeMap<EndpointId, OwnVerdict>,
        mut changes: Vec<Verdict>,
        confirmed: &[OwnFailure<'_>],
        addresses: Vec<AddressReport>,
    ) -> Command {
        let known: BTreeSet<EndpointId> = changes.iter().map(|(id, _, _)| id.clone()).collect();
        let again = confirmed.iter().filter(|(id, _)| !known.contains(*id));
        changes
            .extend(again.map(|(id, verdict)| ((*id).clone(), verdict.up, verdict.reason.clone())));
        let (node, incarnation, seq) = (self.node, self.incarnation, self.seq);
        let report = Report { node, incarnation, seq, changes };
        let confirmed: BTreeSet<_> = confirmed.iter().map(|(id, _)| (*id).clone()).collect();
        let cause = |id: &EndpointId| Some((id.clone(), own.get(id)?.degraded?));
        let degraded: BTreeMap<_, _> = known.union(&confirmed).filter_map(cause).collect();
        let mut replied = known;
        replied.retain(|id| own.get(id).is_some_and(|verdict| has_reply(state, verdict)));
        let report = ReportProbes::new(state, report, confirmed, addresses);
        Command::ReportProbes(ReportProbes { degraded, replied, ..report })
    }

    /// Withdraws this node's votes while its own network appears to be broken, normally until a reference host is
    /// reachable again. Then discards the verdicts formed in the meantime.
    async fn abstain(&mut self) {
        tracing::warn!("no reference is reachable: the probe results of this node are ignored");
        loop {
            let known = self.states.borrow().health.probing_nodes.get(&self.node).cloned();
            if let Some(ProbingNode { incarnation, seq, live: true, .. }) = known {
                self.seq += 1;
                let expire = ExpireProbingNode { node: self.node, incarnation, seq };
                // Ignore errors: if this node cannot reach the leader either, the leader expires its votes anyway.
                let _ = (self.sink)(self.seq, Command::ExpireProbingNode(expire)).await;
            }
            sleep_until(Instant::now() + REFERENCE_POLL_INTERVAL).await;
            let is_cut_off = self.may_abstain()
                && (self.references)().await == Some(false)
                && self.is_isolated().await;
            if !is_cut_off {
                break;
            }
        }
        self.board.renew().await;
        tracing::info!(
            "references are reachable again: the probe results of this node count again"
        );
    }

    /// Returns whether this node would be allowed to abstain if no reference were reachable.
    fn may_abstain(&self) -> bool {
        self.required_unreachable_nodes().is_some()
    }

    /// Returns whether this node's own network is the likely reason why the reference hosts are unreachable.
    async fn is_isolated(&self) -> bool {
        // This node only counts as isolated if certain other nodes are unreachable too. Recompute that list before
        // checking each node, because more nodes may have withdrawn their votes in the meantime.
        let mut checked = BTreeSet::new();
        while let Some(silent) = self.required_unreachable_nodes() {
            let Some(node) = silent.into_iter().find(|node| !checked.contains(node)) else {
                return true;
            };
            if (self.peer_check)(node).await {
                return false;
            }
            checked.insert(node);
        }
        false
    }

    /// Decides whether this node may abstain (withdraw its votes) when it reaches no reference host. Returns `None` if
    /// it must keep voting. Otherwise it may abstain if all returned nodes are unreachable.
    ///
    /// The list is empty if the other probing nodes, and their sites, are enough for the quorum of every monitor.
    ///
    /// If they are not enough, this node normally must keep voting. The reference hosts themselves have probably
    /// failed, and some node has to keep reporting failed endpoints.
    ///
    /// The exception is when this node's site has most of the nodes, and no node at another site is voting. The list
    /// then holds the nodes at the other sites. If they are all unreachable, and not just abstaining, this node's site
    /// is cut off.
    fn required_unreachable_nodes(&self) -> Option<Vec<u64>> {
        let state = self.states.borrow();
        let site = |node: &u64| state.sites.get(node).map_or("", String::as_str);
        let is_live = |node: &u64| {
            state.health.probing_nodes.get(node).is_some_and(|probing_node| probing_node.live)
        };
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

    /// Raises this node's incarnation number, which identifies a start of the node, above the number of any earlier
    /// start in the state.
    ///
    /// Incarnations come from the node's clock, which may have been ahead earlier or be behind now. Reports with an
    /// older incarnation would be rejected as coming from a previous start.
    fn raise_incarnation(&mut self, state: &State) {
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

    /// Waits until the local state reaches `revision` or the deadline passes. Returns `false` if the state's sender was
    /// dropped.
    async fn wait_for_revision(&mut self, revision: Revision, deadline: Instant) -> bool {
        let reached = self.states.wait_for(|state| state.revision() >= revision);
        !matches!(timeout_at(deadline, reached).await, Ok(Err(_)))
    }
}

/// A verdict as it is reported: the endpoint, whether it is up, and the reason.
type Verdict = (EndpointId, bool, String);

/// An endpoint that this node finds down, with its verdict.
type OwnFailure<'o> = (&'o EndpointId, &'o OwnVerdict);

fn is_timeout((_, verdict): &OwnFailure<'_>) -> bool {
    verdict.evidence == Evidence::Silence
}

/// Returns the failures whose evidence confirms them. A timeout does so only if the node `reaches_reference`.
fn confirmed_by_evidence(
    mut failures: Vec<OwnFailure<'_>>,
    reaches_reference: bool,
) -> Vec<OwnFailure<'_>> {
    failures.retain(|failure| reaches_reference || !is_timeout(failure));
    failures
}

/// Returns whether the vote for a verdict records a reply. Members of the previous release cannot store that.
fn has_reply(state: &State, verdict: &OwnVerdict) -> bool {
    !verdict.up && verdict.evidence.is_rejection() && state.has(Feature::RepliesFirst)
}

/// Returns the failures that this node could still report as confirmed. These are the endpoints that it finds down with
/// strong evidence, such as a timeout or a refused connection. Failures that are already committed as confirmed are
/// left out.
///
/// An endpoint is included only if it is in `changes`, or if the mass-failure brake may hold its failure.
fn unconfirmed_failures<'o>(
    state: &State,
    node: u64,
    own: &'o BTreeMap<EndpointId, OwnVerdict>,
    changes: Option<&[Verdict]>,
) -> Vec<OwnFailure<'o>> {
    let changes: BTreeSet<&EndpointId> =
        changes.into_iter().flatten().map(|change| &change.0).collect();
    let may_be_held = |id: &EndpointId| {
        let vote = state.health.votes.get(id).and_then(|votes| votes.get(&node));
        let pool = state.config.endpoint(id).map(|(pool, _)| &pool.id);
        vote.is_some_and(|vote| !vote.up && !vote.is_confirmed)
            && (state.unconfirmed_until_ms(id).is_some()
                || pool.is_some_and(|pool| state.brakes.since(pool).is_some()))
    };
    let down =
        own.iter().filter(|(_, verdict)| !verdict.up && verdict.evidence > Evidence::Doubtful);
    down.filter(|(id, _)| changes.contains(id) || may_be_held(id)).collect()
}

/// Returns a predicate for whether a verdict equals the committed vote of this start of the node.
fn is_committed(
    state: &State,
    node: u64,
    incarnation: u64,
) -> impl Fn(&EndpointId, &OwnVerdict) -> bool {
    let probing_node = state.health.probing_nodes.get(&node);
    let counts = probing_node.is_some_and(|it| it.live && it.incarnation >= incarnation);
    move |id, verdict| {
        let vote = state.health.votes.get(id).and_then(|votes| votes.get(&node));
        vote.filter(|vote| counts && !vote.is_old).is_some_and(|vote| {
            vote.up == verdict.up
                && vote.degraded == verdict.degraded
                && vote.has_reply == has_reply(state, verdict)
        })
    }
}

/// Returns the verdicts that differ from this node's committed votes, or `None` if no report is needed.
fn difference(
    state: &State,
    node: u64,
    incarnation: u64,
    own: &BTreeMap<EndpointId, OwnVerdict>,
) -> Option<Vec<Verdict>> {
    let probing_node =
        state.health.probing_nodes.get(&node).filter(|probing_node| probing_node.live);
    let is_committed = is_committed(state, node, incarnation);
    let mut changes: Vec<_> = own
        .iter()
        .filter(|(id, verdict)| !is_committed(id, verdict))
        .map(|(id, verdict)| (id.clone(), verdict.up, verdict.reason.clone()))
        .collect();
    changes.retain(|(id, ..)| {
        state.config.endpoint(id).is_some_and(|(pool, it)| pool.is_monitored(it))
    });
    // If any monitor limits its probing nodes with `vantages` or `sites`, send this node's first report even if it is
    // empty. Such a monitor only assigns probes to nodes that have reported.
    let limits_probers = || state.config.monitors.values().any(|monitor| monitor.limits_probers());
    let needs_report =
        !changes.is_empty() || (probing_node.is_none_or(|it| it.is_silent) && limits_probers());
    // A node that was removed, or has not been added yet, has no vote.
    (needs_report && state.nodes.contains_key(&node)).then_some(changes)
}
