//! Recognises repeated requests, so that a change that is sent again applies once.
//!
//! A caller numbers its changes under a client ID of its own choice. The number alone does not identify a request:
//! requests overlap and are reordered, several connections share an ID, and a script may restart its numbering. A
//! request is therefore a repeat only if the caller and the whole request, including the body, are the same.

use crate::context::Principal;
use crate::context::caller::{ChangeId, accept_header};
use crate::context::error::{ApiError, Result};
use crate::context::extract::body_bytes;
use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method};
use axum::middleware::Next;
use axum::response::Response;
use gslb_model::digest::{hex, sha256};

/// Header with the client ID of a change: 128 random bits in hexadecimal.
const CLIENT_HEADER: &str = "gslb-client";
const SEQ_HEADER: &str = "gslb-seq";

/// Middleware that adds a [`ChangeId`] to each change request that has a client ID and a sequence number.
pub(crate) async fn assign_change_id(request: Request, next: Next) -> Result<Response> {
    if request.method() == Method::GET {
        return Ok(next.run(request).await);
    }
    let request = match id_from_headers(request.headers())? {
        None => request,
        Some(sent) => with_content_id(request, sent).await?,
    };
    Ok(next.run(request).await)
}

/// Reads the request body, and adds an ID that is derived from the whole request.
async fn with_content_id(request: Request, sent: ChangeId) -> Result<Request> {
    let (mut parts, body) = request.into_parts();
    let body = body_bytes(Request::from_parts(parts.clone(), body), &()).await?;
    let id = content_id(sent, &parts, &body);
    parts.extensions.insert(id);
    Ok(Request::from_parts(parts, Body::from(body)))
}

/// Derives the ID of a request from its client ID, sequence number, caller, method, path and body. The ID is the same
/// on every node.
fn content_id(sent: ChangeId, parts: &Parts, body: &[u8]) -> ChangeId {
    let caller = parts
        .extensions
        .get::<Principal>()
        .map(|principal| (principal.caller.proof, principal.name.as_str()));
    // Use only the path and query, because an HTTP/2 URI also contains the address of the node.
    let target = parts.uri.path_and_query();
    let content = format!("{sent:?} {caller:?} {} {target:?} {}", parts.method, hex(&sha256(body)))
        + &accept_header(parts).unwrap_or_default();
    let [client @ .., _, _, _, _, _, _, _, _, _, _, _, _, _, _, _, _] = sha256(content.as_bytes());
    ChangeId { client: u128::from_be_bytes(client), seq: 1 }
}

fn id_from_headers(headers: &HeaderMap) -> Result<Option<ChangeId>> {
    let header = |key: &str, expected: &str| {
        let message = format!("the header {key} must be {expected}");
        let text = headers.get(key).map(|value| value.to_str().map(str::to_owned));
        text.transpose().map_err(|_| ApiError::bad_request(&message)).map(|text| (text, message))
    };
    let (client, no_client) = header(CLIENT_HEADER, "up to 32 hexadecimal digits")?;
    let (seq, no_seq) = header(SEQ_HEADER, "a number")?;
    match (client, seq) {
        (None, None) => Ok(None),
        (Some(client), Some(seq)) => Ok(Some(ChangeId {
            client: u128::from_str_radix(&client, 16)
                .map_err(|_| ApiError::bad_request(no_client))?,
            seq: seq.parse().map_err(|_| ApiError::bad_request(no_seq))?,
        })),
        _ => Err(ApiError::bad_request(format!(
            "{CLIENT_HEADER} and {SEQ_HEADER} must be sent together"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_id_depends_on_content_not_node() {
        let id = |client, seq, method: &str, uri: &str, body: &[u8]| {
            let request = Request::builder().method(method).uri(uri).body(()).unwrap();
            content_id(ChangeId { client, seq }, &request.into_parts().0, body)
        };
        let first = id(1, 7, "POST", "https://192.0.2.1:8053/v1/weights?a=1", b"x");
        assert_eq!(id(1, 7, "POST", "https://192.0.2.2:8053/v1/weights?a=1", b"x"), first);
        assert_eq!(id(1, 7, "POST", "/v1/weights?a=1", b"x"), first);
        for other in [
            id(2, 7, "POST", "/v1/weights?a=1", b"x"),
            id(1, 8, "POST", "/v1/weights?a=1", b"x"),
            id(1, 7, "PUT", "/v1/weights?a=1", b"x"),
            id(1, 7, "POST", "/v1/weights?a=2", b"x"),
            id(1, 7, "POST", "/v1/weights?a=1", b"y"),
        ] {
            assert_ne!(other, first);
        }
    }
}
