//! Runs the steps, and collects their results.

use super::results::{self, Outcome, TestResult};
use super::steps::{Kind, Step};
use super::summary::{Failures, StepResult};
use super::{disk, documentation, nextest};
use gslb_tools::{programs, tree};
use std::io::{BufRead as _, BufReader};
use std::num::NonZero;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Instant;

/// More failures than this are no accident, and would take too long to repeat one by one.
const RETRIES_MAX: usize = 10;

/// The number of cargo-nextest's slots for each core. `.config/nextest.toml` sets how many slots a test takes.
const SLOTS_PER_CORE: usize = 4;

#[derive(Default)]
pub(crate) struct Runner {
    /// Whether the binaries that tests start are already built. If false, each test runs cargo to build them, and may
    /// have to wait for other builds.
    pub(crate) are_built: bool,
    /// The value of `TMPDIR` for tests, or `None` to use the system default.
    pub(crate) temporary: Option<&'static str>,
    /// Whether a test that lacks a program or a privilege is left out. Otherwise it fails its step.
    pub(crate) leaves_out: bool,
    /// Whether failed live tests are repeated alone.
    pub(crate) retries: bool,
    /// The failures to which this run is limited.
    pub(crate) only: Option<Failures>,
    pub(crate) results: Vec<StepResult>,
    /// Whether the filters of any step have matched a test.
    pub(crate) has_found_tests: AtomicBool,
}

/// The place of a step among those that run at the same time.
struct Slot {
    /// Whether the step only uses the CPU time that the first step leaves.
    is_background: bool,
    /// Receives a message once cargo has finished building.
    built: mpsc::Sender<()>,
}

impl Runner {
    /// Sets the environment of the tests once the binaries are built.
    pub(crate) fn prepare_tests(&mut self) {
        self.are_built = true;
        self.temporary = disk::in_memory();
    }

    /// Returns the tests to which `--failed` limits a step, or `None` if it omits the step.
    fn selection(&self, heading: &str) -> Option<&[String]> {
        self.only.as_ref().map_or(Some(&[]), |it| it.steps.get(heading).map(Vec::as_slice))
    }

    /// Runs `work` as a step with the given heading.
    pub(crate) fn run_fn(&mut self, heading: &'static str, work: impl FnOnce() -> bool) {
        if self.selection(heading).is_some() {
            println!("\n== {heading} ==");
            let start = Instant::now();
            let result =
                StepResult { heading, passed: work(), time: start.elapsed(), tests: Vec::new() };
            println!("{result}");
            self.results.push(result);
        }
    }

    /// Runs steps at the same time. All but the first one run in the background.
    pub(crate) fn run(&mut self, steps: &[&Step]) {
        let this = &*self;
        let results = thread::scope(|scope| {
            let selected = steps.iter().filter_map(|step| match step.kind {
                Kind::Build => Some((step, &[][..])),
                _ => Some((step, this.selection(step.heading)?)),
            });
            let threads = selected.enumerate().map(|(at, (step, tests))| {
                let (built, is_built) = mpsc::channel();
                let slot = Slot { is_background: at > 0, built };
                let thread = scope.spawn(move || this.run_step(step, tests, &slot));
                // The next step could otherwise take cargo's lock first.
                let _ = is_built.recv();
                thread
            });
            let results = Vec::from_iter(threads).into_iter().map(|thread| thread.join());
            Vec::from_iter(
                results.map(|it| it.unwrap_or_else(|panic| std::panic::resume_unwind(panic))),
            )
        });
        self.results.extend(results);
    }

    fn run_step(&self, step: &Step, selected: &[String], slot: &Slot) -> StepResult {
        let (start, heading) = (Instant::now(), step.heading);
        let (mut passed, mut tests) = self.execute(step, self.command(step, selected), slot);
        let failed = Vec::from_iter(tests.iter_mut().filter(|it| it.outcome == Outcome::Failed));
        if self.retries && (1..=RETRIES_MAX).contains(&failed.len()) {
            for test in failed.into_iter().filter(|it| it.is_live) {
                println!("\nrepeating {} alone", test.name);
                if self.execute(step, self.command(step, std::slice::from_ref(&test.name)), slot).0
                {
                    test.outcome = Outcome::Flaky;
                }
            }
            passed = tests.iter().all(|it| matches!(it.outcome, Outcome::Passed | Outcome::Flaky));
        }
        if !passed && tests.is_empty() {
            // After a compile error, the next `--failed` must still find these tests.
            tests.extend(selected.iter().map(|name| TestResult::not_run(name)));
        }
        let result = StepResult { heading, passed, time: start.elapsed(), tests };
        println!("{result}");
        result
    }

    /// Runs the command of a step. Returns whether it passed, and the results of its tests.
    fn execute(&self, step: &Step, command: Command, slot: &Slot) -> (bool, Vec<TestResult>) {
        if step.kind == Kind::Nextest {
            let _ = std::fs::remove_file(nextest::report());
        }

        let heading = format!("\n== {} ==\n", step.heading);
        // The harness reports a test that is left out as failed, so its output is shown only after a real failure.
        let is_shown = !slot.is_background && !self.leaves_out;
        if !slot.is_background {
            print!("{heading}");
        }
        let (mut passed, output) = capture(command, is_shown, slot).unwrap_or_else(|error| {
            println!("cargo cannot be started: {error}");
            (false, String::new())
        });

        let mut tests = match step.kind {
            Kind::Nextest => std::fs::read_to_string(nextest::report())
                .ok()
                .and_then(|xml| results::from_junit(&xml)),
            _ => Some(results::from_harness(&output)),
        };
        if let Some(tests) = &mut tests
            && self.leaves_out
        {
            passed |= results::leave_out(tests, &output);
        }

        // Cargo prints a summary line for each crate that has warnings, and repeats it in later steps.
        let has_warnings =
            output.lines().any(|it| it.starts_with("warning: `") && it.contains(" generated "));
        passed &= tests.is_some() && (self.are_built || !has_warnings);
        if slot.is_background {
            print!("{heading}{output}");
        } else if !is_shown && !passed {
            print!("{output}");
        }
        if results::has_crashed(&output) && output.contains("\nrunning ") {
            println!(
                "a test has ended its process, so it is not counted; `-- --test-threads 1` prints its name last"
            );
        }

        let tests = tests.unwrap_or_default();
        if !tests.is_empty() || !output.contains("running 0 tests") {
            self.has_found_tests.store(true, Ordering::Relaxed);
        }
        (passed, tests)
    }

    /// Returns the command of a step. If `selected` is not empty, it replaces the step's own choice of tests.
    fn command(&self, step: &Step, selected: &[String]) -> Command {
        let (mut command, tools) = (programs::cargo(), tree::root().join("tests/tools"));
        let (line, filter) = step.line.split_once(" -- ").unwrap_or((step.line, ""));
        command
            .args(line.split_whitespace())
            .args((!filter.is_empty() || step.kind.has_tests()).then_some("--"));
        match selected {
            [] => command.args(filter.split_whitespace()),
            _ => command.arg("--exact").args(selected),
        };
        match step.kind {
            Kind::Tests => _ = command.args(["-Zunstable-options", "--report-time"]),
            Kind::Nextest => {
                let cores = thread::available_parallelism().map_or(1, NonZero::get);
                command.env("NEXTEST_TEST_THREADS", (SLOTS_PER_CORE * cores).to_string());
                nextest::add_to_path(&mut command);
            }
            Kind::Documentation => documentation::set_up(&mut command),
            Kind::Build | Kind::Check | Kind::WithoutLints => {}
        }
        if step.kind.has_tests() {
            let platform = programs::platform().to_uppercase().replace('-', "_");
            command.env(format!("CARGO_TARGET_{platform}_RUNNER"), programs::TEST_RUNNER);
        }
        if step.kind != Kind::WithoutLints {
            command.env("RUSTC_WORKSPACE_WRAPPER", tools.join("rustc-wrapper"));
        }
        // Disable colours, because the output is parsed.
        command.env("CARGO_TERM_COLOR", "never").envs(step.flag.map(|name| (name, "1")));
        command.envs(self.are_built.then_some((programs::ARE_BUILT, "1")));
        command.envs(self.temporary.map(|directory| ("TMPDIR", directory)));
        command
    }
}

/// Runs a command, and prints each line of its output if `is_shown`. Returns whether it succeeded, and the output.
fn capture(mut command: Command, is_shown: bool, slot: &Slot) -> std::io::Result<(bool, String)> {
    let (reader, writer) = std::io::pipe()?;
    let mut child = command.stdout(writer.try_clone()?).stderr(writer).spawn()?;
    // Drop the command to close its write ends of the pipe, or the reader would never see EOF.
    drop(command);
    if slot.is_background {
        let id = child.id().to_string();
        let _ = Command::new("chrt").args(["--idle", "--all-tasks", "--pid", "0", &id]).output();
    }

    let mut output = String::new();
    for line in BufReader::new(reader).split(b'\n').map_while(Result::ok) {
        let line = format!("{}\n", String::from_utf8_lossy(&line));
        if line.trim_start().starts_with("Finished `") {
            let _ = slot.built.send(());
        }
        if is_shown {
            print!("{line}");
        }
        output += &line;
    }
    Ok((child.wait()?.success(), output))
}
