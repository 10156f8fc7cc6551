//! Tests whose programs come from conda-forge. `cargo verify --conda` runs them, and `--full` does not.
//!
//! These programs contact other servers by themselves, so each test runs in a network namespace with only loopback.

mod book;
mod helm;
mod opentofu;
mod workflows;

use gslb_tests::programs;
use std::path::Path;
use std::process::Command;

/// Returns a command that runs in `home` and inherits no environment, so that it cannot use the developer's settings
/// and credentials.
fn command(program: &str, home: &Path, line: &str) -> Command {
    let mut command = Command::new(programs::from_conda(program));
    command.env_clear().env("HOME", home).current_dir(home).args(line.split_whitespace());
    command
}
