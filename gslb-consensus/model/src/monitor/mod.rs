//! Monitors, which define how endpoints are probed and when their health verdict changes.
//!
//! ```text
//! Monitor -- check ---- Http  Tcp  Tls  Dns  Grpc  Icmp    one probe
//!    |          \------ Balancer  Agent                     one probe of a load balancer or agent
//!    |          \------ Push                               the endpoint sends heartbeats
//!    |          \------ Calculated                         from the verdicts of other monitors
//!    |-- rise, fall, recheck, cooldown, hold               a node's verdict from its probe results
//!    |-- degrade, max_response_time, max_errors            whether an endpoint that is up is degraded
//!    \-- quorum, vantages, sites                           the cluster's verdict from the nodes' verdicts
//! ```
//!
//! Each kind of check has one file in this module and one entry in the registry in `table.rs`.

mod agent;
mod balancer;
mod calculated;
mod declared;
mod degrade;
mod dns;
pub(super) mod fields;
mod grpc;
mod handshake;
mod http;
mod icmp;
mod push;
mod quorum;
mod table;
mod tcp;
mod tls;

pub use agent::AgentCheck;
pub use balancer::{BalancerCheck, BalancerKind};
pub use calculated::{Calculated, Need};
pub use declared::{Allowed, Monitor};
pub use degrade::DegradeLimits;
pub use dns::DnsCheck;
pub use grpc::GrpcCheck;
pub use handshake::{StartTls, TlsCheck};
pub use http::{BodyMatch, HttpCheck, HttpMethod, HttpVersion, StatusRange};
pub use quorum::{Quorum, QuorumRule};
pub use table::Check;
pub use tcp::{TcpCheck, TcpStep};
pub use tls::TlsOptions;
