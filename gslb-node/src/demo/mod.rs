//! `gslb-node demo`: a whole cluster on one machine, to try things out.
//!
//! ```text
//! this process:  six HTTP endpoints in three regions, the control server that kills and revives regions
//! its children:  three nodes, each with its own node.toml, directory and ports
//! its directory: the CA and admin certificates, traffic.toml and its zone, logs, ./gslbctl; removed
//!                when the demo ends, or before the next one starts
//! ```
//!
//! The cluster is set up as an operator would do it, with the functions behind `gslbctl cluster init`, `gslbctl node
//! add` and `gslbctl apply`. The child processes exit with this process, even if it is killed.

mod card;
mod child;
mod demo_dir;
mod dns_query;
mod ending;
mod endpoints;
mod files;
mod ports;
mod run;
mod switch;
mod visitors;

pub use ports::CONTROL_ADDRESS;
pub use run::{more, run};
pub use switch::switch;
