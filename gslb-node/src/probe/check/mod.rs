//! The health checks. Each probe runs one check of its monitor's kind against one target.
//!
//! ```text
//! Prober --- Connector (TCP, TLS) --- http   grpc   tcp   tls (handshake only)
//!        \-- dns (UDP or TCP)
//!        \-- icmp (an unprivileged socket)
//!        \-- balancer: http, then parses the statistics page of a load balancer
//!        \-- agent: one status line
//! ```
//!
//! Connections are not reused, so that each probe takes the same path as a new client. The data that a target sends is
//! limited in size and time, and only ends up in a short reason text.

mod agent;
pub(super) mod balancer;
mod dns;
mod echo;
mod grpc;
mod http;
mod icmp;
mod line;
mod mysql;
mod prober;
mod tcp;

#[cfg(test)]
mod dns_live;
#[cfg(test)]
mod grpc_live;
#[cfg(test)]
mod http_live;
#[cfg(test)]
mod https_live;

pub use dns::query_soa;
pub(super) use line::Alpn;
pub use prober::{Checker, Prober};
