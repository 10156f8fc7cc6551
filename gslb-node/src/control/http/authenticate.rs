//! Authenticates a caller by certificate or token, and applies its rate limit. The response is 401 if the caller is not
//! authenticated, 403 if it has no role, and 429 if it exceeds the limit.
//!
//! ```text
//!  Peer, ConnectionInfo ----+
//!  authorization: Bearer ---+--> identify --> Principal --> handlers
//!                                   |  401 unauthenticated   403 no role   429 rate limit
//! ```

use super::limits::{ANONYMOUS_LIMIT, AUTHENTICATED_LIMIT, Bucket, Throttle, cost};
use super::token;
use crate::certificates::expiries::Expiries;
use crate::context::caller::ConnectionInfo;
use crate::context::caller::unauthorized;
use crate::context::consistency::has_lost_quorum;
use crate::context::error::{ApiError, Result};
use crate::context::{Context, Principal, now_ms};
use crate::dns::server::Dns;
use crate::sso::{Sso, is_sso_token};
use crate::telemetry::Metrics;
use axum::Extension;
use axum::extract::Request;
use axum::http::header::AUTHORIZATION;
use axum::http::{HeaderMap, Method};
use axum::middleware::Next;
use axum::response::Response;
use gslb_api::{ErrorCode, PERSON_HEADER};
use gslb_identity::{Peer, Validity};
use gslb_state::access::Action;
use gslb_state::{Caller, Grant, Proof, Role};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a change request waits for the DNS listeners to open, and the poll interval of that wait.
const DNS_OPEN_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The action of a route, and the kinds of nodes that serve the route in addition to regular members.
#[derive(Clone, Copy)]
pub(crate) struct Access {
    action: Action<'static>,
    on_observers: bool,
    on_witnesses: bool,
}

impl Access {
    pub(crate) const fn to(action: Action<'static>) -> Self {
        Self { action, on_observers: false, on_witnesses: false }
    }

    /// Adds observers, which have only the part of the state that determines answers.
    pub(crate) const fn and_observers(self) -> Self {
        Self { on_observers: true, ..self }
    }

    /// Adds witnesses, which have no GeoIP data, probes or serving set.
    pub(crate) const fn and_witnesses(self) -> Self {
        Self { on_witnesses: true, ..self }
    }
}

/// The state of authentication: the rate limit of each caller, and the counter of refused sign-ins.
pub(crate) struct Authenticator {
    pub(crate) context: Arc<Context>,
    pub(crate) metrics: Metrics,
    pub(crate) throttle: Throttle,
    pub(crate) sso: Arc<Sso>,
    pub(crate) expiries: Arc<Expiries>,
}

/// Middleware that authenticates the caller, applies its rate limit, checks its rights for the route's action, and adds
/// its [`Principal`] to the request.
pub(crate) async fn identify(
    authenticator: Arc<Authenticator>,
    Extension(access): Extension<Access>,
    mut request: Request,
    next: Next,
) -> Result<Response> {
    let mut connection = request.extensions().get::<ConnectionInfo>().cloned();
    // Rate-limit by the socket address. A caller must not gain attempts by changing the forwarded address in a header.
    let address =
        connection.as_ref().map_or_else(String::new, |connection| connection.from.clone());
    let from = request_origin(&address, request.headers());
    if let Some(connection) = &mut connection {
        connection.from.clone_from(&from);
    }
    let peer = request.extensions().get::<Peer>().cloned();
    let ends_s = request.extensions().get::<Validity>().map(|validity| validity.ends_s);
    // An open connection or a resumed TLS session can outlast the certificate.
    let expired = ends_s.filter(|ends_s| ends_s.unsigned_abs() < gslb_clock::unix_ms() / 1_000);
    let refused = observer_refusal(&authenticator.context, access, &request, peer.as_ref())
        .or_else(|| expired.map(|_| unauthorized("this certificate has expired")));
    // The API accepts the hash of any secret, so a stored token can look like an ID token.
    let is_stored =
        |text| token::find(&authenticator.context.cluster.state().access, text).is_some();
    let sso_token =
        bearer_token(request.headers()).filter(|text| is_sso_token(text) && !is_stored(text));
    let authenticated = match (refused, sso_token) {
        (Some(error), _) => Err(error),
        (None, Some(token)) => authenticator.sso.authenticate(token, from.clone()).await,
        (None, None) => authenticate(&authenticator.context, peer, connection, request.headers()),
    };
    if let Err(error) = &authenticated {
        authenticator.metrics.refused(error.body.code.as_str());
        // Failed sign-ins have their own bucket, so that they cannot lock out an authenticated caller at the same
        // address.
        charge(&authenticator, &format!("? {address}"), ANONYMOUS_LIMIT, 1.0)?;
        tracing::warn!(from, why = error.message(), "sign-in refused");
    }
    let principal = authenticated?;
    authenticator.expiries.used.note(&authenticator.context.cluster.state(), &principal, ends_s);

    charge(
        &authenticator,
        &principal.key(),
        AUTHENTICATED_LIMIT,
        cost(request.method(), request.uri().path()),
    )?;
    refuse_on_witness(&authenticator.context, access)?;
    principal.permit(&authenticator.context.cluster.state(), access.action)?;
    request.extensions_mut().insert(principal);
    Ok(next.run(request).await)
}

/// Returns the source addresses of a request for logs and audit records. A web console forwards the addresses of its
/// user and of the user's proxy in a header. The result lists these addresses first and the socket address last.
fn request_origin(address: &str, headers: &HeaderMap) -> String {
    /// Maximum number of forwarded addresses: the user and one proxy.
    const FORWARDED_MAX: usize = 2;
    let header =
        headers.get(PERSON_HEADER).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let addresses = header.split(',').map(|part| part.trim().parse::<IpAddr>());
    let Ok(mut hops) =
        addresses.map(|part| part.map(|ip| ip.to_string())).collect::<Result<Vec<_>, _>>()
    else {
        return address.to_owned();
    };
    hops.truncate(FORWARDED_MAX);
    hops.push(address.to_owned());
    hops.join(" via ")
}

/// Middleware that delays changes until this node answers DNS queries, so that the caller can observe their effect.
pub(crate) async fn wait_for_dns(
    context: Arc<Context>,
    dns: Arc<Dns>,
    request: Request,
    next: Next,
) -> Result<Response> {
    let deadline = Instant::now() + DNS_OPEN_TIMEOUT;
    // An incomplete new cluster opens DNS with its first configuration.
    while request.method() != Method::GET && !dns.is_open() && !context.cluster.is_founding() {
        if Instant::now() >= deadline {
            let message = "this node does not answer DNS queries yet: see /readyz";
            return Err(ApiError::unavailable(ErrorCode::Starting, message));
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(next.run(request).await)
}

/// Middleware that rate-limits anonymous requests by source address.
pub(crate) async fn limit_anonymous(
    authenticator: Arc<Authenticator>,
    request: Request,
    next: Next,
) -> Result<Response> {
    let connection = request.extensions().get::<ConnectionInfo>();
    let from = connection.map_or_else(String::new, |connection| connection.from.clone());
    charge(&authenticator, &format!("? {from}"), ANONYMOUS_LIMIT, 1.0)?;
    Ok(next.run(request).await)
}

/// Returns an error if this node is an observer and only a member can handle the request. An observer holds only the
/// part of the state that determines DNS answers, so it cannot authenticate users or tokens.
fn observer_refusal(
    context: &Context,
    access: Access,
    request: &Request,
    peer: Option<&Peer>,
) -> Option<ApiError> {
    if !context.cluster.is_observer() {
        return None;
    }
    let can_authenticate =
        !request.headers().contains_key(AUTHORIZATION) && !matches!(peer, Some(Peer::User(_)));

    if can_authenticate && access.on_observers {
        return None;
    }
    let state = context.cluster.state();
    let members: Vec<String> = state.nodes.values().map(|record| record.api.clone()).collect();
    Some(ApiError::observer(&members))
}

/// Returns an error if this node is a witness and only a serving member can handle the request.
fn refuse_on_witness(context: &Context, access: Access) -> Result<()> {
    if !context.identity.witness || access.on_witnesses {
        return Ok(());
    }
    let state = context.cluster.state();
    let members: Vec<&str> = state.serving_members().map(|(_, node)| node.api.as_str()).collect();
    Err(ApiError::witness(&members))
}

fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// Authenticates the caller. A bearer token takes precedence over a client certificate, because a token is sent
/// deliberately.
fn authenticate(
    context: &Context,
    peer: Option<Peer>,
    connection: Option<ConnectionInfo>,
    headers: &HeaderMap,
) -> Result<Principal> {
    let (from, certificate) = connection.map_or_else(Default::default, |l| (l.from, l.certificate));
    let state = context.cluster.state();
    let caller = |proof, certificate| Caller { proof, certificate, from: from.clone() };
    let node = |name, id| Principal {
        name,
        caller: caller(Proof::Node, certificate.clone()),
        grant: Grant::new(Role::Viewer),
        node: Some(id),
    };
    if headers.contains_key(AUTHORIZATION) {
        let found = bearer_token(headers).and_then(|text| token::find(&state.access, text));
        let (name, token) = found.ok_or_else(|| {
            unauthorized("this token is not known here: it is mistyped, expired or revoked")
        })?;
        // Only a leader removes an expired token. With a quorum, one node's wrong clock must lock nobody out.
        if token::has_expired(token, now_ms(&state)) && has_lost_quorum(&context.cluster.status()) {
            return Err(unauthorized("this token has expired"));
        }
        return Ok(Principal {
            name: name.to_owned(),
            caller: caller(Proof::Token, String::new()),
            grant: token.grant.clone(),
            node: None,
        });
    }
    let (name, proof) = match peer {
        // Reject a removed node explicitly, because its certificate may remain valid for years.
        Some(Peer::Node(id) | Peer::Observer(id)) if context.cluster.has_removed(id) => {
            return Err(ApiError::forbidden(format!("node {id} was removed from this cluster")));
        }
        Some(Peer::Node(id)) => return Ok(node(format!("node {id}"), id)),
        Some(Peer::Observer(id)) => return Ok(node(format!("observer {id}"), id)),
        Some(Peer::Admin(name)) => (name, Proof::AdminCertificate),
        Some(Peer::User(name)) => (name, Proof::UserCertificate),
        None => {
            return Err(unauthorized(
                "no credentials: use a certificate of this cluster (gslbctl needs --context), or send \
                 `authorization: Bearer TOKEN`",
            ));
        }
    };
    let grant = state.grant_for(&name, proof).map_err(ApiError::forbidden)?;
    Ok(Principal { name, caller: caller(proof, certificate), grant, node: None })
}

/// Charges a request to the caller's rate limit. Returns a 429 error if the limit is exceeded.
fn charge(authenticator: &Authenticator, caller: &str, bucket: Bucket, cost: f64) -> Result<()> {
    authenticator.throttle.take(caller, bucket, cost, Instant::now()).map_err(|wait| {
        let seconds = wait.as_secs_f64().ceil().max(1.0);
        let message = format!("too many requests from this caller: try again in {seconds} s");
        ApiError::too_many_requests(ErrorCode::TooManyRequests, message, seconds)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forwarded_origin_accepts_only_addresses() {
        let from = |header: &str| {
            let headers = HeaderMap::from_iter([(
                axum::http::HeaderName::from_static(PERSON_HEADER),
                header.parse().unwrap(),
            )]);
            request_origin("10.0.0.1", &headers)
        };
        assert_eq!(from("198.51.100.7"), "198.51.100.7 via 10.0.0.1");
        assert_eq!(from("198.51.100.7, 10.0.0.9"), "198.51.100.7 via 10.0.0.9 via 10.0.0.1");
        assert_eq!(["", "<b>ann</b>", "ann"].map(from), ["10.0.0.1"; 3]);
        assert_eq!(request_origin("10.0.0.1", &HeaderMap::new()), "10.0.0.1");
    }
}
