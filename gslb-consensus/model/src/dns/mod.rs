//! Basic DNS types: names, records, signing algorithms and server addresses.
//!
//! The readers of traffic files and zone files parse text into these types. Names and record data are stored in wire
//! format, so the data path can copy them into answers.

pub mod name;
pub mod record;
pub mod server_address;
pub mod signing;
pub mod wire_name;
