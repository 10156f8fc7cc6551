//! Probes: every node checks every endpoint and reports what it finds when that changes.
//!
//! ```text
//! state watch --> targets --> scheduler --(one task a target)--> check --> observation
//!                                                                             |
//!   ReportHealth <-- reporter <-- board (own verdicts) <-- edge <-- verdict <--+
//! ```
//!
//! A **target** is an endpoint and how it is probed. The **verdict** is what this probing node holds of it
//! after rise and fall. The **board** has the own verdicts; the **reporter** brings the agreed votes
//! in line with it, whatever happens in between: errors, expiry, a change of the configuration.
//! What it calls down counts only while its **references** are reached, if it has any: else its own network is
//! at fault, and it abstains.
//! Nothing here waits for a leader: probes go on, and only the reports queue up as one difference.

mod addresses;
mod board;
mod check;
mod failure;
mod heartbeats;
mod jitter;
mod measured;
mod network;
mod observation;
mod pace;
mod references;
mod reporter;
#[cfg(test)]
mod reporter_tests;
mod scheduler;
mod target;
mod task;
mod tls;
mod trust;
mod verdict;

pub use board::{Board, Rule};
pub use check::{Checker, Prober, ask_soa};
pub use failure::{Evidence, Failure};
pub use heartbeats::Heartbeats;
pub use measured::{Measured, Measures};
pub use network::Network;
pub use observation::{Observation, Passed};
pub use references::{Hosts, References};
pub use reporter::{Hears, Reporter, Sink};
pub use scheduler::{Outlets, ProbeRates, Scheduler, Watcher};
#[cfg(test)]
pub(crate) use target::declared;
pub use target::{Target, TargetId, targets};
pub use tls::TlsSettings;
pub use verdict::{Phase, Verdict};
