//! `cargo verify` runs all checks in order. `cargo fixup` formats the code, applies lint fixes, and regenerates the
//! reference pages.

#![allow(clippy::disallowed_methods, reason = "a command-line tool for developers")]

mod calibration;
mod disk;
mod documentation;
mod packages;
mod panics;
mod released;
mod run;
mod steps;

use clap::{ArgAction, Parser};
use gslb_tools::programs;
use released::Releases;
use run::Runner;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::thread;
use steps::{ALONE, BACKGROUND, BUILD, FIXES, FOREGROUND, QUICK, RELEASE};

/// Runs every check of the project, and prints the duration of each. It does not modify the source tree.
#[derive(Parser)]
#[command(name = "cargo verify")]
struct Arguments {
    /// Instead of checking, format the code, apply clippy's fixes and regenerate `docs/reference` (`cargo fixup`).
    #[arg(long)]
    fix: bool,
    /// Run only the checks that every change needs: formatting, lints and unit tests.
    #[arg(long, conflicts_with = "fix")]
    quick: bool,
    /// Do not install anything. Tests that need a missing program are reported as skipped.
    #[arg(long)]
    no_setup: bool,
    /// Upgrade a live cluster from every release, not only from the newest. With DIRECTORY, unpack the old binaries from
    /// DIRECTORY/COMMIT/gslb-node.xz instead of building them from the history.
    #[arg(long, value_name = "DIRECTORY", num_args = 0..=1, action = ArgAction::Set)]
    released: Option<Vec<PathBuf>>,
    /// Also run the release checks: measure a million names with optimised binaries, and install both binaries from the
    /// last commit with `cargo install --git`. Both checks build from scratch, which takes over 20 minutes.
    #[arg(long, conflicts_with_all = ["fix", "quick"])]
    release: bool,
}

fn main() -> ExitCode {
    if let Some(code) = documentation::write() {
        return code;
    }
    let arguments = Arguments::parse();
    let configured_slowdown = match gslb_slowdown::configured() {
        Ok(factor) => factor,
        Err(error) => {
            println!("{error}");
            return ExitCode::FAILURE;
        }
    };
    let mut runner = Runner::default();
    if arguments.fix || arguments.quick {
        runner.slowdown = Some(calibration::choose_slowdown(configured_slowdown));
        let steps = if arguments.fix { &FIXES } else { &QUICK };
        steps.iter().for_each(|step| runner.run(step));
        return runner.summary();
    }
    disk::print_free_space();
    // Install the tests' external programs in the background, because the build does not need them.
    let mut installing = Some(thread::spawn(move || packages::set_up(!arguments.no_setup)));
    let releases = if arguments.released.is_some() { Releases::All } else { Releases::Newest };
    let packed = arguments.released.iter().flatten().next().map(PathBuf::as_path);
    if packed.is_some() && programs::find("xz").is_none() {
        // The old binaries are compressed with xz, so wait until it is installed.
        let _ = installing.take().map(thread::JoinHandle::join);
    }
    // Build the old releases first, because that overwrites the current `gslb-node` in the target directory.
    runner.run_fn("released versions", || released::set_up(releases, packed));
    runner.run_together(&[&[BUILD]], &[]);
    let _ = installing.map(thread::JoinHandle::join);
    runner.are_built = true;
    runner.all_releases = arguments.released.is_some();
    runner.temporary = disk::in_memory();
    let slowdown = calibration::choose_slowdown(configured_slowdown);
    runner.slowdown = Some(slowdown);
    if slowdown == 1 {
        runner.run_together(&FOREGROUND, &BACKGROUND);
    } else {
        // On a busy machine, run the background steps after the foreground steps. If they ran in parallel at the lowest
        // priority, the background steps would get almost no CPU time.
        runner.run_together(&FOREGROUND, &[]);
        runner.run_together(&BACKGROUND, &[]);
    }
    runner.run_together(&[&ALONE], &[]);
    if arguments.release {
        runner.are_built = false;
        runner.temporary = None;
        runner.run(&RELEASE);
        runner.run_fn("installation", install);
    }
    runner.summary()
}

/// Installs both binaries into a temporary directory, and checks that each prints its version.
fn install() -> bool {
    let Ok(directory) = tempfile::tempdir() else {
        println!("cannot create a temporary directory");
        return false;
    };
    let source = format!("file://{}", gslb_tools::tree::root().display());
    let mut command = programs::cargo();
    // Install as a user without a checkout would: outside the source tree, and without the settings in `.cargo/`.
    command.current_dir(directory.path()).env_remove("AWS_LC_SYS_NO_JITTER_ENTROPY");
    command.args(["install", "--locked", "--git", &source, "gslb-node", "--root"]);
    let succeeds = |command: &mut Command| command.status().is_ok_and(|status| status.success());
    let program = |name: &str| Command::new(directory.path().join("bin").join(name));
    succeeds(command.arg(directory.path()))
        && ["gslb-node", "gslbctl"].iter().all(|name| succeeds(program(name).arg("--version")))
}
