//! API handlers that list, add and remove nodes.

use crate::context::reports::{
    Reports, known_nodes, member_lines, observer_line, own_observer_line,
};
use crate::context::{ApiError, Body, Operator, Read, Result};
use crate::control::changes::Changes;
use crate::control::changes::make::change;
use axum::Json;
use axum::extract::Path;
use gslb_api::{
    Applied, ChangeRequest, NewNode, NodeAdded, NodeLine, NodesReply, RemoveNodeRequest,
};
use std::sync::Arc;

/// Handles the operation `ListNodes`.
pub(crate) async fn list(reports: Arc<Reports>, Read { state, read }: Read) -> Json<NodesReply> {
    let raft = reports.context.cluster.status();
    let mut nodes = member_lines(&state, &raft);
    if reports.context.cluster.is_observer() {
        // An observer lists only itself among the observers, because it has no records of the others.
        let is_registered = state.observers.contains_key(&reports.context.node_id());
        nodes.extend(is_registered.then(|| own_observer_line(&reports)));
    } else {
        nodes.extend(state.observers.iter().map(|(id, record)| observer_line(*id, record)));
    }
    for line in &mut nodes {
        line.certificate_ends_s = reports.certificate_expiry(line.id);
    }
    let (members, observers) = known_nodes(&reports, &state, &raft).await;
    NodeLine::add_versions(&mut nodes, &[members, observers].concat());
    Json(NodesReply { revision: state.revision(), read, nodes })
}

/// Handles the operation `AddNode`.
pub(crate) async fn add(
    changes: Arc<Changes>,
    operator: Operator,
    Body(request): Body<NewNode>,
) -> Result<Json<NodeAdded>> {
    let Json(Applied { id, revision, .. }) =
        change(&changes, operator, &ChangeRequest::Node(request)).await?;
    Ok(Json(NodeAdded { id: id.ok_or_else(missing_node_id)?, revision }))
}

pub(super) fn missing_node_id() -> ApiError {
    ApiError::internal("the cluster did not assign a number to the node")
}

/// Handles the operation `RemoveNode`.
pub(crate) async fn remove(
    changes: Arc<Changes>,
    operator: Operator,
    Path(node): Path<String>,
) -> Result<Json<Applied>> {
    change(&changes, operator, &ChangeRequest::RemoveNode(RemoveNodeRequest { node })).await
}
