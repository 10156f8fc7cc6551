//! Tests of the files in `deploy/`.
//!
//! The tests load each file as shipped into the program that it is written for, and run it against real nodes.

mod alerts;
mod commit;
mod containers;
mod dashboards;
mod monitoring;
mod package;
mod pipelines;
pub(crate) mod samples;
