//! The reports of all nodes. Members request them from each other, and an observer sends its own to its upstream node.

use super::Context;
use super::peers::SILENT_AFTER;
use gslb_api::{Answers, MemberKind, NodeLine, NodeReport, NodeStatus, ObserverLine, SeatLine};
use gslb_consensus::follow::RefusedObserver;
use gslb_consensus::raft::{RaftStatus, Role};
use gslb_state::feed::Versions;
use gslb_state::{DesiredRole, NodeRecord, ObserverRecord, Revision, State};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Interval at which an observer sends its report, even if nothing has changed.
pub(crate) const OBSERVER_REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// Report age at which an observer counts as silent, in ms. It allows for one late report.
const OBSERVER_SILENT_AFTER_MS: u64 = 2 * OBSERVER_REPORT_INTERVAL.as_millis() as u64 + 1_000;

impl Context {
    /// Returns the last reports of the observers that replicate from this node, directly or through other observers.
    pub(crate) fn observer_reports(&self) -> Vec<ObserverLine> {
        let line = |observer: gslb_consensus::follow::ObserverReport| {
            let report = match serde_json::from_slice(&observer.payload) {
                Ok(RefusedObserver { reads_generation }) => {
                    let version = reads_generation.formats().release.to_owned();
                    NodeReport {
                        id: observer.id,
                        version,
                        reads_generation,
                        ..NodeReport::default()
                    }
                }
                Err(_) => serde_json::from_slice(&observer.payload).ok()?,
            };
            (report.id == observer.id)
                .then_some(ObserverLine { heard_ms_ago: observer.age_ms, report })
        };
        self.cluster.observer_reports().into_iter().filter_map(line).collect()
    }

    /// Returns the status of every observer, from the newest report that any reachable member has received.
    pub(crate) async fn observers(&self, state: &State) -> Vec<NodeStatus> {
        if state.observers.is_empty() || self.cluster.is_observer() {
            return Vec::new();
        }
        let from_peers: Vec<ObserverLine> = self.collect_from_peers("/v1/observers").await;
        let mut newest: BTreeMap<u64, ObserverLine> = BTreeMap::new();
        for line in from_peers.into_iter().chain(self.observer_reports()) {
            let existing = newest.get(&line.report.id);
            if existing.is_none_or(|known| line.heard_ms_ago < known.heard_ms_ago) {
                newest.insert(line.report.id, line);
            }
        }
        let status = |(id, record): (&u64, &gslb_state::ObserverRecord)| {
            let node = observer_line(*id, record);
            let Some(ObserverLine { heard_ms_ago: ago, report }) = newest.remove(id) else {
                return NodeStatus { node, heard: false, heard_ms_ago: None, report: None };
            };
            if report.reads_generation.formats().feed < Versions::for_state(state).min {
                let node = NodeLine { too_old: true, ..node }.with_version(Some(&report));
                return NodeStatus { node, heard: false, heard_ms_ago: Some(ago), report: None };
            }
            let ends_s = Some(report.certificate.ends_s).filter(|ends_s| *ends_s != 0);
            NodeStatus {
                node: NodeLine { certificate_ends_s: ends_s, ..node }.with_version(Some(&report)),
                heard: ago < OBSERVER_SILENT_AFTER_MS,
                heard_ms_ago: Some(ago),
                report: Some(report),
            }
        };
        state.observers.iter().map(status).collect()
    }
}

/// The reports of all nodes, including this one.
pub(crate) struct Reports {
    pub(crate) context: Arc<Context>,
    /// Builds the report of this node. It is a callback because every feature contributes to the report, and this
    /// module cannot depend on the features.
    own: Box<dyn Fn() -> NodeReport + Send + Sync>,
}

impl Reports {
    pub(crate) fn new(
        context: Arc<Context>,
        own: impl Fn() -> NodeReport + Send + Sync + 'static,
    ) -> Self {
        Self { context, own: Box::new(own) }
    }

    /// Returns the current report of this node.
    pub(crate) fn report(&self) -> NodeReport {
        (self.own)()
    }

    /// Returns the report of this node as JSON, the form in which an observer sends it upstream.
    pub(crate) fn encoded_report(&self) -> Vec<u8> {
        serde_json::to_vec(&self.report()).unwrap_or_default()
    }

    /// Returns the last report of each serving member that is not silent, including this node. An entry is `None` if the member
    /// has not had time to respond yet.
    pub(crate) fn reachable_members(&self) -> Vec<Option<NodeReport>> {
        let reachable = self
            .context
            .other_serving_members()
            .into_iter()
            .filter(|id| !self.context.heartbeats.is_silent(*id));
        let reports = reachable.map(|id| self.context.heartbeats.last(id).map(|last| last.report));
        reports.chain([Some(self.report())]).collect()
    }

    /// Returns the expiry time of a node's certificate according to its last report, in seconds since the Unix epoch.
    pub(crate) fn certificate_expiry(&self, id: u64) -> Option<i64> {
        let ends_s = if id == self.context.node_id() {
            self.report().certificate.ends_s
        } else {
            self.context.heartbeats.last(id)?.report.certificate.ends_s
        };
        (ends_s != 0).then_some(ends_s)
    }
}

/// Returns the last known status of all nodes in two lists: members and observers. If this node is an observer, its own
/// status is appended to the list of members.
pub(crate) async fn known_nodes(
    reports: &Reports,
    state: &State,
    raft: &RaftStatus,
) -> (Vec<NodeStatus>, Vec<NodeStatus>) {
    let lines = member_lines(state, raft);
    let mut nodes: Vec<NodeStatus> =
        lines.into_iter().map(|line| node_status(reports, line)).collect();
    let observers = reports.context.observers(state).await;
    let is_observer = reports.context.cluster.is_observer();
    if is_observer {
        mark_reported_leader(&mut nodes);
        nodes.push(node_status(reports, own_observer_line(reports)));
    }
    (nodes, observers)
}

/// Marks the leader in `members`, taking it from the member report with the highest Raft term. An observer does not
/// take part in Raft, so it has no other way to find the leader.
fn mark_reported_leader(members: &mut [NodeStatus]) {
    // Terms are comparable only within one history.
    let latest = reachable_reports(members)
        .max_by_key(|report| (report.revision.history, report.term, report.leader));
    let leader = latest.and_then(|report| report.leader);
    for member in members {
        member.node.leads = leader == Some(member.node.id);
    }
}

fn node_status(reports: &Reports, line: NodeLine) -> NodeStatus {
    if line.id == reports.context.node_id() {
        let report = Some(reports.report());
        let node = line.with_version(report.as_ref());
        return NodeStatus { node, heard: true, heard_ms_ago: Some(0), report };
    }
    let last = reports.context.heartbeats.last(line.id);
    let ago = last.as_ref().map(|last_report| last_report.at.elapsed());
    NodeStatus {
        node: line.with_version(last.as_ref().map(|last_report| &last_report.report)),
        heard: ago.is_some_and(|ago| ago < SILENT_AFTER),
        heard_ms_ago: ago.and_then(|ago| u64::try_from(ago.as_millis()).ok()),
        report: last.map(|last_report| last_report.report),
    }
}

/// Returns the entry for this node in a node list. This node must be an observer.
pub(crate) fn own_observer_line(reports: &Reports) -> NodeLine {
    let (id, name) = (reports.context.node_id(), reports.context.identity.name.clone());
    let (member, certificate_ends_s) = (MemberKind::Observer, reports.certificate_expiry(id));
    NodeLine { id, name, member, certificate_ends_s, ..NodeLine::default() }
}

/// How long a status request waits for a node to serve the latest revision, in ms.
const CATCH_UP_MS: u64 = 500;

/// Requests a fresh report from every member, and gives each member a moment to serve the latest revision. Returns that
/// revision.
pub(crate) async fn refresh_reports(context: &Context) -> Revision {
    // Give the nodes a moment to serve the latest revision, so that a change in flight does not show up as lag.
    let revision = context.cluster.state().revision();
    let mut own = context.served.clone();
    let own =
        timeout(Duration::from_millis(CATCH_UP_MS), own.wait_for(|served| *served >= revision));
    let path = format!("/v1/node?at_least={revision}&wait_ms={CATCH_UP_MS}");
    tokio::join!(async { drop(own.await) }, context.poll_all(&path));
    revision
}

pub(crate) fn member_lines(state: &State, raft: &RaftStatus) -> Vec<NodeLine> {
    let is_observer = raft.role == Role::Observer;
    let member = |id: u64| match raft.members.iter().find(|m| m.id == id) {
        _ if state.is_lost(id) => MemberKind::Lost,
        Some(member) if member.voter => MemberKind::Voter,
        Some(_) => MemberKind::Learner,
        // An observer does not receive the Raft membership, so it cannot distinguish voters from learners.
        None if is_observer => MemberKind::Member,
        None => MemberKind::Added,
    };
    let line = |(id, record): (&u64, &NodeRecord)| NodeLine {
        id: *id,
        name: record.name.clone(),
        raft: record.raft.clone(),
        api: record.api.clone(),
        member: member(*id),
        witness: state.is_witness(*id),
        leads: raft.leader == Some(*id),
        seat: role_line(state, *id),
        ..NodeLine::default()
    };
    state.nodes.iter().map(line).collect()
}

/// Builds the entry for an observer in a node list from its record in the replicated state.
pub(crate) fn observer_line(id: u64, record: &ObserverRecord) -> NodeLine {
    NodeLine {
        id,
        name: record.name.clone(),
        raft: record.feed.clone(),
        api: record.api.clone(),
        member: MemberKind::Observer,
        ..NodeLine::default()
    }
}

fn role_line(state: &State, id: u64) -> SeatLine {
    let DesiredRole { learner, drained, replaced_by } = state.desired_roles.role(id);
    SeatLine { standby: learner, drained, replaced_by }
}

/// Returns the nodes that answer DNS queries.
pub(crate) fn serving_nodes(nodes: &[NodeStatus]) -> Vec<NodeStatus> {
    nodes.iter().filter(|status| status.node.serves()).cloned().collect()
}

pub(crate) fn reachable_reports(nodes: &[NodeStatus]) -> impl Iterator<Item = &NodeReport> {
    nodes.iter().filter(|node| node.heard).filter_map(|node| node.report.as_ref())
}

/// Sums one answer statistic for each region over all reachable nodes.
pub(crate) fn answers_by_region(
    nodes: &[NodeStatus],
    statistic: impl Fn(&Answers) -> f64,
) -> BTreeMap<&str, f64> {
    let mut sums = BTreeMap::new();
    for (region, answers) in reachable_reports(nodes).flat_map(|report| &report.answers) {
        *sums.entry(region.as_str()).or_default() += statistic(answers);
    }
    sums
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn observer_takes_leader_from_latest_term() {
        let mut members =
            [(1, 4, Some(1)), (2, 5, Some(2)), (3, 5, None)].map(|(id, term, leader)| NodeStatus {
                node: NodeLine { id, ..NodeLine::default() },
                heard: true,
                heard_ms_ago: Some(0),
                report: Some(NodeReport { term, leader, ..NodeReport::default() }),
            });
        mark_reported_leader(&mut members);
        assert_eq!(members.map(|member| member.node.leads), [false, true, false]);
    }
}
