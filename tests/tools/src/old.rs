//! The programs of released versions, for clusters whose nodes run old and new ones.

use crate::programs::{self, Programs};
use std::path::PathBuf;

/// The commits that were released, the oldest first.
pub const RELEASED: [&str; 3] = ["cefa029", "f06c8e3", "b4a7068"];

/// The environment variable that enables upgrades from releases other than the newest.
pub const ALL_RELEASES: &str = "GSLB_TEST_ALL_RELEASES";

/// Where `cargo verify` keeps the programs of a released version.
pub fn folder(commit: &str) -> PathBuf {
    programs::target().0.join("released").join(commit)
}

/// A released version.
///
/// # Errors
/// `cargo verify` has not provided it, or the history does not go back so far. Releases other than the newest
/// also need [`ALL_RELEASES`].
pub fn release(commit: &str) -> Result<Programs, String> {
    if RELEASED.last() != Some(&commit) && std::env::var_os(ALL_RELEASES).is_none() {
        return Err("it is not the newest release (cargo verify --released tries all)".to_owned());
    }
    let programs = Programs::in_folder(folder(commit));
    if programs.node().is_file() {
        return Ok(programs);
    }
    Err("its binary is missing (cargo verify --released builds it from the history)".to_owned())
}
