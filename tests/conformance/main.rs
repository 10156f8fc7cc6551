//! Conformance tests: a node's answers are compared with text dialogues, and the zone file parser with BIND, NSD and
//! Knot.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, reason = "tests")]

mod answers;
mod dialogue;
mod zone_files;
