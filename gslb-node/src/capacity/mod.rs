//! The load and capacity of regions.
//!
//! ```text
//! sampled queries of all nodes -> demand -> loads, projection -> previews, refusal of overloads, flows
//! probes of all nodes -> balancers ------------+-> leader: sheds load
//!                                              `-> history -> history_files: each minute, for eight days
//! ```

pub(crate) mod balancers;
pub(crate) mod demand;
pub(crate) mod flows;
pub(crate) mod history;
pub(crate) mod history_files;
pub(crate) mod leader;
pub(crate) mod loads;
pub(crate) mod projection;
