//! Chooses the region for a client.
//!
//! ```text
//! location --[classifier: ranks the regions, one u8 per region and filter]--> class
//! class + policy --[tiers: each filter breaks the ties left by earlier filters]--> tiers, best first
//! tiers + health --[choice: the first tier with a healthy region, or else a degraded one]--> weighted regions
//! while a drill ramps --[blend: one share with the drilled region, one without]--> two choices
//! tiers share traffic --[stages: each tier keeps a share and passes the rest on]--> weighted choices
//! a weight is reduced --[dial: each group keeps a share and passes the rest on]--> weighted choices
//! RTTs are measured --[decision: sends a few answers to the second choice]--> weighted choices
//! ```
//!
//! The first three steps always run: they rank the regions, order them into tiers, and choose the best tier with a
//! region that is up. Each of the other four steps splits the traffic further, and runs only under the condition at the
//! start of its line.
//!
//! This module is pure, and computing a client's [`Decision`] never allocates. For a region set with a class table,
//! [`crate::compile`] stores the decision of every client class in advance. For other region sets, each query runs the
//! same code. [`explain`] records the steps.

mod avoided;
pub mod blend;
mod choice;
pub mod classifier;
mod decision;
mod dial;
pub mod explain;
mod ipv4_lead;
mod map_key;
mod preference;
mod region_set;
mod stages;
mod tiers;

#[cfg(test)]
mod tests;

pub use avoided::{Avoidance, Avoided, TRIAL_PER_MILLE};
pub use blend::{Part, Portion, shares};
pub use choice::{Basis, Choice, RegionStatus, Selection};
pub use classifier::{Classifier, RankBuffer, RankRows, Ranks};
pub use decision::{Decision, Serving, Steering};
pub use ipv4_lead::{Ipv4Lead, family_tiers};
pub use map_key::{Digest, MapKey, MapKeys};
pub use preference::{Offer, PerPool, Preference, RegionOffers, pool_parts};
pub use region_set::RegionSet;
pub use stages::{Stage, Stages};
pub use tiers::{Candidate, Tiers, tiers};
