//! Tests of the filters that do more than order regions, such as `sticky`, `all` and `fence`.

use crate::ask::{Engine, ask};
use crate::world::as_served;
use geo::PlaceTable;
use gslb_data_path::compile::Compiler;
use gslb_data_path::wire::code::rtype;
use gslb_model::document;
use gslb_state::Replica;
use gslb_state::command::{PutConfig, SetOverride};
use gslb_state::{Command, Generation, Health, OverrideKind, OverrideTarget, State};
use gslb_test_traffic::TrafficFile;
use hickory_proto::op::ResponseCode::{NoError, ServFail};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Returns a traffic file without policies and names. The endpoints in `omitted` are left out.
fn base_file(omitted: &[&str]) -> String {
    let mut file = TrafficFile::default();
    file.zone("g.example").records(
        "@ 60 SOA ns1 hostmaster 10 3600 600 86400 60\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n",
    );
    file.region("fra").location(50.11, 8.68);
    file.region("iad").location(39.04, -77.49);
    file.region("sin").location(1.35, 103.82);
    file.region("far");
    file.monitor("m", "icmp");
    file.pool("web").monitor("m");
    for (id, region, address) in [
        ("f1", "fra", "192.0.2.11"),
        ("f2", "fra", "192.0.2.12"),
        ("f6", "fra", "2001:db8::1"),
        ("i1", "iad", "192.0.2.21"),
        ("i6", "iad", "2001:db8::2"),
        ("s1", "sin", "192.0.2.31"),
        ("s6", "sin", "2001:db8::3"),
    ] {
        if !omitted.contains(&id) {
            file.endpoint(id, region).address(address);
        }
    }
    file.place("10.1.0.0/16")
        .string("country", "DE")
        .value("location", "{ lat = 50.0, lon = 8.0 }");
    file.finish()
}

struct World {
    state: State,
    compiler: Compiler,
    engine: Engine,
}

impl World {
    /// Creates a state in which the name `www` is steered by `policy`.
    fn new(policy: &str) -> Self {
        Self::without_endpoints(&[], policy)
    }

    fn without_endpoints(ids: &[&str], policy: &str) -> Self {
        let mut file = TrafficFile::extending(base_file(ids));
        file.policy("p").raw(policy);
        file.name("www.g.example", "web").policy("p");
        let config = document::read(&file.finish(), None, &|_| Err(String::new()));
        let config = config.unwrap_or_else(|errors| panic!("{errors}"));
        let put = Command::PutConfig(PutConfig::new(Arc::new(config)));
        let state = State { generation: Generation::NEWEST, ..State::default() };
        let state = state.dry_run(&put).unwrap();
        let mut world = Self { state, compiler: Compiler::new(1), engine: Engine::new() };
        world.compile();
        world
    }

    fn compile(&mut self) {
        let geoip = Arc::new(PlaceTable::empty());
        self.engine.published = self.compiler.compile(&as_served(&self.state), &geoip).unwrap();
    }

    fn fail(&mut self, endpoints: &[&str]) {
        let agreed = &mut Arc::make_mut(&mut self.state.health).agreed;
        for id in endpoints {
            agreed.insert(id.parse().unwrap(), Health::new(false, 1));
        }
        self.compile();
    }

    fn drain(&mut self, endpoint: &str) {
        let drain = SetOverride {
            target: OverrideTarget::Endpoint(endpoint.parse().unwrap()),
            kind: OverrideKind::Drain,
            reason: "maintenance".to_owned(),
            for_ms: None,
        };
        self.state = self.state.dry_run(Command::SetOverride(drain)).unwrap();
        self.compile();
    }

    /// Returns the addresses that a client gets, and the ECS scope.
    fn ask(&mut self, client: &str, rtype: u16) -> (BTreeSet<String>, u8) {
        let reply = self.engine.ask(&ask("www.g.example", rtype).subnet(client));
        assert_eq!(reply.code(), NoError);
        let address = |line: &String| line.split(' ').next_back().unwrap().to_owned();
        (reply.answers().iter().map(address).collect(), reply.scope())
    }
}

fn set(addresses: &[&str]) -> BTreeSet<String> {
    addresses.iter().map(ToString::to_string).collect()
}

/// The preview advises these forms for a rule that prefers a region with the weight 0.
#[test]
fn only_testers_get_a_new_region() {
    let subnet = r#"filters = [
        { kind = "subnet", rules = [{ prefixes = "11.0.1.0/24", regions = "sin" }] },
        { kind = "failover", tiers = [{ regions = ["fra", "iad"] }] },
        { kind = "weighted" },
    ]"#;
    let weighted = r#"filters = [{ kind = "weighted", rules = [
        { clients = "11.0.1.0/24", weights = { fra = 0, iad = 0, sin = 1 } },
        { clients = "*", weights = { sin = 0 } },
    ] }]"#;
    for policy in [subnet, weighted] {
        let mut world = World::new(policy);
        let mut addresses_of = |client: &str| -> BTreeSet<String> {
            (0..200).flat_map(|_| world.ask(client, rtype::A).0).collect()
        };
        assert_eq!(addresses_of("11.0.1.0/24"), set(&["192.0.2.31"]), "{policy}");
        let others = set(&["192.0.2.11", "192.0.2.12", "192.0.2.21"]);
        assert_eq!(addresses_of("11.0.2.0/24"), others, "{policy}");
    }
}

#[test]
fn sticky_clients_move_only_when_endpoint_fails() {
    let mut world = World::new("filters = [{ kind = \"sticky\" }]");
    let clients: Vec<String> =
        (0..1_000).map(|n| format!("10.{}.{}.0/24", n / 250, n % 250)).collect();
    let all = |world: &mut World, rtype| -> BTreeMap<String, String> {
        let mut first = |client: &String| {
            let (addresses, scope) = world.ask(client, rtype);
            assert_eq!(
                (addresses.len(), scope),
                (1, 24),
                "with a wider scope, other clients would get this answer"
            );
            addresses.into_iter().next().unwrap()
        };
        clients.iter().map(|client| (client.clone(), first(client))).collect()
    };
    let before = all(&mut world, rtype::A);
    let count = |all: &BTreeMap<String, String>, start: &str| {
        all.values().filter(|address| address.starts_with(start)).count()
    };
    for region in ["192.0.2.1", "192.0.2.2", "192.0.2.3"] {
        // Each region gets a third of the clients, within six standard deviations.
        assert!(count(&before, region).abs_diff(333) < 90, "{region}: {}", count(&before, region));
    }
    for (client, v6) in all(&mut world, rtype::AAAA) {
        let number = |address: &str| address.as_bytes()[address.len() - 1];
        assert_eq!(before[&client].as_bytes()["192.0.2.".len()], number(&v6), "{client}");
    }
    world.engine.meta.now_s += 100_000;
    assert_eq!(all(&mut world, rtype::A), before, "time changes nothing");
    world.fail(&["f1"]);
    for (client, now) in all(&mut world, rtype::A) {
        let expected =
            if before[&client] == "192.0.2.11" { "192.0.2.12" } else { &before[&client] };
        assert_eq!(now, expected, "{client}");
    }
    world.fail(&["f2", "f6"]);
    for (client, now) in all(&mut world, rtype::A) {
        let was_there = before[&client].starts_with("192.0.2.1");
        assert!(now == before[&client] || was_there, "{client}: {now}");
    }
}

#[test]
fn all_filter_returns_every_healthy_region() {
    let mut world = World::new("filters = [{ kind = \"all\" }]");
    let client = "10.1.2.0/24";
    let four = set(&["192.0.2.11", "192.0.2.12", "192.0.2.21", "192.0.2.31"]);
    assert_eq!(world.ask(client, rtype::A).0, four);
    world.fail(&["f1", "i1", "i6"]);
    assert_eq!(world.ask(client, rtype::A).0, set(&["192.0.2.12", "192.0.2.31"]));
    assert_eq!(world.ask(client, rtype::AAAA).0, set(&["2001:db8::1", "2001:db8::3"]));
    let mut world = World::new("max_answers = 2\nfilters = [{ kind = \"all\" }]");
    let two = (0..200).map(|n| world.ask(&format!("10.9.{n}.0/24"), rtype::A).0);
    let two: Vec<BTreeSet<String>> = two.collect();
    assert!(two.iter().all(|addresses| addresses.len() == 2));
    assert_eq!(two.into_iter().flatten().collect::<BTreeSet<_>>(), four);
}

#[test]
fn fenced_clients_never_get_other_regions() {
    let fence = "filters = [{ kind = \"fence\", rules = [{ country = \"DE\", regions = [\"fra\"] }] }, \
                 { kind = \"failover\", order = [\"iad\", \"fra\", \"sin\"] }]";
    let (german, other) = ("10.1.2.0/24", "10.2.2.0/24");
    let fra = set(&["192.0.2.11", "192.0.2.12"]);
    for (all_down, instead) in [
        ("", fra.clone()),
        ("all_down = \"nodata\"\n", set(&[])),
        (
            "all_down = \"fallback\"\nfallback = [\"192.0.2.99\", \"2001:db8::99\"]\n",
            set(&["192.0.2.99"]),
        ),
    ] {
        let mut world = World::new(&format!("{all_down}{fence}"));
        assert_eq!(world.ask(german, rtype::A).0, fra);
        assert_eq!(world.ask(other, rtype::A).0, set(&["192.0.2.21"]));
        world.fail(&["f1", "f2", "f6"]);
        assert_eq!(world.ask(german, rtype::A).0, instead, "{all_down}");
        assert_eq!(world.ask(other, rtype::A).0, set(&["192.0.2.21"]));
    }
    let mut world = World::new(&format!("all_down = \"servfail\"\n{fence}"));
    world.fail(&["f1", "f2", "f6"]);
    let reply = world.engine.ask(&ask("www.g.example", rtype::A).subnet(german));
    assert_eq!(reply.code(), ServFail);
    // Only the IPv6 endpoint of region `fra` fails. Clients that the `fence` filter restricts to that region get NODATA,
    // because they may not use any other IPv6 endpoint.
    let mut world = World::new(fence);
    world.fail(&["f6"]);
    assert_eq!(world.ask(german, rtype::AAAA).0, set(&[]));
}

#[test]
fn fence_is_up_while_any_family_is_served() {
    let policy = "all_down = \"nodata\"\n\
                  filters = [{ kind = \"fence\", rules = [{ country = \"DE\", regions = [\"fra\"] }] }]";
    let mut world = World::without_endpoints(&["i1"], policy);
    // Only `iad` stays up, and it has no IPv4 endpoint.
    world.fail(&["f1", "f2", "f6", "s1", "s6"]);
    assert_eq!(world.ask("10.2.2.0/24", rtype::AAAA).0, set(&["2001:db8::2"]));
    assert_eq!(world.ask("10.1.2.0/24", rtype::AAAA).0, set(&[]));
}

#[test]
fn fenced_clients_get_a_region_that_has_their_family() {
    let policy = "filters = [{ kind = \"fence\", rules = [{ country = \"DE\", regions = [\"fra\", \"sin\"] }] }, \
                  { kind = \"failover\", order = [\"sin\", \"fra\"] }]";
    let mut world = World::without_endpoints(&["s6"], policy);
    for down in [&["f1", "f2"][..], &["s1"], &["f1", "f2", "f6", "s1"]] {
        world.fail(down);
        assert_eq!(world.ask("10.1.2.0/24", rtype::AAAA).0, set(&["2001:db8::1"]), "{down:?}");
    }
}

#[test]
fn drained_endpoint_is_the_last_resort_of_its_family() {
    let mut world = World::new("filters = [{ kind = \"failover\", order = [\"fra\", \"iad\"] }]");
    world.drain("f6");
    world.fail(&["f1", "f2", "f6", "i1", "i6", "s1", "s6"]);
    assert_eq!(world.ask("10.2.2.0/24", rtype::A).0, set(&["192.0.2.11", "192.0.2.12"]));
    assert_eq!(world.ask("10.2.2.0/24", rtype::AAAA).0, set(&["2001:db8::2"]));
}

#[test]
fn empty_fence_affects_only_its_clients() {
    let fence = "filters = [{ kind = \"fence\", rules = [{ country = \"DE\", regions = [\"far\"] }] }, \
                 { kind = \"failover\", order = [\"iad\"] }]";
    let mut world = World::new(fence);
    for down in [&[][..], &["f1", "f2", "f6", "i1", "i6", "s1", "s6"]] {
        world.fail(down);
        assert_eq!(world.ask("10.1.2.0/24", rtype::A).0, set(&[]));
        assert_eq!(world.ask("10.2.2.0/24", rtype::A).0, set(&["192.0.2.21"]));
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test starts from a given failover")]
fn fenced_clients_get_region_awaiting_failback() {
    let fence = "filters = [{ kind = \"fence\", rules = [{ country = \"DE\", regions = [\"fra\"] }] }, \
                 { kind = \"failover\", order = [\"fra\", \"iad\"], resume = \"manual\" }]";
    let mut world = World::new(fence);
    let pair = ("web".parse().unwrap(), "fra".parse().unwrap());
    Arc::make_mut(&mut world.state.awaiting_failback).content_of_copy().insert(pair, 1);
    world.compile();
    assert_eq!(world.ask("10.1.2.0/24", rtype::A).0, set(&["192.0.2.11", "192.0.2.12"]));
    assert_eq!(world.ask("10.2.2.0/24", rtype::A).0, set(&["192.0.2.21"]));
}

#[test]
fn fenced_off_regions_use_no_ranks() {
    let policy = "filters = [{ kind = \"proximity\" }, \
                  { kind = \"fence\", rules = [{ country = \"DE\", regions = [\"iad\", \"sin\"] }] }]";
    assert_eq!(World::new(policy).ask("10.1.2.0/24", rtype::A).0, set(&["192.0.2.21"]));
}

#[test]
fn networks_follow_rules_and_tables_with_scope() {
    let subnet = "filters = [{ kind = \"subnet\", rules = [{ prefixes = [\"10.9.0.0/16\"], regions = [\"sin\"] }] }, \
                  { kind = \"failover\", order = [\"iad\"] }]";
    let latency = "filters = [{ kind = \"latency\", table = \"\"\"\nclients,region,ms\n10.9.0.0/16,sin,5\n*,iad,90\n*,sin,180\n\
                   *,fra,180\n\"\"\" }]";
    for policy in [subnet, latency] {
        let mut world = World::new(policy);
        let (inside, scope) = world.ask("10.9.8.0/24", rtype::A);
        assert_eq!((inside, scope), (set(&["192.0.2.31"]), 16), "{policy}");
        let (outside, scope) = world.ask("10.8.8.0/24", rtype::A);
        assert_eq!((outside, scope), (set(&["192.0.2.21"]), 16), "{policy}");
    }
}
