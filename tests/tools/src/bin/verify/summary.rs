//! Prints the end of a run, and stores its failures for `cargo verify --failed`.

use super::results::{Outcome, TestResult};
use gslb_tools::programs;
use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

const SLOWEST_TESTS: usize = 20;

pub(crate) struct StepResult {
    pub(crate) heading: &'static str,
    pub(crate) passed: bool,
    pub(crate) time: Duration,
    pub(crate) tests: Vec<TestResult>,
}

impl fmt::Display for StepResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mark = if self.passed { "ok    " } else { "FAILED" };
        write!(f, "{mark}  {:<18} {:>7.1} s", self.heading, self.time.as_secs_f64())
    }
}

/// Repeats everything that needs attention, because people read only the end of a long log.
pub(crate) fn print(steps: &[StepResult]) {
    let mut tests = Vec::from_iter(steps.iter().flat_map(|step| &step.tests));
    tests.sort_by(|a, b| b.seconds.total_cmp(&a.seconds));
    if !tests.is_empty() {
        println!("\n== slowest tests ==");
    }
    tests.iter().take(SLOWEST_TESTS).for_each(|it| println!("{:>7.1} s  {}", it.seconds, it.name));
    let with = |outcome| tests.iter().filter(move |it| it.outcome == outcome);
    let mut counts = format!("{} tests passed", with(Outcome::Passed).count());
    for (outcome, word) in
        [(Outcome::Failed, "failed"), (Outcome::Flaky, "flaky"), (Outcome::LeftOut, "left out")]
    {
        with(outcome).for_each(|it| println!("\n== {word}: {} ==\n{}", it.name, it.detail));
        counts += &format!(", {} {word}", with(outcome).count());
    }
    println!("\n== summary ==");
    steps.iter().for_each(|step| println!("{step}"));
    if !tests.is_empty() {
        println!("\n{counts}");
    }
}

/// The failures of the last run.
pub(crate) struct Failures {
    /// The command line of that run.
    pub(crate) arguments: Vec<String>,
    /// The headings of the failed steps, each with its failed tests. Without tests, the whole step is repeated.
    pub(crate) steps: BTreeMap<String, Vec<String>>,
}

impl Failures {
    /// Returns the file, which has the arguments and then one line for each step, with tabs between the fields.
    fn path() -> PathBuf {
        programs::target().0.join("verify-failures")
    }

    pub(crate) fn load() -> Option<Self> {
        let text = std::fs::read_to_string(Self::path()).ok()?;
        let mut lines = text.lines().map(|line| line.split('\t').map(str::to_owned));
        let arguments = lines.next()?.collect();
        let steps = lines.filter_map(|mut fields| Some((fields.next()?, fields.collect())));
        Some(Self { arguments, steps: steps.collect() })
    }

    pub(crate) fn store(arguments: &[String], steps: &[StepResult]) -> std::io::Result<()> {
        let mut text = arguments.join("\t");
        for step in steps.iter().filter(|it| !it.passed) {
            text += &format!("\n{}", step.heading);
            let failed = step.tests.iter().filter(|it| it.outcome == Outcome::Failed);
            text.extend(failed.map(|it| format!("\t{}", it.name)));
        }
        std::fs::write(Self::path(), text)
    }
}
