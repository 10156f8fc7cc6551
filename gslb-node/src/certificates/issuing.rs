//! Signs node certificates with the issuing key, which is stored encrypted in the replicated state.
//!
//! ```text
//!  POST /join (token) ----------> SpendInvite -------+
//!                                                    +--> committed --> sign the grant
//!  POST /v1/certificate (mTLS) -> GrantCertificate --+
//! ```
//!
//! The contents and validity period of a certificate are committed before it is signed. Every node therefore signs the
//! same contents, and every certificate appears in the audit trail.

use crate::context::text::node_name;
use crate::context::{ApiError, Body, Context, Result};
use axum::{Extension, Json};
use gslb_api::{CertificateReply, CertificateRequest, ErrorCode};
use gslb_consensus::raft::Origin;
use gslb_identity::{ClusterKey, IssuingKey, NodeName, Peer, hosts_of, key_of_request};
use gslb_state::command::GrantCertificate;
use gslb_state::{Caller, Command, Granted, NodeRecord, State};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use tokio::time::timeout;

/// How long to wait for this node to apply a committed grant.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the cluster key, which encrypts the secrets, and the decrypted issuing key.
pub(crate) fn issuing_key(context: &Context, state: &State) -> Result<(ClusterKey, IssuingKey)> {
    let Some(issuer) = &state.joining.issuer else {
        let message =
            "the nodes have no key to sign certificates; create one with gslbctl cluster issuer";
        return Err(cannot_sign(message));
    };
    let key = context.identity.cluster_key().map_err(cannot_sign)?;
    let no_key = "this node has no cluster.key and cannot sign: use another node";
    let key = key.ok_or_else(|| cannot_sign(no_key))?;
    let opened = IssuingKey::open(&key, &issuer.sealed).map_err(cannot_sign)?;
    Ok((key, opened))
}

/// Waits until this node has applied the committed permission (the grant) to issue a certificate to node `id`. Then
/// signs the certificate.
pub(crate) async fn sign_granted(
    context: &Context,
    id: u64,
    request: &str,
) -> Result<(NodeRecord, String)> {
    let hash = key_of_request(request).map_err(ApiError::bad_request)?;
    let is_known = |state: &Arc<State>| {
        let granted = state.joining.granted.get(&id);
        granted.is_some_and(|granted| granted.key == hash) && state.nodes.contains_key(&id)
    };
    let mut states = context.cluster.watch();
    let state = match timeout(APPLY_TIMEOUT, states.wait_for(is_known)).await {
        Ok(Ok(state)) => Arc::clone(&state),
        _ => {
            let message = "this node is behind the others: try again";
            return Err(ApiError::unavailable(ErrorCode::Behind, message));
        }
    };
    let (record, granted) = (state.nodes.get(&id), state.joining.granted.get(&id));
    let (Some(record), Some(granted)) = (record, granted) else {
        return Err(ApiError::not_found(format!("there is no node {id}")));
    };
    let Granted { from_ms, .. } = *granted;
    let (_, issuing) = issuing_key(context, &state)?;
    let hosts = hosts_of(&record.api, &record.raft);
    let node = NodeName { id, name: record.name.clone(), hosts };
    // Cluster time is ahead of the clocks after they have been set back.
    let from = UNIX_EPOCH + Duration::from_millis(from_ms.min(context.cluster.voters_ms()));
    let signed = issuing.sign(&node, request, from, None);
    let signed = signed.map_err(ApiError::bad_request)?;
    Ok((record.clone(), signed))
}

/// Commits a certificate grant for node `id` and the key in `request`, then signs the certificate.
pub(crate) async fn certify(context: &Context, id: u64, request: &str) -> Result<String> {
    let key = key_of_request(request).map_err(ApiError::bad_request)?;
    issuing_key(context, &context.cluster.state())?;
    let grant = Command::GrantCertificate(GrantCertificate { node: id, key });
    context.commit(grant, Origin::new(format!("node {id}"))).await?;
    Ok(sign_granted(context, id, request).await?.1)
}

/// Obtains a new certificate for this node. Requests it from the leader first and then from the other members. If all
/// requests fail, this node signs the certificate itself.
pub(crate) async fn new_certificate(context: &Context, request: &str) -> Result<String, String> {
    let own = context.node_id();
    let status = context.cluster.status();
    let others = status.members.iter().map(|member| member.id).filter(|id| *id != own);
    let mut signers: Vec<u64> = others.collect();
    signers.sort_by_key(|id| Some(*id) != status.leader);
    let params = CertificateRequest { request: request.to_owned() };
    let body = serde_json::to_vec(&params).map_err(|error| error.to_string())?;
    let mut errors = Vec::new();
    for id in signers {
        let name = node_name(&context.cluster.state(), id);
        match context.cluster.peer(id).post("/v1/certificate", body.clone()).await {
            Ok((200, answer)) => match serde_json::from_slice::<CertificateReply>(&answer) {
                Ok(reply) => return Ok(reply.certificate),
                Err(error) => errors.push(format!("node {name}: {error}")),
            },
            Ok((status, answer)) => {
                let text = String::from_utf8_lossy(&answer).into_owned();
                errors.push(format!("node {name} answered {status}: {text}"));
            }
            Err(error) => errors.push(format!("node {name}: {error}")),
        }
    }
    certify(context, own, request).await.map_err(|error| {
        errors.push(error.body.message);
        errors.join("; ")
    })
}

fn cannot_sign(message: impl ToString) -> ApiError {
    ApiError::unavailable(ErrorCode::CannotSign, message)
}

/// Returns the audit origin for a request from node `name`, which is joining from address `from`.
pub(crate) fn joining_origin(name: &str, from: String) -> Origin {
    let mut origin = Origin::new(format!("node {name}"));
    origin.caller = Caller { from, ..Caller::default() };
    origin
}

/// Handles `POST /v1/certificate` between nodes. Issues a new certificate to the caller, which is identified by its
/// current certificate.
pub(crate) async fn certificate(
    context: Arc<Context>,
    Extension(peer): Extension<Peer>,
    Body(params): Body<CertificateRequest>,
) -> Result<Json<CertificateReply>> {
    let Peer::Node(id) = peer else {
        return Err(ApiError::forbidden("only nodes may use this path"));
    };
    let certificate = certify(&context, id, &params.request).await?;
    Ok(Json(CertificateReply { certificate }))
}
