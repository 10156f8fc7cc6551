//! Sends the requests of operators and admins to the nodes, and records their outcomes.

use super::change::{Change, Credential, admin};
use super::lab::SiteLab;
use super::ledger::{Acceptance, Outcome, Request, audited, branch_of};
use super::plan::Order;
use crate::client::while_it_runs;
use gslb_consensus::emergency::EmergencyError;
use gslb_consensus::raft::{Cluster, EmergencyRequest, Origin, ProposeError};
use gslb_state::Reply;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(super) const TAKEOVER_REASON: &str = "outage";

const PROPOSE_TIMEOUT: Duration = Duration::from_secs(4);

/// Sends a change. As in the API, `--emergency` takes effect only if the node cannot confirm a quorum.
pub(super) async fn send(lab: &SiteLab, order: Order) {
    let node = &lab.nodes[&order.node];
    let Some((start, cluster)) = node.running() else { return };
    let sending = async {
        let is_emergency = order.allows_emergency && !cluster.confirms_quorum().await;
        let request = record(lab, order, is_emergency, &cluster);
        let origin = match (order.author, order.change) {
            (Some(credential), _) => credential.origin(),
            (None, Change::RemoveNode(_)) => admin(&request.tag()),
            (None, _) => admin("ann"),
        };
        let (outcome, reply) = match is_emergency {
            true => submit_emergency(lab, &cluster, &request, origin).await,
            false => propose(&cluster, &request, origin).await,
        };
        lab.journal.log(format_args!("{}: {reply}", request.tag()));
        let mut ledger = lab.ledger();
        let request = &mut ledger.requests[request.number];
        request.outcome = outcome;
        request.branches.insert(branch_of(&cluster.state()));
    };
    while_it_runs(node, start, sending).await;
}

/// Adds a request to the ledger, and returns a copy.
fn record(lab: &SiteLab, order: Order, is_emergency: bool, cluster: &Cluster) -> Request {
    let Order { node, change, author, .. } = order;
    let mut ledger = lab.ledger();
    let request = Request {
        number: ledger.requests.len(),
        node,
        change,
        author,
        is_emergency,
        outcome: Outcome::Unknown,
        branches: BTreeSet::from([branch_of(&cluster.state())]),
        holders: BTreeSet::new(),
    };
    let kind = if is_emergency { "emergency" } else { "ordinary" };
    lab.journal
        .log(format_args!("{}: {kind} {change:?} on node {node} by {author:?}", request.tag()));
    ledger.requests.push(request.clone());
    request
}

async fn propose(cluster: &Cluster, request: &Request, origin: Origin) -> (Outcome, String) {
    let command = request.change.command(&request.tag());
    match cluster.propose_within(command, origin, PROPOSE_TIMEOUT).await {
        Ok(Reply::Done { revision, .. }) => (Outcome::Committed, format!("done at {revision}")),
        Ok(Reply::Refused { message, .. }) => (Outcome::Refused, format!("refused: {message}")),
        Err(ProposeError::Unknown { reason }) => (Outcome::Unknown, format!("unknown: {reason}")),
        Err(error) => (Outcome::Refused, format!("failed: {error}")),
    }
}

async fn submit_emergency(
    lab: &SiteLab,
    cluster: &Cluster,
    request: &Request,
    origin: Origin,
) -> (Outcome, String) {
    let (at_ms, proposal) = (lab.journal.ms(), request.change.command(&request.tag()).into());
    let submission = EmergencyRequest { proposal, origin, own_verdicts: BTreeMap::new() };
    match cluster.submit_emergency(submission).await {
        Ok(receipt) => {
            let (id, before) = (receipt.plan.change.id, &receipt.plan.before);
            let committed = audited(before).map(|(number, _)| number).collect();
            let acceptance = Acceptance { id, revision: before.revision(), at_ms, committed };
            (Outcome::Emergency(acceptance), format!("accepted as {id} at {}", before.revision()))
        }
        Err(EmergencyError::Storage(reason)) => (Outcome::Unknown, format!("unknown: {reason}")),
        Err(error) => (Outcome::Refused, format!("refused: {error}")),
    }
}

pub(super) async fn take_over(lab: &SiteLab, id: u64, author: Option<Credential>) {
    let node = &lab.nodes[&id];
    let Some((start, cluster)) = node.running() else { return };
    let origin = author.map_or_else(|| admin("ann"), Credential::origin);
    let reply =
        while_it_runs(node, start, cluster.take_over(origin, TAKEOVER_REASON.to_owned())).await;
    lab.journal.log(format_args!("takeover on node {id}: {reply:?}"));
}

/// Chooses a side through the nodes that report a conflict, and tries the members in the order of the admin's
/// preference. Returns whether a choice has succeeded.
pub(super) async fn choose(lab: &SiteLab) -> bool {
    let has_conflict = |(id, cluster): &(u64, Cluster)| {
        !lab.is_observer(*id) && !cluster.takeover_status().conflicts.is_empty()
    };
    let mut reporting: Vec<u64> = lab.clusters().filter(has_conflict).map(|(id, _)| id).collect();
    let first = lab.plan.seed as usize % reporting.len().max(1);
    reporting.rotate_left(first);
    // A node that the other side has removed cannot forward a choice, so the admin tries the next node.
    for via in reporting {
        for chosen in &lab.plan.preference {
            if choose_through(lab, via, *chosen).await {
                lab.count("choice");
                return true;
            }
        }
    }
    false
}

async fn choose_through(lab: &SiteLab, via: u64, chosen: u64) -> bool {
    let node = &lab.nodes[&via];
    let Some((start, cluster)) = node.running() else { return false };
    let choice = cluster.choose_side(format!("n{chosen}"), admin("ann"), "return".to_owned());
    let reply = while_it_runs(node, start, choice).await;
    let summary = reply.map(|reply| reply.map(|plan| (plan.revision, plan.stays, plan.gives_way)));
    lab.journal.log(format_args!("choice of node {chosen} on node {via}: {summary:?}"));
    matches!(summary, Some(Ok(_)))
}
