//! Tests the answers and Extended DNS Errors of each all-down policy, which applies when no region of a pool is up.

use crate::ask::{Engine, Reply, ask};
use crate::signed_world::{Signed, keys};
use crate::world::as_served;
use geo::PlaceTable;
use gslb_data_path::answer::Staleness;
use gslb_data_path::compile::Compiler;
use gslb_data_path::compile::explain::{Asker, Lookup, explain};
use gslb_data_path::compile::pool_view::Kind;
use gslb_data_path::wire::code::rtype;
use gslb_model::document;
use gslb_state::command::PutConfig;
use gslb_state::{Command, Health, State};
use gslb_test_traffic::TrafficFile;
use hickory_proto::op::ResponseCode::{NoError, ServFail};
use std::sync::Arc;

fn base_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("g.example").records(
        "@ 60 SOA ns1 hostmaster 10 3600 600 86400 60\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n\
         to-nodata 600 CNAME nodata\n",
    );
    file.zone("other.example").records(
        "@ 300 SOA ns1.g.example. hostmaster 10 3600 600 86400 300\n\
         @ 300 NS ns1.g.example.\n\
         to-nodata 600 CNAME nodata\n",
    );
    file.region("fra");
    file.region("iad");
    file.monitor("m", "icmp");
    file.pool("web").monitor("m");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.endpoint("f2", "fra").address("2001:db8::1");
    file.endpoint("i1", "iad").address("192.0.2.3");
    file.endpoint("i2", "iad").address("2001:db8::3");
    file.pool("alias").monitor("m");
    file.endpoint("a1", "fra").alias("cdn.example.net").probe("192.0.2.7");
    file.pool("sorry").monitor("m");
    file.endpoint("s1", "iad").address("192.0.2.91");
    file.endpoint("s2", "iad").address("2001:db8::91");
    file.policy("all");
    file.filter("failover").strings("order", ["fra", "iad"]);
    file.policy("last").string("all_down", "last_good");
    file.filter("failover").strings("order", ["fra", "iad"]);
    file.policy("addresses")
        .string("all_down", "fallback")
        .strings("fallback", ["192.0.2.81", "192.0.2.82", "2001:db8::81"]);
    file.policy("pool").string("all_down", "fallback").string("fallback_pool", "sorry");
    file.policy("nodata").string("all_down", "nodata");
    file.policy("servfail").string("all_down", "servfail");
    file.finish()
}

/// Returns a traffic file in which both zones have a name for each policy, and a name without a policy.
fn document() -> String {
    let mut file = TrafficFile::extending(base_file());
    for zone in ["g.example", "other.example"] {
        for policy in ["all", "last", "addresses", "pool", "nodata", "servfail"] {
            file.name(format!("{policy}.{zone}"), "web").policy(policy);
        }
        file.name(format!("none.{zone}"), "web");
        file.name(format!("*.alias.{zone}"), "alias").policy("nodata");
    }
    file.finish()
}

/// A cluster state in which endpoints can fail at chosen times, and an engine that answers from it.
struct World {
    state: State,
    compiler: Compiler,
    engine: Engine,
}

impl World {
    fn new() -> Self {
        let config = document::read(&document(), None, &|_| Err(String::new()));
        let config = config.unwrap_or_else(|errors| panic!("{errors}"));
        let put = Command::PutConfig(PutConfig::new(Arc::new(config)));
        let state = State::default().dry_run(&put).unwrap();
        let mut world = Self { state, compiler: Compiler::new(1), engine: Engine::new() };
        world.compile();
        world
    }

    fn compile(&mut self) {
        let geoip = Arc::new(PlaceTable::empty());
        self.engine.published = self.compiler.compile(&as_served(&self.state), &geoip).unwrap();
    }

    fn fail(&mut self, since_ms: u64, endpoints: &[&str]) {
        let agreed = &mut Arc::make_mut(&mut self.state.health).agreed;
        for id in endpoints {
            agreed.insert(id.parse().unwrap(), Health::new(false, since_ms));
        }
        self.compile();
    }

    fn recover(&mut self, endpoint: &str) {
        Arc::make_mut(&mut self.state.health).agreed.remove(endpoint);
        self.compile();
    }

    /// Returns the response to an EDNS query, and the code and text of its Extended DNS Error.
    fn ask(&mut self, name: &str, rtype: u16) -> (Reply, Option<(u16, String)>) {
        let reply = self.engine.ask(&ask(name, rtype).opt(1232, 0, 0));
        let ede = reply.option(15).map(|data| {
            let code = u16::from_be_bytes([data[0], data[1]]);
            (code, String::from_utf8(data[2..].to_vec()).unwrap())
        });
        let plain = self.engine.plain(name, rtype);
        let summary = |reply: &Reply| (reply.code(), reply.answers().len());
        assert_eq!(summary(&plain), summary(&reply), "{name}");
        assert_eq!(plain.opt_length(), None, "a query without EDNS gets no EDE");
        (reply, ede)
    }

    /// Asserts the A and AAAA addresses of a name and its Extended DNS Error, and that `explain` agrees.
    #[track_caller]
    fn assert_gives(&mut self, name: &str, addresses: &[&str], expected_ede: Option<(u16, &str)>) {
        let mut served = Vec::new();
        for rtype in [rtype::A, rtype::AAAA] {
            let (reply, ede) = self.ask(name, rtype);
            assert_eq!((reply.code(), reply.authoritative()), (NoError, true), "{name}");
            assert_eq!(
                ede.as_ref().map(|(code, text)| (*code, text.as_str())),
                expected_ede,
                "{name}"
            );
            let rdata = |line: &String| line.split(' ').next_back().unwrap().to_owned();
            served.extend(reply.answers().iter().map(rdata));
        }
        assert_eq!(served, addresses, "{name}");
        let geoip = Arc::new(PlaceTable::empty());
        let asker = Asker::Source("203.0.113.1".parse().unwrap());
        let qname = name.parse().unwrap();
        let reason =
            explain(&as_served(&self.state), &geoip, &qname, asker, Kind::V4, Lookup::Table(&[]))
                .unwrap();
        assert_eq!(reason.all_down.is_some(), expected_ede.is_some(), "{reason:?}");
        let fallback = reason.fallback.into_iter();
        let (pools, fixed): (Vec<_>, Vec<_>) =
            fallback.map(|fallback| (fallback.regions, fallback.addresses)).unzip();
        let regions = reason.regions.iter().chain(pools.iter().flatten());
        let endpoints = regions.flat_map(|region| &region.endpoints).filter(|e| e.given);
        let mut explained: Vec<&str> = endpoints.map(|e| e.target.as_str()).collect();
        explained.extend(fixed.iter().flatten().map(String::as_str));
        let mut addresses = addresses.to_vec();
        addresses.sort_unstable();
        explained.sort_unstable();
        assert_eq!(explained, addresses, "{name}");
    }
}

const FRA: [&str; 2] = ["192.0.2.1", "2001:db8::1"];
const IAD: [&str; 2] = ["192.0.2.3", "2001:db8::3"];
const NAMES: [&str; 6] = ["all", "last", "addresses", "pool", "nodata", "servfail"];

#[test]
fn healthy_pool_answers_without_ede() {
    let mut world = World::new();
    world.assert_gives("all.g.example", &FRA, None);
    world.fail(7, &["f1", "f2", "s1", "s2"]);
    for policy in NAMES {
        world.assert_gives(&format!("{policy}.g.example"), &IAD, None);
    }
    world.fail(8, &["i1", "i2"]);
    assert_eq!(world.ask("servfail.g.example", rtype::A).0.code(), ServFail);
    world.recover("f1");
    // Only the IPv4 endpoint is up. AAAA queries get NODATA instead of the failed address.
    for policy in NAMES {
        world.assert_gives(&format!("{policy}.g.example"), &FRA[..1], None);
    }
}

#[test]
fn each_all_down_policy_answers_with_ede() {
    let mut world = World::new();
    world.fail(7, &["f1", "f2"]);
    world.fail(8, &["i1", "i2"]);
    let all = Some((0, "all endpoints down: serving all"));
    let fallback = Some((0, "all endpoints down: serving the fallback"));
    let last = Some((3, "all endpoints down: serving the last that were up"));
    world.assert_gives("all.g.example", &FRA, all);
    world.assert_gives("last.g.example", &IAD, last);
    let addresses = ["192.0.2.81", "192.0.2.82", "2001:db8::81"];
    world.assert_gives("addresses.g.example", &addresses, fallback);
    let sorry = ["192.0.2.91", "2001:db8::91"];
    world.assert_gives("pool.g.example", &sorry, fallback);
    world.fail(9, &["s1", "s2"]);
    world.assert_gives("pool.other.example", &sorry, fallback);
}

#[test]
fn nodata_has_soa_and_servfail_is_empty() {
    let mut world = World::new();
    world.fail(7, &["f1", "f2", "i1", "i2", "a1"]);
    for zone in ["g.example", "other.example"] {
        for rtype in [rtype::A, rtype::AAAA, rtype::ANY, rtype::TXT] {
            let (reply, ede) = world.ask(&format!("nodata.{zone}"), rtype);
            // The name never has TXT records, so the negative TXT answer has the capped negative TTL. The addresses can
            // come back, so the other negative answers have the address TTL of 30 s.
            let ttl = if rtype == rtype::TXT { 60 } else { 30 };
            reply.assert_negative(NoError, &format!("{zone}."), ttl);
            let expected = Some((0, "all endpoints down: no data".to_owned()));
            assert_eq!(ede, expected.filter(|_| rtype != rtype::TXT));
        }
        let (reply, ede) = world.ask(&format!("x.y.alias.{zone}"), rtype::TXT);
        reply.assert_negative(NoError, &format!("{zone}."), 30);
        assert!(ede.is_some());
        let (reply, ede) = world.ask(&format!("servfail.{zone}"), rtype::AAAA);
        assert_eq!((reply.code(), reply.authorities()), (ServFail, Vec::new()));
        assert_eq!(ede, Some((0, "all endpoints down: no answer".to_owned())));
        let (reply, _) = world.ask(&format!("none.{zone}"), rtype::A);
        assert_eq!(reply.answers().len(), 1, "without a policy all is served");
    }
}

#[test]
fn nodata_ttl_is_capped_at_address_ttl() {
    for how in [Signed::Plainly, Signed::ByHash, Signed::Twice] {
        let mut world = World::new();
        world.compiler.set_keys(keys("other.example", how));
        world.fail(7, &["f1", "f2", "i1", "i2", "a1"]);
        let mut negative_ttls = |disputed: &[&str]| {
            world.state.disputed =
                Arc::new(disputed.iter().map(|id| id.parse().unwrap()).collect());
            world.compile();
            ["nodata", "to-nodata", "x.y.alias", "alias"].map(|name| {
                let ask = ask(&format!("{name}.other.example"), rtype::A).opt(1232, 0, 0x80);
                let message = world.engine.ask(&ask).message;
                assert!(message.answers.iter().all(|alias| alias.ttl == 600), "{name}");
                let mut ttls: Vec<u32> =
                    message.authorities.iter().map(|record| record.ttl).collect();
                assert!(ttls.len() >= 4, "{name} has its proof");
                ttls.dedup();
                ttls
            })
        };
        // The name `alias` never has records, so it gets the capped negative TTL of 60 s. The other three names get
        // the steered TTL of 30 s.
        assert_eq!(negative_ttls(&[]), [[30], [30], [30], [60]]);
        // One node finds the endpoints up again, so the minimum TTL of 10 s replaces the steered TTL.
        assert_eq!(negative_ttls(&["f1", "a1"]), [[10], [10], [10], [60]]);
    }
}

#[test]
fn stale_all_down_answer_has_both_edes() {
    let mut world = World::new();
    world.fail(7, &["f1", "f2", "i1", "i2"]);
    world.engine.meta.stale = Staleness::Marked;
    let reply = world.engine.ask(&ask("all.g.example", rtype::A).opt(1232, 0, 0));
    let opt = &reply.bytes[reply.bytes.len() - reply.opt_length().unwrap() + 11..];
    assert_eq!(opt[..6], [0, 15, 0, 33, 0, 0]);
    assert_eq!(opt[37..], [0, 15, 0, 2, 0, 3]);
}

#[test]
fn cut_off_node_answers_only_identity_queries() {
    let mut world = World::new();
    world.engine.meta.stale = Staleness::Refused;
    for (name, rtype) in [
        ("all.g.example", rtype::A),
        ("ns1.g.example", rtype::A),
        ("g.example", rtype::SOA),
        ("nothing.g.example", rtype::A),
        ("example.net", rtype::A),
    ] {
        let reply = world.engine.ask(&ask(name, rtype).opt(1232, 0, 0));
        assert_eq!((reply.code(), reply.answers()), (ServFail, Vec::new()), "{name}");
        assert!(reply.authorities().is_empty() && !reply.authoritative(), "{name}");
        let expected = [&[0, 14][..], b"cut off from the cluster"].concat();
        assert_eq!(reply.option(15), Some(expected), "{name}");
    }
    let identity = world.engine.ask(&ask("id.server", rtype::TXT).class(3));
    assert_eq!((identity.code(), identity.message.answers.len()), (NoError, 1));
    world.engine.meta.stale = Staleness::Fresh;
    world.assert_gives("all.g.example", &FRA, None);
}
