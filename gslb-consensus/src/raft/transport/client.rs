//! Sends requests to other nodes over HTTP/2 with mutual TLS. The peer's certificate must be that of the intended node.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use reqwest::{Body, Client, Method, StatusCode};
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::address_book::AddressBook;
use super::links::Links;
use super::relay;
use super::upload::Uploads;
use crate::dial::{self, ConnectionTimeouts, CurrentClients, with_causes};
use crate::raft::simulation::{DeliveryError, Transport, deliver_request};
use crate::raft::takeover::{BRANCH_HEADER, Branch};
use crate::raft::timers::Timers;
use crate::raft::view::View;
use gslb_identity::{Identity, IdentityError, NodeTls, classify_tls_error};

/// The request header that carries the data directory UUID that the receiver must have.
pub(crate) const DATA_HEADER: &str = "x-gslb-data";

/// The connection that a message uses. Each kind of message has its own connection, to avoid head-of-line blocking.
/// Relayed requests contain the number of the variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    /// For heartbeats and votes, which are small and urgent.
    Urgent,
    /// For log entries.
    Log,
    /// For snapshots, files, and large commands before they enter the log. The timeout of a response applies to each of
    /// its parts.
    Bulk,
    /// For forwarded commands, reads and the daemon's own requests, which must work while a node is behind.
    Request,
}

impl Lane {
    pub(super) const ALL: [Self; 4] = [Self::Urgent, Self::Log, Self::Bulk, Self::Request];

    /// Returns the extra timeout for the reply to a keep-alive ping, which may be queued behind a request body. No ping
    /// is sent while responses arrive.
    const fn queue_delay(self) -> Duration {
        match self {
            Self::Urgent => Duration::ZERO,
            Self::Log | Self::Request => Duration::from_secs(2),
            Self::Bulk => Duration::from_secs(20),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CallError {
    /// The node was not reached, or did not accept the request. The request had no effect.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// The node's host refused the connection. The request had no effect.
    #[error("connection refused: {0}")]
    Refused(String),
    /// One of the two nodes rejected the other's certificate. The request had no effect.
    #[error("certificate problem: {0}")]
    Distrusted(String),
    /// The connection broke during the request, which may have taken effect.
    #[error("cut off: {0}")]
    Broken(String),
    /// No response arrived in time. The request may have taken effect.
    #[error("timed out: {0}")]
    Timeout(String),
}

pub(crate) struct Messenger {
    carrier: Carrier,
    pub(in crate::raft) links: Links,
    pub(in crate::raft) uploads: Uploads,
    pub(super) view: Arc<View>,
    /// The [`Branch`] on which Raft was last started.
    branch: AtomicU64,
}

enum Carrier {
    Http(Box<Clients>),
    Simulated(Arc<dyn Transport>),
}

struct Clients {
    identity: Arc<Identity>,
    lanes: CurrentClients<Lanes>,
}

/// One HTTP client for each lane. Each client has its own connection to every node.
struct Lanes {
    urgent: Client,
    log: Client,
    bulk: Client,
    request: Client,
}

impl Lanes {
    fn new(
        tls: &NodeTls,
        addresses: &Arc<AddressBook>,
        timers: Timers,
    ) -> Result<Self, IdentityError> {
        let base_timeout = timers.election();
        let client = |lane: Lane| -> Result<Client, IdentityError> {
            // Ping often, so that a connection that a firewall has forgotten is replaced before a leader gives up.
            let keep_alive = if lane == Lane::Bulk { base_timeout } else { timers.ping_interval() };
            let (connect, keep_alive_reply) = (base_timeout, base_timeout + lane.queue_delay());
            dial::builder(
                tls,
                Arc::clone(addresses),
                ConnectionTimeouts { connect, keep_alive, keep_alive_reply },
            )?
            .build()
            .map_err(|error| IdentityError::Crypto(with_causes(&error)))
        };
        let [urgent, log, bulk, request] = Lane::ALL.map(client);
        Ok(Self { urgent: urgent?, log: log?, bulk: bulk?, request: request? })
    }

    fn client(&self, lane: Lane) -> &Client {
        match lane {
            Lane::Urgent => &self.urgent,
            Lane::Log => &self.log,
            Lane::Bulk => &self.bulk,
            Lane::Request => &self.request,
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Callee<'a> {
    pub(crate) node: u64,
    /// The data directory UUID that the node must have. Empty if any is accepted.
    pub(crate) data_uuid: &'a str,
    /// The branch that the node must be on to accept a Raft request. `None` stands for this node's current branch.
    pub(crate) branch: Option<Branch>,
}

impl From<u64> for Callee<'static> {
    fn from(node: u64) -> Self {
        Self { node, data_uuid: "", branch: None }
    }
}

impl Messenger {
    pub(crate) fn new(
        identity: &Arc<Identity>,
        addresses: &Arc<AddressBook>,
        timers: Timers,
        view: Arc<View>,
    ) -> Result<Self, IdentityError> {
        let addresses = Arc::clone(addresses);
        let factory = move |tls: &NodeTls| Lanes::new(tls, &addresses, timers);
        let lanes = CurrentClients::new(identity, Box::new(factory))?;
        let carrier = Carrier::Http(Box::new(Clients { identity: Arc::clone(identity), lanes }));
        Ok(Self::with_carrier(carrier, view))
    }

    pub(crate) fn simulated(post: Arc<dyn Transport>, view: Arc<View>) -> Self {
        Self::with_carrier(Carrier::Simulated(post), view)
    }

    fn with_carrier(carrier: Carrier, view: Arc<View>) -> Self {
        let (links, uploads, branch) = Default::default();
        Self { carrier, links, uploads, view, branch }
    }

    pub(crate) fn is_simulated(&self) -> bool {
        matches!(self.carrier, Carrier::Simulated(_))
    }

    pub(crate) fn branch(&self) -> Branch {
        Branch(self.branch.load(Ordering::SeqCst))
    }

    /// Sets the branch of this node's requests. Call this only while Raft is stopped.
    pub(crate) fn set_branch(&self, branch: Branch) {
        self.branch.store(branch.0, Ordering::SeqCst);
    }

    /// Sends a request to a node, through another member if the direct link is broken. Returns the response for any
    /// status except 421 and 503, which count as unreachable.
    pub(crate) async fn call<'a>(
        &self,
        lane: Lane,
        method: Method,
        path: &str,
        to: impl Into<Callee<'a>>,
        body: impl Into<Body>,
        ttl: Duration,
    ) -> Result<(StatusCode, Bytes), CallError> {
        let (mut to, body): (Callee<'a>, Body) = (to.into(), body.into());
        to.branch = to.branch.or(Some(self.branch()));
        let Some(via) = self.links.relay_to(to.node).filter(|_| relay::may_relay(path)) else {
            // A member that misses log entries answers from its own probes, so they must not wait for the timeout of
            // a broken link. Raft sends them again, through the relay.
            return tokio::select! {
                biased;
                response = self.call_directly(lane, method, path, to, body, ttl) => response,
                () = self.links.wait_for_relay(to.node), if lane == Lane::Log => {
                    Err(CallError::Broken("the direct link has failed".to_owned()))
                }
            };
        };
        let path = relay::path_to(to, lane, ttl, path);
        match self.call_directly(lane, method, &path, Callee { node: via, ..to }, body, ttl).await?
        {
            (StatusCode::BAD_GATEWAY, reason) => {
                Err(CallError::Broken(String::from_utf8_lossy(&reason).into_owned()))
            }
            response => Ok(response),
        }
    }

    pub(super) async fn call_directly(
        &self,
        lane: Lane,
        method: Method,
        path: &str,
        to: Callee<'_>,
        body: Body,
        ttl: Duration,
    ) -> Result<(StatusCode, Bytes), CallError> {
        let (status, body) = match &self.carrier {
            Carrier::Http(clients) => clients.call(lane, method, path, to, body, ttl).await?,
            Carrier::Simulated(post) => {
                match timeout(ttl, deliver_request(post, lane, method, path, to, body, ttl)).await {
                    Ok(Ok(answer)) => answer,
                    Ok(Err(DeliveryError::Unreachable)) => {
                        return Err(CallError::Unreachable("no way there".to_owned()));
                    }
                    Ok(Err(DeliveryError::Broken)) => {
                        return Err(CallError::Broken("no way back".to_owned()));
                    }
                    Err(late) => return Err(CallError::Timeout(late.to_string())),
                }
            }
        };
        if matches!(status, StatusCode::MISDIRECTED_REQUEST | StatusCode::SERVICE_UNAVAILABLE) {
            let reason = String::from_utf8_lossy(&body).into_owned();
            return Err(CallError::Unreachable(format!("{status}: {reason}")));
        }
        Ok((status, body))
    }

    /// Returns whether `node` listens at `address`, as proven by its certificate. Only a TLS handshake is performed,
    /// and no request is sent.
    pub(crate) async fn answers_at(&self, node: u64, address: &str, within: Duration) -> bool {
        let Carrier::Http(clients) = &self.carrier else { return false };
        matches!(timeout(within, clients.tls_handshake(node, address)).await, Ok(Ok(())))
    }
}

impl Clients {
    async fn tls_handshake(
        &self,
        node: u64,
        address: &str,
    ) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        let tls = TlsConnector::from(Arc::new(self.identity.client_config()?));
        let name = ServerName::try_from(self.identity.host_of(node))?;
        let stream = TcpStream::connect(address).await?;
        tls.connect(name, stream).await?;
        Ok(())
    }

    async fn call(
        &self,
        lane: Lane,
        method: Method,
        path: &str,
        Callee { node, data_uuid, branch }: Callee<'_>,
        body: Body,
        ttl: Duration,
    ) -> Result<(StatusCode, Bytes), CallError> {
        let url = format!("https://{}{path}", self.identity.host_of(node));
        let mut request =
            self.lanes.get(|lanes| lanes.client(lane)).request(method, url).body(body);
        if lane != Lane::Bulk {
            request = request.timeout(ttl);
        }
        if !data_uuid.is_empty() {
            request = request.header(DATA_HEADER, data_uuid);
        }
        if let Some(branch) = branch.filter(|branch| *branch != Branch::ORIGINAL) {
            request = request.header(BRANCH_HEADER, branch.header());
        }
        let mut response = within(ttl, request.send()).await?;
        let mut body = Vec::new();
        while let Some(part) = within(ttl, response.chunk()).await? {
            body.extend_from_slice(&part);
        }
        Ok((response.status(), body.into()))
    }
}

async fn within<T>(
    ttl: Duration,
    step: impl Future<Output = reqwest::Result<T>>,
) -> Result<T, CallError> {
    let result = timeout(ttl, step).await.map_err(|late| CallError::Timeout(late.to_string()))?;
    result.map_err(|error| classify_error(&error))
}

/// Classifies a request error, distinguishing requests that never arrived from requests with an unknown outcome.
fn classify_error(error: &reqwest::Error) -> CallError {
    let reason = with_causes(error);
    // Check for TLS errors first. A certificate can be rejected after the connection is established, so the failure is
    // not always a connect error.
    if classify_tls_error(error).is_some() {
        CallError::Distrusted(reason)
    } else if error.is_connect() {
        let system = cause::<std::io::Error>(error).map(std::io::Error::kind);
        match system {
            Some(std::io::ErrorKind::ConnectionRefused) => CallError::Refused(reason),
            // rustls reports its errors as `InvalidData`.
            Some(std::io::ErrorKind::InvalidData) => CallError::Distrusted(reason),
            _ => CallError::Unreachable(reason),
        }
    } else if error.is_timeout() {
        CallError::Timeout(reason)
    } else {
        CallError::Broken(reason)
    }
}

/// Returns the first error of type `T` in an error's source chain.
fn cause<T: std::error::Error + 'static>(error: &dyn std::error::Error) -> Option<&T> {
    let mut source = error.source();
    while let Some(cause) = source {
        if let Some(found) = cause.downcast_ref() {
            return Some(found);
        }
        source = cause.source();
    }
    None
}
