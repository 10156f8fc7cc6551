//! Replicated health: probe assignment, the votes of the probing nodes, and the committed health derived from them.
//!
//! Each node's report becomes its votes, and the monitor's quorum turns the votes into committed health. The
//! mass-failure brake holds back unconfirmed failures that hit every region at once.
//!
//! ```text
//! Report of a node --> votes --quorum of the monitor--> committed health --> transitions, State::settle
//!                                   ^
//!                                   +-- brake: most endpoints of every region failed at once, without confirmation
//! ```
//!
//! `schedule.rs` lists what follows a change of committed health, and in which order: degradations, elections, manual
//! failback, slow start and the other passes.

pub(crate) mod brake;
pub(crate) mod disputed;
pub(crate) mod probing_nodes;
pub(crate) mod stored_cause;
pub(crate) mod transitions;
pub(crate) mod votes;

mod checks;
mod date_failures;
mod degraded;
mod elections;
mod expire_probing_node;
mod first_verdicts;
mod last_good;
mod lost_requests;
mod pause_probes;
mod put_server_shares;
mod relearn;
mod replies;
mod report_failures;
mod report_health;
mod report_probes;
mod rough_time;
mod undone_moves;
mod vote_cause;

#[cfg(test)]
mod degraded_tests;
#[cfg(test)]
mod endpoint_monitor_tests;
#[cfg(test)]
mod fallback_tests;
#[cfg(test)]
mod first_verdict_tests;
#[cfg(test)]
mod path_tests;
#[cfg(test)]
pub(crate) mod verdict_tests;

pub use brake::{
    AcceptBrake, Brake, BrakedPools, Brakes, HeldFailure, HeldFailures, RecentFailures,
};
pub use checks::{CheckResult, Checks};
pub use date_failures::DateFailures;
pub use degraded::{AvoidedEndpoints, Degradation, Degraded, Severity};
pub use disputed::{SETTLING_MS, Unsettled};
pub use elections::CheckOutcome;
pub use elections::Election;
pub use elections::{LeaderProblem, UnclearLeader};
pub use expire_probing_node::ExpireProbingNode;
pub use first_verdicts::{FirstProbes, FirstVerdict, FirstVotes};
pub use pause_probes::{PauseProbes, ProbePause};
pub use probing_nodes::ProbingNodes;
pub use put_server_shares::PutServerShares;
pub use relearn::{Relearn, Relearned};
pub use replies::FailureKind;
pub use report_failures::ReportFailures;
pub use report_health::Report;
pub use report_probes::{ProbedTarget, ReportProbes};
pub use rough_time::RoughTime;
pub use transitions::{HealthTransition, HealthTransitions};
pub use undone_moves::{UndoMoves, UndoneMove};
pub use vote_cause::{DownCause, VoteCause};
pub use votes::{Health, HealthTable, ProbingNode, Vote, Votes};
