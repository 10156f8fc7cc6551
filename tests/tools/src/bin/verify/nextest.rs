//! Installs cargo-nextest, which schedules the tests of `--full` as `.config/nextest.toml` describes.

use super::{conda, packages};
use gslb_tools::{programs, tree};
use std::path::PathBuf;
use std::process::Command;

const VERSION: &str = "0.9";

fn directory() -> PathBuf {
    programs::target().0.join("cargo-nextest")
}

/// Returns the JUnit report of the last run. Its place does not follow `CARGO_TARGET_DIR`.
pub(crate) fn report() -> PathBuf {
    tree::root().join("target/nextest/default/junit.xml")
}

pub(crate) fn add_to_path(command: &mut Command) {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let paths = [directory().join("bin")].into_iter().chain(std::env::split_paths(&path));
    command.envs(std::env::join_paths(paths).map(|joined| ("PATH", joined)));
}

/// Installs cargo-nextest if it is missing. Returns whether it is installed afterwards.
pub(crate) fn set_up(wants_install: bool) -> bool {
    let mut version = programs::cargo();
    add_to_path(version.args(["nextest", "--version"]));
    if version.output().is_ok_and(|output| output.status.success()) {
        return true;
    } else if conda::installer().is_some() {
        return conda::install(&directory(), &[("cargo-nextest", VERSION)], wants_install);
    }
    println!("the tests need cargo-nextest, which `cargo install --locked cargo-nextest` builds");
    let mut install = programs::cargo();
    install
        .args(["install", "--locked", "--debug", &format!("cargo-nextest@^{VERSION}"), "--root"])
        .arg(directory());
    wants_install && !packages::is_declined() && install.status().is_ok_and(|it| it.success())
}
