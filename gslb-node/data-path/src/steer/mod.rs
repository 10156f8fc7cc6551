//! Chooses the region for a client.
//!
//! ```text
//! place --[classifier: ranks by place, one u8 a region and filter]--> class
//! class + policy --[tiers: each filter splits what the ones before left tied]--> tiers, best first
//! tiers + health --[choice: the first tier with a region that is up]--> weighted regions
//! while a drill ramps --[blend: a part with its region, a part without]--> two choices
//! tiers that share --[stages: what each keeps, the rest to the next]--> choices in parts
//! a weight is turned down --[dial: what each group keeps, the rest to the next]--> choices in parts
//! round trips are measured --[decision: a few answers to the second choice]--> choices in parts
//! ```
//!
//! This module is pure, and computing a client's [`Decision`] never allocates. For a region set with its own table,
//! [`crate::compile`] stores the result for every class. For the other sets, each query runs the same code. [`explain`]
//! records the steps.

pub mod blend;
mod choice;
pub mod classifier;
mod decision;
mod dial;
pub mod explain;
mod map_key;
mod region_set;
mod stages;
mod tiers;

#[cfg(test)]
mod tests;

pub use blend::{Part, Portion, shares};
pub use choice::{Basis, Choice, RegionStatus, Selection};
pub use classifier::{Classifier, RankBuffer, RankRows, Ranks};
pub use decision::{Decision, Serving, Steering};
pub use map_key::{Digest, MapKey, MapKeys};
pub use region_set::RegionSet;
pub use stages::{Stage, Stages};
pub use tiers::{Candidate, Tiers, tiers};
