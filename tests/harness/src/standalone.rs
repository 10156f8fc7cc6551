//! Support for tests that have their own `main` function and run in network namespaces.

use crate::hosts::Hosts;
use crate::programs;
use std::process::ExitCode;

/// Options of the standard test harness. A standalone test must accept them, because `cargo test` and cargo-nextest pass
/// them to every test binary.
#[derive(Clone, Debug, clap::Args)]
pub struct HarnessOptions {
    /// List the tests without running them.
    #[arg(long)]
    pub list: bool,
    /// Treat the filters as whole names.
    #[arg(long)]
    pub exact: bool,
    #[arg(long, hide = true)]
    ignored: bool,
    #[arg(long, hide = true, alias = "threads")]
    pub test_threads: Option<usize>,
    #[arg(long = "nocapture", short = 'q', aliases = ["no-capture", "quiet", "include-ignored", "report-time"], hide = true, action = clap::ArgAction::Count)]
    unused_flags: u8,
    #[arg(long = "format", short = 'Z', hide = true)]
    unused_values: Vec<String>,
}

impl HarnessOptions {
    /// Prints the output of `--list`. No standalone test is ignored.
    pub fn print_list(&self, tests: impl IntoIterator<Item = impl std::fmt::Display>) -> ExitCode {
        tests.into_iter().filter(|_| !self.ignored).for_each(|test| println!("{test}: test"));
        ExitCode::SUCCESS
    }
}

/// Runs a test in its own namespaces, where it can create hosts.
pub fn run(passes: impl FnOnce() -> bool) -> ExitCode {
    let passed = if Hosts::is_inside() {
        passes()
    } else {
        let mut command = Hosts::rerun().unwrap_or_else(|reason| programs::lacking(&reason));
        let status = command.args(std::env::args().skip(1)).status();
        status.expect("unshare can be started").success()
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
