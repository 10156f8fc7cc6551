//! Binds the listening sockets of a node before anything else starts.

use std::net::{SocketAddr, TcpListener};

use socket2::SockRef;

use super::start_error::StartError;
use crate::config::{NodeConfig, describe_bind_error, try_bind};

/// The TCP maximum segment size, which applies in both directions. With their headers, the segments fit into the 1,280
/// bytes that any tunnel for IPv6 must carry, so the nodes do not depend on path MTU discovery.
const SEGMENT_BYTES: u32 = 1_220;

/// The sockets that are open from startup. The DNS sockets open later, once there is a state to serve.
pub(super) struct Sockets {
    pub(super) api: TcpListener,
    pub(super) plain: Option<TcpListener>,
    pub(super) raft: TcpListener,
}

impl Sockets {
    /// Binds the sockets, and checks that the DNS addresses can be bound too.
    pub(super) fn open(config: &NodeConfig) -> Result<Self, StartError> {
        for address in &config.dns.listen {
            try_bind(*address).map_err(|error| {
                let reason = describe_bind_error(&error);
                StartError::Listen { what: "cannot answer DNS", address: *address, reason }
            })?;
        }
        for address in config.dns.tls.iter().flat_map(|tls| &tls.listen) {
            listen("cannot answer DNS over TLS", *address)?;
        }
        let api = listen("cannot serve the API", config.api.listen)?;
        let raft = listen("cannot serve the other nodes", config.raft.listen)?;
        let plain = config.api.plain.map(|address| listen("cannot serve the metrics", address));
        Ok(Self { api, plain: plain.transpose()?, raft })
    }
}

fn listen(what: &'static str, address: SocketAddr) -> Result<TcpListener, StartError> {
    let listener = TcpListener::bind(address).and_then(|listener| {
        listener.set_nonblocking(true)?;
        SockRef::from(&listener).set_tcp_mss(SEGMENT_BYTES)?;
        Ok(listener)
    });
    listener.map_err(|error| StartError::Listen {
        what,
        address,
        reason: describe_bind_error(&error),
    })
}
