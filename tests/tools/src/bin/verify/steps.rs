//! What is checked, and how.

use super::documentation;

/// One entry of the list.
pub(crate) struct Step {
    pub(crate) heading: &'static str,
    /// The arguments of cargo, separated by spaces.
    pub(crate) line: &'static str,
    /// A variable that is set for it.
    pub(crate) flag: Option<&'static str>,
}

const fn step(heading: &'static str, line: &'static str) -> Step {
    Step { heading, line, flag: None }
}

pub(crate) const BUILD: Step = step("build and lints", "build --locked --workspace --all-targets");

/// Lists that run at the same time. Most of their steps have deadlines, and wait much of the time.
pub(crate) const FOREGROUND: [&[Step]; 2] = [
    &[
        step("faults", "test --locked --workspace --test faults"),
        step("tests", "test --locked --workspace --tests --no-fail-fast -- --skip run_alone::"),
    ],
    &[
        step("trial", "test --locked --workspace --test trial"),
        // It begins with a build of a minute, during which no other step can start.
        step(
            "instruction counts",
            "bench --locked --workspace --profile dev --bench answer \
             --config gslb-node/data-path/benches/answer/profile.toml -- --check",
        ),
    ],
];

/// Lists that only compute, with the CPU that the others leave.
pub(crate) const BACKGROUND: [&[Step]; 2] = [
    &[step("simulation", "test --locked --workspace --test simulation")],
    &[
        Step { flag: Some(documentation::VARIABLE), ..step("documentation", DOC_TESTS) },
        step("doc tests", DOC_TESTS),
        step("format", "fmt --all --check"),
    ],
];

/// Steps that measure a rate or a start time. They run one at a time, after all other steps.
///
/// An end-to-end test belongs here if it is in a module named `run_alone`.
pub(crate) const ALONE: [Step; 2] = [
    step("rates", "test --locked --workspace --test e2e -- run_alone:: --test-threads 1"),
    // With the programs that the build has made; `--release` looks at a million with optimised ones.
    step(
        "many names",
        "bench --locked --workspace --profile dev --bench load -- --size --many 50000 --seconds 2",
    ),
];

const DOC_TESTS: &str = "test --locked --workspace --doc";

/// Before a release; the installation comes after it.
pub(crate) const RELEASE: Step =
    step("a million names", "bench --locked --workspace --bench load -- --size --seconds 2");

/// What every change needs, the fastest first.
pub(crate) const QUICK: [Step; 3] = [
    step("format", "fmt --all --check"),
    step("clippy", "clippy --locked --workspace --all-targets -- -D warnings"),
    step("unit tests", "test --locked --workspace --lib --no-fail-fast"),
];

pub(crate) const FIXES: [Step; 3] = [
    step("clippy", "clippy --workspace --all-targets --fix --allow-dirty --allow-staged"),
    step("format", "fmt --all"),
    Step {
        flag: Some("GSLB_WRITE_REFERENCE"),
        ..step("reference pages", "test --workspace --test e2e reference::")
    },
];
