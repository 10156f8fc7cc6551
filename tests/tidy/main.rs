//! Tests that enforce the project's rules for dependencies, licences and module layering.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, reason = "tests")]

mod dependencies;
mod exceptions;
mod layers;
mod metadata;
mod source;
mod warnings;
