//! Commands for the traffic file: create, apply, export and roll back.

mod app_file;
pub(crate) mod apply;
pub(crate) mod export;
pub(crate) mod history;
mod new;
mod probing;
mod result;
pub(crate) mod rollback;
pub(crate) mod send;
mod traffic_file;
pub mod traffic_parts;
pub(crate) mod undo;
pub(crate) mod validate;
mod verdict;

pub(crate) use traffic_file::{read_config, read_text};

commands! {
    /// Create a first traffic file.
    pub enum TrafficCommand {
        New(new::New),
    }
}
