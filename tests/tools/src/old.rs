//! The programs of released versions, for clusters whose nodes run old and new ones.

use crate::programs::{self, Programs};
use std::path::PathBuf;

/// The commits that were released, the oldest first.
pub const RELEASED: [&str; 3] = ["cefa029", "f06c8e3", "b4a7068"];

/// Where `cargo verify` keeps the programs of a released version.
pub fn folder(commit: &str) -> PathBuf {
    programs::target().0.join("released").join(commit)
}

/// A released version.
///
/// # Errors
/// `cargo verify` has not provided it, or the history does not go back so far.
pub fn release(commit: &str) -> Result<Programs, String> {
    let programs = Programs::in_folder(folder(commit));
    if programs.node().is_file() {
        return Ok(programs);
    }
    Err("its binary is missing (cargo verify --released builds it from the history)".to_owned())
}
