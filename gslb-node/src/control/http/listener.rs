//! The API listeners, which accept connections and identify the client of each TLS connection.

use crate::context::caller::ConnectionInfo;
use axum::Router;
use axum::http::Extensions;
use gslb_identity::{Identity, Validity};
use gslb_listener::serve;
use gslb_model::digest::{hex, sha256};
use std::net::IpAddr;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

/// Serves `routes` over TLS until `stop` becomes true. Each request carries its source address, and its
/// [`gslb_identity::Peer`] if the caller presented a certificate of the cluster. Authorization is left to the routes.
pub(crate) async fn serve_tls(
    listener: TcpListener,
    identity: Arc<Identity>,
    routes: Router,
    stop: watch::Receiver<bool>,
) {
    serve(listener, routes, stop, move |stream, from| {
        accept_tls(Arc::clone(&identity), stream, from)
    })
    .await;
}

/// Serves `routes` without TLS until `stop` becomes true. Intended for a read-only loopback listener.
pub(crate) async fn serve_plain(
    listener: TcpListener,
    routes: Router,
    stop: watch::Receiver<bool>,
) {
    serve(listener, routes, stop, async |stream, _| Some((stream, Extensions::new()))).await;
}

async fn accept_tls(
    identity: Arc<Identity>,
    stream: TcpStream,
    from: IpAddr,
) -> Option<(TlsStream<TcpStream>, Extensions)> {
    // Get the TLS configuration for each connection, because the certificate may have been replaced.
    let acceptor = TlsAcceptor::from(identity.api_server_config());
    let Ok(tls) = acceptor.accept(stream).await else {
        tracing::debug!("an API client's TLS handshake failed");
        return None;
    };
    let chain = tls.get_ref().1.peer_certificates().unwrap_or_default();
    let hash = chain.first().map(|c| hex(&sha256(c)).chars().take(16).collect());
    let mut extensions = Extensions::new();
    extensions
        .insert(ConnectionInfo { from: from.to_string(), certificate: hash.unwrap_or_default() });
    if !chain.is_empty() {
        extensions.insert(Validity::from_chain(chain, &[]).ok()?);
    }
    match chain.first().map(|_| identity.peer_of(chain)).transpose() {
        Ok(peer) => peer.map(|peer| extensions.insert(peer)),
        Err(error) => {
            tracing::warn!(%error, "API connection refused");
            return None;
        }
    };
    Some((tls, extensions))
}
