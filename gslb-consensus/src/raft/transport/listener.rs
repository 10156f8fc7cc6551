//! The listener for other nodes. TLS handshakes run concurrently with accepting, within limits.

use std::sync::Arc;
use std::time::Duration;

use axum::{Extension, Router};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::service::TowerToHyperService;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

use super::address_book::AddressBook;
use gslb_identity::{Identity, Peer};

/// Maximum number of concurrent connections, including connections in a handshake. An observer has two while it
/// downloads a file.
const CONNECTIONS_MAX: usize = 1_024;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for the reply to a keep-alive ping. On a slow link, the reply may be queued behind part of a snapshot.
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(20);

/// Pause after `accept` fails, which usually means that file descriptors have run out.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

pub(crate) struct Listener {
    pub(crate) socket: TcpListener,
    pub(crate) identity: Arc<Identity>,
    pub(crate) addresses: Arc<AddressBook>,
    pub(crate) router: Router,
    pub(crate) closing: watch::Receiver<bool>,
}

impl Listener {
    /// Accepts connections until the node shuts down, then closes all connections and releases the port.
    pub(crate) async fn run(mut self) {
        let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        let mut connections = JoinSet::new();
        loop {
            let accepted = tokio::select! {
                accepted = self.socket.accept() => accepted,
                Some(_) = connections.join_next() => continue,
                _ = self.closing.wait_for(|closing| *closing) => break,
            };
            let stream = match accepted {
                Ok((stream, _)) => stream,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection from another node");
                    tokio::time::sleep(ACCEPT_BACKOFF).await;
                    continue;
                }
            };
            let Ok(permit) = Arc::clone(&permits).try_acquire_owned() else {
                tracing::warn!("too many connections from other nodes; one was dropped");
                continue;
            };
            let (identity, router) = (Arc::clone(&self.identity), self.router.clone());
            let addresses = Arc::clone(&self.addresses);
            connections.spawn(async move {
                if let Err(reason) = serve(stream, &identity, &addresses, router).await {
                    tracing::debug!(%reason, "a connection from another node ended");
                }
                drop(permit);
            });
        }
        connections.shutdown().await;
    }
}

async fn serve(
    stream: TcpStream,
    identity: &Identity,
    addresses: &AddressBook,
    router: Router,
) -> Result<(), String> {
    let text = |error: std::io::Error| error.to_string();
    stream.set_nodelay(true).map_err(text)?;
    // Get the current certificate, which may have been replaced since the last connection.
    let tls = TlsAcceptor::from(identity.server_config());
    let stream = tokio::time::timeout(HANDSHAKE_TIMEOUT, tls.accept(stream))
        .await
        .map_err(|_| "TLS handshake timed out".to_owned())?
        .map_err(text)?;
    let certificates = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let peer: Peer = identity.peer_of(certificates).map_err(|error| error.to_string())?;
    if let (Peer::Node(id), Ok(source)) = (&peer, stream.get_ref().0.peer_addr()) {
        addresses.set_source(*id, source.ip());
    }
    let service = TowerToHyperService::new(router.layer(Extension(peer)));
    let mut server = Builder::new(TokioExecutor::new());
    server.http1().timer(TokioTimer::new()).header_read_timeout(HANDSHAKE_TIMEOUT);
    server
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(256)
        .keep_alive_interval(Duration::from_secs(10))
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT);
    server.serve_connection(TokioIo::new(stream), service).await.map_err(|error| error.to_string())
}
