//! Tests that sticky clients keep their assignments, that nested sticky names split their clients, and that `explain`
//! reports the real answers.

use crate::ask::{Engine, ask};
use crate::world::as_served;
use geo::PlaceTable;
use gslb_api::Explanation;
use gslb_data_path::compile::Compiler;
use gslb_data_path::compile::explain::{Asker, Lookup, explain};
use gslb_data_path::compile::pool_view::Kind;
use gslb_data_path::wire::code::rtype;
use gslb_model::document;
use gslb_state::command::PutConfig;
use gslb_state::{Command, Generation, State};
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeMap;
use std::sync::Arc;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("s.example").records(
        "@ 60 SOA ns1 host 1 7200 900 86400 60\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n\
         via 60 CNAME own\n",
    );
    file.region("fra");
    file.region("iad");
    file.region("sin");
    file.pool("top");
    file.endpoint("t1", "fra").alias("mid.s.example");
    file.endpoint("t2", "iad").alias("a.cdn.example");
    file.pool("mid");
    file.endpoint("m1", "fra").alias("via.s.example");
    file.endpoint("m2", "iad").alias("b.cdn.example");
    file.pool("web");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.endpoint("f2", "fra").address("192.0.2.2");
    file.endpoint("f6", "fra").address("2001:db8::1");
    file.endpoint("i1", "iad").address("192.0.2.3");
    file.endpoint("i6", "iad").address("2001:db8::3");
    file.endpoint("s1", "sin").address("192.0.2.4");
    file.policy("keep").string("families", "separate");
    file.filter("sticky");
    file.policy("first");
    file.filter("failover").strings("order", ["fra"]);
    file.policy("one").value("max_answers", 1);
    file.filter("failover").strings("order", ["fra"]);
    file.name("top.s.example", "top").policy("keep");
    file.name("mid.s.example", "mid").policy("keep");
    file.name("own.s.example", "web").policy("keep");
    file.name("plain.s.example", "web").policy("keep");
    file.name("first.s.example", "web").policy("first");
    file.name("one.s.example", "web").policy("one");
    file.name("any.s.example", "web");
    file.finish()
}

struct World {
    state: State,
    engine: Engine,
}

impl World {
    fn new() -> Self {
        let config = document::read(&traffic_file(), None, &|_| Err(String::new()));
        let config = config.unwrap_or_else(|errors| panic!("{errors}"));
        let put = Command::PutConfig(PutConfig::new(Arc::new(config)));
        let state = State { generation: Generation::NEWEST, ..State::default() };
        let (state, mut engine) = (state.dry_run(&put).unwrap(), Engine::new());
        let geoip = Arc::new(PlaceTable::empty());
        engine.published = Compiler::new(1).compile(&as_served(&state), &geoip).unwrap();
        Self { state, engine }
    }

    /// Returns the address or the CNAME target that a client gets, and the ECS scope.
    fn ask(&mut self, name: &str, client: &str, qtype: u16) -> (String, u8) {
        let reply = self.engine.ask(&ask(&format!("{name}.s.example"), qtype).subnet(client));
        let answers = reply.answers();
        let last = answers.iter().find(|line| !line.contains("CNAME")).or(answers.first());
        (last.unwrap().split(' ').next_back().unwrap().to_owned(), reply.scope())
    }

    fn explain(&self, name: &str, client: &str, kind: Kind) -> Explanation {
        let asker =
            Asker::Prefix { subnet: client.parse().unwrap(), resolver: self.engine.meta.source };
        let name = format!("{name}.s.example").parse().unwrap();
        let geoip = Arc::new(PlaceTable::empty());
        explain(&as_served(&self.state), &geoip, &name, asker, kind, Lookup::Table(&[])).unwrap()
    }
}

fn clients(count: usize) -> impl Iterator<Item = String> {
    (0..count).map(|n| format!("10.{}.{}.0/24", n / 250, n % 250))
}

#[test]
fn assignments_equal_those_of_earlier_versions() {
    let mut world = World::new();
    let last_digit = |client: String| world.ask("plain", &client, rtype::A).0.pop().unwrap();
    let assigned: String = clients(40).map(last_digit).collect();
    assert_eq!(assigned, "2341223331134344412134434343414224424333");
}

#[test]
fn each_name_of_a_chain_splits_its_clients_by_weight() {
    let (mut world, mut counts) = (World::new(), BTreeMap::<String, usize>::new());
    for client in clients(4_800) {
        let mut answer = world.ask("top", &client, rtype::A).0;
        while let Some(name) = answer.strip_suffix(".s.example.") {
            answer = world.ask(name, &client, rtype::A).0;
        }
        *counts.entry(answer).or_default() += 1;
    }
    for (answer, expected) in [
        ("a.cdn.example.", 2_400_usize),
        ("b.cdn.example.", 1_200),
        ("192.0.2.1", 200),
        ("192.0.2.2", 200),
        ("192.0.2.3", 400),
        ("192.0.2.4", 400),
    ] {
        // The tolerance is five standard deviations.
        assert!(counts[answer].abs_diff(expected) < 5 * expected.isqrt(), "{counts:?}");
    }
}

#[test]
fn families_share_a_region_unless_the_region_lacks_one() {
    let mut world = World::new();
    for client in clients(300) {
        let [a, aaaa] = [rtype::A, rtype::AAAA].map(|qtype| world.ask("own", &client, qtype).0);
        match a.as_str() {
            "192.0.2.1" | "192.0.2.2" => assert_eq!(aaaa, "2001:db8::1"),
            "192.0.2.3" => assert_eq!(aaaa, "2001:db8::3"),
            _ => assert!(aaaa.starts_with("2001:db8::"), "{aaaa}"),
        }
    }
}

#[test]
fn explanation_names_the_endpoint_that_the_client_gets() {
    let mut world = World::new();
    let others = ["10.0.0.0/16", "10.9.8.128/25", "2001:db8:7:100::/56"].map(str::to_owned);
    for client in clients(30).chain(others) {
        for name in ["top", "mid", "own", "plain"] {
            for (kind, qtype) in [(Kind::V4, rtype::A), (Kind::V6, rtype::AAAA)] {
                let Explanation { sticky, scope, regions, .. } = world.explain(name, &client, kind);
                let sticky = sticky.unwrap();
                let region = regions.iter().find(|region| region.id == sticky.region).unwrap();
                let endpoint = region.endpoints.iter().find(|e| e.id == sticky.endpoint).unwrap();
                assert!(endpoint.given && endpoint.target == sticky.target, "{endpoint:?}");
                assert_eq!(
                    (sticky.target, scope),
                    world.ask(name, &client, qtype),
                    "{name} {client}"
                );
            }
        }
    }
}

#[test]
fn explanation_reports_whether_queries_get_different_answers() {
    let world = World::new();
    for (name, kind, varies) in [
        ("first", Kind::V4, false),
        ("one", Kind::V4, true),
        ("one", Kind::V6, false),
        ("any", Kind::V4, true),
        ("plain", Kind::V4, false),
    ] {
        assert_eq!(world.explain(name, "10.0.0.0/24", kind).varies, varies, "{name} {kind:?}");
    }
}
