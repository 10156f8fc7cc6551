//! API handlers for invites, and the `/join` route for a new node that has only an invite token.

use super::nodes::missing_node_id;
use crate::certificates::issuing::{issuing_key, joining_origin, sign_granted};
use crate::context::caller::ConnectionInfo;
use crate::context::caller::unauthorized;
use crate::context::{ApiError, Body, Context, Operator, Read, Result};
use crate::control::admission::propose;
use crate::control::changes::Changes;
use crate::control::changes::make::change;
use crate::control::http::token::find_invite;
use crate::dnssec::key_generation::{is_allowed_next_key, seal_for_both};
use crate::tsig;
use crate::tsig::keys::KeyRotation;
use axum::{Extension, Json};
use gslb_api::{
    Applied, ChangeRequest, ErrorCode, InviteLine, InviteRequest, Invited, InvitesReply,
    IssuerRequest, JoinReply, JoinRequest, duration,
};
use gslb_identity::{ClusterKey, IssuingKey, key_of_request};
use gslb_model::digest::unhex;
use gslb_state::command::{SealIssuer, SpendInvite};
use gslb_state::{Command, Invite, KnownNode, NodeRecord};
use std::sync::Arc;
use std::time::SystemTime;

/// Handles the operation `ListInvites`.
pub(crate) async fn list(Read { state, read }: Read) -> Json<InvitesReply> {
    let line = |(name, invite): (&String, &Invite)| InviteLine {
        name: name.clone(),
        raft: invite.record.raft.clone(),
        api: invite.record.api.clone(),
        by: invite.by.clone(),
        expires_ms: invite.expires_ms,
        spent_by: invite.spent.map(|spent| spent.node),
    };
    Json(InvitesReply {
        revision: state.revision(),
        read,
        time_ms: state.time_ms,
        issuer_ends_s: state.joining.issuer.as_ref().map(|issuer| issuer.ends_s),
        invites: state.joining.invites.iter().map(line).collect(),
    })
}

/// Handles the operation `InviteNode`.
pub(crate) async fn put(
    changes: Arc<Changes>,
    operator: Operator,
    Body(request): Body<InviteRequest>,
) -> Result<Json<Invited>> {
    let for_ms = duration("for", &request.lasts)?;
    // Refuse the invite unless this node can decrypt the issuing key, which signs the new node's certificate. The new
    // node may contact any member, including this one. Other callers are refused for their rights.
    if operator.principal.grant.is_admin() {
        issuing_key(&changes.context, &changes.context.cluster.state()).map(drop)?;
    }
    let Json(Applied { revision, .. }) =
        change(&changes, operator, &ChangeRequest::Invite(request)).await?;
    let state = changes.context.cluster.state();
    let identity = &changes.context.identity;
    Ok(Json(Invited {
        revision,
        cluster: identity.cluster.clone(),
        cluster_uuid: identity.cluster_uuid.clone(),
        expires_ms: state.time_ms.saturating_add(for_ms),
        members: state.serving_members().map(|(_, record)| record.api.clone()).collect(),
    }))
}

/// Returns commands that encrypt the DNSSEC and TSIG keys under both the current and the next cluster key. This is only
/// needed if the new issuing key is encrypted under the next cluster key. Otherwise the list is empty.
fn reseal_commands(
    context: &Context,
    issuer: &[u8],
    request: &IssuerRequest,
) -> Result<Vec<Command>> {
    let state = context.cluster.state();
    let has_secrets = tsig::keys::sealed_secrets(&state).next().is_some();
    if state.dnssec.is_empty() && !has_secrets {
        return Ok(Vec::new());
    }
    let cluster = context.identity.cluster_key().ok().flatten();
    let no_key = "the cluster has encrypted keys, and this node has no cluster.key: use another";
    let cluster = cluster.ok_or_else(|| ApiError::conflict(no_key))?;
    if IssuingKey::open(&cluster, issuer).is_ok() {
        return Ok(Vec::new());
    }
    let Some(next) = next_cluster_key(&cluster, request) else {
        let message = "the cluster has encrypted keys, and this node has another cluster.key than your directory: copy yours \
                       to the nodes first";
        return Err(ApiError::conflict(message));
    };
    if !(is_allowed_next_key(&state, &next) && tsig::keys::is_valid_next_key(&state, &next)) {
        return Err(ApiError::conflict(
            "some nodes do not have the last new cluster.key yet: copy it to them first (gslbctl status names them)",
        ));
    }
    let (keys, mut commands) = (KeyRotation { cluster: &cluster, next: &next }, Vec::new());
    if !state.dnssec.is_empty() {
        let both = seal_for_both(&state, keys, request.reason.clone());
        commands.push(Command::SealZoneKeys(both.map_err(ApiError::conflict)?));
    }
    if has_secrets {
        let both = tsig::keys::seal_for_both(&state, keys, request.reason.clone());
        commands.push(Command::SealTsigKeys(both.map_err(ApiError::conflict)?));
    }
    Ok(commands)
}

fn next_cluster_key(cluster: &ClusterKey, request: &IssuerRequest) -> Option<ClusterKey> {
    cluster.open_next(&unhex(request.next_cluster_key.as_deref()?)?).ok()
}

/// Validates a new issuing key, so that a key that could not admit any node never replaces a working key.
fn check_issuer(context: &Context, sealed: &[u8], request: &IssuerRequest) -> Result<()> {
    let identity = &context.identity;
    // Without a cluster key, this node cannot decrypt the issuing key to check it.
    let Some(cluster) = identity.cluster_key().ok().flatten() else { return Ok(()) };
    let next = next_cluster_key(&cluster, request);
    let opened =
        [Some(cluster), next].iter().flatten().find_map(|key| IssuingKey::open(key, sealed).ok());
    let Some(key) = opened else {
        let message = "the nodes could not decrypt this key: it is encrypted with another cluster.key than theirs. Nothing was \
                       changed; copy the cluster.key of a node to your directory, or yours to the nodes, and try again";
        return Err(ApiError::bad_request(message));
    };
    let refused = |reason: String| {
        let problem = "no node could join with this key";
        ApiError::bad_request(format!("{problem}: {reason}; nothing was changed"))
    };
    identity.check_issuing(&key, SystemTime::now()).map_err(|error| refused(error.to_string()))?;
    let ends_s = key.expires_at_s().ok().and_then(|ends_s| u64::try_from(ends_s).ok());
    if ends_s != Some(request.ends_s) {
        let ends_s = ends_s.unwrap_or_default();
        return Err(refused(format!(
            "its certificate ends at {ends_s}, not at {}",
            request.ends_s
        )));
    }
    Ok(())
}

/// Handles the operation `PutIssuer`.
pub(crate) async fn put_issuer(
    changes: Arc<Changes>,
    operator: Operator,
    body: Result<Body<IssuerRequest>>,
) -> Result<Json<Applied>> {
    // Check the role first, because the errors about the body reveal whether a key fits the cluster key.
    let any =
        Command::SealIssuer(SealIssuer { sealed: Vec::new(), ends_s: 0, reason: String::new() });
    let who = &operator.principal;
    changes.context.cluster.state().authorize(&who.name, &who.grant, &any.into())?;
    let Body(request) = body?;
    let sealed = unhex(&request.sealed).ok_or_else(|| {
        ApiError::bad_request("`sealed` must be an even number of hexadecimal digits")
    })?;
    let secrets = reseal_commands(&changes.context, &sealed, &request)?;
    check_issuer(&changes.context, &sealed, &request)?;
    let command =
        Command::SealIssuer(SealIssuer { sealed, ends_s: request.ends_s, reason: request.reason });
    let change = command.summary();
    let follow_up = operator.for_additional_change();
    let (mut revision, _) = propose(&changes, command, operator).await?;
    for command in secrets {
        (revision, _) = propose(&changes, command, follow_up.for_additional_change()).await?;
    }
    Ok(Json(Applied::new(revision, change)))
}

/// Handles the operation `JoinCluster`.
///
/// This route is on the API port, which operators' tools can reach from anywhere, so that the peer port stays closed to
/// callers without a certificate. Requests are rate-limited before they reach this handler.
pub(crate) async fn join(
    context: Arc<Context>,
    connection: Option<Extension<ConnectionInfo>>,
    Body(request): Body<JoinRequest>,
) -> Result<Json<JoinReply>> {
    let from = connection.map_or_else(String::new, |connection| connection.0.from);
    let (name, sha256) = look_up_invite(&context, &request.token).await?;
    let key = key_of_request(&request.request).map_err(ApiError::bad_request)?;
    // Check that this node can issue a certificate before spending the invite. Otherwise a failure to sign would waste
    // the invite.
    let (cluster_key, _) = issuing_key(&context, &context.cluster.state())?;
    let spend = SpendInvite { name: name.clone(), sha256, key };
    let committed = context.commit(Command::SpendInvite(spend), joining_origin(&name, from)).await;
    let (_, id) = committed.map_err(|error| name_spent_invite(&context, &name, error))?;
    let id = id.ok_or_else(missing_node_id)?;
    let (record, certificate) = sign_granted(&context, id, &request.request).await?;
    let identity = &context.identity;
    let authorities = identity
        .authorities_pem()
        .map_err(|error| ApiError::unavailable(ErrorCode::CannotSign, error))?;
    let known_node = |(id, NodeRecord { name, raft, api }): (&u64, &NodeRecord)| {
        let (name, raft, api) = (name.clone(), raft.clone(), api.clone());
        KnownNode { id: *id, name, raft, api }
    };
    let members = context.cluster.state().nodes.iter().map(known_node).collect();
    tracing::info!(node = record.name, id, "a node joined with its invite");
    Ok(Json(JoinReply {
        cluster: identity.cluster.clone(),
        cluster_uuid: identity.cluster_uuid.clone(),
        node_id: id,
        name: record.name,
        raft: record.raft,
        api: record.api,
        authorities,
        certificate,
        cluster_key: cluster_key.to_hex(),
        members,
        timers: context.settings.timers.clone(),
        witness: context.cluster.state().is_witness(id),
    }))
}

/// Rewords the refusal of a spent invite, in which the replicated state calls the node by its number.
fn name_spent_invite(context: &Context, name: &str, error: ApiError) -> ApiError {
    let state = context.cluster.state();
    let is_spent = state.joining.invites.get(name).is_some_and(|invite| invite.spent.is_some());
    if error.body.code != ErrorCode::Conflict || !is_spent {
        return error;
    }
    ApiError::conflict(format!(
        "node {name} has used this token already: each is for one node and its key. If that node is not yours, \
         remove it"
    ))
}

/// Looks up the invite for a token. If the local state lacks the invite, retries with a linearizable read, because this
/// node may lag.
async fn look_up_invite(context: &Context, token: &str) -> Result<(String, [u8; 32])> {
    if let Some(found) = find_invite(&context.cluster.state().joining, token) {
        return Ok(found);
    }
    let newest = context.cluster.linearizable().await;
    let state = newest.map_err(|error| ApiError::unavailable(ErrorCode::NoLeader, error))?;
    find_invite(&state.joining, token).ok_or_else(|| {
        unauthorized(
            "this token is not known here: it is mistyped, expired, replaced or revoked; create a \
             new one with gslbctl node invite",
        )
    })
}
