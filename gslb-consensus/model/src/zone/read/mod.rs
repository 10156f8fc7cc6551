//! Reads zone files: all of RFC 1035 section 5, and what BIND and Windows DNS write besides.
//!
//! ```text
//! bytes -> encoding -> lexer: entries of words -> directive, or record: owner, TTL, class, type, data
//!             ^                                      |
//!             +-- $INCLUDE, $GENERATE ---------------+
//! ```
//!
//! Every faulty line is told. What is left out without harm is a warning, never silent.

mod directive;
mod generate;
mod head;
mod lexer;
mod reader;

pub use generate::GenerateBudget;
pub use lexer::take_entry;
pub use reader::{AliasLine, Line, ReadZone, Sought, ZoneText, lines_of, read, read_all};

pub(crate) use head::ALIAS;
pub(super) use head::seconds;
pub(super) use lexer::{Lexer, Word};

#[cfg(test)]
mod tests;
