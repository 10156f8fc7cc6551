//! Locates the binaries of released versions, for tests of clusters that mix old and new nodes.

use crate::programs::{self, Programs};
use std::path::PathBuf;

/// The commits of all releases, oldest first.
pub const RELEASED: [&str; 9] = [
    "cefa029", "f06c8e3", "b4a7068", "3329b84", "0266496", "9eee5bf", "0f349b6", "611c6ee",
    "340e122",
];

/// Returns the directory in which `cargo verify` caches the binaries of a release.
pub fn directory(commit: &str) -> PathBuf {
    programs::target().0.join("released").join(commit)
}

/// Returns the binaries of a release. Fails the test if `cargo verify` has not provided them.
pub fn release(commit: &str) -> Programs {
    let programs = Programs::in_directory(directory(commit));
    if !programs.node().is_file() {
        programs::lacking(&format!(
            "the binary of {commit} is missing; `cargo verify --released` builds it from the history"
        ));
    }
    programs
}
