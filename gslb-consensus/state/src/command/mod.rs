//! Commands, which are the only way to change the replicated state.
//!
//! ```text
//! Envelope (sender and time) | Proposal (conditions) | Command --> log --> State::apply --> Change::apply
//!                                                                           |  rights, drills, safety rules, audit:
//!                                                                           |  as defined by the command
//! ```
//!
//! Each command has one file in the module of its feature. That file defines the command's fields, effect, audit text
//! and inverse. `table` lists all commands with the required role and whether they move traffic. A new command needs
//! one file and one line in `table`.

pub(crate) mod change;
pub(crate) mod envelope;
pub(crate) mod proposal;
pub(crate) mod sessions;

mod pass_time;
mod table;

pub use envelope::Envelope;
pub use pass_time::PassTime;
pub use proposal::{LastChange, Proposal};
pub use sessions::Sessions;
pub use table::Command;

pub use super::access::{PutToken, PutUser, RemoveToken, RemoveUser};
pub use super::config::{PutConfig, PutStaged, StageChunk};
pub use super::generation::{FinishUpgrade, SetGeneration};
pub use super::health::{AcceptBrake, ExpireProbingNode, ReportFailures, ReportProbes};
pub use super::joining::{GrantCertificate, PutInvite, RemoveInvite, SealIssuer, SpendInvite};
pub use super::nodes::{
    AddWitness, InviteWitness, PutNode, RemoveNode, SetAutopilot, SetDesiredRole, SetSite,
};
pub use super::traffic::{
    AddressAction, AfterExpiry, ClearOverride, OverrideAddresses, OverrideApp, RestoreOverrides,
    Resume, SavedOverride, SetLoadShedding, SetOverride, SetWeight, ShiftPool, ShiftTo, SplitPool,
    SplitTo, Switchover, TimeLimit,
};
