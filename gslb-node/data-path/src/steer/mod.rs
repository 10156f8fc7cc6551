//! Chooses the region for a client.
//!
//! ```text
//! place --[classifier: ranks by place, one u8 a region and filter]--> class
//! class + policy --[tiers: each filter splits what the ones before left tied]--> tiers, best first
//! tiers + health --[choice: the first tier with a region that is up]--> weighted regions
//! while a drill ramps --[blend: a part with its region, a part without]--> two choices
//! tiers that share --[stages: what each keeps, the rest to the next]--> choices in parts
//! a weight is turned down --[dial: what each group keeps, the rest to the next]--> choices in parts
//! round trips are measured --[explore: a few answers to the second choice]--> choices in parts
//! ```
//!
//! All of it is pure and runs when something changes, never in a query: [`crate::compile`] stores the
//! result for every class. [`explain`] tells the same steps in words.

pub mod blend;
mod choice;
pub mod classifier;
mod dial;
pub mod explain;
mod explore;
mod stages;
mod tiers;

#[cfg(test)]
mod tests;

pub use blend::{Part, blend, shares};
pub use choice::{Basis, Choice, RegionStatus, choose};
pub use classifier::{Classifier, Ranks};
pub use explore::explore;
pub use stages::{Stage, Stages};
pub use tiers::{Candidate, Tier, only, tiers};
