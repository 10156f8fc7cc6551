//! Tests of the salts of sticky names, and of the hash key after a restore.

use super::salts::SALTS;
use crate::bench::{Bench, record};
use crate::command::SetGeneration;
use crate::feed::Serving;
use crate::{Command, Generation, RestoreDetails, State};
use gslb_test_traffic::TrafficFile;

fn base_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("g.example").records(
        "@ 60 SOA ns1 host 1 2 3 4 5\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n\
         via 60 CNAME hop.h.example.\n\
         loop 60 CNAME loop\n",
    );
    file.zone("h.example").records(
        "@ 60 SOA ns1 host 1 2 3 4 5\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n\
         * 60 CNAME a.g.example.\n",
    );
    file.region("fra");
    file.region("iad");
    file.region("sin");
    file.region("syd");
    file.policy("keep");
    file.filter("sticky");
    file.policy("draw");
    file.filter("weighted");
    file.policy("order");
    file.filter("failover").strings("order", ["fra"]);
    file.filter("sticky");
    file.finish()
}

const WEST: [&str; 2] = ["fra", "iad"];

/// Returns a steered name with its own pool, whose first region has an alias of `next`.
fn link(name: &str, policy: &str, [first, second]: [&str; 2], next: &str) -> String {
    let mut file = TrafficFile::default();
    file.name(format!("{name}.g.example"), name).policy(policy);
    file.pool(name);
    file.endpoint(format!("{name}-1"), first).alias(format!("{next}.example"));
    file.endpoint(format!("{name}-2"), second).alias("cdn.example");
    file.finish()
}

fn inner() -> String {
    link("a", "keep", WEST, "other")
}

fn bench(generation: Generation, links: &[String]) -> Bench {
    Bench::new(generation, 1, &(base_file() + &links.concat()))
}

fn salts(state: &State) -> String {
    let salts = state.sticky.salts.iter().map(|(name, salt)| format!("{name}{salt}"));
    salts.collect::<Vec<_>>().join(" ").replace(".g.example.", "=")
}

#[test]
fn only_names_that_would_repeat_a_choice_get_a_salt() {
    for (outer, expected) in [
        (vec![link("b", "keep", WEST, "a.g")], "a=1"),
        (vec![link("b", "keep", ["fra", "sin"], "a.g")], "a=1"),
        (vec![link("b", "keep", WEST, "via.g")], "a=1"),
        (vec![link("b", "keep", WEST, "a.g"), link("c", "keep", WEST, "b.g")], "a=2 b=1"),
        (vec![link("b", "draw", WEST, "a.g"), link("c", "keep", WEST, "b.g")], "a=1"),
        (vec![link("b", "keep", WEST, "a.g"), link("c", "keep", WEST, "a.g")], "a=1"),
        (vec![link("b", "order", WEST, "a.g")], "b=1"),
        (vec![link("b", "keep", ["sin", "syd"], "a.g")], ""),
        (vec![link("b", "draw", WEST, "a.g")], ""),
        (vec![link("b", "keep", WEST, "loop.g")], ""),
    ] {
        let bench = bench(Generation::NEWEST, &[inner(), outer.concat()]);
        assert_eq!(salts(&bench.state), expected, "{outer:?}");
    }
}

#[test]
fn existing_names_keep_their_salts_when_a_chain_changes() {
    let mut bench = bench(Generation::NEWEST, &[inner()]);
    let outer = link("b", "keep", WEST, "a.g");
    bench.put(&[base_file(), inner(), outer].concat());
    assert_eq!(salts(&bench.state), "b=1");
    bench.put(&[base_file(), inner(), link("b", "keep", WEST, "other")].concat());
    assert_eq!(salts(&bench.state), "b=1");
    bench.put(&(base_file() + &inner()));
    assert!(bench.state.sticky.is_empty());
}

#[test]
fn salts_begin_with_generation_15_and_reach_snapshots_and_observers() {
    let mut bench = bench(Generation::FOURTEENTH, &[inner(), link("b", "keep", WEST, "a.g")]);
    assert!(bench.state.sticky.is_empty());
    bench.done(Command::SetGeneration(SetGeneration { to: Generation::FIFTEENTH }));
    assert_eq!(salts(&State::decode(&bench.state.encode()).unwrap()), "a=1");
    assert_eq!(salts(Serving::from_state(&bench.state).state()), "a=1");
}

#[test]
fn chain_has_distinct_salts_up_to_the_limit() {
    for length in [SALTS, SALTS + 1] {
        let links: Vec<String> = (0..length)
            .map(|n| link(&format!("n{n}"), "keep", WEST, &format!("n{}.g", n + 1)))
            .collect();
        let state = bench(Generation::NEWEST, &links).state;
        let mut found: Vec<u8> = state.sticky.salts.values().copied().collect();
        found.sort_unstable();
        assert_eq!(found, (1..SALTS).collect::<Vec<u8>>());
    }
}

#[test]
fn every_restore_keeps_the_hash_key_of_the_backup() {
    let mut state = State { history: 3, ..bench(Generation::FOURTEENTH, &[inner()]).state };
    for history in [4, 9] {
        let restored = state.restored(history, 1, record("n1"), RestoreDetails::default());
        state = State::decode(&restored.encode()).unwrap();
        assert_eq!((state.history, state.draw_history()), (history, 3));
        assert_eq!(Serving::from_state(&state).state().draw_history(), 3);
    }
}

#[test]
fn names_that_choose_between_pools_get_different_salts_without_a_common_region() {
    let with_two_pools = |name: &str, region: &str, next: &str| {
        format!(
            r#"
            [[names]]
            name = "{name}.g.example"
            policy = "keep"
            pools = [{{ pool = "{name}-1", weight = 1 }}, {{ pool = "{name}-2", weight = 1 }}]
            [[pools]]
            id = "{name}-1"
            endpoints = [{{ id = "{name}-1", region = "{region}", alias = "{next}.example" }}]
            [[pools]]
            id = "{name}-2"
            endpoints = [{{ id = "{name}-2", region = "{region}", alias = "cdn.example" }}]
            "#
        )
    };
    let chain = [with_two_pools("a", "fra", "other"), with_two_pools("b", "iad", "a.g")];
    assert_eq!(salts(&bench(Generation::NEWEST, &chain).state), "a=1");
    assert_eq!(salts(&bench(Generation::FLOOR, &chain).state), "");
}
