//! Tests that enforce the project's rules for dependencies, licences, module layering and formatting.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, reason = "tests")]

mod dependencies;
mod exceptions;
mod formatting;
mod layers;
mod metadata;
mod source;
mod warnings;
