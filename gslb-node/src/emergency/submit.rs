//! Decides whether a change needs the emergency path, and converts the results of that path for the API.

use crate::context::consistency::QUORUM_AGE_MS_MAX;
use crate::context::{ApiError, Context};
use gslb_api::{EmergencyDelivery, ErrorCode};
use gslb_consensus::emergency::{Delivery, EmergencyError, NodeDelivery};
use gslb_state::emergency::EmergencyId;

/// Returns whether a leader confirms its quorum now. Returns at once if the quorum has been lost for a while.
pub(crate) async fn has_quorum(context: &Context) -> bool {
    let is_long_lost =
        context.cluster.status().quorum_age_ms.is_some_and(|ms| ms > QUORUM_AGE_MS_MAX);
    !is_long_lost && context.cluster.confirms_quorum().await
}

/// Returns whether an ordinary change failed because this node cannot reach a quorum.
pub(crate) fn is_quorum_failure(error: &ApiError) -> bool {
    matches!(
        error.body.code,
        ErrorCode::NoQuorum | ErrorCode::NoLeader | ErrorCode::UnknownOutcome | ErrorCode::Stopped
    )
}

pub(crate) fn api_error(error: EmergencyError) -> ApiError {
    match error {
        EmergencyError::Refused(reply) => reply.into(),
        EmergencyError::Observer { members } => ApiError::observer(&members),
        // The status 503 makes the client try the next node.
        EmergencyError::Storage(_) => ApiError::unavailable(ErrorCode::Storage, error),
    }
}

/// Groups the nodes by whether they serve the change `id`.
pub(crate) fn delivery(id: EmergencyId, nodes: Vec<NodeDelivery>) -> EmergencyDelivery {
    let mut grouped = EmergencyDelivery { id: id.to_string(), ..EmergencyDelivery::default() };
    for node in nodes {
        match node.delivery {
            Delivery::Serving => grouped.serving.push(node.name),
            Delivery::NotServing(reason) => drop(grouped.behind.insert(node.name, reason)),
            Delivery::Unreachable(_) => grouped.unreachable.push(node.name),
        }
    }
    grouped
}
