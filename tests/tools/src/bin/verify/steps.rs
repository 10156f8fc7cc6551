//! The steps of `cargo verify`, and their cargo command lines.

use super::documentation;

/// One step of `cargo verify`.
pub(crate) struct Step {
    pub(crate) heading: &'static str,
    /// The arguments of cargo, separated by spaces.
    pub(crate) line: &'static str,
    /// An environment variable that is set to `1` for this step.
    pub(crate) flag: Option<&'static str>,
}

const fn step(heading: &'static str, line: &'static str) -> Step {
    Step { heading, line, flag: None }
}

pub(crate) const BUILD: Step = step("build and lints", "build --locked --workspace --all-targets");

/// Lists of steps that run in parallel at normal priority. Most of these steps have deadlines and spend much of their
/// time waiting.
pub(crate) const FOREGROUND: [&[Step]; 2] = [
    &[
        step("faults", "test --locked --workspace --test faults"),
        step("tests", "test --locked --workspace --tests --no-fail-fast -- --skip run_alone::"),
    ],
    &[
        step("trial", "test --locked --workspace --test trial"),
        // Put this step late in its list, because it begins with a one-minute build during which no other step can
        // start.
        step(
            "instruction counts",
            "bench --locked --workspace --profile dev --bench answer \
             --config gslb-node/data-path/benches/answer/profile.toml -- --check",
        ),
    ],
];

/// Lists of CPU-bound steps, which run at low priority on the CPU time that the other steps leave unused.
pub(crate) const BACKGROUND: [&[Step]; 2] = [
    &[step("simulation", "test --locked --workspace --test simulation")],
    &[
        Step { flag: Some(documentation::VARIABLE), ..step("documentation", DOC_TESTS) },
        step("doc tests", DOC_TESTS),
        step("format", "fmt --all --check"),
    ],
];

/// Steps that measure a rate or a start time, or keep the CPU busy. They run one at a time, after all other steps.
///
/// An end-to-end test belongs here if it is in a module named `run_alone`.
pub(crate) const ALONE: [Step; 2] = [
    step("rates", "test --locked --workspace --test e2e -- run_alone:: --test-threads 1"),
    // Measure with the unoptimised binaries that are already built. `cargo verify --release` adds a measurement of a
    // million names with optimised binaries.
    step(
        "many names",
        "bench --locked --workspace --profile dev --bench load -- --size --many 50000 --seconds 2",
    ),
];

const DOC_TESTS: &str = "test --locked --workspace --doc";

/// The additional step of `cargo verify --release`. It is followed by the installation check.
pub(crate) const RELEASE: Step =
    step("a million names", "bench --locked --workspace --bench load -- --size --seconds 2");

/// The steps that every change needs, with the fastest first.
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
        ..step("reference pages", "test --workspace --test e2e -- reference:: openapi::")
    },
];
