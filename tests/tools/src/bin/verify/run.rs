//! Runs steps sequentially or in parallel, and reports how long each step took.

use super::output::Output;
use super::steps::Step;
use super::{calibration, disk, documentation};
use gslb_tools::{programs, tree};
use std::io::{BufRead as _, BufReader};
use std::process::{Command, ExitCode};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

#[derive(Default)]
pub(crate) struct Runner {
    /// Whether the binaries that tests start are already built. If false, each test runs cargo to build them, and may
    /// have to wait for other builds.
    pub(crate) are_built: bool,
    /// The value of `TMPDIR` for tests, or `None` to use the system default.
    pub(crate) temporary: Option<&'static str>,
    /// The factor for the deadlines of tests, or `None` before it is chosen.
    pub(crate) slowdown: Option<u32>,
    /// Whether a step fails if one of its tests is skipped.
    pub(crate) forbids_skipping: bool,
    /// Whether to disable incremental compilation. It slows down a single build, and inlines differently from a release
    /// build, which would change the instruction counts.
    pub(crate) builds_once: bool,
    results: Vec<StepResult>,
}

/// The result of a finished step.
struct StepResult {
    heading: &'static str,
    passed: bool,
    time: Duration,
    /// The parts of the output that the summary repeats, because people read only the end of a long log.
    output: Output,
}

impl Runner {
    /// Sets the environment of the tests once the binaries are built. Returns the slowdown factor.
    pub(crate) fn prepare_tests(&mut self, configured_slowdown: Option<u32>) -> u32 {
        (self.are_built, self.temporary) = (true, disk::in_memory());
        *self.slowdown.insert(calibration::choose_slowdown(configured_slowdown))
    }

    /// Runs a step with its output going directly to the terminal.
    pub(crate) fn run(&mut self, step: &Step) {
        let mut command = self.command(step);
        self.run_fn(step.heading, || succeeds(&mut command));
    }

    /// Runs `work` as a step with the given heading, and records its result and duration.
    pub(crate) fn run_fn(&mut self, heading: &'static str, work: impl FnOnce() -> bool) {
        println!("\n== {heading} ==");
        let start = Instant::now();
        let result = StepResult {
            heading,
            passed: work(),
            time: start.elapsed(),
            output: Output::default(),
        };
        result.print();
        self.results.push(result);
    }

    /// Runs several lists of steps in parallel, with lints enabled. The first list prints its output live; other steps
    /// print theirs when they finish.
    pub(crate) fn run_together(&mut self, foreground: &[&[Step]], background: &[&[Step]]) {
        let this = &*self;
        let result: Vec<StepResult> = thread::scope(|scope| {
            let mut running = Vec::new();
            for (number, steps) in foreground.iter().chain(background).enumerate() {
                let is_low_priority = number >= foreground.len();
                let (started, has_started) = mpsc::channel();
                running.push(scope.spawn(move || {
                    let one =
                        |step| this.run_captured(step, number == 0, is_low_priority, &started);
                    steps.iter().map(one).collect::<Vec<StepResult>>()
                }));
                // Start the next list of steps only after this list has finished building. Otherwise the next list
                // could take cargo's lock first and delay this one.
                let _ = has_started.recv();
            }
            running.into_iter().flat_map(|list| list.join().unwrap_or_default()).collect()
        });
        self.results.extend(result);
    }

    fn run_captured(
        &self,
        step: &Step,
        is_first: bool,
        is_low_priority: bool,
        started: &mpsc::Sender<()>,
    ) -> StepResult {
        let (start, mut text) = (Instant::now(), format!("\n== {} ==\n", step.heading));
        let (mut has_warnings, mut output) = (false, Output::default());
        let passed = self.piped(step, is_low_priority, |line| {
            // Cargo prints a summary line for each crate that has warnings.
            has_warnings |= line.starts_with("warning: `") && line.contains(" generated ");
            if line.trim_start().starts_with("Running") {
                let _ = started.send(());
            }
            output.read(line);
            text.push_str(line);
            if is_first {
                print!("{}", std::mem::take(&mut text));
            }
        });
        let passed =
            passed && !has_warnings && (output.skipped.is_empty() || !self.forbids_skipping);
        let result = StepResult { heading: step.heading, passed, time: start.elapsed(), output };
        let _ = started.send(());
        // Print in one call, so that the output does not interleave with that of other steps.
        println!("{text}{}", result.summary_line());
        result
    }

    /// Runs a step, passes each line of its output to `on_line`, and returns whether the step succeeded.
    fn piped(&self, step: &Step, is_low_priority: bool, mut on_line: impl FnMut(&str)) -> bool {
        let Ok((reader, writer)) = std::io::pipe() else { return false };
        let mut command = self.command(step);
        command.env("RUSTC_WORKSPACE_WRAPPER", tree::root().join("tests/tools/rustc-wrapper"));
        command.envs(self.builds_once.then_some(("CARGO_INCREMENTAL", "0")));
        // Disable colours, because the output is parsed.
        command.env("CARGO_TERM_COLOR", "never");
        let Ok(errors) = writer.try_clone() else { return false };
        let Ok(mut child) = command.stdout(writer).stderr(errors).spawn() else { return false };
        // Drop the command to close its write ends of the pipe, or the reader would never see EOF.
        drop(command);
        if is_low_priority {
            let process = child.id().to_string();
            let _ = Command::new("renice").args(["-n", "19", "-p", &process]).output();
        }
        let mut reader = BufReader::new(reader);
        let mut line = Vec::new();
        while reader.read_until(b'\n', &mut line).is_ok_and(|read| read > 0) {
            on_line(&String::from_utf8_lossy(&line));
            line.clear();
        }
        child.wait().is_ok_and(|status| status.success())
    }

    fn command(&self, step: &Step) -> Command {
        let mut command = programs::cargo();
        command.args(step.line.split_whitespace()).envs(step.flag.map(|name| (name, "1")));
        command.args(step.omitted.iter().flat_map(|name| ["--skip", name]));
        if step.flag == Some(documentation::VARIABLE) {
            documentation::set_up(&mut command);
        }
        command.envs(self.are_built.then_some((programs::ARE_BUILT, "1")));
        command.envs(self.temporary.map(|directory| ("TMPDIR", directory)));
        command.envs(self.slowdown.map(|factor| (gslb_slowdown::VARIABLE, factor.to_string())));
        // Use three test threads per core. Tests mostly wait for nodes, so this halves the time compared with one
        // thread per core.
        if std::env::var_os("RUST_TEST_THREADS").is_none() {
            let cores = thread::available_parallelism().map_or(1, std::num::NonZero::get);
            command.env("RUST_TEST_THREADS", (3 * cores).to_string());
        }
        command
    }

    /// Prints the table of all steps.
    pub(crate) fn summary(&self) -> ExitCode {
        let failed = self.results.iter().filter(|result| !result.passed);
        for result in failed.clone().filter(|result| !result.output.panics.is_empty()) {
            println!("\n== failures in {} ==\n{}", result.heading, result.output.panics.join("\n"));
        }
        let outputs = self.results.iter().map(|result| &result.output);
        let skipped = Vec::from_iter(outputs.clone().flat_map(|output| &output.skipped).cloned());
        if !skipped.is_empty() {
            println!("\n== skipped ==\n{}", skipped.join("\n"));
        }
        println!("\n== summary ==");
        self.results.iter().for_each(StepResult::print);
        println!();
        let counts = outputs.flat_map(|output| &output.counts);
        let ran: u32 = counts.clone().map(|counts| counts.passed).sum();
        if ran > 0 {
            // The test harness counts a skipped test as passed.
            let passed = (ran as usize).saturating_sub(skipped.len());
            let failed: u32 = counts.map(|counts| counts.failed).sum();
            println!("{passed} tests passed, {failed} failed, {} skipped", skipped.len());
        }
        let failed: Vec<&str> = failed.map(|result| result.heading).collect();
        if !failed.is_empty() {
            println!("failed: {}", failed.join(", "));
            return ExitCode::FAILURE;
        }
        if skipped.is_empty() {
            println!("all passed");
        }
        ExitCode::SUCCESS
    }
}

impl StepResult {
    fn summary_line(&self) -> String {
        let mark = if self.passed { "ok    " } else { "FAILED" };
        format!("{mark}  {:<18} {:>7.1} s", self.heading, self.time.as_secs_f64())
    }

    fn print(&self) {
        println!("{}", self.summary_line());
    }
}

fn succeeds(command: &mut Command) -> bool {
    match command.status() {
        Ok(status) => status.success(),
        Err(error) => {
            println!("cargo cannot be started: {error}");
            false
        }
    }
}
