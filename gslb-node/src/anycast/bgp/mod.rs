//! A BGP speaker that announces routes and ignores the routes it receives (RFC 4271).
//!
//! ```text
//! connect --> OPEN both ways --> KEEPALIVE both ways --> up: UPDATE at each change, KEEPALIVE in between
//!    ^                                                              |
//!    '------ a few seconds later <------ NOTIFICATION, hold timer expiry or a closed connection
//! ```
//!
//! The speaker always initiates the connection and never listens. It supports IPv4 and IPv6 unicast (RFC 4760), 4-octet
//! AS numbers (RFC 6793), route refresh (RFC 2918), TTL security (RFC 5082), graceful shutdown (RFC 8326) and shutdown
//! messages (RFC 9003). Graceful restart is not supported, because routers would keep the routes of a dead node.

mod end;
#[cfg(test)]
mod live;
mod message;
mod options;
mod received;
mod session;

pub(super) use session::{Level, Session, SessionState};
