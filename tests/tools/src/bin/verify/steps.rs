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

pub(crate) const FORMAT: Step = step("format", "fmt --all --check");

/// Builds the binaries and all tests. A benchmark is built and linted only by `--full` and `--quick`.
pub(crate) const BUILD: Step =
    step("build and lints", "test --locked --workspace --no-run --lib --bins --test *");

pub(crate) const BENCHMARKS: Step = step("benchmark lints", "build --locked --workspace --benches");

/// The tests that start no nodes: unit, property, conformance and source tree tests.
const UNIT_TESTS: Step = step("unit tests", "test --locked --workspace --tests --no-fail-fast");

/// The main end-to-end scenarios. They need no other software and no privileges.
const MAIN_SCENARIOS: Step = step(
    "end-to-end tests",
    "test --locked --workspace --test e2e -- --exact \
     released::released_clusters_reopen_with_all_data \
     cluster::backups::backup_is_saved_inspected_and_restored \
     cluster::members::removed_node_is_replaced_by_new_node \
     cluster::observers::observers_answer_like_members_and_survive_outages \
     config::changes::all_nodes_serve_operator_changes \
     config::mistaken_apply::mistaken_apply_needs_confirmation_and_can_be_undone \
     failures::crashes::killing_leader_under_load_loses_nothing \
     failures::large_changes::drained_endpoint_leaves_signed_answers_at_once \
     health::endpoints::answers_follow_endpoint_failure_and_recovery \
     rfc::rfc2136::section_2_5_updates_are_served_once_acknowledged \
     steering::dials::set_weight_moves_traffic_under_every_policy \
     steering::drills::drill_empties_region_and_survives_leader_change",
);

/// The lists of steps that a run without flags executes in parallel.
///
/// The scenarios do not run beside the unit tests. Those keep many threads busy, which starves the low-priority threads
/// on which nodes build their answers.
pub(crate) const DEFAULT: [&[Step]; 2] = [
    &[MAIN_SCENARIOS, UNIT_TESTS],
    &[step(
        "simulation",
        "test --locked --workspace --test simulation -- --exact \
         seed_0 seed_1 two_sites::seed_0 two_sites::seed_1 restores::seed_0",
    )],
];

/// Lists of steps that `--full` runs in parallel at normal priority. Most of these steps have deadlines and spend much of their
/// time waiting.
pub(crate) const FOREGROUND: [&[Step]; 2] = [
    &[
        step("faults", "test --locked --workspace --test faults"),
        UNIT_TESTS,
        step(
            "end-to-end tests",
            "test --locked --workspace --test e2e -- --skip run_alone:: --skip older_releases:: --skip conda::",
        ),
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
    &[Step {
        flag: Some(documentation::VARIABLE),
        ..step("documentation", "test --locked --workspace --doc")
    }],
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

/// The additional step of `cargo verify --released`.
pub(crate) const OLDER_RELEASES: Step =
    step("older releases", "test --locked --workspace --test e2e -- older_releases::");

/// The step of `cargo verify --conda`.
pub(crate) const CONDA: Step =
    step("Helm and OpenTofu", "test --locked --workspace --test e2e -- conda::");

/// The additional step of `cargo verify --release`. It is followed by the installation check.
pub(crate) const RELEASE: Step =
    step("a million names", "bench --locked --workspace --bench load -- --size --seconds 2");

/// The steps that every change needs, with the fastest first.
pub(crate) const QUICK: [Step; 3] = [
    FORMAT,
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

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_tools::tree;

    #[test]
    fn each_main_scenario_exists() {
        for test in MAIN_SCENARIOS.line.split(' ').filter(|word| word.contains("::")) {
            let (module, name) = test.rsplit_once("::").unwrap();
            let path = tree::root().join("tests/e2e").join(module.replace("::", "/"));
            let read = std::fs::read_to_string;
            let source = read(path.with_extension("rs")).or(read(path.join("mod.rs"))).unwrap();
            assert!(source.contains(&format!("#[test]\nfn {name}(")), "{test}");
        }
    }
}
