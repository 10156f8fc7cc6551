//! Accepts HTTP connections for the node API and the team console, with limits that prevent one client from locking out
//! others. A client has 5 s for the handshake, and then 10 s to send its first request.
//!
//! ```text
//! accept --> connections: within limits? --> open (TLS, identity)  --> requests --> routes
//!                                              5 s                      10 s to the first
//! ```

mod connections;
mod queues;

pub use connections::source_of;
pub use queues::Queues;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::Extensions;
use axum::response::Response;
use connections::{ConnectionSlot, ConnectionSlots};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::service::Service;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::service::TowerToHyperService;
use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Timeout for the handshake of a new connection.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for the first request of a connection and for the header of each request. An idle HTTP/1 connection is
/// closed after this time.
pub const HEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// Time that requests in progress get to finish after the listener stops.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay before the next attempt after `accept` failed, for example because of too many open files.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Serves `routes` until `stop` becomes true.
///
/// `open` performs the handshake of a new connection, outside the accept loop. It returns the stream to read requests
/// from and the extensions to attach to each request, or `None` to reject the client.
pub async fn serve<S, F>(
    listener: TcpListener,
    routes: Router,
    mut stop: watch::Receiver<bool>,
    open: impl Fn(TcpStream, IpAddr) -> F,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    F: Future<Output = Option<(S, Extensions)>> + Send + 'static,
{
    let slots = ConnectionSlots::default();
    let mut tasks = JoinSet::new();
    loop {
        tokio::select! {
            () = stopped(&mut stop) => break,
            Some(_) = tasks.join_next() => {}
            accepted = listener.accept() => match accepted {
                Ok((stream, from)) => {
                    let from = from.ip().to_canonical();
                    let Some(slot) = slots.admit(from).map(Arc::new) else {
                        tracing::debug!(%from, "connection refused: this client has too many connections");
                        continue;
                    };
                    // Disable Nagle's algorithm, so that small responses are sent without delay.
                    let _ = stream.set_nodelay(true);
                    let opened = timeout(HANDSHAKE_TIMEOUT, open(stream, from));
                    let (routes, stop) = (routes.clone(), stop.clone());
                    tasks.spawn(async move {
                        let run = async {
                            if let Ok(Some((stream, extensions))) = opened.await {
                                connection(stream, routes, extensions, &slot, stop).await;
                            }
                        };
                        tokio::select! {
                            () = run => {}
                            () = slot.evicted() => tracing::debug!(%from, "idle connection closed to make room"),
                        }
                    });
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept connections");
                    sleep(ACCEPT_RETRY_DELAY).await;
                }
            },
        }
    }
    drop(listener);
    let all = async { while tasks.join_next().await.is_some() {} };
    let _ = timeout(DRAIN_TIMEOUT, all).await;
}

/// Waits until `stop` becomes true or its sender is dropped.
async fn stopped(stop: &mut watch::Receiver<bool>) {
    let _ = stop.wait_for(|stop| *stop).await;
}

/// Serves one connection. Once `stop` becomes true, finishes the requests in progress and closes the connection.
async fn connection<S>(
    stream: S,
    routes: Router,
    extensions: Extensions,
    slot: &Arc<ConnectionSlot>,
    mut stop: watch::Receiver<bool>,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let has_request = Arc::new(AtomicBool::new(false));
    let service = service(routes, extensions, Arc::clone(slot), Arc::clone(&has_request));
    let mut builder = Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new()).header_read_timeout(HEADER_TIMEOUT);
    builder.http2().timer(TokioTimer::new()).max_concurrent_streams(64);
    builder.http2().keep_alive_interval(Some(Duration::from_secs(30)));
    let connection = builder.serve_connection(TokioIo::new(stream), service);
    tokio::pin!(connection);
    // Close the connection if no request arrives in time. hyper itself has no timeout while it waits for the first
    // bytes to detect the HTTP version.
    let silent = async {
        sleep(HEADER_TIMEOUT).await;
        if has_request.load(Ordering::Relaxed) {
            std::future::pending::<()>().await;
        }
    };
    let ended = tokio::select! {
        ended = connection.as_mut() => ended,
        () = silent => return tracing::debug!("connection closed: no request"),
        () = stopped(&mut stop) => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "a connection ended early");
    }
}

type HttpRequest = Request<Incoming>;

/// Wraps `routes` in a service that attaches the client's `extensions` to each request and marks the connection as
/// busy.
fn service(
    routes: Router,
    extensions: Extensions,
    slot: Arc<ConnectionSlot>,
    has_request: Arc<AtomicBool>,
) -> impl Service<HttpRequest, Response = Response, Error = Infallible, Future: Send + 'static> {
    let inner = TowerToHyperService::new(routes);
    hyper::service::service_fn(move |mut request: HttpRequest| {
        has_request.store(true, Ordering::Relaxed);
        request.extensions_mut().extend(extensions.clone());
        let guard = slot.begin_request();
        let answer = inner.call(request);
        async move {
            // A connection is busy until the last byte of its response, which may be an event stream.
            let hold_guard = move |frame| {
                let _ = &guard;
                frame
            };
            let mut response = answer.await?;
            // hyper's own header would keep a wrong date after the clock has been set back.
            let date = httpdate::fmt_http_date(std::time::SystemTime::now()).try_into();
            response.headers_mut().extend(date.map(|it| (axum::http::header::DATE, it)));
            Ok(response.map(|body| Body::new(body.map_frame(hold_guard))))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::response::sse::{Event, Sse};
    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    /// Starts a listener on loopback. Returns its address and the sender that keeps it running.
    async fn started() -> (std::net::SocketAddr, watch::Sender<bool>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, (running, stop)) = (listener.local_addr().unwrap(), watch::channel(false));
        let events = || futures::stream::pending::<Result<Event, Infallible>>();
        let routes = Router::new().route("/live", get(async move || Sse::new(events())));
        tokio::spawn(serve(listener, routes, stop, async |stream, _| {
            Some((stream, Extensions::new()))
        }));
        (address, running)
    }

    #[tokio::test(start_paused = true)]
    async fn silent_clients_time_out_but_streams_continue() {
        let (address, _running) = started().await;
        let mut follower = TcpStream::connect(address).await.unwrap();
        follower.write_all(b"GET /live HTTP/1.1\r\nhost: a\r\n\r\n").await.unwrap();
        let mut head = [0; 12];
        follower.read_exact(&mut head).await.unwrap();
        assert_eq!(&head, b"HTTP/1.1 200");
        for begun in ["", "GET /live HT"] {
            let mut silent = TcpStream::connect(address).await.unwrap();
            silent.write_all(begun.as_bytes()).await.unwrap();
            let read = timeout(HEADER_TIMEOUT * 3, silent.read_to_end(&mut Vec::new())).await;
            assert!(read.is_ok(), "{begun:?} is still open");
        }
        let more = timeout(HEADER_TIMEOUT, async { while follower.read_u8().await.is_ok() {} });
        assert!(more.await.is_err(), "the stream has ended");
    }
}
