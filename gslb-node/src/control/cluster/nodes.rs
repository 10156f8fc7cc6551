//! The nodes of the cluster.

use crate::control::changes::make::change;
use crate::control::{Api, ApiError, Body, Operator, Params, Result};
use axum::Json;
use axum::extract::Path;
use gslb_api::{
    Applied, ChangeRequest, MemberKind, NewNode, NodeAdded, NodeLine, NodesReply, ReadParams,
    RemoveNodeRequest, SeatLine,
};
use gslb_consensus::raft::{RaftStatus, Role};
use gslb_state::{DesiredRole, NodeRecord, ObserverRecord, State as Agreed};

/// `GET /v1/nodes`: the nodes, their addresses and roles.
pub(crate) async fn list(api: Api, Params(ask): Params<ReadParams>) -> Result<Json<NodesReply>> {
    let (state, read) = api.read(ask.consistency).await?;
    let mut nodes = lines(&state, &api.parts.cluster.status());
    if api.parts.cluster.is_observer() {
        // It knows of no other.
        nodes.extend(state.observers.contains_key(&api.node_id()).then(|| own_line(&api)));
    } else {
        nodes.extend(state.observers.iter().map(|(id, record)| observer_line(*id, record)));
    }
    for line in &mut nodes {
        line.certificate_ends_s = api.certificate_end(line.id);
    }
    Ok(Json(NodesReply { revision: state.revision(), read, nodes }))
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

/// The line of this node, which is an observer.
pub(crate) fn own_line(api: &Api) -> NodeLine {
    let (id, name) = (api.node_id(), api.parts.identity.name.clone());
    let (member, certificate_ends_s) = (MemberKind::Observer, api.certificate_end(id));
    NodeLine { id, name, member, certificate_ends_s, ..NodeLine::default() }
}

fn role_line(state: &Agreed, id: u64) -> SeatLine {
    let DesiredRole { learner, drained, replaced_by } = state.desired_roles.role(id);
    SeatLine { standby: learner, drained, replaced_by }
}

/// `POST /v1/nodes`: adds a node and gives it its number; it joins when it runs.
pub(crate) async fn add(
    api: Api,
    operator: Operator,
    Body(ask): Body<NewNode>,
) -> Result<Json<NodeAdded>> {
    let Json(Applied { id, revision, .. }) =
        change(&api, operator, &ChangeRequest::Node(ask)).await?;
    Ok(Json(NodeAdded { id: id.ok_or_else(unnumbered)?, revision }))
}

pub(super) fn unnumbered() -> ApiError {
    ApiError::internal("the cluster did not assign a number to the node")
}

/// `DELETE /v1/nodes/{node}`: removes a node for good, by number or name.
pub(crate) async fn remove(
    api: Api,
    operator: Operator,
    Path(node): Path<String>,
) -> Result<Json<Applied>> {
    let state = api.parts.cluster.state();
    let told = state.node_named(&node).map(|id| {
        let observer = || state.observers.get(&id).map_or(node.as_str(), |record| &record.name);
        let name = state.nodes.get(&id).map_or_else(observer, |record| &record.name);
        format!("node remove {id} ({name})")
    });
    let ask = ChangeRequest::RemoveNode(RemoveNodeRequest { node });
    let Json(applied) = change(&api, operator, &ask).await?;
    Ok(Json(Applied { change: told.unwrap_or(applied.change), ..applied }))
}
