//! Parses zone files: all of RFC 1035 section 5, plus the extensions of BIND and Windows DNS.
//!
//! ```text
//! bytes -> encoding -> lexer: tokenized entries -> directive, or record: owner, TTL, class, type, data
//!             ^                                       |
//!             +-- $INCLUDE, $GENERATE ----------------+
//! ```
//!
//! Every invalid line is reported as an error. Content that can safely be omitted is dropped, always with a warning.

mod directive;
mod generate;
mod head;
mod lexer;
mod reader;

pub use generate::GenerateBudget;
pub use lexer::take_entry;
pub use reader::{AliasLine, Line, ReadZone, WantedRecord, ZoneText, lines_of, read, read_all};

pub(crate) use head::ALIAS;
pub(super) use head::seconds;
pub(super) use lexer::{Lexer, Word};

#[cfg(test)]
mod tests;
