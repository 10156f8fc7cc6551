//! Health probes: every node checks every endpoint, and reports to the cluster when its verdict changes.
//!
//! ```text
//! state watch --> targets --> schedule --(within a budget)-----> check --> observation
//!                                                                              |
//!   ReportHealth <-- reporter <-- board (own verdicts) <-- change <-- verdict <+
//! ```
//!
//! A **target** is an endpoint together with a monitor that probes it. A **verdict** is this node's view of a target
//! after the rise and fall thresholds; its **symptoms** decide whether a target that is up is degraded. The **board**
//! holds this node's verdicts. The **reporter** keeps the node's committed votes in line with the board, despite
//! errors, expiry or configuration changes.
//!
//! If answers contain the addresses behind an endpoint's host name, each address has a task and a verdict of its own, in
//! addition to those of the endpoint.
//!
//! If a node has **references** (hosts that it should always reach), its down verdicts only count while it reaches one
//! of them. Otherwise its own network is assumed to be broken, and it abstains.
//!
//! Probing never waits for a leader. Without one, the unreported changes accumulate into a single report.

mod addresses;
mod alternatives;
mod board;
mod check;
pub(crate) mod error_rate;
mod failure;
mod heartbeats;
mod hints;
mod histories;
mod measured;
mod network;
mod observation;
mod once;
mod other_sites;
mod pace;
mod path_watch;
mod references;
mod reporter;
#[cfg(test)]
mod reporter_tests;
mod schedule;
#[cfg(test)]
pub(crate) mod simulated;
mod stopwatch;
mod symptoms;
mod target;
mod tls;
mod unreported;
mod usual_time;
mod verdict;
#[cfg(test)]
mod verdict_tests;
#[cfg(test)]
mod week_tests;

pub use board::{Board, Rule};
pub use check::{Checker, Prober, query_soa};
pub use failure::{Evidence, Failure};
pub use heartbeats::Heartbeats;
pub(crate) use hints::with_suspects;
pub use hints::{Hints, Suspects};
pub use histories::Histories;
pub use measured::{Measured, Measures};
pub use network::Network;
pub(crate) use observation::REASON_LEN_MAX;
pub use observation::{Observation, Passed};
pub use once::{Job, OneOffProber, Outcome};
pub use references::{ReferenceCheck, ReferenceHosts};
pub use reporter::{PeerCheck, Reporter, Sink};
pub(crate) use schedule::workload;
pub use schedule::{Outlets, Scheduler, TaskId, Watcher};
#[cfg(test)]
pub(crate) use target::parse_config;
pub use target::{LegacyFigures, Target, TargetId, probed_endpoints, targets, targets_of};
pub use tls::TlsSettings;
pub(crate) use unreported::Unreported;
pub use verdict::{Phase, Verdict};
