//! Tests of the files in `deploy/`.
//!
//! The tests load each file as shipped into the program that it is written for, and run it against real nodes.

mod alerts;
mod automation;
mod commit;
mod conda;
mod containers;
mod dashboards;
mod external_dns;
mod monitoring;
mod package;
mod pipelines;
pub(crate) mod samples;
