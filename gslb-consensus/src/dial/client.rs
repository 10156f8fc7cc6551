//! Builds HTTP clients for connections to other nodes.

use std::sync::Arc;
use std::time::Duration;

use reqwest::dns::Resolve;
use reqwest::{Client, ClientBuilder};

use gslb_identity::{IdentityError, NodeTls};

/// Timeouts for a connection to another node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConnectionTimeouts {
    pub(crate) connect: Duration,
    /// Interval between HTTP/2 keep-alive pings, which are also sent on an idle connection.
    pub(crate) keep_alive: Duration,
    /// Time to wait for the reply to a keep-alive ping before closing the connection.
    pub(crate) keep_alive_reply: Duration,
}

/// Returns a builder for a client that presents this node's certificate and looks up nodes with `resolver`.
pub(crate) fn builder(
    tls: &NodeTls,
    resolver: Arc<impl Resolve + 'static>,
    timeouts: ConnectionTimeouts,
) -> Result<ClientBuilder, IdentityError> {
    Ok(Client::builder()
        .tls_backend_preconfigured(tls.client_config()?)
        .https_only(true)
        .http2_prior_knowledge()
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .dns_resolver(resolver)
        .tcp_nodelay(true)
        .connect_timeout(timeouts.connect)
        // Keep-alive pings detect dead connections to a node that has restarted (openraft #1770).
        .http2_keep_alive_interval(timeouts.keep_alive)
        .http2_keep_alive_timeout(timeouts.keep_alive_reply)
        .http2_keep_alive_while_idle(true))
}
