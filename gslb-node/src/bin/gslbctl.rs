//! The `gslbctl` binary. The `gslbctl` crate implements the commands.

use std::process::ExitCode;

fn main() -> ExitCode {
    gslbctl::run(std::env::args_os().collect(), None)
}
