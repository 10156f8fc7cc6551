//! `cargo verify` runs the checks in order. `cargo fixup` formats the code, applies lint fixes, and regenerates the
//! reference pages.

#![allow(clippy::disallowed_methods, reason = "a command-line tool for developers")]

mod conda;
mod containers;
mod disk;
mod documentation;
mod nextest;
mod packages;
mod released;
mod results;
mod run;
mod selection;
mod steps;
mod summary;

use clap::{ArgAction, Parser};
use gslb_tools::programs;
use packages::{Missing, Setup};
use released::Releases;
use run::Runner;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::thread;
use summary::Failures;

/// Checks the project, and prints the duration of each step and of the slowest tests. It does not modify the source tree.
///
/// Without flags, it runs formatting, lints, all but the longest unit and property tests, the stored data of each
/// release, the main end-to-end scenarios and a few simulation seeds. It then needs only Rust and a C compiler, and
/// installs nothing. It lists the tests that it has left out because they lack a program or a privilege.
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
    /// Record the results of `State::apply` for the newest format generation, as a step of a release.
    #[arg(long, exclusive = true)]
    record: bool,
    /// Instead of checking, format the code, apply clippy's fixes and regenerate `docs/reference` (`cargo fixup`).
    #[arg(long)]
    fix: bool,
    /// Run only the checks that every change needs: formatting, lints, and the short tests that start no `gslb-node`.
    #[arg(long, conflicts_with = "fix")]
    quick: bool,
    /// Run the tests of CI, and leave out none. This needs root, and installs other software.
    #[arg(long, conflicts_with_all = ["fix", "quick"])]
    full: bool,
    /// Repeat a failed live test once alone, and list it as flaky if it then passes. CI uses this.
    #[arg(long, requires = "full", conflicts_with = "release")]
    retry: bool,
    /// Repeat only the steps and tests that failed in the last run. Runs of a single TEST do not count.
    #[arg(long, exclusive = true)]
    failed: bool,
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
    let (mut runner, mut line) = (Runner::default(), Vec::from_iter(std::env::args()));
    if Arguments::parse().failed {
        let Some(failures) = Failures::load() else {
            println!("no run without a TEST argument is recorded; run `cargo verify` first");
            return ExitCode::FAILURE;
        };
        if failures.steps.is_empty() {
            println!("no test was run: the last run without a TEST argument left no failures");
            return ExitCode::SUCCESS;
        }
        (line, runner.only) = (failures.arguments.clone(), Some(failures));
    }
    let arguments = Arguments::parse_from(&line);
    if let Err(error) = run(&mut runner, &arguments) {
        println!("{error}");
        return ExitCode::FAILURE;
    }
    summary::print(&runner.results);
    let is_stored = arguments.is_whole_run() && Failures::store(&line, &runner.results).is_ok();
    let failed = Vec::from_iter(runner.results.iter().filter(|it| !it.passed).map(|it| it.heading));
    if !failed.is_empty() {
        let advice =
            if is_stored { "; repeat only the failures with `cargo verify --failed`" } else { "" };
        println!("failed: {}{advice}", failed.join(", "));
        return ExitCode::FAILURE;
    }
    println!("all steps passed");
    if line.len() == 1 {
        println!("{FULL_ADDS}");
    }
    ExitCode::SUCCESS
}

impl Arguments {
    fn is_whole_run(&self) -> bool {
        self.test.is_none() && !(self.binaries || self.fix || self.record)
    }
}

/// Runs the steps that the arguments select. Fails if they cannot be started.
fn run(runner: &mut Runner, arguments: &Arguments) -> Result<(), String> {
    gslb_slowdown::configured()?;
    if arguments.is_whole_run() {
        disk::print_free_space();
    }
    if let Some(test) = &arguments.test {
        let steps = selection::steps(test, &arguments.test_arguments);
        if steps.is_empty() {
            return Err(
                "no test or target matches; pass a part of a test's path, such as `drills::`"
                    .into(),
            );
        }
        run_selected(runner, &steps);
        if !*runner.has_found_tests.get_mut() {
            return Err("no test matches the arguments after `--`".into());
        }
    } else if arguments.binaries {
        runner.run(&[&steps::BINARIES]);
    } else if arguments.record {
        runner.run(&[&steps::RECORD]);
    } else if arguments.fix {
        steps::FIXES.iter().for_each(|step| runner.run(&[step]));
        run_selected(runner, &[steps::REFERENCE]);
    } else if arguments.conda {
        require_software(conda::set_up(!arguments.no_setup))?;
        runner.run(&[&steps::BUILD]);
        runner.prepare_tests();
        runner.run(&[&steps::CONDA]);
    } else if arguments.containers {
        require_software(containers::set_up(!arguments.no_setup))?;
        runner.run(&[&steps::BINARIES]);
        runner.run_fn("containers", containers::run);
    } else if arguments.full || arguments.release || arguments.released.is_some() {
        run_full(runner, arguments)?;
    } else {
        run_default(runner, arguments);
    }
    Ok(())
}

fn require_software(is_installed: bool) -> Result<(), &'static str> {
    is_installed.ok_or("no test has run")
}

fn run_selected(runner: &mut Runner, steps: &[steps::Step]) {
    runner.prepare_tests();
    // Only the tests that start the binaries build them.
    runner.are_built = false;
    steps.iter().for_each(|step| runner.run(&[step]));
}

fn run_default(runner: &mut Runner, arguments: &Arguments) {
    runner.run(&[&steps::FORMAT]);
    runner.run(&[&steps::BUILD]);

    runner.prepare_tests();
    runner.leaves_out = true;
    runner.run(&[&steps::PURE_TESTS]);
    runner.run(&[&steps::LIVE_TESTS]);
    if !arguments.quick {
        runner.run(&[&steps::SOME_SEEDS]);
        runner.run(&[&steps::SMOKE_TESTS]);
    }
}

fn run_full(runner: &mut Runner, arguments: &Arguments) -> Result<(), &'static str> {
    runner.retries = arguments.retry && runner.only.is_none();
    if !arguments.no_setup && runner.only.is_none() {
        packages::require_node_js()?;
    }
    require_software(nextest::set_up(!arguments.no_setup))?;
    let missing = Missing::find();
    let setup = missing.announce(!arguments.no_setup);
    if setup == Setup::Declined {
        return Err("stopped; to run the tests without that software, add --no-setup");
    }
    // Install in the background, because the build does not need these programs.
    let mut installing =
        (setup == Setup::Install).then(|| thread::spawn(move || missing.install()));
    let (releases, tests) = match arguments.released {
        Some(_) => (Releases::All, steps::WITH_OLDER_RELEASES),
        None => (Releases::Newest, steps::ALL_TESTS),
    };
    let packed = arguments.released.iter().flatten().next().map(PathBuf::as_path);
    if packed.is_some() && programs::find("xz").is_none() {
        // The old binaries are compressed with xz, so wait until it is installed.
        let _ = installing.take().map(thread::JoinHandle::join);
    }
    // Build the old releases first, because that overwrites the current `gslb-node` in the target directory.
    runner.run_fn("released versions", || released::set_up(releases, packed));
    runner.run(&[&steps::FORMAT]);
    runner.run(&[&steps::BUILD]);
    runner.run(&[&steps::BENCHMARKS]);
    let _ = installing.map(thread::JoinHandle::join);
    runner.prepare_tests();
    runner.run(&[&tests, &steps::DOCUMENTATION, &steps::INSTRUCTION_COUNTS]);
    runner.run(&[&steps::MANY_NAMES]);
    if arguments.release {
        (runner.are_built, runner.temporary) = (false, None);
        runner.run(&[&steps::RELEASE]);
        runner.run_fn("installation", install);
    }
    Ok(())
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
