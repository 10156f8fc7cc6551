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
    /// Parts of the names of the tests that this step omits.
    pub(crate) omitted: &'static [&'static str],
}

pub(crate) const fn step(kind: Kind, heading: &'static str, line: &'static str) -> Step {
    Step { kind, heading, line, flag: None, omitted: &[] }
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

/// The unit and property tests that only `--full` runs. Each takes several seconds of CPU time, and together they take
/// twice as long as all others.
const LONG_TESTS: &[&str] = &[
    "acknowledged_commits_survive_any_disk_failure",
    "answers_scopes_and_explain_follow_the_model",
    "automatic_moves_help_clients_in_random_situations",
    "changed_large_config_is_sent_as_delta",
    "chunked_config_gives_same_state_and_export",
    "comparison_agrees_with_answer_engine",
    "concurrent_large_configs_are_serialized",
    "critical_alerts_follow_the_clients_in_random_situations",
    "deltas_match_full_transfer_and_voter",
    "different_labels_split_no_site_in_any_format",
    "drills_are_deterministic_timely_and_sealed",
    "every_client_gets_the_best_permitted_endpoint",
    "failback_state_is_current_after_any_three_changes",
    "first_64_sets_get_own_tables",
    "gaps_are_filled_from_complete_trail",
    "incremental_compilation_matches_full_compilation",
    "large_command_is_purged_after_snapshot",
    "large_config_is_chunked_and_then_sent_as_delta",
    "leader_with_skewed_clock_expires_nothing_and_steps_down",
    "measured_rtts_find_fastest_region_within_a_day",
    "oldest_revocation_is_evicted_past_the_limit",
    "one_drain_empties_a_site_with_several_regions_in_every_format",
    "partial_state_tracks_drains_and_skips_large_zones",
    "per_query_ranking_matches_own_table",
    "preview_and_commit_agree",
    "ranking_maximum_regions_does_not_allocate",
    "regions_are_the_sites_in_every_format",
    "small_change_overtakes_a_large_one_on_a_slow_link",
    "snapshot_resumes_on_a_new_connection",
    "staged_config_equals_direct_config",
    "staging_limits_are_enforced",
    "stalled_snapshot_delays_neither_heartbeats_nor_log",
    "static_address_of_the_other_family_is_kept_in_every_format",
    "traffic_settles_within_limits_without_oscillating",
    "undo_and_restore_give_previous_config",
    "unreported_names_keep_their_answers",
    "week_with_one_percent_of_failed_probes_moves_traffic_at_most_once",
];

/// The main end-to-end scenarios, and the checks of the manual. They need no other software and no privileges.
pub(crate) const MAIN_SCENARIOS: Step = step(
    Kind::Tests,
    "end-to-end tests",
    "test --locked --workspace --test e2e -- --exact \
     cluster::backups::backup_is_saved_inspected_and_restored \
     cluster::members::removed_node_is_replaced_by_new_node \
     cluster::observers::observers_answer_like_members_and_survive_outages \
     config::changes::all_nodes_serve_operator_changes \
     config::mistaken_apply::mistaken_apply_needs_confirmation_and_can_be_undone \
     docs::command_reference::gslb_node_reference_matches_help \
     docs::command_reference::gslbctl_reference_matches_help \
     docs::openapi::openapi_document_matches_code \
     docs::readme::manual_commands_parse \
     docs::readme::manual_links_resolve \
     docs::readme::summary_lists_every_manual_page_once \
     docs::reference::api_reference_matches_routes \
     docs::reference::field_reference_matches_node_config_parser \
     docs::reference::field_reference_matches_traffic_file_parser \
     docs::reference::metrics_reference_matches_node \
     failures::crashes::killing_leader_under_load_loses_nothing \
     failures::large_changes::drained_endpoint_leaves_signed_answers_at_once \
     health::endpoints::answers_follow_endpoint_failure_and_recovery \
     released::last_released_cluster_reopens_with_all_data \
     rfc::rfc2136::section_2_5_updates_are_served_once_acknowledged \
     steering::dials::set_weight_moves_traffic_under_every_policy \
     steering::drills::drill_empties_region_and_survives_leader_change",
);

pub(crate) const SOME_SEEDS: Step = step(
    Kind::Tests,
    "simulation",
    "test --locked --workspace --test simulation -- --exact \
     seed_1 two_sites::seed_0 two_sites::seed_1 restores::seed_0",
);

/// The tests that start no nodes: unit, property, conformance and source tree tests.
pub(crate) const SHORT_UNIT_TESTS: Step = Step {
    omitted: LONG_TESTS,
    ..step(Kind::Tests, "unit tests", "test --locked --workspace --tests --no-fail-fast")
};

pub(crate) const ALL_TESTS: Step = Step {
    omitted: &["older_releases::", "conda::"],
    ..step(Kind::Nextest, "tests", "nextest run --locked --workspace --lib --bins --test *")
};

/// The tests of `cargo verify --released`.
pub(crate) const WITH_OLDER_RELEASES: Step = Step { omitted: &["conda::"], ..ALL_TESTS };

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

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_tools::tree;

    #[test]
    fn each_long_test_exists() {
        let files = ["gslb-consensus", "gslb-node", "tests"].map(|it| tree::files(it, ".rs"));
        let read = |path| std::fs::read_to_string(path).unwrap();
        let source: String = files.iter().flatten().map(read).collect();
        for test in LONG_TESTS {
            assert!(source.contains(&format!("fn {test}(")), "{test}");
        }
    }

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
