//! The replicated state of the cluster and the commands that change it.
//!
//! ```text
//! Envelope (sender, time, command) --> apply(&mut State, index, ..) --> Reply
//!                                   |  rights: may the caller do this?
//!   config, runtime weights, overrides, votes --> committed health, nodes and their roles, access, audit
//!                                   |
//!                 the effective state of each endpoint, and its cause
//! ```
//!
//! A large configuration arrives in chunks, which `config::staging` holds until one command applies them.
//!
//! `apply` is deterministic: it uses no clock, random source, floating point or unordered map. Each envelope carries
//! the leader's timestamp, and the largest one seen is the cluster time. [`audit`] records every accepted operator
//! command, every change to the nodes and every expiry, but not health reports. [`feed`] is the part of the state that
//! observers receive.

#![allow(
    clippy::cast_possible_truncation,
    reason = "numbers are read within their declared bounds"
)]

// These modules are declared first, because the other modules use their macros.
#[macro_use]
mod wording;
#[macro_use]
mod sections;
#[macro_use]
mod owned;
mod service_secrets;

pub mod access;
pub mod addresses;
pub mod anycast;
pub mod apps;
pub mod audit;
pub mod audit_retention;
pub mod command;
pub mod config;
pub mod dnssec;
pub mod drill;
pub mod emergency;
pub mod feed;
pub mod geoip;
pub mod health;
pub mod history;
pub mod hosts;
pub mod joining;
pub mod latency;
pub mod legacy;
mod log_hash;
pub mod nodes;
pub mod records;
pub mod safety;
pub mod secondaries;
pub mod secondary_zones;
pub mod served;
pub mod settings;
pub mod sites;
pub mod sso;
pub mod sticky;
pub mod takeover;
pub mod traffic;
pub mod trail;
pub mod tsig;
pub mod webhooks;

mod apply;
mod audit_text;
mod caller;
mod clock_lead;
mod expiry;
mod formats;
mod generation;
mod memo;
mod old_logs;
mod replicated;
mod reply;
mod restore;
mod revision;
mod schedule;
mod shared_map;

pub use access::{Access, Credential, Credentials, Grant, NoteCredentials, Role, Token, User};
pub use addresses::Subject;
pub use audit::{Audit, AuditEntry, AuditHash};
pub use audit_text::{Removal, Setting};
pub use caller::{Caller, Proof};
pub use clock_lead::NoteClockLead;
pub use command::change::Sender;
pub use command::{Command, Envelope, LastChange, Proposal, Sessions};
pub use config::{
    ApplyDetails, ChunkBytes, ChunkName, ChunkedConfig, Chunker, PreparedConfig, Replacement,
    Staged,
};
pub use drill::{Drill, Drills};
pub use formats::{Encoding, UnknownFormat, decode_message, encode_message, optional};
pub use geo::Continent;
pub use gslb_model::{Feature, Generation};
pub use health::{
    AvoidedEndpoints, Brake, Brakes, CheckResult, Checks, Degradation, Degraded, DownCause, Health,
    HealthTable, HealthTransition, HealthTransitions, ProbePause, ProbingNode, ProbingNodes,
    Report, Severity, UndoMoves, UndoneMove, Unsettled, Vote, VoteCause,
};
pub use health::{LeaderProblem, UnclearLeader};
pub use history::Revert;
pub use hosts::Hosts;
pub use joining::{Granted, Invite, Joining, SealedIssuer, Spent};
pub use log_hash::LogHash;
pub use memo::Memo;
pub use nodes::{DesiredRole, DesiredRoles, KnownNode, NodeRecord, ObserverRecord};
pub(crate) use old_logs::OldFeature;
pub use owned::Replica;
pub use replicated::{State, Structure, Traffic};
pub use reply::{RefusalCode, Reply};
pub use restore::RestoreDetails;
pub use revision::Revision;
pub use safety::SafetyRule;
pub use served::ServedState;
pub use shared_map::{Differing, SharedMap};
pub use traffic::{
    ActiveSite, ActiveSites, AddressMatch, AddressRange, AwaitingFailback, Dial, EndpointState,
    ErrorShare, ErrorStep, LinkedPools, ManualSites, Outage, Override, OverrideKind,
    OverrideTarget, PoolWeights, RegionInPool, Resume, RuntimeWeight, SetLoadShedding, ShedErrors,
    Shift, Shifts, SlowStart, Split, Splits, StateSource, SwitchCause, WeightKey, Weights,
    format_shares, format_weights, shares_per_mille, shifted_groups,
};

#[cfg(test)]
pub(crate) mod bench;
#[cfg(test)]
mod tests;

/// Returns whether there is at least one flag, and all are set.
pub fn is_nonempty_and_all(flags: impl Iterator<Item = bool>) -> bool {
    flags.min() == Some(true)
}
