//! What the nodes agree on while they run, and how a command changes it.
//!
//! ```text
//! Envelope (who, when, once, what) --> apply(&mut State, index, ..) --> Reply
//!                                   |  rights: may the caller do this?
//!   config, runtime weights, overrides, votes --> agreed health, nodes and their roles, access, audit
//!                                   |
//!                 effective: what of an endpoint counts now, and why
//! ```
//!
//! A large configuration comes in chunks: `config::staging` keeps them until one command puts them together.
//!
//! `apply` is deterministic: it reads no clock, random source, float or unordered map. Time is agreed:
//! each envelope carries the leader's stamp, and the state keeps the largest seen. Every accepted command
//! of an operator, every change of the nodes and every end by time is a record of [`audit`]; what nodes
//! report of health is none. [`feed`] is what observers are told of the state.

#![allow(
    clippy::cast_possible_truncation,
    reason = "numbers are read within their declared bounds"
)]

// It has the macros by which the others word their texts.
#[macro_use]
mod wording;

pub mod access;
pub mod anycast;
pub mod audit;
pub mod audit_retention;
pub mod command;
pub mod config;
pub mod dnssec;
pub mod drill;
pub mod feed;
pub mod health;
pub mod history;
pub mod hosts;
pub mod joining;
pub mod latency;
pub mod nodes;
pub mod places;
pub mod records;
pub mod safety;
pub mod secondaries;
pub mod secondary_zones;
pub mod traffic;
pub mod trail;
pub mod tsig;

mod agreed;
mod apply;
mod audit_text;
mod caller;
mod expiry;
mod generation;
mod reply;
mod revision;
mod shared_map;
mod snapshot;

pub use access::{Access, Grant, Role, Token, User};
pub use agreed::State;
pub use audit::{Audit, AuditEntry, AuditHash};
pub use audit_text::Removal;
pub use caller::{Caller, Proof};
pub use command::{Command, Envelope, LastChange, Proposal, Sessions, UnknownFormat};
pub use config::{ChunkBytes, ChunkName, CutConfig, PreparedConfig, Replacement, Staged};
pub use drill::{Drill, Drills};
pub use generation::Generation;
pub use health::{
    Brake, Brakes, CheckResult, Checks, Health, HealthTable, HealthTransition, HealthTransitions,
    ProbePause, ProbingNode, ProbingNodes, Report, Unsettled, Vote,
};
pub use history::Revert;
pub use hosts::Hosts;
pub use joining::{Granted, Invite, Joining, SealedIssuer, Spent};
pub use nodes::{DesiredRole, DesiredRoles, KnownNode, NodeRecord, ObserverRecord};
pub use reply::{RefusalCode, Reply};
pub use revision::Revision;
pub use safety::SafetyRule;
pub use shared_map::{Differing, SharedMap};
pub use snapshot::RestoreAct;
pub use traffic::{
    AwaitingFailback, Dial, EndpointState, Override, OverrideKind, OverrideTarget, RegionInPool,
    Resume, RuntimeWeight, SetLoadShedding, SlowStart, Weights, Why,
};

#[cfg(test)]
pub(crate) mod bench;
#[cfg(test)]
mod tests;
