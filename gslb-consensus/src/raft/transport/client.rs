//! Calls to other nodes: HTTP/2 over mutual TLS, to the node itself and to no other.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use reqwest::{Body, Client, Method, StatusCode};
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::address_book::AddressBook;
use crate::dial::{self, CurrentClients, Patience, with_causes};
use crate::raft::simulation::{Lost, Post, bring};
use crate::raft::timers::Timers;
use gslb_identity::{Identity, IdentityError, NodeTls, tls_trouble};

/// Says which data folder a message is meant for.
pub(crate) const DATA_HEADER: &str = "x-gslb-data";

/// Which of the separate connections a message takes, so that none waits behind another kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    /// Heartbeats and votes: small and urgent.
    Urgent,
    /// Log entries, forwarded writes and the node's own calls.
    Log,
    /// Snapshots: large and slow.
    Snapshot,
}

/// How long what was sent before may hold up the answer to a keep-alive: HTTP/2 has at most 1 MiB of
/// a body on its way. Log entries need 1 MB a second, as their time to get through assumes.
const LOG_AHEAD: Duration = Duration::from_secs(2);

/// The same for snapshots, which may come over a line of 64 KiB a second.
const SNAPSHOT_AHEAD: Duration = Duration::from_secs(20);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CallError {
    /// The node was not reached, or would not listen: nothing has happened there.
    Unreachable(String),
    /// Its machine is there, but nothing listens: nothing has happened there.
    Refused(String),
    /// One of the two did not take the other for what it should be: nothing has happened there.
    Distrusted(String),
    /// The call was cut off: it may have taken effect.
    Broken(String),
    /// No answer in time: it may have taken effect.
    Timeout(String),
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable(why) => write!(f, "unreachable: {why}"),
            Self::Refused(why) => write!(f, "connection refused: {why}"),
            Self::Distrusted(why) => write!(f, "certificate problem: {why}"),
            Self::Broken(why) => write!(f, "cut off: {why}"),
            Self::Timeout(why) => write!(f, "timed out: {why}"),
        }
    }
}

impl std::error::Error for CallError {}

pub(crate) enum Messenger {
    Http(Box<Clients>),
    Simulated(Arc<dyn Post>),
}

pub(crate) struct Clients {
    identity: Arc<Identity>,
    lanes: CurrentClients<Lanes>,
}

/// One client a lane, each with its own connection to each node.
struct Lanes {
    urgent: Client,
    log: Client,
    snapshot: Client,
}

impl Lanes {
    fn new(
        tls: &NodeTls,
        book: &Arc<AddressBook>,
        patience: Duration,
    ) -> Result<Self, IdentityError> {
        let client = |busy: Duration| -> Result<Client, IdentityError> {
            let (connect, keep_alive, answer) = (patience, patience, patience + busy);
            dial::builder(tls, Arc::clone(book), Patience { connect, keep_alive, answer })?
                .build()
                .map_err(|error| IdentityError::Crypto(with_causes(&error)))
        };
        Ok(Self {
            urgent: client(Duration::ZERO)?,
            log: client(LOG_AHEAD)?,
            snapshot: client(SNAPSHOT_AHEAD)?,
        })
    }

    fn of(&self, lane: Lane) -> &Client {
        match lane {
            Lane::Urgent => &self.urgent,
            Lane::Log => &self.log,
            Lane::Snapshot => &self.snapshot,
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Callee<'a> {
    pub(crate) node: u64,
    /// The data that it must have; empty: any.
    pub(crate) data_uuid: &'a str,
}

impl From<u64> for Callee<'static> {
    fn from(node: u64) -> Self {
        Self { node, data_uuid: "" }
    }
}

impl Messenger {
    pub(crate) fn new(
        identity: &Arc<Identity>,
        book: &Arc<AddressBook>,
        timers: Timers,
    ) -> Result<Self, IdentityError> {
        let (book, patience) = (Arc::clone(book), timers.election());
        let make = move |tls: &NodeTls| Lanes::new(tls, &book, patience);
        let lanes = CurrentClients::new(identity, Box::new(make))?;
        Ok(Self::Http(Box::new(Clients { identity: Arc::clone(identity), lanes })))
    }

    /// Calls a node; any status is an answer, but 421 and 503 say that it would not listen.
    pub(crate) async fn call<'a>(
        &self,
        lane: Lane,
        method: Method,
        path: &str,
        to: impl Into<Callee<'a>>,
        body: impl Into<Body>,
        ttl: Duration,
    ) -> Result<(StatusCode, Bytes), CallError> {
        let (to, body) = (to.into(), body.into());
        let (status, body) = match self {
            Self::Http(clients) => clients.call(lane, method, path, to, body, ttl).await?,
            Self::Simulated(post) => {
                match timeout(ttl, bring(post, lane, method, path, to, body, ttl)).await {
                    Ok(Ok(answer)) => answer,
                    Ok(Err(Lost::Unreachable)) => {
                        return Err(CallError::Unreachable("no way there".to_owned()));
                    }
                    Ok(Err(Lost::Broken)) => {
                        return Err(CallError::Broken("no way back".to_owned()));
                    }
                    Err(late) => return Err(CallError::Timeout(late.to_string())),
                }
            }
        };
        if matches!(status, StatusCode::MISDIRECTED_REQUEST | StatusCode::SERVICE_UNAVAILABLE) {
            let why = String::from_utf8_lossy(&body).into_owned();
            return Err(CallError::Unreachable(format!("{status}: {why}")));
        }
        Ok((status, body))
    }

    /// Whether a node is at an address, by its certificate; who shows another one is sent nothing.
    pub(crate) async fn answers_at(&self, node: u64, address: &str, within: Duration) -> bool {
        let Self::Http(clients) = self else { return false };
        matches!(timeout(within, clients.shake_hands(node, address)).await, Ok(Ok(())))
    }
}

impl Clients {
    async fn shake_hands(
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
        Callee { node, data_uuid }: Callee<'_>,
        body: Body,
        ttl: Duration,
    ) -> Result<(StatusCode, Bytes), CallError> {
        let url = format!("https://{}{path}", self.identity.host_of(node));
        let mut request =
            self.lanes.get(|of| of.of(lane)).request(method, url).body(body).timeout(ttl);
        if !data_uuid.is_empty() {
            request = request.header(DATA_HEADER, data_uuid);
        }
        let response = request.send().await.map_err(|error| sort(&error))?;
        let status = response.status();
        Ok((status, response.bytes().await.map_err(|error| sort(&error))?))
    }
}

/// Tells calls that never arrived from calls whose fate is not known.
fn sort(error: &reqwest::Error) -> CallError {
    let why = with_causes(error);
    // The refusal of a certificate may come only after the connection stands.
    if tls_trouble(error).is_some() {
        CallError::Distrusted(why)
    } else if error.is_connect() {
        let system = cause::<std::io::Error>(error).map(std::io::Error::kind);
        match system {
            Some(std::io::ErrorKind::ConnectionRefused) => CallError::Refused(why),
            // What rustls finds wrong comes as data that is not valid.
            Some(std::io::ErrorKind::InvalidData) => CallError::Distrusted(why),
            _ => CallError::Unreachable(why),
        }
    } else if error.is_timeout() {
        CallError::Timeout(why)
    } else {
        CallError::Broken(why)
    }
}

/// The first cause of that type behind an error.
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
