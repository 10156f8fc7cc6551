//! Carries a request between two members through a third member, while their direct link is broken.
//!
//! ```text
//! sender --/relay/v1/to/TARGET/LANE/TIMEOUT_MS/BRANCH/path--> relay --/relay/v1/from/SENDER/path--> target
//! ```
//!
//! The target trusts the relay to name the sender. Any member can already propose changes, so this grants nothing new,
//! except on the route that issues the sender's certificate. That route is never relayed.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use axum::{Extension, Router};
use gslb_identity::Peer;
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;

use super::client::{CallError, Callee, DATA_HEADER, Lane};
use crate::raft::core::Core;
use crate::raft::takeover::Branch;

const TO: &str = "/relay/v1/to/";
const FROM: &str = "/relay/v1/from/";

pub(super) fn may_relay(path: &str) -> bool {
    !path.starts_with("/v1/certificate")
}

/// Returns the path on a relay that leads to `path` on the target.
pub(super) fn path_to(target: Callee<'_>, lane: Lane, ttl: Duration, path: &str) -> String {
    let Branch(branch) = target.branch.unwrap_or_default();
    format!("{TO}{}/{}/{}/{branch}{path}", target.node, lane as u8, ttl.as_millis())
}

/// Builds the routes of both hops. `direct` has the routes that a relayed request can reach.
pub(super) fn router(core: Arc<Core>, direct: Router) -> Router {
    let forwarding = Router::new().route(&format!("{TO}{{*rest}}"), any(forward)).with_state(core);
    forwarding.route(&format!("{FROM}{{*rest}}"), any(deliver)).with_state(direct)
}

/// Returns the member that sent a request, the numbers after `prefix`, and the remaining path with its query.
fn parse<const N: usize>(
    peer: &Peer,
    request: &Request,
    prefix: &str,
) -> Option<(u64, [u64; N], String)> {
    let Peer::Node(sender) = peer else { return None };
    let mut parts =
        request.uri().path_and_query()?.as_str().strip_prefix(prefix)?.splitn(N + 1, '/');
    let mut numbers = [0; N];
    for number in &mut numbers {
        *number = parts.next()?.parse().ok()?;
    }
    let path = format!("/{}", parts.next()?);
    // An HTTP client resolves dot segments, which would let the path replace the name of the sender.
    let is_plain = path
        .split('?')
        .next()
        .is_some_and(|path| !path.contains(['%', '\\']) && !path.contains("/.."));
    (is_plain && may_relay(&path)).then_some((*sender, numbers, path))
}

async fn forward(
    State(core): State<Arc<Core>>,
    Extension(peer): Extension<Peer>,
    request: Request,
) -> Result<Response, StatusCode> {
    let (sender, [node, lane, ttl_ms, branch], path) =
        parse(&peer, &request, TO).ok_or(StatusCode::BAD_REQUEST)?;
    let lane =
        Lane::ALL.into_iter().find(|it| *it as u64 == lane).ok_or(StatusCode::BAD_REQUEST)?;
    let (head, body) = request.into_parts();
    let data_uuid =
        head.headers.get(DATA_HEADER).and_then(|uuid| uuid.to_str().ok()).unwrap_or_default();
    let (target, path) =
        (Callee { node, data_uuid, branch: Some(Branch(branch)) }, format!("{FROM}{sender}{path}"));
    let (body, ttl) =
        (reqwest::Body::wrap_stream(body.into_data_stream()), Duration::from_millis(ttl_ms));
    Ok(match core.messenger.call_directly(lane, head.method, &path, target, body, ttl).await {
        Ok(response) => response.into_response(),
        // The sender must be able to distinguish a request that may have taken effect.
        Err(CallError::Broken(reason) | CallError::Timeout(reason)) => {
            (StatusCode::BAD_GATEWAY, reason).into_response()
        }
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, error.to_string()).into_response(),
    })
}

async fn deliver(
    State(direct): State<Router>,
    Extension(peer): Extension<Peer>,
    mut request: Request,
) -> Result<Response, StatusCode> {
    let (_, [sender], path) = parse(&peer, &request, FROM).ok_or(StatusCode::BAD_REQUEST)?;
    *request.uri_mut() = path.parse().map_err(|_| StatusCode::BAD_REQUEST)?;
    request.extensions_mut().clear();
    request.extensions_mut().insert(Peer::Node(sender));
    let Ok(response) = TowerToHyperService::new(direct).call(request).await;
    Ok(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_members_are_relayed_and_never_for_a_certificate() {
        let parsed = |peer: Peer, path: &str| {
            let request = Request::get(path_to(3.into(), Lane::Log, Duration::from_secs(1), path));
            parse::<4>(&peer, &request.body(axum::body::Body::empty()).unwrap(), TO)
        };
        assert_eq!(
            parsed(Peer::Node(1), "/v1/node?a=%20"),
            Some((1, [3, 1, 1_000, 0], "/v1/node?a=%20".to_owned()))
        );
        for peer in [Peer::Observer(1), Peer::Admin("ann".to_owned())] {
            assert_eq!(parsed(peer, "/v1/node"), None);
        }
        for path in ["/v1/certificate", "/../../../../v1/certificate", "/%2e%2e/2/v1/node"] {
            assert_eq!(parsed(Peer::Node(1), path), None, "{path}");
        }
    }
}
