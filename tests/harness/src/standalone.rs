//! Support for tests that have their own `main` function and run in network namespaces.

use crate::hosts::Hosts;
use crate::programs;
use std::process::ExitCode;

/// Options of the standard test harness. A standalone test must accept them, because `cargo test` passes them to every
/// test binary.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct HarnessOptions {
    /// List the tests without running them.
    #[arg(long)]
    pub list: bool,
    #[arg(long, hide = true)]
    nocapture: bool,
    #[arg(long, hide = true)]
    exact: bool,
    #[arg(long, hide = true)]
    test_threads: Option<usize>,
}

/// Runs a test in its own namespaces, where it can create hosts. Reports the test as skipped if that is not permitted.
pub fn run(test: &str, passes: impl FnOnce() -> bool) -> ExitCode {
    let passed = if Hosts::is_inside() {
        passes()
    } else {
        let arguments: Vec<String> = std::env::args().skip(1).collect();
        Hosts::run_inside(&arguments).unwrap_or_else(|reason| {
            programs::skip(test, &reason);
            true
        })
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
