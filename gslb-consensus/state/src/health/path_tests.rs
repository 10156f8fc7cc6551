//! Tests for health per continent, and for monitors with `sites`.

use super::degraded_tests::healthy;
use super::verdict_tests::{ALL, traffic};
use crate::Degradation::Cooldown;
use crate::DownCause::Unreachable;
use crate::VoteCause;
use crate::bench::Bench;
use crate::emergency::EmergencyView;
use crate::feed::Serving;
use crate::served::{Contact, Facts, Survivor};
use crate::sites::{MarkSilent, PathState, SetContinent};
use crate::{Command, State};
use geo::Continent::{Asia, Europe};
use std::sync::Arc;

/// Returns a cluster whose first nodes are at these sites in Asia. Four more nodes are in Europe.
fn with_asia(sites: &[&str]) -> Bench {
    let mut bench = healthy(sites.len() as u64 + 4, "degrade = 'auto'", "");
    for (node, site) in (1..).zip(sites.iter().chain(&["e1", "e2", "e3", "e4"])) {
        bench.site(node, site);
        let continent = Some(if sites.contains(site) { Asia } else { Europe });
        bench.done(Command::SetContinent(SetContinent { node, continent }));
    }
    bench
}

fn from_asia(Bench { state, .. }: &Bench) -> Option<PathState> {
    assert_eq!(State::decode(&state.encode()).unwrap(), *state);
    assert_eq!(Serving::from_state(state).state().health.agreed, state.health.agreed);
    assert!(!state.continents_with_detours().contains(&Europe));
    state.path(Asia, &"fra-1".parse().unwrap(), None)
}

#[test]
fn path_is_broken_for_most_sites_of_a_continent() {
    for (sites, nodes, is_broken) in [
        (&["sin"][..], 1, true),
        (&["sin", "sin"], 1, false),
        (&["sin", "nrt"], 1, false),
        (&["sin", "nrt", "bom"], 2, true),
        (&["sin", "sin", "sin", "nrt", "bom"], 3, false),
    ] {
        let mut bench = with_asia(sites);
        (1..=nodes).for_each(|node| bench.vote_degraded(node, Unreachable, &["fra-1"]));
        assert_eq!(from_asia(&bench), is_broken.then_some(PathState::JustBroken), "{sites:?}");
        bench.pass(11_000);
        assert_eq!(from_asia(&bench), is_broken.then_some(PathState::Broken), "{sites:?}");
        assert_eq!((&*bench.avoided(), bench.down().len()), ("", 0));
    }
}

#[test]
fn path_needs_current_timeouts_and_has_a_cooldown() {
    let mut bench = with_asia(&["sin"]);
    bench.vote(1, false, &["fra-1"]);
    assert_eq!(from_asia(&bench), Some(PathState::Doubtful));
    for (cause, path) in [
        (VoteCause::Degraded(Cooldown), None),
        (VoteCause::Down(Unreachable), Some(PathState::JustBroken)),
        (VoteCause::Degraded(Cooldown), Some(PathState::Recovering)),
    ] {
        bench.vote_degraded(1, cause, &["fra-1"]);
        assert_eq!(from_asia(&bench), path);
    }
    bench.vote(1, true, &["fra-1"]);
    assert_eq!(from_asia(&bench), None);
    for end in [
        Command::MarkSilent(MarkSilent { node: 1 }),
        Command::SetContinent(SetContinent { node: 1, continent: None }),
    ] {
        bench.vote_degraded(1, Unreachable, &["fra-1"]);
        bench.done(end);
        assert_eq!(from_asia(&bench), None);
    }
}

/// Returns a cluster in which only node 1 reaches `fra-1`.
fn with_private_endpoint() -> Bench {
    let mut bench = healthy(3, "", "");
    (1..).zip(["fra", "iad", "sin"]).for_each(|(node, site)| bench.site(node, site));
    (2..=3).for_each(|node| bench.vote(node, false, &["fra-1"]));
    assert_eq!(bench.down(), ["fra-1"]);
    bench.put(&traffic("sites = ['FRA']", ""));
    bench
}

#[test]
fn only_the_chosen_sites_vote() {
    let mut bench = with_private_endpoint();
    (2..=3).for_each(|node| bench.vote(node, false, &["fra-2"]));
    bench.vote(1, false, &["iad-1"]);
    assert_eq!(bench.down(), ["iad-1"]);
}

#[test]
fn endpoints_without_a_prober_are_degraded_until_their_next_verdict() {
    let mut bench = with_private_endpoint();
    bench.vote(1, false, &["sin-2"]);
    bench.done(Command::MarkSilent(MarkSilent { node: 1 }));
    assert_eq!(bench.state.next_expiry(), Some(bench.state.time_ms + 30_000));
    bench.expire(1);
    bench.pass(29_000);
    assert_eq!(bench.avoided(), "");
    bench.pass(1_000);
    assert_eq!((bench.avoided(), bench.down()), (ALL[..5].join(" "), vec!["sin-2"]));
    bench.vote(1, true, &ALL[1..]);
    assert_eq!(bench.avoided(), "fra-1");
}

#[test]
fn node_without_a_quorum_degrades_the_endpoints_of_other_sites() {
    let base = Arc::new(with_private_endpoint().state);
    for (node, avoided) in [(1, 0), (2, 6)] {
        let (mut survivor, contact) =
            (Survivor::default(), Contact { is_lost: true, ..Contact::default() });
        let counts = [0, 29_999, 30_000].map(|ms| {
            let now_ms = base.time_ms + ms;
            survivor.advance(
                &base,
                Facts { node, now_ms, contact: contact.clone(), ..Facts::default() },
            );
            let served =
                EmergencyView::new(&base, &[], now_ms).with_local(&[], &survivor.changes).served;
            served.avoided(&base.config.pools["web"]).len()
        });
        assert_eq!(counts, [0, 0, avoided]);
    }
}
