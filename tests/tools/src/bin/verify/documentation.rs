//! Builds the documentation from the crates already compiled for the tests. `cargo doc` would check all crates and
//! their dependencies again.
//!
//! For doc tests, cargo calls rustdoc with all arguments needed to find the compiled crates. Here cargo calls this
//! binary instead, which removes the test arguments and passes the call on to rustdoc.

use gslb_tools::programs;
use std::env;
use std::process::{Command, ExitCode};

/// Environment variable that is set when this binary is called in place of rustdoc.
const VARIABLE: &str = "GSLB_WRITES_DOCUMENTATION";

/// Makes `cargo test --doc` call this binary in place of rustdoc.
pub(crate) fn set_up(command: &mut Command) {
    // Build the path explicitly instead of using `current_exe`, because the binary may have been rebuilt since it
    // started.
    let (target, profile) = programs::target();
    command.env(VARIABLE, "1").env("RUSTDOC", target.join(profile).join("verify"));
}

/// Runs rustdoc if this binary was called in its place, and returns the exit code. Otherwise returns `None`.
pub(crate) fn write() -> Option<ExitCode> {
    env::var_os(VARIABLE)?;
    let mut rustdoc = Command::new("rustdoc");
    let (mut arguments, mut is_test) = (env::args_os().skip(1), false);
    while let Some(argument) = arguments.next() {
        match argument.to_str() {
            Some("--test") => is_test = true,
            Some("--test-run-directory" | "--test-builder-wrapper") => drop(arguments.next()),
            _ => drop(rustdoc.arg(argument)),
        }
    }
    if is_test {
        rustdoc.args(["-D", "warnings", "--out-dir"]).arg(programs::target().0.join("doc"));
    }
    let succeeded = rustdoc.status().is_ok_and(|status| status.success());
    Some(if succeeded { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
