//! Tests that all reports weigh A and AAAA answers by the sampled queries.

use super::{Cells, ClientAnswers, Sample, SampledQuery, Tally, flows, forecast};
use crate::compile::Steered;
use crate::tests::{as_served, name, sampled_a_query, set_health, state};
use crate::wire::code::rtype::AAAA;
use geo::PlaceTable;
use gslb_state::{Checks, State};
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeSet;

/// Returns a name that sends 40 % of its A queries and all its AAAA queries to `fra`.
fn with_ipv6_in_fra() -> State {
    let mut file = TrafficFile::default();
    file.region("fra");
    file.region("iad");
    file.monitor("m", "tcp").port(80);
    file.pool("web").monitor("m").value("weights", "{ fra = 40, iad = 60 }");
    file.endpoint("f4", "fra").address("192.0.2.1");
    file.endpoint("f6", "fra").address("2001:db8::1");
    file.endpoint("i4", "iad").address("192.0.2.2");
    file.policy("split").string("families", "separate");
    file.filter("weighted");
    file.name("www.g.example", "web").policy("split");
    state(&file.finish())
}

/// Returns 100 queries per second as another node receives them, of which `aaaa` have that type.
fn demand(aaaa: usize) -> Tally {
    let a_query = sampled_a_query(Steered::key_of(&name("www.g.example")), "10.1.0.1");
    let mut queries = vec![SampledQuery { qtype: AAAA, ..a_query }; aaaa];
    queries.resize(100, a_query);
    let mut sample = Sample::default();
    sample.add(1, 100, &queries);
    Tally::decode(&Tally::new(&sample, &PlaceTable::empty()).encode()).unwrap()
}

fn loads(tally: &Tally, state: &State) -> [f64; 2] {
    let loads = Cells::new(tally, state).loads(state);
    ["fra", "iad"].map(|id| loads.get(id).copied().unwrap_or(0.0).round())
}

fn client_answers(tally: &Tally, state: &State) -> ClientAnswers {
    let cells = Cells::new(tally, state);
    ClientAnswers::new(&cells, state, &Checks::from_state(state), &BTreeSet::new()).unwrap()
}

#[test]
fn reports_agree_on_the_sampled_mix() {
    let healthy = with_ipv6_in_fra();
    let mut failed = healthy.clone();
    set_health(&mut failed, &["f4", "f6"], false);

    for (aaaa, in_fra) in [(0, 40.0), (25, 55.0), (100, 100.0)] {
        let tally = demand(aaaa);
        assert_eq!(loads(&tally, &healthy), [in_fra, 100.0 - in_fra], "{aaaa}");

        let planned = forecast(&tally, &as_served(&healthy), &as_served(&failed));
        let on_map: f64 = flows(&tally, &failed).flows.iter().map(|flow| flow.away).sum();
        let in_status = 100.0 * client_answers(&tally, &failed).shares.away;
        let away = [planned.moved.values().sum(), on_map, in_status];
        assert_eq!(away.map(f64::round), [in_fra; 3], "{aaaa}");
    }
}

#[test]
fn clients_of_denied_aaaa_queries_use_the_a_answer() {
    let mut state = with_ipv6_in_fra();
    set_health(&mut state, &["f6"], false);
    for aaaa in [0, 25, 100] {
        let tally = demand(aaaa);
        assert_eq!(loads(&tally, &state), [40.0, 60.0], "{aaaa}");
        assert!(client_answers(&tally, &state).shares.harmed() < 1e-9, "{aaaa}");
    }
}

#[test]
fn pool_without_ipv6_passes_its_aaaa_queries_to_the_a_answer() {
    let mut file = TrafficFile::default();
    file.region("fra");
    file.region("iad");
    file.pool("dual");
    file.endpoint("f4", "fra").address("192.0.2.1");
    file.endpoint("f6", "fra").address("2001:db8::1");
    file.pool("old");
    file.endpoint("i4", "iad").address("192.0.2.2");
    file.policy("split").string("families", "separate");
    file.filter("weighted");
    let names = r#"
[[names]]
name = "www.g.example"
policy = "split"
pools = [{ pool = "dual", weight = 1 }, { pool = "old", weight = 1 }]
"#;
    let state = state(&(file.finish() + names));
    assert_eq!(loads(&demand(0), &state), [50.0, 50.0]);
    assert_eq!(loads(&demand(100), &state), [75.0, 25.0]);
}

#[test]
fn demand_of_a_node_that_sends_no_mix_has_half_of_each() {
    // The list of mixes ends the tally. Here it has one byte for its length, and one for the mix.
    let encoded = demand(0).encode();
    let tally = Tally::decode(&encoded[..encoded.len() - 2]).unwrap();
    assert_eq!(loads(&tally, &with_ipv6_in_fra()), [70.0, 30.0]);
}
