//! Sends requests to upstream nodes over HTTP/2 with mutual TLS. Only nodes of this cluster are accepted.

use gslb_sync::IgnorePoison;
use std::collections::BTreeMap;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Client, Method, Response};
use tokio::time::timeout;

use super::error::FollowError;
use crate::dial::{self, CurrentClients, Patience, with_causes};
use gslb_identity::{Identity, IdentityError, NodeTls};

const CONNECT: Duration = Duration::from_secs(3);

/// Time to wait for the response headers.
const ANSWER: Duration = Duration::from_secs(10);

const KEEP_ALIVE: Duration = Duration::from_secs(3);

/// The addresses of the members recorded in the state, keyed by the host name in their certificate.
#[derive(Debug, Default)]
struct Book(RwLock<BTreeMap<String, String>>);

pub(crate) struct Dialer {
    way: Way,
    book: Arc<Book>,
}

enum Way {
    Http(CurrentClients<Client>),
    Simulated(Arc<dyn Caller>),
}

/// Delivers requests to upstream nodes in a simulation.
pub(crate) trait Caller: Send + Sync {
    fn call(
        &self,
        at: &str,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> BoxFuture<'static, Result<Response, String>>;
}

impl Dialer {
    pub(crate) fn new(identity: &Arc<Identity>) -> Result<Self, IdentityError> {
        let book = Arc::new(Book::default());
        let names = Arc::clone(&book);
        let patience = Patience { connect: CONNECT, keep_alive: KEEP_ALIVE, answer: KEEP_ALIVE };
        let make = move |tls: &NodeTls| {
            dial::builder(tls, Arc::clone(&names), patience)?
                // An adaptive window keeps HTTP/2 flow control from throttling a full state with many zones.
                .http2_adaptive_window(true)
                .build()
                .map_err(|error| IdentityError::Crypto(with_causes(&error)))
        };
        Ok(Self { way: Way::Http(CurrentClients::new(identity, Box::new(make))?), book })
    }

    pub(crate) fn simulated(caller: Arc<dyn Caller>) -> Self {
        Self { way: Way::Simulated(caller), book: Arc::default() }
    }

    /// Records the `host:port` address for a member's cluster-internal host name.
    pub(crate) fn learn(&self, host: String, address: &str) {
        let mut book = self.book.0.write().ignore_poison();
        book.insert(host, address.to_owned());
    }

    pub(crate) async fn get(&self, at: &str, path: &str) -> Result<Response, FollowError> {
        self.call(at, Method::GET, path, Bytes::new()).await
    }

    /// Sends a request and waits for the response headers. `upstream` is either `host:port` or a host name registered
    /// with `add_address`.
    pub(crate) async fn call(
        &self,
        at: &str,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<Response, FollowError> {
        let answer = async {
            match &self.way {
                Way::Http(clients) => {
                    let url = format!("https://{at}{path}");
                    let sent = clients.get(|one| one).request(method, url).body(body).send();
                    sent.await.map_err(|error| with_causes(&error))
                }
                Way::Simulated(caller) => caller.call(at, method, path, body).await,
            }
        };
        let answer = timeout(ANSWER, answer).await.unwrap_or_else(|_| Err("timed out".to_owned()));
        let answer = answer.map_err(FollowError::Lost)?;
        let status = answer.status();
        if status.is_success() {
            return Ok(answer);
        }
        let why = answer.text().await.unwrap_or_default();
        Err(FollowError::Refused { status: status.as_u16(), why })
    }
}

/// Resolves cluster-internal host names from the recorded addresses, and all other names with the system resolver.
impl Resolve for Book {
    fn resolve(&self, name: Name) -> Resolving {
        let host = name.as_str().to_owned();
        let known = self.0.read().ignore_poison().get(&host).cloned();
        Box::pin(async move {
            let found: Vec<_> = match known {
                Some(address) => tokio::net::lookup_host(address).await?.collect(),
                None => tokio::net::lookup_host((host, 0)).await?.collect(),
            };
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}
