//! Tests of aliases to names in the cluster's own zones.

use super::PutHosts;
use crate::addresses::AddressReport;
use crate::bench::{Bench, drain, endpoint, set_override};
use crate::command::{ReportProbes, SetGeneration};
use crate::feed::Serving;
use crate::health::{CheckResult, Checks};
use crate::records::Edit;
use crate::records::update_records::tests::{add, update};
use crate::{Command, EndpointState, Generation, OverrideKind, Report, State, StateSource};
use gslb_model::host_name::HostName;
use gslb_model::limits::{ALIAS_ADDRESSES_MAX, DELETED_ADDRESS_KEPT_MS, NESTED_ALIASES_MAX};
use gslb_model::{DnsName, Target};
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeSet;
use std::sync::Arc;

const FRA: &str = "192.0.2.1";
const IAD: &str = "192.0.2.2";
const NEW: &str = "192.0.2.3";
const NO_HEALTHY: (EndpointState, StateSource) = (EndpointState::Sick, StateSource::SteeredName);
const LOOP: (EndpointState, StateSource) = (EndpointState::Sick, StateSource::AliasLoop);

fn name(label: &str) -> DnsName {
    format!("{label}.a.example.").parse().unwrap()
}

fn base(records: &str) -> TrafficFile {
    let mut file = TrafficFile::default();
    file.zone("a.example")
        .records(format!("@ 60 SOA ns1 h 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n{records}"));
    file.region("fra");
    file.region("iad");
    file.monitor("m", "tcp").port(80);
    file
}

/// Adds a pool and a steered name `id`. The endpoints `ID-0` and `ID-1` are in `fra` and `iad`. A target is an address,
/// or the label of an alias.
fn steered(file: &mut TrafficFile, id: &str, settings: &str, targets: &[&str]) {
    file.pool(id).raw(settings);
    for (n, (target, region)) in targets.iter().zip(["fra", "iad"]).enumerate() {
        let endpoint = file.endpoint(format!("{id}-{n}"), region);
        match target.parse::<std::net::IpAddr>() {
            Ok(_) => endpoint.address(target),
            Err(_) => endpoint.alias(name(target)),
        };
    }
    file.name(name(id), id);
}

/// Replaces the dynamic records of a name with A records.
fn set(bench: &mut Bench, label: &str, addresses: &[&str]) {
    let mut edits = vec![Edit::Remove { name: name(label), rtype: None, data: None }];
    edits.extend(addresses.iter().map(|address| add(&name(label).to_string(), "A", address)));
    bench.done(update(edits));
}

/// Returns the addresses that the pool `web` can serve, which must be the same on an observer and after a restart.
fn served(state: &State) -> Vec<String> {
    let of = |state: &State| -> Vec<String> {
        let pool = state.with_addresses(&state.config.pools["web"]);
        let addresses = pool.endpoints.iter().filter(|it| matches!(it.target, Target::Address(_)));
        let served = addresses.filter(|it| state.exclusion(&pool, it).is_none());
        served.map(|it| it.target.to_string()).collect()
    };
    assert_eq!(of(state), of(Serving::from_state(state).state()));
    assert_eq!(State::decode(&state.encode()).unwrap(), *state);
    of(state)
}

fn vote(bench: &mut Bench, id: &str, address: &str, up: bool) {
    let report = Report { node: 1, incarnation: 1, seq: bench.state.index + 1, changes: vec![] };
    let (endpoint, address) = (id.parse().unwrap(), address.parse().unwrap());
    let votes =
        vec![AddressReport { degraded: None, endpoint, address, up, reason: "x".to_owned() }];
    bench.done(Command::ReportProbes(ReportProbes::new(
        &bench.state,
        report,
        BTreeSet::new(),
        votes,
    )));
}

/// Builds a cluster whose pool `web` follows the dynamic records `fra` and `iad`, which both pass their probes.
fn dynamic_pool(settings: &str) -> Bench {
    let mut file = base("web 60 TXT x");
    steered(&mut file, "web", settings, &["fra", "iad"]);
    let mut bench = Bench::new(Generation::NEWEST, 1, &file.finish());
    for (label, id, address) in [("fra", "web-0", FRA), ("iad", "web-1", IAD)] {
        set(&mut bench, label, &[address]);
        vote(&mut bench, id, address, true);
    }
    assert_eq!(served(&bench.state), [FRA, IAD]);
    bench
}

fn flattened_pool() -> Bench {
    dynamic_pool("monitor = \"m\"\nflatten = true")
}

#[test]
fn host_names_resolve_as_queries_do() {
    let mut file = base(
        "*.w 60 A 192.0.2.7\nx.empty.w 60 TXT x\nsub 60 NS ns.sub\nns.sub 60 A 192.0.2.8\n\
         d 60 DNAME w.a.example.\nloop 60 CNAME loop\n",
    );
    steered(&mut file, "eu", "", &[FRA]);
    file.name("*.s.a.example", "eu");
    let mut bench = Bench::new(Generation::NEWEST, 1, &file.finish());
    bench.done(update(vec![
        add("own.s.a.example.", "A", NEW),
        add("_acme.copy.s.a.example.", "TXT", "x"),
        add("cloud.a.example.", "CNAME", "lb.example.net."),
        add("chain.a.example.", "CNAME", "eu.a.example."),
        add("child.a.example.", "NS", "ns.example.net."),
    ]));
    let own = |all: &[&str]| HostName::Own(all.iter().map(|it| it.parse().unwrap()).collect());
    for (label, expected) in [
        ("a.b.w", own(&["192.0.2.7"])),
        ("empty.w", own(&[])),
        ("y.empty.w", own(&[])),
        ("a.d", own(&["192.0.2.7"])),
        ("loop", own(&[])),
        ("missing", own(&[])),
        ("own.s", own(&[NEW])),
        ("any.s", HostName::Steered(name("*.s"))),
        ("copy.s", HostName::Steered(name("*.s"))),
        ("chain", HostName::Steered(name("eu"))),
        ("sub", HostName::Foreign(name("sub"))),
        ("ns.sub", HostName::Foreign(name("ns.sub"))),
        ("x.child", HostName::Foreign(name("x.child"))),
        ("cloud", HostName::Foreign("lb.example.net".parse().unwrap())),
    ] {
        assert_eq!(bench.state.host_name(&name(label)), expected, "{label}");
    }
}

#[test]
fn new_rules_start_when_the_upgrade_is_finished() {
    let mut file = base("web 60 TXT x\nsub 60 NS ns.sub\nns.sub 60 A 192.0.2.8\n");
    steered(&mut file, "web", "", &["fra", "ns.sub"]);
    steered(&mut file, "eu", "monitor = \"m\"", &[FRA]);
    steered(&mut file, "www", "", &["eu"]);
    let mut bench = Bench::new(Generation::FIFTEENTH, 1, &file.finish());
    set(&mut bench, "fra", &[FRA]);
    bench.vote(1, false, &["eu-0"]);
    assert_eq!(served(&bench.state), ["192.0.2.8"]);
    assert_eq!(bench.state_of("www-0").0, EndpointState::Up);
    bench.done(Command::SetGeneration(SetGeneration { to: Generation::NEWEST }));
    assert_eq!(served(&bench.state), [FRA, "192.0.2.8"], "the glue stays until a lookup succeeds");
    assert_eq!(bench.state.hosts_in_use(), [name("ns.sub")].into());
    assert_eq!(bench.state_of("www-0"), NO_HEALTHY);
}

#[test]
fn unrelated_update_changes_no_host_name() {
    let mut bench = flattened_pool();
    let before = Arc::clone(&bench.state.own_hosts);
    set(&mut bench, "other", &[NEW]);
    assert!(Arc::ptr_eq(&before, &bench.state.own_hosts));
}

#[test]
fn number_of_addresses_is_limited() {
    let mut bench = dynamic_pool("");
    for count in [ALIAS_ADDRESSES_MAX, ALIAS_ADDRESSES_MAX + 1] {
        let all: Vec<String> = (0..count).map(|n| format!("10.0.0.{n}")).collect();
        set(&mut bench, "fra", &all.iter().map(String::as_str).collect::<Vec<_>>());
        assert_eq!(bench.state.addresses_of(&name("fra")).unwrap().len(), ALIAS_ADDRESSES_MAX);
    }
    bench.done(update(vec![add("fra.a.example.", "AAAA", "2001:db8::1")]));
    assert!(served(&bench.state).contains(&"2001:db8::1".to_owned()));
}

#[test]
fn last_healthy_address_is_kept_for_an_hour() {
    let mut bench = flattened_pool();
    set(&mut bench, "fra", &[]);
    assert_eq!(served(&bench.state), [IAD]);
    set(&mut bench, "iad", &[]);
    assert_eq!(bench.state.next_expiry(), Some(bench.now_ms + DELETED_ADDRESS_KEPT_MS));
    bench.pass(DELETED_ADDRESS_KEPT_MS - 1);
    assert_eq!(served(&bench.state), [IAD]);
    bench.pass(1);
    assert!(served(&bench.state).is_empty());
    assert!(bench.state.address_health.values().all(|host| host.addresses.is_empty()));
}

#[test]
fn address_that_follows_a_deletion_waits_until_it_passes() {
    for settings in ["monitor = \"m\"", "monitor = \"m\"\nflatten = true"] {
        let mut bench = dynamic_pool(settings);
        set(&mut bench, "fra", &[]);
        set(&mut bench, "fra", &[NEW]);
        assert_eq!(served(&bench.state), [IAD], "{settings}");
        vote(&mut bench, "web-0", NEW, false);
        assert_eq!(served(&bench.state), [IAD], "{settings}");
        vote(&mut bench, "web-0", NEW, true);
        assert_eq!(served(&bench.state), [NEW, IAD], "{settings}");
    }
}

#[test]
fn kept_address_leaves_when_it_fails_or_is_not_needed() {
    let emptied = || {
        let mut bench = flattened_pool();
        set(&mut bench, "fra", &[]);
        set(&mut bench, "iad", &[]);
        assert!(bench.state.depends_on_kept_addresses(&"web-1".parse().unwrap()));
        bench
    };
    let mut bench = emptied();
    vote(&mut bench, "web-1", IAD, false);
    assert!(served(&bench.state).is_empty());

    let mut bench = emptied();
    set(&mut bench, "fra", &[NEW]);
    assert!(served(&bench.state).contains(&IAD.to_owned()));
    vote(&mut bench, "web-0", NEW, true);
    assert_eq!(served(&bench.state), [NEW]);

    let mut bench = emptied();
    let mut file = base("web 60 TXT x");
    steered(&mut file, "web", "monitor = \"m\"\nflatten = true", &["fra", "other"]);
    bench.put(&file.finish());
    assert!(served(&bench.state).is_empty());
}

#[test]
fn a_fenced_region_keeps_its_last_address() {
    let (mut bench, mut file) = (flattened_pool(), base(""));
    steered(&mut file, "web", "monitor = \"m\"\nflatten = true", &["fra", "iad"]);
    let fence = "policy = \"eu\"\n[[policies]]\nid = \"eu\"\n\
                 filters = [{ kind = \"fence\", rules = [{ continent = \"EU\", regions = [\"fra\"] }] }]\n";
    bench.put(&format!("{}\n{fence}", file.finish()));
    set(&mut bench, "fra", &[]);
    assert_eq!(served(&bench.state), [FRA, IAD]);
    vote(&mut bench, "web-0", FRA, false);
    assert_eq!(served(&bench.state), [IAD]);
}

#[test]
fn only_a_monitored_pool_with_flatten_keeps_addresses() {
    for settings in ["monitor = \"m\"", "flatten = true"] {
        let mut bench = dynamic_pool(settings);
        set(&mut bench, "fra", &[]);
        set(&mut bench, "iad", &[]);
        assert!(served(&bench.state).is_empty(), "{settings}");
    }
}

#[test]
fn replaced_address_stays_until_the_new_one_is_judged() {
    let mut bench = flattened_pool();
    set(&mut bench, "fra", &[NEW]);
    assert_eq!(served(&bench.state), [FRA, IAD]);
    vote(&mut bench, "web-0", NEW, true);
    assert_eq!(served(&bench.state), [NEW, IAD]);

    set(&mut bench, "fra", &[FRA]);
    vote(&mut bench, "web-0", FRA, false);
    assert_eq!(served(&bench.state), [NEW, IAD]);
    assert!(!bench.state.depends_on_kept_addresses(&"web-0".parse().unwrap()));
    bench.vote(1, false, &["web-0"]);
    assert!(bench.state.kept_addresses.is_empty());
}

#[test]
fn alias_is_down_while_its_steered_name_has_no_healthy_endpoint() {
    let mut file = base("");
    steered(&mut file, "eu", "monitor = \"m\"\nbrake = \"off\"", &[FRA, IAD]);
    steered(&mut file, "middle", "", &["eu"]);
    steered(&mut file, "www", "", &["middle"]);
    let mut bench = Bench::new(Generation::NEWEST, 1, &file.finish());
    bench.done(drain(endpoint("eu-0")));
    assert_eq!(bench.state_of("www-0").0, EndpointState::Up);
    bench.vote(1, false, &["eu-1"]);
    assert_eq!(bench.state_of("www-0"), NO_HEALTHY);
    let (pool, alias) = bench.state.config.endpoint(&"www-0".parse().unwrap()).unwrap();
    assert_eq!(Checks::from_state(&bench.state).result(pool, alias), CheckResult::Failing);
    let mut pools = BTreeSet::from(["eu".parse().unwrap()]);
    bench.state.add_outer_pools(&mut pools);
    assert_eq!(pools.len(), 3);
    bench.done(set_override(endpoint("www-0"), OverrideKind::ForceUp, None));
    assert_eq!(bench.state_of("www-0").0, EndpointState::Up);
}

#[test]
fn manual_failback_applies_to_a_nested_name() {
    let mut file = base("");
    steered(&mut file, "eu", "monitor = \"m\"", &[FRA]);
    steered(&mut file, "us", "", &[IAD]);
    steered(&mut file, "web", "", &["eu", "us"]);
    file.policy("manual");
    file.filter("failover").strings("order", ["fra", "iad"]).string("resume", "manual");
    file.name("app.a.example", "web").policy("manual");
    let mut bench = Bench::new(Generation::NEWEST, 1, &file.finish());
    bench.vote(1, false, &["eu-0"]);
    bench.vote(1, true, &["eu-0"]);
    assert!(bench.state.awaits_failback(&"web".parse().unwrap(), &"fra".parse().unwrap()));
}

#[test]
fn only_the_aliases_in_a_loop_are_down() {
    let mut file = base("");
    steered(&mut file, "eu", "", &[FRA, "us"]);
    steered(&mut file, "us", "", &["eu", IAD]);
    steered(&mut file, "web", "flatten = true", &["eu"]);
    let bench = Bench::new(Generation::NEWEST, 1, &file.finish());
    assert_eq!([bench.state_of("eu-1"), bench.state_of("us-0")], [LOOP; 2]);
    assert_eq!(bench.state_of("web-0").0, EndpointState::Up);
    assert_eq!(served(&bench.state), [FRA]);
}

#[test]
fn number_of_nested_aliases_is_limited() {
    let mut file = base("");
    steered(&mut file, "n0", "", &[FRA]);
    for n in 1..=NESTED_ALIASES_MAX + 2 {
        steered(&mut file, &format!("n{n}"), "", &[&format!("n{}", n - 1)]);
    }
    let bench = Bench::new(Generation::NEWEST, 1, &file.finish());
    let state_above = |aliases: usize| bench.state_of(&format!("n{}-0", aliases + 1));
    assert_eq!(state_above(NESTED_ALIASES_MAX).0, EndpointState::Up);
    assert_eq!(state_above(NESTED_ALIASES_MAX + 1), LOOP);
}

#[test]
fn external_names_behind_a_flattened_name_are_looked_up() {
    let mut file = base("cloud 60 CNAME lb.example.net.");
    steered(&mut file, "eu", "", &["cloud"]);
    steered(&mut file, "web", "flatten = true", &["eu"]);
    let mut bench = Bench::new(Generation::NEWEST, 1, &file.finish());
    let host: DnsName = "lb.example.net".parse().unwrap();
    assert_eq!(bench.state.hosts_in_use(), [host.clone()].into());
    assert_eq!(bench.state.addresses_of(&name("eu")), None);
    let hosts = [(host, Some(vec![NEW.parse().unwrap()]))].into();
    bench.done(Command::PutHosts(PutHosts { hosts }));
    assert_eq!(served(&bench.state), [NEW]);
}

#[test]
fn pool_with_sources_is_invisible_to_an_alias() {
    let mut file = base("");
    steered(&mut file, "public", "monitor = \"m\"", &[FRA]);
    steered(&mut file, "internal", "", &["10.0.0.1"]);
    steered(&mut file, "web", "flatten = true", &["both"]);
    let both = r#"[[names]]
name = "both.a.example"
pools = [{ pool = "public" }, { pool = "internal", sources = ["10.0.0.0/8"] }]"#;
    let mut bench = Bench::new(Generation::NEWEST, 1, &format!("{}\n{both}\n", file.finish()));
    bench.vote(1, false, &["public-0"]);
    assert_eq!(bench.state_of("web-0"), NO_HEALTHY);
    assert_eq!(served(&bench.state), [FRA]);
}

#[test]
fn dynamic_cname_cannot_bypass_a_fence() {
    let mut file = base("");
    file.pool("eu");
    file.endpoint("eu-0", "fra").address(FRA);
    file.policy("eu");
    file.filter("fence").value("rules", r#"[{ continent = "EU", regions = ["fra"] }]"#);
    file.name("eu.a.example", "eu").policy("eu");
    steered(&mut file, "web", "flatten = true", &["dynamic"]);
    let mut bench = Bench::new(Generation::NEWEST, 1, &file.finish());
    bench.done(update(vec![add("dynamic.a.example.", "CNAME", "eu.a.example.")]));
    assert!(served(&bench.state).is_empty());
}

#[test]
fn served_address_without_a_verdict_stays_until_its_replacement_passes() {
    for has_tracked_addresses in [false, true] {
        let mut file = base("web 60 TXT x");
        steered(&mut file, "web", "monitor = \"m\"\nflatten = true", &["fra", "iad"]);
        let mut bench = Bench::new(Generation::NEWEST, 1, &file.finish());
        if has_tracked_addresses {
            set(&mut bench, "fra", &[IAD]);
            vote(&mut bench, "web-0", IAD, false);
        }
        bench.vote(1, false, &["web-0"]);
        set(&mut bench, "fra", &[FRA]);
        bench.vote(1, true, &["web-0"]);
        set(&mut bench, "fra", &[NEW]);
        assert_eq!(served(&bench.state), [FRA]);
        vote(&mut bench, "web-0", NEW, false);
        assert_eq!(served(&bench.state), [FRA]);
        vote(&mut bench, "web-0", NEW, true);
        assert_eq!(served(&bench.state), [NEW]);
    }
}

#[test]
fn healthy_ipv6_address_does_not_release_a_replaced_ipv4_address() {
    const V6: &str = "2001:db8::1";
    let replace = |bench: &mut Bench, v4: &str, v6: Option<&str>| {
        let (remove, owner) =
            (Edit::Remove { name: name("fra"), rtype: None, data: None }, name("fra"));
        let v6 = v6.map(|address| add(&owner.to_string(), "AAAA", address));
        bench.done(update(
            [remove, add(&owner.to_string(), "A", v4)].into_iter().chain(v6).collect(),
        ));
    };
    let fra =
        |bench: &Bench| Vec::from_iter(served(&bench.state).into_iter().filter(|it| it != IAD));
    for (has_standby, after_failure) in [(true, &[V6][..]), (false, &[FRA, V6])] {
        let mut bench = flattened_pool();
        bench.vote(1, has_standby, &["web-1"]);
        replace(&mut bench, FRA, Some(V6));
        vote(&mut bench, "web-0", V6, true);
        replace(&mut bench, NEW, Some(V6));
        assert_eq!(fra(&bench), [FRA, V6]);
        vote(&mut bench, "web-0", NEW, false);
        assert_eq!(fra(&bench), after_failure);
        vote(&mut bench, "web-0", NEW, true);
        assert_eq!(fra(&bench), [NEW, V6]);
        replace(&mut bench, NEW, None);
        assert_eq!(fra(&bench), [NEW], "a family without a replacement is removed at once");
    }

    // The nodes have no IPv6 route, so these addresses never get a verdict.
    let mut bench = flattened_pool();
    replace(&mut bench, FRA, Some(V6));
    replace(&mut bench, FRA, Some("2001:db8::2"));
    assert_eq!(fra(&bench), [FRA, "2001:db8::2"]);
}
