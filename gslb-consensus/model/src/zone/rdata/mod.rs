//! Parsing and formatting of RDATA for each record type.
//!
//! ```text
//! tokens -> record_data::read -> types (the registry) -> the fields of the type, one by one -> RDATA
//! RDATA -> record_data::write -> the same fields -> text; unknown types: TYPE731 \# 2 0A0B (RFC 3597)
//! ```
//!
//! Each record type is one line in [`types`] that lists its fields. Each field has a [`kind`], which defines both
//! parsing and formatting. A field kind for the special syntax of one record type is defined in a separate file.

mod addresses;
mod encoded;
mod gateways;
mod host_identity;
mod kind;
mod location;
mod names;
mod numbers;
mod prefixes;
mod record_data;
mod service_parameters;
mod strings;
mod type_lists;
mod types;

pub(super) use kind::{Input, name};
pub use record_data::parse_rdata;
pub(super) use record_data::{read, write, write_generic};
pub(super) use types::{mnemonic_of, number_of};
pub use types::{type_mnemonic, type_number};

#[cfg(test)]
mod tests;
