//! What is checked, and how.

use super::documentation;

/// One entry of the list.
pub(crate) struct Step {
    pub(crate) heading: &'static str,
    pub(crate) arguments: &'static [&'static str],
    /// Steps that set the same for the compiler use what the ones before have compiled.
    pub(crate) environment: Environment,
}

type Environment = &'static [(&'static str, &'static str)];

/// The linter compiles as well: so nothing is compiled once for the lints and once for the tests.
const LINTING: Environment = &[("RUSTC_WORKSPACE_WRAPPER", "clippy-driver")];

const fn step(heading: &'static str, arguments: &'static [&'static str]) -> Step {
    Step { heading, arguments, environment: &[] }
}

const fn linted(heading: &'static str, arguments: &'static [&'static str]) -> Step {
    Step { heading, arguments, environment: LINTING }
}

impl Step {
    /// Whether warnings fail it.
    pub(crate) fn is_linted(&self) -> bool {
        self.environment == LINTING
    }
}

/// All steps in order. What waits much of the time runs beside what only computes.
pub(crate) const CHECKS: [&[&[Step]]; 3] = [
    &[&[linted("build and lints", &["build", "--locked", "--workspace", "--all-targets"])]],
    &[&[FAULTS], &[TRIAL], &[INSTRUCTION_COUNTS]],
    &[&[TESTS, MANY_NAMES], COMPUTING],
];

const TESTS: Step =
    linted("tests", &["test", "--locked", "--workspace", "--tests", "--no-fail-fast"]);

/// With the programs that the build has made; `--release` looks at a million with optimised ones.
const MANY_NAMES: Step = linted(
    "many names",
    &[
        "bench",
        "--locked",
        "--workspace",
        "--profile",
        "dev",
        "--bench",
        "load",
        "--",
        "--size",
        "--many",
        "50000",
        "--seconds",
        "2",
    ],
);

const FAULTS: Step = linted("faults", &["test", "--locked", "--workspace", "--test", "faults"]);
const TRIAL: Step = linted("trial", &["test", "--locked", "--workspace", "--test", "trial"]);

const INSTRUCTION_COUNTS: Step = Step {
    heading: "instruction counts",
    arguments: &[
        "bench",
        "--locked",
        "--workspace",
        "--profile",
        "dev",
        "--config",
        "gslb-node/data-path/benches/answer/profile.toml",
        "--bench",
        "answer",
        "--",
        "--check",
    ],
    // Parts that are compiled alone are not inlined as in a release.
    environment: &[("CARGO_INCREMENTAL", "0")],
};

/// What nobody waits for but the CPU, and compiles nothing: other steps would wait for that.
const COMPUTING: &[Step] = &[
    linted("simulation", &["test", "--locked", "--workspace", "--test", "simulation"]),
    Step {
        heading: "documentation",
        arguments: &["test", "--locked", "--workspace", "--doc"],
        environment: &[
            ("RUSTC_WORKSPACE_WRAPPER", "clippy-driver"),
            (documentation::VARIABLE, "1"),
        ],
    },
    linted("doc tests", &["test", "--locked", "--workspace", "--doc"]),
    step("format", &["fmt", "--all", "--check"]),
];

/// Before a release; the installation comes after it.
pub(crate) const RELEASE: Step = step(
    "a million names",
    &["bench", "--locked", "--workspace", "--bench", "load", "--", "--size", "--seconds", "2"],
);

/// What every change needs, the fastest first.
pub(crate) const QUICK: [Step; 3] = [
    step("format", &["fmt", "--all", "--check"]),
    step("clippy", &["clippy", "--locked", "--workspace", "--all-targets", "--", "-D", "warnings"]),
    step("unit tests", &["test", "--locked", "--workspace", "--lib", "--no-fail-fast"]),
];

pub(crate) const FIXES: [Step; 3] = [
    step(
        "clippy",
        &["clippy", "--workspace", "--all-targets", "--fix", "--allow-dirty", "--allow-staged"],
    ),
    step("format", &["fmt", "--all"]),
    Step {
        heading: "reference pages",
        arguments: &["test", "--workspace", "--test", "e2e", "reference::"],
        environment: &[("GSLB_WRITE_REFERENCE", "1")],
    },
];
