//! The steps of `cargo verify`, and their cargo command lines.

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A build that later steps need, so that `--failed` repeats it too.
    Build,
    /// A command that passes or fails as a whole.
    Check,
    /// Like `Check`, but compiled with plain rustc.
    WithoutLints,
    Documentation,
    /// Tests under the standard harness.
    Tests,
    Nextest,
}

impl Kind {
    pub(crate) fn has_tests(self) -> bool {
        matches!(self, Self::Tests | Self::Nextest)
    }
}

/// One step of `cargo verify`.
pub(crate) struct Step {
    pub(crate) kind: Kind,
    pub(crate) heading: &'static str,
    /// The arguments of cargo, separated by spaces.
    pub(crate) line: &'static str,
    /// An environment variable that is set to `1` for this step.
    pub(crate) flag: Option<&'static str>,
}

pub(crate) const fn step(kind: Kind, heading: &'static str, line: &'static str) -> Step {
    Step { kind, heading, line, flag: None }
}

pub(crate) const FORMAT: Step = step(Kind::Check, "format", "fmt --all --check");

/// Builds the binaries and all tests. A benchmark is built and linted only by `--full`.
pub(crate) const BUILD: Step = step(
    Kind::Build,
    "build and lints",
    "test --locked --workspace --no-run --lib --bins --test *",
);

/// Builds `gslb-node` and `gslbctl`. Their package's smallest test gives the dependencies the same features as in `BUILD`.
pub(crate) const BINARIES: Step =
    step(Kind::Build, "binaries", "test --locked --workspace --no-run --test more");

pub(crate) const BENCHMARKS: Step =
    step(Kind::Check, "benchmark lints", "build --locked --workspace --benches");

/// The tests that use no real time, so that load cannot fail them. The harness runs one on each core.
pub(crate) const PURE_TESTS: Step = step(
    Kind::Tests,
    "pure tests",
    "test --locked --workspace --tests --no-fail-fast -- --skip live:: --skip long::",
);

pub(crate) const SOME_SEEDS: Step = step(
    Kind::Tests,
    "simulation",
    "test --locked --workspace --test simulation -- --exact \
     seed_1 two_sites::seed_0 two_sites::seed_1 restores::seed_0",
);

/// The unit tests that use sockets or real time. Most of them run one node, and wait for it.
pub(crate) const LIVE_TESTS: Step = step(
    Kind::Tests,
    "live tests",
    "test --locked --workspace --tests --no-fail-fast -- live:: --skip long:: --test-threads 6",
);

/// The main end-to-end scenarios, and the checks of the manual. They need no other software and no privileges.
pub(crate) const SMOKE_TESTS: Step = step(
    Kind::Tests,
    "smoke tests",
    "test --locked --workspace --test e2e -- smoke:: --test-threads 4",
);

pub(crate) const ALL_TESTS: Step = step(
    Kind::Nextest,
    "tests",
    "nextest run --locked --workspace --lib --bins --test * -- --skip conda:: --skip older_releases::",
);

/// The tests of `cargo verify --released`.
pub(crate) const WITH_OLDER_RELEASES: Step = step(
    Kind::Nextest,
    "tests",
    "nextest run --locked --workspace --lib --bins --test * -- --skip conda::",
);

pub(crate) const INSTRUCTION_COUNTS: Step = step(
    Kind::Check,
    "instruction counts",
    "bench --locked --workspace --profile dev --bench answer \
     --config gslb-node/data-path/benches/answer/profile.toml -- --check",
);

pub(crate) const DOCUMENTATION: Step =
    step(Kind::Documentation, "documentation", "test --locked --workspace --doc");

/// Measures the unoptimised binaries that are already built.
pub(crate) const MANY_NAMES: Step = step(
    Kind::Check,
    "many names",
    "bench --locked --workspace --profile dev --bench load -- --size --many 50000 --seconds 2",
);

/// The step of `cargo verify --conda`.
pub(crate) const CONDA: Step =
    step(Kind::Tests, "conda-forge", "test --locked --workspace --test e2e -- conda::");

/// The additional step of `cargo verify --release`. It is followed by the installation check.
pub(crate) const RELEASE: Step = step(
    Kind::WithoutLints,
    "a million names",
    "bench --locked --workspace --bench load -- --size --seconds 2",
);

pub(crate) const FIXES: [Step; 2] = [
    step(
        Kind::WithoutLints,
        "clippy",
        "clippy --workspace --all-targets --fix --allow-dirty --allow-staged",
    ),
    step(Kind::Check, "format", "fmt --all"),
];

pub(crate) const REFERENCE: Step = Step {
    flag: Some("GSLB_WRITE_REFERENCE"),
    ..step(
        Kind::Tests,
        "reference pages",
        "test --workspace --lib --test e2e -- reference:: openapi:: status_texts::",
    )
};

pub(crate) const RECORD: Step = Step {
    flag: Some("GSLB_RECORD_LOGS"),
    ..step(
        Kind::Check,
        "recorded logs",
        "test --locked -p gslb-test-model -p gslb-tests --lib -- recorded::",
    )
};
