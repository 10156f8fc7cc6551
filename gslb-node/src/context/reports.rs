//! The reports of all nodes. Members request them from each other, and an observer sends its own to its upstream node.

use super::Context;
use super::peers::SILENT_AFTER;
use gslb_api::{Answers, MemberKind, NodeLine, NodeReport, NodeStatus, ObserverLine, SeatLine};
use gslb_consensus::raft::{RaftStatus, Role};
use gslb_state::{DesiredRole, NodeRecord, ObserverRecord, Revision, State, State as Agreed};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How often an observer says how it is, though nothing changed.
pub(crate) const EVERY: Duration = Duration::from_secs(2);

/// How long an observer may be silent, ms: one report may come late.
fn silent_after_ms(report: &NodeReport) -> u64 {
    2 * report.every_ms.unwrap_or(5_000) + 1_000
}

impl Context {
    /// What the observers said that are fed by this node, directly or through others.
    pub(crate) fn observer_reports(&self) -> Vec<ObserverLine> {
        let line = |observer: gslb_consensus::follow::ObserverReport| {
            let report: NodeReport = serde_json::from_slice(&observer.said).ok()?;
            (report.id == observer.id)
                .then_some(ObserverLine { heard_ms_ago: observer.age_ms, report })
        };
        self.cluster.observer_reports().into_iter().filter_map(line).collect()
    }

    /// Every observer, as far as it was heard by any member that answers.
    pub(crate) async fn observers(&self, state: &State) -> Vec<NodeStatus> {
        if state.observers.is_empty() || self.cluster.is_observer() {
            return Vec::new();
        }
        let theirs: Vec<ObserverLine> = self.listed_by_others("/v1/observers").await;
        let mut heard: BTreeMap<u64, ObserverLine> = BTreeMap::new();
        for line in theirs.into_iter().chain(self.observer_reports()) {
            let newer = heard.get(&line.report.id);
            if newer.is_none_or(|known| line.heard_ms_ago < known.heard_ms_ago) {
                heard.insert(line.report.id, line);
            }
        }
        let status = |(id, record): (&u64, &gslb_state::ObserverRecord)| {
            let node = observer_line(*id, record);
            let Some(ObserverLine { heard_ms_ago: ago, report }) = heard.remove(id) else {
                return NodeStatus { node, heard: false, heard_ms_ago: None, report: None };
            };
            let ends_s = Some(report.certificate.ends_s).filter(|ends_s| *ends_s != 0);
            NodeStatus {
                node: NodeLine { certificate_ends_s: ends_s, ..node },
                heard: ago < silent_after_ms(&report),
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
    /// Builds the report of this node. Every feature contributes to it, so it is assembled in a layer above them.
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

    /// What this node says of itself, as an observer sends it.
    pub(crate) fn own_report(&self) -> Vec<u8> {
        serde_json::to_vec(&self.report()).unwrap_or_default()
    }

    /// Returns the last report of each member that is not silent, this node included. `None` stands for a member that has
    /// not had time to answer yet.
    pub(crate) fn reachable_members(&self) -> Vec<Option<NodeReport>> {
        let reachable =
            self.context.others().into_iter().filter(|id| !self.context.heartbeats.is_silent(*id));
        let reports = reachable.map(|id| self.context.heartbeats.last(id).map(|last| last.report));
        reports.chain([Some(self.report())]).collect()
    }

    /// When the certificate of a node ends, as it last told, s since 1970.
    pub(crate) fn certificate_end(&self, id: u64) -> Option<i64> {
        let ends_s = if id == self.context.node_id() {
            self.report().certificate.ends_s
        } else {
            self.context.heartbeats.last(id)?.report.certificate.ends_s
        };
        (ends_s != 0).then_some(ends_s)
    }
}

/// The members, this node too if it is an observer, and the other observers, as they were last heard.
pub(crate) async fn known_nodes(
    reports: &Reports,
    state: &Agreed,
    raft: &RaftStatus,
) -> (Vec<NodeStatus>, Vec<NodeStatus>) {
    let lines = lines(state, raft);
    let mut nodes: Vec<NodeStatus> = lines.into_iter().map(|line| node(reports, line)).collect();
    let observed = reports.context.observers(state).await;
    let is_observer = reports.context.cluster.is_observer();
    if is_observer {
        mark_reported_leader(&mut nodes);
        nodes.push(node(reports, own_line(reports)));
    }
    (nodes, observed)
}

/// Marks the leader of the latest term that the members report. An observer is not in Raft, and has no other source.
fn mark_reported_leader(members: &mut [NodeStatus]) {
    let latest = heard_reports(members).map(|report| (report.term, report.leader)).max();
    let leader = latest.and_then(|(_, leader)| leader);
    for member in members {
        member.node.leads = leader == Some(member.node.id);
    }
}

fn node(reports: &Reports, line: NodeLine) -> NodeStatus {
    if line.id == reports.context.node_id() {
        let report = Some(reports.report());
        return NodeStatus { node: line, heard: true, heard_ms_ago: Some(0), report };
    }
    let last = reports.context.heartbeats.last(line.id);
    let ago = last.as_ref().map(|last_heard| last_heard.at.elapsed());
    NodeStatus {
        node: line,
        heard: ago.is_some_and(|ago| ago < SILENT_AFTER),
        heard_ms_ago: ago.and_then(|ago| u64::try_from(ago.as_millis()).ok()),
        report: last.map(|last_heard| last_heard.report),
    }
}

/// The line of this node, which is an observer.
pub(crate) fn own_line(reports: &Reports) -> NodeLine {
    let (id, name) = (reports.context.node_id(), reports.context.identity.name.clone());
    let (member, certificate_ends_s) = (MemberKind::Observer, reports.certificate_end(id));
    NodeLine { id, name, member, certificate_ends_s, ..NodeLine::default() }
}

/// How long a node that is just serving a change is waited for, ms.
const CATCH_UP_MS: u64 = 500;

/// Has every node tell how it is; gives the agreed state that they were asked about.
pub(crate) async fn hear_all(context: &Context) -> Revision {
    // A change that is on its way is no difference between the nodes: they get a moment to serve it.
    let at = context.cluster.state().revision();
    let mut own = context.served.clone();
    let own = timeout(Duration::from_millis(CATCH_UP_MS), own.wait_for(|served| *served >= at));
    let path = format!("/v1/node?at_least={at}&wait_ms={CATCH_UP_MS}");
    tokio::join!(async { drop(own.await) }, context.ask_all(&path));
    at
}

pub(crate) fn lines(state: &Agreed, raft: &RaftStatus) -> Vec<NodeLine> {
    let is_observer = raft.role == Role::Observer;
    let member = |id: u64| match raft.members.iter().find(|m| m.id == id) {
        Some(member) if member.voter => MemberKind::Voter,
        Some(_) => MemberKind::Learner,
        // Who is in Raft, an observer is not told.
        None if is_observer => MemberKind::Member,
        None => MemberKind::Added,
    };
    let line = |(id, record): (&u64, &NodeRecord)| NodeLine {
        id: *id,
        name: record.name.clone(),
        raft: record.raft.clone(),
        api: record.api.clone(),
        member: member(*id),
        leads: raft.leader == Some(*id),
        seat: role_line(state, *id),
        certificate_ends_s: None,
    };
    state.nodes.iter().map(line).collect()
}

/// An observer as the members know it.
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

fn role_line(state: &Agreed, id: u64) -> SeatLine {
    let DesiredRole { learner, drained, replaced_by } = state.desired_roles.role(id);
    SeatLine { standby: learner, drained, replaced_by }
}

pub(crate) fn heard_reports(nodes: &[NodeStatus]) -> impl Iterator<Item = &NodeReport> {
    nodes.iter().filter(|node| node.heard).filter_map(|node| node.report.as_ref())
}

/// What each region answered, by the nodes that are heard.
pub(crate) fn answers(nodes: &[NodeStatus], of: impl Fn(&Answers) -> f64) -> BTreeMap<&str, f64> {
    let mut sums = BTreeMap::new();
    for (region, answers) in heard_reports(nodes).flat_map(|report| &report.answers) {
        *sums.entry(region.as_str()).or_default() += of(answers);
    }
    sums
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_observer_takes_the_leader_from_the_latest_term() {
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
