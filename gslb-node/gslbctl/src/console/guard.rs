//! Access control for the local console. It admits only the browser that opened the one-time URL, and rejects
//! cross-site requests.

use super::failure::Failure;
use crate::{CtlError, Result};
use axum::extract::{Query, Request, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, COOKIE, HOST, HeaderName, LOCATION, ORIGIN,
    REFERRER_POLICY, SET_COOKIE, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use gslb_identity::crypto::random;
use gslb_model::digest::hex;
use parking_lot::Mutex;
use serde::Deserialize;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

/// Security headers for every response. Pages may load scripts and other resources only from the console. The referrer
/// policy is `same-origin`, because with `no-referrer` browsers would also omit the origin of form submissions.
const SECURITY_HEADERS: [(HeaderName, &str); 4] = [
    (
        CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (REFERRER_POLICY, "same-origin"),
    (CACHE_CONTROL, "no-store"),
];

/// Generates an unguessable 128-bit secret, in hex.
pub(super) fn secret() -> Result<String> {
    let mut bytes = [0; 16];
    random(&mut bytes).map(|()| hex(&bytes)).map_err(|error| CtlError::File(error.to_string()))
}

/// Adds the security headers to a response.
pub(super) fn add_security_headers(mut response: Response) -> Response {
    for (name, value) in SECURITY_HEADERS {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

/// Formats the session cookie. The name includes the port, because browsers send a host's cookies to all of its ports,
/// and several consoles may run on one host.
pub(super) fn cookie(port: u16, session: &str) -> String {
    format!("gslb_console_{port}={session}")
}

pub(super) fn session_cookie(headers: &HeaderMap, port: u16) -> Option<&str> {
    cookie_value(headers, &cookie(port, ""))
}

/// Returns the rest of the cookie that starts with `start`.
pub(super) fn cookie_value<'h>(headers: &'h HeaderMap, start: &str) -> Option<&'h str> {
    let mut cookies = headers.get(COOKIE)?.to_str().ok()?.split(';');
    cookies.find_map(|cookie| cookie.trim().strip_prefix(start))
}

/// The secrets that a browser must present to the local console.
pub(super) struct Guard {
    bound: SocketAddr,
    /// The one-time key in the URL. `None` once it has been used.
    key: Mutex<Option<String>>,
    /// The value of the session cookie, which the browser receives in exchange for the key.
    session: String,
}

impl Guard {
    pub(super) fn new(bound: SocketAddr) -> Result<Self> {
        Ok(Self { bound, key: Mutex::new(Some(secret()?)), session: secret()? })
    }

    /// Returns the one-time URL that signs a browser in.
    pub(super) fn address(&self) -> String {
        let key = self.key.lock().clone();
        let mut host = self.bound;
        if host.ip().is_unspecified() {
            host.set_ip(if host.is_ipv4() {
                Ipv4Addr::LOCALHOST.into()
            } else {
                Ipv6Addr::LOCALHOST.into()
            });
        }
        format!("http://{host}/enter?key={}", key.unwrap_or_default())
    }

    /// Returns whether the `Host` header is localhost or a bound address. Rejecting other names prevents DNS rebinding.
    fn is_own_host(&self, host: &str) -> bool {
        let (ip, port) = (self.bound.ip(), self.bound.port());
        let is_bound = |at: SocketAddr| at.port() == port && (at.ip() == ip || ip.is_unspecified());
        host == format!("localhost:{port}") || host.parse().is_ok_and(is_bound)
    }

    fn check(&self, method: &Method, path: &str, headers: &HeaderMap) -> Result<(), Failure> {
        let text = |name: HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
        let host = text(HOST).unwrap_or_default();
        if !self.is_own_host(host) {
            let port = self.bound.port();
            let message = format!(
                "this console answers only at its IP address or localhost, with port {port}"
            );
            return Err(Failure::new(StatusCode::MISDIRECTED_REQUEST, message));
        }
        let is_read = method == Method::GET || method == Method::HEAD;
        if !is_read && text(ORIGIN) != Some(&format!("http://{host}")) {
            let message = "this request came from another site; nothing was changed";
            return Err(Failure::new(StatusCode::FORBIDDEN, message));
        }
        if path == "/enter"
            || session_cookie(headers, self.bound.port()) == Some(self.session.as_str())
        {
            return Ok(());
        }
        Err(Failure::new(StatusCode::FORBIDDEN, KEY_USED_MESSAGE))
    }
}

const KEY_USED_MESSAGE: &str =
    "This address was opened already, or its console has ended. Run `gslbctl console` again.";

pub(super) async fn guard(
    State(guard): State<Arc<Guard>>,
    request: Request,
    next: Next,
) -> Response {
    let uri = request.uri().clone();
    add_security_headers(match guard.check(request.method(), uri.path(), request.headers()) {
        Ok(()) => next.run(request).await,
        Err(refused) => refused.into_response(),
    })
}

#[derive(Deserialize)]
pub(super) struct Key {
    #[serde(default)]
    key: String,
}

/// Handles `GET /enter`: exchanges the one-time key for a session cookie.
pub(super) async fn enter(
    State((guard, home)): State<(Arc<Guard>, String)>,
    Query(given): Query<Key>,
) -> Result<Response, Failure> {
    let mut key = guard.key.lock();
    if key.as_ref() != Some(&given.key) {
        return Err(Failure::new(StatusCode::FORBIDDEN, KEY_USED_MESSAGE));
    }
    *key = None;
    let cookie = cookie(guard.bound.port(), &guard.session) + "; Path=/; HttpOnly; SameSite=Strict";
    let headers = [(SET_COOKIE, cookie), (LOCATION, home)];
    Ok((StatusCode::SEE_OTHER, headers).into_response())
}
