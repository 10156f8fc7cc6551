//! Compares the incremental update of the declared names with a compilation from scratch.

use super::changed_pools::changed_pools;
use crate::compile::{Compiler, Published};
use crate::tests::{as_served, set_health, state};
use geo::PlaceTable;
use gslb_state::State;
use gslb_test_traffic::TrafficFile;
use proptest::prelude::*;
use std::sync::Arc;

const SWITCHES: usize = 13;

/// Returns a successor of `base` in which each switch changes one object.
fn variant(base: &State, switches: [bool; SWITCHES]) -> State {
    let [
        address,
        regions,
        added,
        moved,
        ttl,
        policy,
        manual,
        spare,
        share,
        host,
        records,
        bias,
        down,
    ] = switches;
    let mut file = TrafficFile::default();
    file.region("r0").location(50.0, 8.0);
    file.region("r1").location(39.0, -77.0);
    file.region("r2").location(1.0, 103.0).weight(1 + u16::from(bias));
    file.place("10.0.0.0/8").value("location", "{ lat = 48.0, lon = 2.0 }");
    file.monitor("m", "icmp");
    let third = if regions { "r2" } else { "r1" };
    for (pool, other, host) in [(0, "r1", 1 + u8::from(address)), (1, third, 1), (2, "r2", 1)] {
        file.pool(format!("p{pool}")).monitor("m");
        file.endpoint(format!("a{pool}"), "r0").address(format!("192.0.{pool}.{host}"));
        file.endpoint(format!("b{pool}"), other).address(format!("192.0.{pool}.9"));
    }
    file.pool("spare");
    file.endpoint("s", "r0").address(format!("192.0.8.{}", 1 + u8::from(spare)));
    file.pool("outer").value("flatten", true);
    file.endpoint("o", "r0").alias("host.h.example.");
    let soa = "@ 60 SOA ns1.g.example. host 1 3600 600 86400 60\n@ 60 NS ns1.g.example.";
    file.zone("h.example").records(format!("{soa}\nhost 60 A 192.0.9.{}", 1 + u8::from(host)));
    file.policy("near");
    file.filter("proximity");
    file.policy("order").string("all_down", "fallback").string("fallback_pool", "spare");
    let order = if policy { ["r1", "r0"] } else { ["r0", "r1"] };
    file.filter("failover")
        .strings("order", order)
        .string("resume", if manual { "manual" } else { "auto" });
    if added {
        file.name("a.g.example", "p2").policy("near");
        file.name("z.g.example", "p2").policy("near");
    }
    file.name("b.g.example", "p0").policy("near").ttl(30 + u32::from(ttl));
    file.name("c.g.example", if moved { "p2" } else { "p1" }).policy("near");
    file.name("d.g.example", "p0").policy("order");
    file.name("e.g.example", "outer");
    let name = file.name("f.g.example", "p2");
    if records {
        name.value("records.TXT", r#"{ r0 = ["a"], r2 = ["b"] }"#);
    }
    let weight = 1 + u8::from(share);
    file.raw(&format!(
        "[[names]]\nname = \"g.g.example\"\npools = [{{ pool = \"p1\", weight = {weight} }}, {{ pool = \"p2\" }}]\n"
    ));
    let mut state = State { config: state(&file.finish()).config, ..base.clone() };
    set_health(&mut state, &["a0", "b0"], !down);
    state
}

fn describe(published: &Published) -> Vec<String> {
    published.steered.iter().map(|steered| format!("{steered:?}")).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn update_equals_compilation_from_scratch(
        mut switches in any::<[bool; SWITCHES]>(),
        steps in prop::collection::vec(prop::collection::vec(0..SWITCHES, 1..3), 8),
    ) {
        let (mut compiler, places) = (Compiler::new(1), Arc::new(PlaceTable::empty()));
        let base = State::default();
        for step in steps {
            step.into_iter().for_each(|switch| switches[switch] ^= true);
            let state = variant(&base, switches);
            let updated = compiler.compile(&as_served(&state), &places).unwrap();
            let fresh = Compiler::new(1).compile(&as_served(&state), &places).unwrap();
            prop_assert_eq!(describe(&updated), describe(&fresh));
        }
    }
}

#[test]
fn changed_address_affects_only_its_pool_and_those_with_aliases() {
    let base = State::default();
    let [old, new] = [false, true]
        .map(|address| variant(&base, std::array::from_fn(|switch| switch == 0 && address)));
    let pools = changed_pools(&old, &new).unwrap();
    assert_eq!(Vec::from_iter(pools.iter().map(|id| id.as_str())), ["outer", "p0"]);
}
