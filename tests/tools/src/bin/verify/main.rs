//! `cargo verify` runs the checks in order. `cargo fixup` formats the code, applies lint fixes, and regenerates the
//! reference pages.

#![allow(clippy::disallowed_methods, reason = "a command-line tool for developers")]

mod calibration;
mod conda;
mod containers;
mod disk;
mod documentation;
mod output;
mod packages;
mod released;
mod run;
mod selection;
mod steps;

use clap::{ArgAction, Parser};
use gslb_tools::programs;
use packages::{Missing, Setup};
use released::Releases;
use run::Runner;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::thread;
use steps::{
    ALONE, BACKGROUND, BENCHMARKS, BINARIES, BUILD, CONDA, FIXES, FOREGROUND, FORMAT,
    OLDER_RELEASES, REFERENCE, RELEASE, SCENARIOS, SHORT_UNIT_TESTS,
};

/// Checks the project, and prints the duration of each step. It does not modify the source tree.
///
/// Without flags, it runs formatting, lints, all but the longest unit and property tests, the stored data of each
/// release, the main end-to-end scenarios and a few simulation seeds. It then needs only Rust and a C compiler, and
/// installs nothing.
#[derive(Parser)]
#[command(name = "cargo verify")]
struct Arguments {
    /// Run only the tests whose paths contain this text, or all tests of a target such as `model`, `simulation` or
    /// `gslb-state`. Only their crates are built.
    #[arg(conflicts_with_all = ["fix", "quick", "full", "released", "release", "conda", "containers"])]
    test: Option<String>,
    /// Further arguments for those tests, such as `--nocapture`.
    #[arg(last = true, requires = "test")]
    test_arguments: Vec<String>,
    /// Only build gslb-node and gslbctl in target/debug.
    #[arg(long, exclusive = true)]
    binaries: bool,
    /// Instead of checking, format the code, apply clippy's fixes and regenerate `docs/reference` (`cargo fixup`).
    #[arg(long)]
    fix: bool,
    /// Run only the checks that every change needs: formatting, lints and unit tests.
    #[arg(long, conflicts_with = "fix")]
    quick: bool,
    /// Run the tests of CI, and fail if one is skipped. This needs root, and installs other software.
    #[arg(long, conflicts_with_all = ["fix", "quick"])]
    full: bool,
    /// Do not install anything.
    #[arg(long)]
    no_setup: bool,
    /// Like --full, but upgrade a live cluster from every release, not only from the newest. With DIRECTORY, unpack the
    /// old binaries from DIRECTORY/COMMIT/gslb-node.xz instead of building them from the history.
    #[arg(long, value_name = "DIRECTORY", num_args = 0..=1, action = ArgAction::Set)]
    released: Option<Vec<PathBuf>>,
    /// Like --full, but also measure a million names with optimised binaries, and install both binaries from the last
    /// commit with `cargo install --git`. Both checks build from scratch, which takes over 20 minutes.
    #[arg(long, conflicts_with_all = ["fix", "quick"])]
    release: bool,
    /// Run only the tests of the Helm chart, the OpenTofu sample, the HTML manual and the workflows, which --full
    /// omits. This needs root, and installs their programs from conda-forge with your micromamba, mamba or conda.
    #[arg(long, conflicts_with_all = ["fix", "quick", "full", "released", "release"])]
    conda: bool,
    /// Run only the tests in real Docker and Kubernetes, which --full omits. This needs root, and puts those programs
    /// from Debian and conda-forge into target/containers.
    #[arg(long, conflicts_with_all = ["fix", "quick", "full", "released", "release", "conda"])]
    containers: bool,
}

/// The last line of a default run.
const FULL_ADDS: &str = "`cargo verify --full` adds the other end-to-end tests (other DNS servers, browsers, packages, \
                         old binaries), the longest unit and property tests, network faults, all simulation seeds \
                         and benchmarks. It needs root.";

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
    if arguments.binaries {
        runner.run_together(&[&[BINARIES]], &[]);
        return runner.summary();
    }
    if arguments.fix || arguments.test.is_some() {
        return run_selected(runner, &arguments, configured_slowdown);
    }
    disk::print_free_space();
    if arguments.conda {
        return run_conda(runner, &arguments, configured_slowdown);
    }
    if arguments.containers {
        return run_containers(runner, &arguments, configured_slowdown);
    }
    if arguments.full || arguments.release || arguments.released.is_some() {
        return run_full(runner, &arguments, configured_slowdown);
    }
    runner.run_together(&[&[FORMAT, BUILD]], &[]);
    runner.prepare_tests(configured_slowdown);
    if !arguments.quick {
        runner.run_together(&SCENARIOS, &[]);
    }
    runner.run_together(&[&[SHORT_UNIT_TESTS]], &[]);
    let code = runner.summary();
    println!("{FULL_ADDS}");
    code
}

fn run_selected(
    mut runner: Runner,
    arguments: &Arguments,
    configured_slowdown: Option<u32>,
) -> ExitCode {
    let steps = match &arguments.test {
        Some(test) => selection::steps(test, &arguments.test_arguments),
        None => {
            FIXES.iter().for_each(|step| runner.run(step));
            vec![REFERENCE]
        }
    };
    if steps.is_empty() {
        println!("no test or target matches; pass a part of a test's path, such as `drills::`");
        return ExitCode::FAILURE;
    }
    runner.prepare_tests(configured_slowdown);
    // Only the tests that start the binaries build them.
    runner.are_built = false;
    runner.run_together(&[&steps], &[]);
    runner.summary()
}

fn run_full(
    mut runner: Runner,
    arguments: &Arguments,
    configured_slowdown: Option<u32>,
) -> ExitCode {
    (runner.forbids_skipping, runner.builds_once) = (true, true);
    let missing = Missing::find();
    let setup = missing.announce(!arguments.no_setup);
    if setup == Setup::Declined {
        println!("stopped; to run the tests without that software, add --no-setup");
        return ExitCode::FAILURE;
    }
    // Install in the background, because the build does not need these programs.
    let mut installing =
        (setup == Setup::Install).then(|| thread::spawn(move || missing.install()));
    let releases = if arguments.released.is_some() { Releases::All } else { Releases::Newest };
    let packed = arguments.released.iter().flatten().next().map(PathBuf::as_path);
    if packed.is_some() && programs::find("xz").is_none() {
        // The old binaries are compressed with xz, so wait until it is installed.
        let _ = installing.take().map(thread::JoinHandle::join);
    }
    // Build the old releases first, because that overwrites the current `gslb-node` in the target directory.
    runner.run_fn("released versions", || released::set_up(releases, packed));
    runner.run_together(&[&[FORMAT, BUILD, BENCHMARKS]], &[]);
    let _ = installing.map(thread::JoinHandle::join);
    if runner.prepare_tests(configured_slowdown) == 1 {
        runner.run_together(&FOREGROUND, &BACKGROUND);
    } else {
        // On a busy machine, run the background steps after the foreground steps. If they ran in parallel at the lowest
        // priority, the background steps would get almost no CPU time.
        runner.run_together(&FOREGROUND, &[]);
        runner.run_together(&BACKGROUND, &[]);
    }
    runner.run_together(&[&ALONE], &[]);
    if arguments.released.is_some() {
        runner.run_together(&[&[OLDER_RELEASES]], &[]);
    }
    if arguments.release {
        runner.are_built = false;
        runner.temporary = None;
        runner.run(&RELEASE);
        runner.run_fn("installation", install);
    }
    runner.summary()
}

fn run_conda(
    mut runner: Runner,
    arguments: &Arguments,
    configured_slowdown: Option<u32>,
) -> ExitCode {
    runner.forbids_skipping = true;
    if !conda::set_up(!arguments.no_setup) {
        return ExitCode::FAILURE;
    }
    runner.run_together(&[&[BUILD]], &[]);
    runner.prepare_tests(configured_slowdown);
    runner.run_together(&[&[CONDA]], &[]);
    runner.summary()
}

fn run_containers(
    mut runner: Runner,
    arguments: &Arguments,
    configured_slowdown: Option<u32>,
) -> ExitCode {
    if !containers::set_up(!arguments.no_setup) {
        return ExitCode::FAILURE;
    }
    runner.run_together(&[&[BINARIES]], &[]);
    let slowdown = runner.prepare_tests(configured_slowdown);
    runner.run_fn("containers", || containers::run(slowdown));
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
