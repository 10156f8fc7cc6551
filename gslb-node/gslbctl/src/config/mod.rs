//! The traffic file: applying it, printing it, and going back.

pub(crate) mod apply;
pub(crate) mod export;
pub(crate) mod history;
mod new;
mod send;
mod traffic_file;
pub mod traffic_parts;
pub(crate) mod undo;

pub(crate) use traffic_file::read_config;

commands! {
    /// Write a first traffic file.
    pub enum TrafficCommand {
        New(new::New),
    }
}
