//! The team console (`gslbctl console --listen`). Each user signs in, and has that user's own role.

use super::delta::VERSION_HEADER;
use super::failure::Failure;
use super::filter::encode_query;
use super::guard::{add_security_headers, session_cookie};
use super::open::Opened;
use super::serve::assets;
use super::sessions::Sessions;
use super::sign_in;
use crate::client::Client;
use crate::context::Context;
use crate::print::Output;
use crate::{CtlError, Result};

use axum::extract::{Request, State};
use axum::http::header::{HOST, HeaderName, ORIGIN};
use axum::http::{Extensions, HeaderMap, Method, StatusCode};
use axum::middleware::{self, from_fn};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};

use gslb_listener::Queues;
use rustls::ServerConfig;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;
use tokio::net::TcpListener;
use tokio::sync::watch;

use tokio_rustls::TlsAcceptor;
use tower::ServiceExt;

const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

fn tls(certificate: &Path, key: &Path) -> Result<ServerConfig> {
    let file_error = |path: &Path, error: &dyn std::fmt::Display| {
        CtlError::File(format!("{}: {error}", path.display()))
    };
    let chain = CertificateDer::pem_file_iter(certificate)
        .and_then(Iterator::collect::<Result<Vec<_>, _>>)
        .map_err(|error| file_error(certificate, &error))?;
    let key = PrivateKeyDer::from_pem_file(key).map_err(|error| file_error(key, &error))?;
    let mut config = ServerConfig::builder_with_provider(gslb_identity::crypto::provider())
        .with_safe_default_protocol_versions()
        .map_err(|error| file_error(certificate, &error))?
        .with_no_client_auth()
        .with_single_cert(chain, key)
        .map_err(|error| file_error(certificate, &error))?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}

pub(super) struct Team {
    /// The context with the cluster's servers and CA, but without credentials.
    pub(super) context: Context,
    /// A client without credentials, for signing in.
    pub(super) anonymous: Client,
    pub(super) port: u16,
    pub(super) sessions: Sessions,
    /// The queues that serialize sign-in attempts per source address.
    pub(super) attempts: Queues<IpAddr>,
}

/// The peer address of a request's connection.
#[derive(Clone, Copy)]
pub(super) struct PeerAddress(pub(super) IpAddr);

/// Serves the team console over HTTPS on `listen`, with the given certificate and key files.
pub(super) async fn serve(
    context: &Context,
    listen: SocketAddr,
    certificate: &Path,
    key: &Path,
    output: Output,
) -> Result<()> {
    let failed =
        |error: std::io::Error| CtlError::File(format!("cannot listen on {listen}: {error}"));
    let tls = Arc::new(tls(certificate, key)?);
    let listener = TcpListener::bind(listen).await.map_err(failed)?;
    let address = listener.local_addr().map_err(failed)?;
    let team = Team {
        context: context.without_identity(),
        anonymous: Client::new(&context.without_identity())?,
        port: address.port(),
        sessions: Sessions::default(),
        attempts: Queues::default(),
    };
    output.show(&Opened { address: format!("https://{address}") }, |o| {
        o.line(&format!("https://{address}"));
        o.line("Each person signs in with a token or a provider. Ctrl-C ends the console.");
    })?;
    let (_running, stop) = watch::channel(false);
    let acceptor = TlsAcceptor::from(tls);
    gslb_listener::serve(listener, routes(Arc::new(team)), stop, move |stream, from| {
        let opened = acceptor.accept(stream);
        async move {
            let mut extensions = Extensions::new();
            extensions.insert(PeerAddress(from));
            Some((opened.await.ok()?, extensions))
        }
    })
    .await;
    Ok(())
}

fn routes(team: Arc<Team>) -> Router {
    Router::new()
        .route("/sign-in", get(sign_in::page).post(sign_in::with_token))
        .route("/sign-in/{provider}", get(sign_in::with_provider))
        .route("/callback", get(sign_in::callback))
        .route("/sign-out", post(sign_in::sign_out))
        .fallback(page)
        .merge(assets())
        .layer(from_fn(guard))
        .with_state(team)
}

/// Middleware that rejects cross-site requests and adds the security headers.
async fn guard(request: Request, next: middleware::Next) -> Response {
    if is_read_or_same_origin(request.method(), request.headers()) {
        return add_security_headers(next.run(request).await);
    }
    let message = "this request came from a page of another site; nothing was changed. If the console is behind a \
                proxy, have it pass the Host header on (nginx: proxy_set_header Host $http_host)";
    add_security_headers(Failure::new(StatusCode::FORBIDDEN, message).into_response())
}

/// Returns whether a request is read-only or comes from a page of this console. Checks the `Sec-Fetch-Site` header if
/// it is present. Browsers from before 2023 lack that header, so their `Origin` is compared with `Host` instead. This
/// comparison may fail behind a proxy.
fn is_read_or_same_origin(method: &Method, headers: &HeaderMap) -> bool {
    let text = |name: HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
    if [Method::GET, Method::HEAD].contains(method) {
        return true;
    }
    match text(SEC_FETCH_SITE) {
        Some(site) => site == "same-origin",
        None => text(ORIGIN) == Some(&format!("https://{}", text(HOST).unwrap_or_default())),
    }
}

/// Returns the client's IP address, followed by the proxy's address if the request has `X-Forwarded-For`.
pub(super) fn client_address(from: IpAddr, headers: &HeaderMap) -> String {
    let last =
        headers.get(X_FORWARDED_FOR).and_then(|value| value.to_str().ok()?.rsplit(',').next());
    let client = last.and_then(|last| last.trim().parse::<IpAddr>().ok());
    client.map_or_else(|| from.to_string(), |client| format!("{client}, {from}"))
}

/// Handles all other paths: passes the request to the user's session, or redirects to the sign-in page.
async fn page(
    State(team): State<Arc<Team>>,
    Extension(PeerAddress(from)): Extension<PeerAddress>,
    request: Request,
) -> Response {
    let id = session_cookie(request.headers(), team.port).unwrap_or_default().to_owned();
    let path = request.uri().path_and_query().map_or("/", |path| path.as_str()).to_owned();
    let is_read = request.method() == Method::GET;
    let is_update = request.headers().contains_key(VERSION_HEADER);
    if let Some((pages, user_address)) = team.sessions.pages(&id, Instant::now()) {
        *user_address.lock() = Some(client_address(from, request.headers()));
        let response = pages.oneshot(request).await.into_response();
        if response.status() != StatusCode::UNAUTHORIZED {
            return response;
        }
        // End the session, because the cluster no longer accepts its token.
        team.sessions.end(&id);
    }
    if is_update {
        return Failure::new(StatusCode::UNAUTHORIZED, "you are signed out").into_response();
    }
    // Remember the requested page, so that a deep link still works after signing in.
    let next = [("next", if is_read { path.as_str() } else { "/" })];
    let query = encode_query(next);
    Redirect::to(&format!("/sign-in?{query}")).into_response()
}
