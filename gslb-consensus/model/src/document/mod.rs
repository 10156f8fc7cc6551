//! Reading and writing a configuration as TOML.
//!
//! ```text
//! traffic.toml --[input: tables with positions]--> read --> Config --[check]--> committed
//!                                                            Config --> write --> canonical TOML
//! ```
//!
//! Reading reports every error with its line and path. Writing produces a canonical text that reads back as the same
//! configuration.

pub mod input;
pub mod parts;
pub mod read;
pub mod units;
pub mod write;

mod hidden;
mod hidden_text;
mod one_zone;
pub(super) mod read_location;
mod read_monitor;
mod read_names;
mod read_policy;
pub(super) mod read_pool;
mod tolerated_errors;
mod whole;
mod write_monitor;
mod zone_aliases;
mod zone_lines;

pub use hidden::{
    HIDDEN, Secrecy, differ_in_hidden_value, has_lost_request, has_secrets, hide, remove_hidden,
    reveal, without_secrets,
};
pub use hidden_text::{shows_request, text_before_request};
pub use read::{Base, Document, Extent, Sources, locate, read, read_into, read_new};
pub use tolerated_errors::ToleratedErrors;
pub use write::{write, write_portable};

#[cfg(test)]
mod hidden_tests;
#[cfg(test)]
mod monitor_tests;
#[cfg(test)]
mod spelling_tests;
#[cfg(test)]
mod tests;
