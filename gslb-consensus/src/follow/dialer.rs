//! Sends requests to upstream nodes over HTTP/2 with mutual TLS. Only nodes of this cluster are accepted.

use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Client, Method, Response, StatusCode};
use tokio::time::timeout;

use super::error::FollowError;
use super::geoip_files::PIECE_BYTES;
use super::traffic::Feed;
use crate::dial::{self, ConnectionTimeouts, CurrentClients, with_causes};
use crate::pieces::{DEFLATE_PARAMETER, inflate};
use gslb_identity::{Identity, IdentityError, NodeTls};
use gslb_state::{NodeRecord, State};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Time to wait for the response headers.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Time to wait for the response headers of a piece of a file, which may be queued behind the previous pieces.
const FILE_RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(3);

/// The addresses of the members recorded in the state, keyed by the host name in their certificate.
#[derive(Debug, Default)]
struct MemberAddresses(RwLock<BTreeMap<String, String>>);

pub(crate) struct Dialer {
    transport: Transport,
    addresses: Arc<MemberAddresses>,
}

/// Each purpose has its own connection, so that large transfers delay nothing else.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// The traffic feed and small requests.
    Urgent,
    MainFeed,
    File,
}

enum Transport {
    Http(CurrentClients<[Client; 3]>),
    Simulated(Arc<dyn SimulatedUpstream>),
}

/// Delivers requests to upstream nodes in a simulation.
pub(crate) trait SimulatedUpstream: Send + Sync {
    fn call(
        &self,
        upstream: &str,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> BoxFuture<'static, Result<Response, String>>;
}

impl Dialer {
    pub(crate) fn new(identity: &Arc<Identity>) -> Result<Self, IdentityError> {
        let addresses = Arc::new(MemberAddresses::default());
        let resolver = Arc::clone(&addresses);
        let timeouts = ConnectionTimeouts {
            connect: CONNECT_TIMEOUT,
            keep_alive: KEEP_ALIVE_INTERVAL,
            keep_alive_reply: KEEP_ALIVE_INTERVAL,
        };
        let client = move |tls: &NodeTls| {
            dial::builder(tls, Arc::clone(&resolver), timeouts)?
                // Use an adaptive window, so that HTTP/2 flow control does not slow down the transfer of a full state
                // with many zones.
                .http2_adaptive_window(true)
                .build()
                .map_err(|error| IdentityError::Crypto(with_causes(&error)))
        };
        let factory = move |tls: &NodeTls| Ok([client(tls)?, client(tls)?, client(tls)?]);
        Ok(Self {
            transport: Transport::Http(CurrentClients::new(identity, Box::new(factory))?),
            addresses,
        })
    }

    pub(crate) fn simulated(caller: Arc<dyn SimulatedUpstream>) -> Self {
        Self { transport: Transport::Simulated(caller), addresses: Arc::default() }
    }

    /// Returns the upstream address of each member: its cluster-internal host name and its port. Also records the
    /// `host:port` to which each of these host names resolves.
    pub(crate) fn member_addresses(&self, identity: &Identity, state: &State) -> Vec<String> {
        let mut addresses = self.addresses.0.write();
        let member = |(id, record): (&u64, &NodeRecord)| {
            let host = identity.host_of(*id);
            addresses.insert(host.clone(), record.raft.clone());
            let port = record.raft.rsplit_once(':').map_or("443", |(_, port)| port);
            format!("{host}:{port}")
        };
        state.nodes.iter().map(member).collect()
    }

    /// Fetches a piece of a file. `path` must have a query string.
    pub(crate) async fn download(&self, upstream: &str, path: &str) -> Result<Bytes, FollowError> {
        let path = format!("{path}&{DEFLATE_PARAMETER}");
        let response = self.send(Purpose::File, upstream, Method::GET, &path, Bytes::new()).await?;
        let body =
            response.bytes().await.map_err(|error| FollowError::Lost(with_causes(&error)))?;
        inflate(&body, PIECE_BYTES as u64).map_err(|error| FollowError::Lost(error.to_string()))
    }

    /// Sends a request and waits for the response headers. `upstream` is either `host:port` or an address from
    /// `member_addresses`.
    pub(crate) async fn call(
        &self,
        upstream: &str,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<Response, FollowError> {
        self.send(Purpose::Urgent, upstream, method, path, body).await
    }

    /// Requests a feed. `pieces` names the pieces that this node already has.
    pub(crate) async fn follow(
        &self,
        feed: Feed,
        upstream: &str,
        query: &str,
        pieces: Bytes,
    ) -> Result<Response, FollowError> {
        let (purpose, path) = match feed {
            Feed::Main => (Purpose::MainFeed, format!("/feed/v1/follow?{query}")),
            Feed::Traffic(config) => {
                (Purpose::Urgent, format!("/feed/v1/traffic/{config}?{query}"))
            }
        };
        match self.send(purpose, upstream, Method::GET, &path, pieces).await {
            Err(FollowError::Refused { status, .. }) if status == StatusCode::GONE => {
                Err(FollowError::OtherConfiguration)
            }
            result => result,
        }
    }

    async fn send(
        &self,
        purpose: Purpose,
        upstream: &str,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<Response, FollowError> {
        let response = async {
            match &self.transport {
                Transport::Http(clients) => {
                    let url = format!("https://{upstream}{path}");
                    let client = clients.get(|[urgent, main_feed, file]| match purpose {
                        Purpose::Urgent => urgent,
                        Purpose::MainFeed => main_feed,
                        Purpose::File => file,
                    });
                    let sent = client.request(method, url).body(body).send();
                    sent.await.map_err(|error| with_causes(&error))
                }
                Transport::Simulated(caller) => caller.call(upstream, method, path, body).await,
            }
        };
        let limit = if purpose == Purpose::File { FILE_RESPONSE_TIMEOUT } else { RESPONSE_TIMEOUT };
        let response =
            timeout(limit, response).await.unwrap_or_else(|_| Err("timed out".to_owned()));
        let response = response.map_err(FollowError::Lost)?;
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        let reason = response.text().await.unwrap_or_default();
        Err(FollowError::Refused { status: status.as_u16(), reason })
    }
}

/// Resolves cluster-internal host names from the recorded addresses, and all other names with the system resolver.
impl Resolve for MemberAddresses {
    fn resolve(&self, name: Name) -> Resolving {
        let host = name.as_str().to_owned();
        let known = self.0.read().get(&host).cloned();
        Box::pin(async move {
            let found: Vec<_> = match known {
                Some(address) => tokio::net::lookup_host(address).await?.collect(),
                None => tokio::net::lookup_host((host, 0)).await?.collect(),
            };
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}
