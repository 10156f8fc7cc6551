//! DNS over TCP (RFC 7766) and TLS (RFC 7858). One thread serves all connections, and another thread performs the TLS
//! handshakes.
//!
//! ```text
//! accept -> limits -> opening (PROXY header, tls) -> connection: frames -> engine -> options -> write
//!                                                                   `-> backlog (updates, transfers) --'
//! ```

mod accept;
mod backlog;
mod connection;
mod frames;
mod lazy_stream;
mod limits;
mod opening;
mod options;
mod tls;

pub use limits::StreamCounters;
pub use tls::Tls;

use super::config::{ServeConfig, TcpLimits};
use super::handler::Handler;
use super::proxy::Proxies;
use super::tap::Taps;
use crate::publication::Publication;
use gslb_data_path::answer::{Disposition, Worker, answer};
use limits::Gate;
use opening::Client;
use std::cell::RefCell;
use std::net::{IpAddr, TcpListener};
use std::rc::Rc;
use std::sync::Arc;
pub(super) use tls::Handshakes;
use tokio::io::unix::AsyncFd;

/// State shared by all connections of one transport.
pub(super) struct Streams {
    engine: RefCell<Engine>,
    shared: Shared,
    /// The TLS acceptor. `None` for plain TCP.
    handshakes: Option<Handshakes>,
}

/// State shared by the TCP and TLS transports, including the connection limits.
#[derive(Clone)]
pub(super) struct Shared {
    publication: Arc<Publication>,
    handler: Arc<Handler>,
    limits: TcpLimits,
    /// Anycast addresses, whose queries are counted separately.
    anycast: Vec<IpAddr>,
    proxies: Proxies,
    counters: Arc<StreamCounters>,
    gate: Gate,
    taps: Taps,
}

/// The worker and its answer buffer. They are never borrowed across an await point.
struct Engine {
    worker: Worker,
    buffer: Box<[u8]>,
}

impl Shared {
    pub(super) fn new(
        config: &ServeConfig,
        publication: Arc<Publication>,
        handler: Arc<Handler>,
        counters: Arc<StreamCounters>,
        taps: Taps,
    ) -> Self {
        let gate = Gate::new(config.tcp, Arc::clone(&counters));
        let (anycast, proxies) = (config.anycast.clone(), config.proxies.clone());
        Self { publication, handler, limits: config.tcp, anycast, proxies, counters, gate, taps }
    }
}

impl Streams {
    pub(super) fn new(shared: Shared, worker: Worker, handshakes: Option<Handshakes>) -> Rc<Self> {
        let buffer = vec![0; u16::MAX.into()].into_boxed_slice();
        Rc::new(Self { engine: RefCell::new(Engine { worker, buffer }), shared, handshakes })
    }

    pub(super) async fn accept(self: Rc<Self>, listener: AsyncFd<TcpListener>) {
        let Shared { gate, proxies, counters, .. } = &self.shared;
        loop {
            let (stream, peer) =
                accept::next(async || accept::one(&listener).await, counters).await;
            let source = (!proxies.contains(peer.ip())).then(|| peer.ip());
            let Some(admission) = gate.admit(source) else { continue };
            let streams = Rc::clone(&self);
            tokio::task::spawn_local(async move {
                let ended = admission.evicted();
                let served = async {
                    let (stream, client) = streams.open(stream, peer).await?;
                    connection::serve(&streams, stream, client, admission).await
                };
                // Ignore the result, because errors on a client connection need no action. A burst can evict
                // a connection before this task starts. Serve it first, so that its waiting queries are answered.
                tokio::select! {
                    biased;
                    _ = served => {}
                    () = ended => {}
                }
            });
        }
    }

    /// Runs the engine on a query, and appends the answer to `reply` if there is one.
    fn answer(&self, query: &[u8], client: &Client, reply: &mut Vec<u8>) -> Disposition {
        let mut engine = self.engine.borrow_mut();
        let Engine { worker, buffer } = &mut *engine;
        if client.is_anycast {
            worker.counters().anycast.add();
        }
        let Some(query_buffer) = buffer.get_mut(..query.len()) else { return Disposition::Drop };
        query_buffer.copy_from_slice(query);
        let publication = &self.shared.publication;
        let meta = publication.meta(client.address.ip(), true);
        let published = publication.current();
        publication.sync_cookie_secrets(worker);
        let verdict = answer(worker, &published, buffer, query.len(), &meta);
        if let Disposition::Send(length) = verdict {
            let response = buffer.get(..length).unwrap_or_default();
            reply.extend(response);
            worker.sample_last(response);
        }
        verdict
    }
}
