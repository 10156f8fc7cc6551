//! Documentation from the crates that tests have compiled. `cargo doc` would check all of them and their dependencies again.
//!
//! For doc tests cargo calls rustdoc with all that it needs to find these. Here it calls this program, which passes the call
//! on without what asks for tests.

use gslb_tools::programs;
use std::env;
use std::process::{Command, ExitCode};

/// Tells this program that it is called as rustdoc.
pub(crate) const VARIABLE: &str = "GSLB_WRITES_DOCUMENTATION";

/// Has `cargo test --doc` call this program.
pub(crate) fn set_up(command: &mut Command) {
    // By name: this program may have been built anew since it was started.
    let (target, profile) = programs::target();
    command.env("RUSTDOC", target.join(profile).join("verify"));
}

/// Does what rustdoc is called for, if this program is called as that.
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
