//! Tests for deriving the degraded state from votes.

use super::RoughTime;
use super::verdict_tests::{ALL, cluster, traffic};
use crate::bench::Bench;
use crate::command::ReportProbes;
use crate::feed::Serving;
use crate::{Command, Degradation, Generation, Report, State, Unsettled, VoteCause};
use Degradation::{Cooldown, FailedProbes};

impl Bench {
    pub(super) fn vote_degraded(
        &mut self,
        node: u64,
        cause: impl Into<VoteCause>,
        endpoints: &[&str],
    ) {
        let cause = cause.into();
        let reason = cause.degradation().map_or_default(|degradation| degradation.to_string());
        let ids = || endpoints.iter().map(|id| id.parse().unwrap());
        let changes = ids().map(|id| (id, cause.fits(true), reason.clone())).collect();
        let report = Report { node, incarnation: 1, seq: self.state.index + 1, changes };
        let report = ReportProbes::new(&self.state, report, Default::default(), Vec::new());
        let degraded = ids().map(|id| (id, cause)).collect();
        self.done(Command::ReportProbes(ReportProbes { degraded, ..report }));
    }

    pub(super) fn avoided(&self) -> String {
        let [own, observed] = [&self.state, Serving::from_state(&self.state).state()]
            .map(|state| state.avoided(&state.config.pools["web"]));
        assert_eq!(own, observed);
        Vec::from_iter(own.keys().map(|id| id.as_str())).join(" ")
    }
}

pub(super) fn healthy(nodes: u64, monitor: &str, pool: &str) -> Bench {
    let mut bench = cluster(nodes, monitor, pool);
    bench.tick_ms = 1;
    (1..=nodes).for_each(|node| bench.vote(node, true, &ALL));
    bench
}

#[test]
fn degradation_follows_the_quorum_and_down_votes_support_it() {
    let mut bench = healthy(3, "", "");
    bench.vote_degraded(1, FailedProbes, &["fra-1", "iad-1"]);
    assert_eq!(bench.avoided(), "");
    bench.vote_degraded(2, FailedProbes, &["fra-1"]);
    bench.vote(2, false, &["iad-1"]);
    assert_eq!((bench.avoided().as_str(), bench.down().len()), ("fra-1 iad-1", 0));
    let newest = bench.state.health_transitions.newest().next().unwrap();
    assert_eq!(
        (newest.up, newest.degraded, &*newest.reason),
        (true, Some(FailedProbes), "failed probes")
    );
    bench.vote(1, true, &ALL);
    assert_eq!(bench.avoided(), "");

    let mut any = healthy(3, "quorum = \"any\"", "");
    any.vote_degraded(3, FailedProbes, &["fra-1"]);
    assert_eq!(any.avoided(), "fra-1");
}

#[test]
fn cooldown_needs_a_committed_failure_and_lasts_through_a_tie() {
    let mut bench = healthy(2, "", "");
    (1..=2).for_each(|node| bench.vote(node, false, &["fra-1"]));
    bench.vote(1, true, &["fra-1"]);
    (1..=2).for_each(|node| bench.vote_degraded(node, Cooldown, &["iad-1"]));
    bench.vote_degraded(2, Cooldown, &["fra-1"]);
    assert_eq!((bench.avoided().as_str(), bench.down().len()), ("fra-1", 0));
    bench.vote(2, true, &["fra-1"]);
    assert_eq!(bench.avoided(), "");
}

#[test]
fn errors_of_most_working_endpoints_are_ignored() {
    let mut bench = healthy(1, "", "");
    bench.vote_degraded(1, FailedProbes, &ALL[..3]);
    assert_eq!(bench.avoided(), "fra-1 fra-2 iad-1");
    bench.vote(1, false, &["sin-2"]);
    assert_eq!(bench.avoided(), "", "3 of 5");
    bench.vote_degraded(1, Cooldown, &["sin-2"]);
    assert_eq!(bench.avoided(), "fra-1 fra-2 iad-1 sin-2");
    bench.vote_degraded(1, FailedProbes, &ALL[..5]);
    assert_eq!(bench.avoided(), "sin-2");
    assert!(bench.state.brakes.pools.is_empty());
}

#[test]
fn no_client_moves_to_an_endpoint_that_the_brake_holds() {
    let mut bench = healthy(1, "", "");
    bench.vote(1, false, &ALL);
    bench.vote_degraded(1, FailedProbes, &["fra-1"]);
    assert_eq!((bench.avoided().as_str(), bench.state.brakes.pools.len()), ("", 1));
}

#[test]
fn slow_start_begins_after_the_cooldown() {
    let mut bench = healthy(1, "", "slow_start = \"1m\"");
    bench.vote(1, false, &ALL[..2]);
    bench.vote_degraded(1, Cooldown, &ALL[..2]);
    bench.pass(120_000);
    bench.vote(1, true, &ALL);
    assert_eq!(bench.kept_share("fra"), 100);
}

#[test]
fn ttl_is_short_for_a_minute_after_a_failure() {
    let unsettled = |state: &State| {
        let observed = Serving::from_state(state);
        observed.state().unsettled(&observed.state().config.pools["web"])
    };
    let mut bench = healthy(1, "", "");
    bench.vote(1, false, &["fra-1"]);
    bench.vote(1, true, &["fra-1"]);
    bench.pass(59_000);
    assert_eq!(unsettled(&bench.state), Some(Unsettled::RecentFailure("fra-1".parse().unwrap())));
    assert_eq!(bench.state.next_expiry(), Some(65_000));
    bench.pass(5_000);
    assert_eq!((unsettled(&bench.state), bench.state.next_expiry()), (None, None));

    let mut old = Bench::new(Generation::FIFTEENTH, 1, &traffic("", ""));
    old.vote(1, true, &ALL);
    old.vote(1, false, &["fra-1"]);
    assert_eq!(unsettled(&old.state), None);
}

#[test]
fn region_stays_up_only_through_endpoints_that_never_left() {
    let mut bench = healthy(1, "", "");
    let has_stayed_up = |bench: &Bench| {
        bench.state.has_region_stayed_up(&"fra-1".parse::<gslb_model::EndpointId>().unwrap().into())
    };
    bench.vote(1, false, &["fra-1"]);
    assert!(has_stayed_up(&bench));
    bench.vote(1, false, &["fra-2"]);
    assert!(!has_stayed_up(&bench));
    bench.vote(1, true, &["fra-2"]);
    assert!(!has_stayed_up(&bench));
}

#[test]
fn degradation_survives_a_snapshot() {
    let mut bench = healthy(1, "", "");
    bench.vote_degraded(1, FailedProbes, &["fra-1"]);
    assert!(State::decode(&bench.state.encode()).unwrap() == bench.state);
}

#[test]
fn abstentions_count_in_no_quorum_and_degrade_only_without_a_pass() {
    let mut bench = healthy(3, "", "");
    (1..=2).for_each(|node| bench.vote_degraded(node, Degradation::NoVerdict, &["fra-1", "iad-1"]));
    assert_eq!(bench.avoided(), "");
    bench.vote_degraded(3, Degradation::NoVerdict, &["fra-1"]);
    bench.vote(3, false, &["iad-1"]);
    assert_eq!((bench.avoided().as_str(), bench.down().len()), ("fra-1", 1));
    bench.vote(1, true, &["fra-1"]);
    assert_eq!(bench.avoided(), "");
}

const SLOW: Degradation = Degradation::SlowerThanUsual {
    usual: RoughTime::from_ms(180),
    took: RoughTime::from_ms(1_900),
    monitor: [0; 2],
};
const FRA: [&str; 2] = ["fra-1", "fra-2"];
const IAD: [&str; 2] = ["iad-1", "iad-2"];
const AUTO: &str = "degrade = \"auto\"";

impl Bench {
    /// Lets the next command follow after `ms`.
    fn after(&mut self, ms: u64) -> &mut Self {
        self.tick_ms = ms;
        self
    }
}

#[test]
fn undone_move_of_generation_18_lasts_twice_as_long_each_time_up_to_a_day() {
    let mut bench = healthy(1, AUTO, "slow_start = \"10m\"");
    bench.state.generation = Generation::EIGHTEENTH;
    bench.vote_degraded(1, SLOW, &FRA);
    for (calm_hours, hours) in [(0, 1), (0, 2), (23, 4), (0, 8), (0, 16), (0, 24), (0, 24), (24, 1)]
    {
        assert_eq!(bench.avoided(), "fra-1 fra-2");
        bench.after(calm_hours * 3_600_000 + 20_000).vote_degraded(1, SLOW, &IAD);
        assert!(bench.state.slow_starts.is_empty());
        bench.after(hours * 3_600_000 - 1).vote(1, true, &IAD);
        assert_eq!(bench.avoided(), "", "{hours} h");
        bench.after(1).vote(1, true, &IAD);
    }
}

#[test]
fn only_a_later_problem_of_another_region_undoes_a_move_of_generation_18() {
    for (first, has_recovered, delay_ms, second, is_undone) in [
        (SLOW, false, 5_001, &IAD[..], true),
        (SLOW, false, 5_000, &IAD, false),
        (SLOW, false, 60_000, &IAD[..1], false),
        (SLOW, true, 299_999, &IAD, true),
        (SLOW, true, 300_000, &IAD, false),
        (SLOW, true, 60_000, &FRA, false),
        (Degradation::RareErrors, false, 60_000, &IAD, true),
        (FailedProbes, false, 60_000, &IAD, false),
    ] {
        let mut bench = healthy(1, AUTO, "");
        bench.state.generation = Generation::EIGHTEENTH;
        bench.vote_degraded(1, first, &FRA);
        if has_recovered {
            bench.vote(1, true, &FRA);
        }
        bench.after(delay_ms).vote_degraded(1, SLOW, second);
        assert_eq!(
            bench.state.undone_moves.len(),
            usize::from(is_undone),
            "{first} {delay_ms} {second:?}"
        );
    }
}

#[test]
fn unfinished_upgrade_undoes_no_move() {
    let mut bench = Bench::new(Generation::SEVENTEENTH, 1, &traffic("", ""));
    bench.vote_degraded(1, Degradation::SlowProbes, &FRA);
    bench.after(60_000).vote(1, false, &IAD);
    assert!(bench.state.undone_moves.is_empty() && bench.state.slow_since.is_empty());
}

#[test]
fn slow_endpoint_fails_only_if_the_quorum_finds_errors() {
    let mut bench = healthy(3, AUTO, "");
    (1..=3).for_each(|node| bench.vote_degraded(node, SLOW, &FRA));
    for (node, expected) in
        [(1, "slower than usual: 1.9 s instead of 180 ms"), (2, "failed probes")]
    {
        bench.vote_degraded(node, FailedProbes, &FRA);
        assert_eq!(
            bench.state.health.agreed.get("fra-1").unwrap().degraded.unwrap().cause.to_string(),
            expected
        );
    }
}
