//! Tests for slow start and for detecting answers that may change soon.

use crate::bench::{Bench, clear, region, set_override};
use crate::health::verdict_tests::{ALL, cluster, traffic};
use crate::{OverrideKind, Unsettled};

const SLOW: &str = "slow_start = \"10s\"\nbrake = \"off\"";

impl Bench {
    /// Returns the share of its traffic that each region keeps, per mille.
    fn all_kept(&self) -> [u16; 3] {
        ["fra", "iad", "sin"].map(|region| self.kept_share(region))
    }

    /// Returns the reason for a short TTL, other than a recent failure.
    fn unsettled(&self) -> Option<String> {
        let reason = self.state.unsettled(&self.state.config.pools["web"]);
        reason
            .filter(|it| !matches!(it, Unsettled::RecentFailure(_)))
            .map(|reason| reason.to_string())
    }
}

fn up(pool: &str) -> Bench {
    let mut bench = cluster(1, "", pool);
    bench.vote(1, true, &ALL);
    bench
}

#[test]
fn recovered_region_ramps_up_in_steps() {
    let mut bench = up(SLOW);
    assert_eq!((bench.all_kept(), bench.state.next_expiry()), ([1_000; 3], None));
    bench.vote(1, false, &["fra-1"]);
    bench.vote(1, true, &["fra-1"]);
    assert_eq!(bench.all_kept(), [1_000; 3], "it was never out");
    bench.vote(1, false, &["fra-1", "fra-2"]);
    assert_eq!((bench.all_kept(), bench.unsettled()), ([1_000; 3], None));
    bench.vote(1, true, &["fra-1"]);
    assert_eq!(bench.all_kept(), [100, 1_000, 1_000]);
    assert_eq!(bench.unsettled().unwrap(), "fra gets more or fewer answers step by step");
    assert_eq!(bench.state.next_expiry(), Some(bench.now_ms + 1_000));
    bench.pass(999);
    assert_eq!(bench.all_kept()[0], 100);
    bench.pass(1);
    assert_eq!(bench.all_kept()[0], 190);
    // Missed steps are skipped instead of being executed one by one.
    bench.pass(4_000);
    assert_eq!(bench.all_kept()[0], 550);
    bench.vote(1, false, &["fra-1"]);
    bench.vote(1, true, &["fra-2"]);
    assert_eq!(bench.all_kept()[0], 100, "another outage restarts the ramp");
    bench.pass(10_000);
    assert_eq!((bench.all_kept(), bench.unsettled()), ([1_000; 3], None));
    bench.pass(60_000);
    assert!(bench.state.slow_starts.is_empty() && bench.state.next_expiry().is_none());
}

#[test]
fn slow_start_skipped_when_no_other_region_is_up() {
    let mut bench = up(SLOW);
    bench.vote(1, false, &ALL);
    bench.vote(1, true, &["fra-1", "sin-1"]);
    assert_eq!(bench.all_kept(), [1_000; 3]);
    bench.vote(1, true, &["iad-1"]);
    assert_eq!(bench.all_kept(), [1_000, 100, 1_000]);
}

#[test]
fn cleared_or_expired_override_triggers_slow_start() {
    let mut bench = up(SLOW);
    bench.done(set_override(region("fra"), OverrideKind::Drain, None));
    assert_eq!(bench.all_kept(), [1_000; 3]);
    bench.done(clear(region("fra")));
    assert_eq!(bench.all_kept(), [100, 1_000, 1_000]);
    assert_eq!(
        bench
            .state
            .without_slow_starts()
            .kept_share(&"web".parse().unwrap(), &"fra".parse().unwrap()),
        1_000
    );
    bench.done(set_override(region("sin"), OverrideKind::ForceDown, Some(500)));
    bench.pass(500);
    assert_eq!(bench.all_kept(), [100, 1_000, 100]);
    // Disabling slow start drops the existing entries and records no new ones.
    bench.put(&traffic("", "brake = \"off\""));
    assert_eq!(bench.all_kept(), [1_000; 3]);
    bench.done(set_override(region("iad"), OverrideKind::Drain, None));
    bench.done(clear(region("iad")));
    assert!(bench.all_kept() == [1_000; 3] && bench.state.slow_starts.is_empty());
}

#[test]
fn endpoint_is_disputed_while_a_vote_differs() {
    let mut bench = cluster(3, "", "");
    let disputed = "the probing nodes do not agree on iad-1";
    assert_eq!(bench.unsettled(), None);
    bench.vote(1, false, &["iad-1"]);
    assert_eq!((bench.unsettled(), bench.down()), (None, vec!["iad-1"]), "a single vote decides");
    (1..=3).for_each(|node| bench.vote(node, true, &ALL));
    assert_eq!(bench.unsettled(), None);
    bench.vote(2, false, &["iad-1"]);
    assert_eq!(bench.unsettled().as_deref(), Some(disputed));
    bench.done(set_override(region("iad"), OverrideKind::Drain, None));
    assert_eq!(bench.unsettled(), None, "an override hides the dispute");
    bench.done(clear(region("iad")));
    bench.vote(3, false, &["iad-1"]);
    assert_eq!((bench.unsettled().as_deref(), bench.down()), (Some(disputed), vec!["iad-1"]));
    bench.vote(1, false, &["iad-1"]);
    assert_eq!(bench.unsettled(), None, "all votes agree");
    bench.vote(1, true, &["iad-1"]);
    assert!(bench.unsettled().is_some());
    // The vote of a silent node no longer counts.
    bench.expire(1);
    assert_eq!((bench.unsettled(), bench.down()), (None, vec!["iad-1"]));
    bench.vote(2, true, &["iad-1"]);
    bench.put(&traffic("", "min_healthy = 2"));
    assert!(bench.unsettled().is_some(), "it is probed as before");
}

#[test]
fn false_alarm_triggers_no_slow_start() {
    let mut bench = up("slow_start = \"10s\"");
    bench.vote(1, false, &["fra-1", "fra-2"]);
    bench.vote(1, false, &["iad-1", "iad-2"]);
    assert_eq!(bench.down().len(), 4);
    bench.vote(1, false, &["sin-1", "sin-2"]);
    assert_eq!((bench.down().len(), bench.all_kept()), (0, [1_000; 3]));
    // When one endpoint recovers, the mass-failure brake still keeps the other failed endpoints up.
    bench.vote(1, true, &["sin-1"]);
    assert_eq!((bench.down().len(), bench.all_kept()), (0, [1_000; 3]));
    bench.vote(1, true, &ALL);
    assert_eq!((bench.down().len(), bench.all_kept()), (0, [1_000; 3]));
    assert_eq!(bench.state.brakes.since(&"web".parse().unwrap()), None, "it is over at once");
}
