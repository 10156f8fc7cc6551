//! The sockets of the data path, and the publication of its serving set.
//!
//! ```text
//! server  bind, start, stop
//!   udp     one thread per worker: receive 64 -> parse all, answer each -> send   (sys: system calls)
//!   xdp     gives AF_XDP queues to the UDP workers, and falls back to the sockets
//!   tcp     one thread, for TLS too: accept within limits -> read, answer(), write
//!   proxy   the client address behind a trusted proxy, for UDP and TCP
//!   tap     copies of queries and answers, for logs
//!   slow    unusual queries: a bounded channel -> handler (hickory) -> answer
//! ```
//!
//! All transports answer from the serving set in [`Publication`]. The control plane replaces the set with an atomic
//! swap, and a reader needs one relaxed load per batch. This crate depends on neither the replicated state nor the
//! control plane.

#![cfg(target_os = "linux")]

mod capture;
mod config;
mod cut_networks;
mod error;
mod handler;
mod operations;
mod own_addresses;
mod protocol;
mod proxy;
mod publication;
mod rate_limit;
mod server;
mod slow;
mod socket;
mod sys;
mod tap;
mod tcp;
mod udp;
mod xdp;
mod zone_version;

pub use config::{RateLimit, ServeConfig, TcpLimits};
pub use cut_networks::LimitedNetwork;
pub use error::ServeError;
pub use gslb_xdp::{Device as XdpDevice, Mode as XdpMode, frame_bytes as xdp_frame_bytes};
pub use operations::{ListenerRefusal, Operations, ResponseFuture, SignAnswer};
pub use own_addresses::absent_addresses;
pub use protocol::Protocol;
pub use proxy::{Proxies, ProxyHeader};
pub use publication::Publication;
pub use server::Running;
pub use sys::{leave_real_time_class, limit_malloc_thresholds, release_free_memory, set_option};
pub use tap::{Exchange, Tap};
pub use tcp::{StreamCounters, Tls};
pub use xdp::{InterfaceReport, InterfaceState, Xdp};

#[cfg(test)]
mod sys_tests;
