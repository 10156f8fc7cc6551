//! The command line of `gslb-node`: runs a node, checks its configuration, runs the demo, or acts as `gslbctl`.
//!
//! Exit codes: 0 ok, 1 failed, 2 usage or configuration, 3 storage.

mod args;
mod container;
mod data;
mod restore;
mod run;

pub use run::main;
