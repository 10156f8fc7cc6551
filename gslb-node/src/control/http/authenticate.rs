//! Authenticates a caller by certificate or token, and applies its rate limit.
//!
//! ```text
//!  Peer, ConnectionInfo ----+
//!  authorization: Bearer ---+--> identify --> Principal --> handlers
//!                                   |  401 unauthenticated   403 no role   429 rate limit
//! ```

use super::limits::{Bucket, KNOWN, Throttle, UNKNOWN, cost};
use super::token;
use crate::context::caller::nobody;
use crate::context::error::{ApiError, Result};
use crate::context::{Context, Who};
use crate::dns::server::Dns;
use crate::telemetry::Metrics;
use axum::extract::Request;
use axum::http::header::AUTHORIZATION;
use axum::http::{HeaderMap, Method};
use axum::middleware::Next;
use axum::response::Response;
use gslb_api::{ErrorCode, PERSON_HEADER, REPORTS_PATH};
use gslb_identity::Peer;
use gslb_state::{Caller, Grant, Proof, Role};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a change request waits for the DNS listeners to open, and the poll interval of that wait.
const DNS_WITHIN: Duration = Duration::from_secs(10);
const LOOK: Duration = Duration::from_millis(10);

const OBSERVER_TELLS: [&str; 9] = [
    "/v1/status",
    "/v1/node",
    "/v1/wait",
    "/v1/explain",
    "/v1/queries",
    "/v1/weights",
    "/v1/overrides",
    "/v1/nodes",
    "/metrics",
];

/// Details of an API connection that the listener adds to each request, in addition to the [`Peer`].
#[derive(Clone, Debug)]
pub(crate) struct Line {
    /// Remote IP address, without the port.
    pub(crate) from: String,
    /// First 16 hexadecimal digits of the SHA-256 hash of the client certificate. Empty without a certificate.
    pub(crate) certificate: String,
}

/// The state of authentication: the rate limit of each caller, and the counter of refused sign-ins.
pub(crate) struct Authenticator {
    pub(crate) context: Arc<Context>,
    pub(crate) metrics: Metrics,
    pub(crate) throttle: Throttle,
}

/// Middleware that authenticates the caller, applies its rate limit and adds its [`Principal`] to the request.
pub(crate) async fn identify(
    authenticator: Arc<Authenticator>,
    mut request: Request,
    next: Next,
) -> Result<Response> {
    let mut line = request.extensions().get::<Line>().cloned();
    // Rate-limit by the socket address. A caller must not gain attempts by changing the forwarded address in a header.
    let address = line.as_ref().map_or_else(String::new, |line| line.from.clone());
    let from = seen_from(&address, request.headers());
    if let Some(line) = &mut line {
        line.from.clone_from(&from);
    }
    let peer = request.extensions().get::<Peer>().cloned();
    let refused = off_limits(&authenticator.context, &request, peer.as_ref());
    let found =
        refused.map_or_else(|| who(&authenticator.context, peer, line, request.headers()), Err);
    if let Err(error) = &found {
        authenticator.metrics.refused(error.body.code.as_str());
        // Failed sign-ins have their own bucket, so that they cannot lock out an authenticated caller at the same
        // address.
        take(&authenticator, &format!("? {address}"), UNKNOWN, 1.0)?;
        tracing::warn!(from, why = error.message(), "sign-in refused");
    }
    let who = found?;
    let may_all = |path| [REPORTS_PATH, "/v1/whoami"].contains(&path);
    if who.grant.role == Role::Reporter && !may_all(request.uri().path()) {
        let what = format!(
            "{} is reporter: it may only report round trips. Reading needs the role viewer, changing the role operator",
            who.name
        );
        return Err(ApiError::forbidden(what));
    }
    take(&authenticator, &who.key(), KNOWN, cost(request.method(), request.uri().path()))?;
    request.extensions_mut().insert(who);
    Ok(next.run(request).await)
}

/// Returns the origin of a request for logs and audit records. A console sends the addresses of its user and proxy in a
/// header, and they precede the socket address.
fn seen_from(address: &str, headers: &HeaderMap) -> String {
    /// Maximum number of forwarded addresses: the user and one proxy.
    const MOST: usize = 2;
    let said = headers.get(PERSON_HEADER).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let said = said.split(',').map(|part| part.trim().parse::<IpAddr>());
    let Ok(mut way) = said.map(|part| part.map(|ip| ip.to_string())).collect::<Result<Vec<_>, _>>()
    else {
        return address.to_owned();
    };
    way.truncate(MOST);
    way.push(address.to_owned());
    way.join(" via ")
}

/// Middleware that delays changes until this node answers DNS queries, so that the caller can observe their effect.
pub(crate) async fn after_dns(dns: Arc<Dns>, request: Request, next: Next) -> Result<Response> {
    let until = Instant::now() + DNS_WITHIN;
    while request.method() != Method::GET && !dns.is_open() {
        if Instant::now() >= until {
            let what = "this node does not answer DNS queries yet: see /readyz";
            return Err(ApiError::unavailable(ErrorCode::Starting, what));
        }
        sleep(LOOK).await;
    }
    Ok(next.run(request).await)
}

/// Middleware that rate-limits anonymous requests by source address.
pub(crate) async fn slow_down(
    authenticator: Arc<Authenticator>,
    request: Request,
    next: Next,
) -> Result<Response> {
    let line = request.extensions().get::<Line>();
    let from = line.map_or_else(String::new, |line| line.from.clone());
    take(&authenticator, &format!("? {from}"), UNKNOWN, 1.0)?;
    Ok(next.run(request).await)
}

/// Returns an error if this node is an observer and only a member can handle the request. An observer has no users or
/// tokens, and only the part of the state that determines DNS answers.
fn off_limits(context: &Context, request: &Request, peer: Option<&Peer>) -> Option<ApiError> {
    if !context.cluster.is_observer() {
        return None;
    }
    let is_known =
        !request.headers().contains_key(AUTHORIZATION) && !matches!(peer, Some(Peer::User(_)));
    let is_told = request.method() == Method::GET && OBSERVER_TELLS.contains(&request.uri().path());
    if is_known && is_told {
        return None;
    }
    let state = context.cluster.state();
    let members: Vec<String> = state.nodes.values().map(|record| record.api.clone()).collect();
    Some(ApiError::observer(&members))
}

/// Authenticates the caller. A bearer token takes precedence over a client certificate, because a token is sent
/// deliberately.
fn who(
    context: &Context,
    peer: Option<Peer>,
    line: Option<Line>,
    headers: &HeaderMap,
) -> Result<Who> {
    let (from, certificate) = line.map_or_else(Default::default, |l| (l.from, l.certificate));
    let state = context.cluster.state();
    let caller = |proof, certificate| Caller { proof, certificate, from: from.clone() };
    let node = |name, id| Who {
        name,
        caller: caller(Proof::Node, certificate.clone()),
        grant: Grant::of(Role::Viewer),
        node: Some(id),
    };
    if let Some(value) = headers.get(AUTHORIZATION) {
        let text = value.to_str().ok().and_then(|text| text.split_once(' '));
        let bearer = text.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        let found = bearer.and_then(|(_, text)| token::find(&state.access, text.trim()));
        let (name, token) = found.ok_or_else(|| {
            nobody("this token is not known here: it is mistyped, expired or revoked")
        })?;
        return Ok(Who {
            name: name.to_owned(),
            caller: caller(Proof::Token, String::new()),
            grant: token.grant.clone(),
            node: None,
        });
    }
    let (name, proof) = match peer {
        // The certificate of a removed node may remain valid for years.
        Some(Peer::Node(id) | Peer::Observer(id)) if state.has_removed(id) => {
            return Err(ApiError::forbidden(format!("node {id} was removed from this cluster")));
        }
        Some(Peer::Node(id)) => return Ok(node(format!("node {id}"), id)),
        Some(Peer::Observer(id)) => return Ok(node(format!("observer {id}"), id)),
        Some(Peer::Admin(name)) => (name, Proof::AdminCertificate),
        Some(Peer::User(name)) => (name, Proof::UserCertificate),
        None => {
            return Err(nobody(
                "no credentials: use a certificate of this cluster (gslbctl needs --context), or send \
                 `authorization: Bearer TOKEN`",
            ));
        }
    };
    let grant = state.grant_of(&name, proof).map_err(ApiError::forbidden)?;
    Ok(Who { name, caller: caller(proof, certificate), grant, node: None })
}

/// Charges a request to the caller's rate limit. Returns a 429 error if the limit is exceeded.
fn take(authenticator: &Authenticator, caller: &str, bucket: Bucket, cost: f64) -> Result<()> {
    authenticator.throttle.take(caller, bucket, cost, Instant::now()).map_err(|wait| {
        let seconds = wait.as_secs_f64().ceil().max(1.0);
        let what = format!("too many requests from this caller: try again in {seconds} s");
        ApiError::too_many(ErrorCode::TooManyRequests, what, seconds)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_console_says_for_whom_it_asks_and_nothing_but_addresses() {
        let from = |said: &str| {
            let headers = HeaderMap::from_iter([(
                axum::http::HeaderName::from_static(PERSON_HEADER),
                said.parse().unwrap(),
            )]);
            seen_from("10.0.0.1", &headers)
        };
        assert_eq!(from("198.51.100.7"), "198.51.100.7 via 10.0.0.1");
        assert_eq!(from("198.51.100.7, 10.0.0.9"), "198.51.100.7 via 10.0.0.9 via 10.0.0.1");
        assert_eq!(["", "<b>ann</b>", "ann"].map(from), ["10.0.0.1"; 3]);
        assert_eq!(seen_from("10.0.0.1", &HeaderMap::new()), "10.0.0.1");
    }
}
