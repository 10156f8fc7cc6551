//! Tests that an endpoint follows its previous target until its new host name resolves.

use super::{NewHosts, PutHosts};
use crate::bench::{Bench, put};
use crate::feed::Serving;
use crate::{ApplyDetails, Command, Generation, Proposal, State};
use gslb_model::DnsName;
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns a file in which the apex answers with the addresses of `blue.example.net`.
fn apex_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("a.example").records(
        "@ 60 SOA ns1 host 1 2 3 4 5\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n\
         out 60 CNAME blue.example.net.\n",
    );
    file.region("fra");
    file.monitor("m", "tcp").port(80);
    file.pool("lb");
    file.endpoint("f1", "fra").alias("blue.example.net");
    file.name("a.example", "lb");
    file.finish()
}

fn host(label: &str) -> DnsName {
    format!("{label}.example.net").parse().unwrap()
}

/// Commits the address `192.0.2.LAST` for a host name.
fn resolve(bench: &mut Bench, label: &str, last: u8) {
    let hosts = BTreeMap::from([(host(label), Some(vec![[192, 0, 2, last].into()]))]);
    bench.done(Command::PutHosts(PutHosts { hosts }));
}

fn serving_blue(text: &str) -> Bench {
    let mut bench = Bench::new(Generation::NEWEST, 1, text);
    resolve(&mut bench, "blue", 1);
    bench
}

fn put_with(bench: &mut Bench, text: &str, hosts: NewHosts) {
    let details = ApplyDetails { hosts, ..ApplyDetails::default() };
    bench.done(Proposal { details, ..put(text).into() });
}

/// Returns the first target of the first pool with its host name resolved, which must be the same on an observer.
fn served(bench: &Bench) -> String {
    let target = |state: &State| {
        let pool = state.config.pools.values().next().unwrap();
        state.with_addresses(pool).endpoints[0].target.to_string()
    };
    assert_eq!(target(&bench.state), target(Serving::from_state(&bench.state).state()));
    target(&bench.state)
}

#[test]
fn addresses_take_effect_with_the_configuration() {
    let mut bench = serving_blue(&apex_file());
    let addresses = BTreeMap::from([(host("green"), vec![[192, 0, 2, 2].into()])]);
    put_with(
        &mut bench,
        &apex_file().replace("blue", "green"),
        NewHosts { addresses, ..NewHosts::default() },
    );
    assert_eq!(served(&bench), "192.0.2.2");
    assert!(bench.state.previous_targets.is_empty());
}

#[test]
fn old_name_is_followed_until_the_new_one_resolves() {
    let mut bench = serving_blue(&apex_file());
    for typo in ["grene", "grene", "gren"] {
        bench.put(&apex_file().replace("blue", typo));
        assert_eq!(served(&bench), "192.0.2.1");
        assert_eq!(bench.state.hosts_in_use(), [host("blue"), host(typo)].into());
    }
    let removal = BTreeMap::from([(host("blue"), None)]);
    bench.done(Command::PutHosts(PutHosts { hosts: removal }));
    assert_eq!(served(&bench), "192.0.2.1", "a name in use must keep its addresses");
    resolve(&mut bench, "blue", 7);
    assert_eq!(served(&bench), "192.0.2.7");
    assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
    resolve(&mut bench, "gren", 2);
    assert_eq!(served(&bench), "192.0.2.2");
    assert_eq!(bench.state.hosts_in_use(), [host("gren")].into());
}

#[test]
fn going_back_ends_the_wait() {
    let mut bench = serving_blue(&apex_file());
    bench.put(&apex_file().replace("blue", "grene"));
    bench.put(&apex_file());
    assert!(bench.state.previous_targets.is_empty());
    assert_eq!(served(&bench), "192.0.2.1");
}

#[test]
fn other_ways_to_change_the_name_keep_the_old_target() {
    let typo = apex_file().replace("blue", "grene");
    let own_cname =
        apex_file().replace("alias = \"blue.example.net\"", "alias = \"out.a.example\"");
    let address = apex_file().replace("alias = \"blue.example.net\"", "address = \"192.0.2.1\"");
    for (old, new) in [
        (apex_file(), typo.replace("f1", "f2")),
        (apex_file(), typo.replace("f1", "f2").replace("\"lb\"", "\"lb2\"")),
        (own_cname.clone(), own_cname.replace("blue", "grene")),
        (address, typo.clone()),
    ] {
        let mut bench = serving_blue(&old);
        bench.put(&new);
        assert_eq!(served(&bench), "192.0.2.1", "{new}");
        resolve(&mut bench, "grene", 2);
        assert_eq!(served(&bench), "192.0.2.2", "{new}");
    }
}

#[test]
fn old_name_without_addresses_is_not_followed() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &apex_file());
    bench.put(&apex_file().replace("blue", "green"));
    assert!(bench.state.previous_targets.is_empty());
}

#[test]
fn unmonitored_cname_waits_only_for_a_missing_name() {
    let text = apex_file().replace("\"a.example\"\npool", "\"www.a.example\"\npool");
    let mut bench = Bench::new(Generation::NEWEST, 1, &text);
    let cname = |bench: &Bench| {
        bench.state.followed_pool(&bench.state.config.pools["lb"]).endpoints[0].target.to_string()
    };
    bench.put(&text.replace("blue", "green"));
    assert_eq!(cname(&bench), "green.example.net.");
    let typo = text.replace("blue", "grene");
    put_with(
        &mut bench,
        &typo,
        NewHosts { missing: [host("grene")].into(), ..NewHosts::default() },
    );
    bench.put(&typo.replace("port = 80", "port = 81"));
    assert_eq!(cname(&bench), "green.example.net.");
    put_with(&mut bench, &typo, NewHosts { forces_cnames: true, ..NewHosts::default() });
    assert_eq!(cname(&bench), "grene.example.net.");
}

#[test]
fn votes_and_withheld_secrets_belong_to_the_followed_target() {
    let text = apex_file().replace("id = \"lb\"", "id = \"lb\"\nmonitor = \"m\"");
    let (mut bench, id) = (serving_blue(&text), "f1".parse().unwrap());
    bench.state.secrets_withheld = Arc::new(["f1".parse().unwrap()].into());
    bench.put(&text.replace("blue", "green"));
    assert!(bench.state.withholds_secrets(&id), "only the new name was approved");
    bench.vote(1, true, &["f1"]);
    assert!(bench.state.health.votes.contains_key(&id));
    resolve(&mut bench, "green", 2);
    assert!(!bench.state.withholds_secrets(&id));
    assert!(!bench.state.health.votes.contains_key(&id));
}

#[test]
fn older_generations_switch_at_once() {
    let mut bench = Bench::new(Generation::FOURTEENTH, 1, &apex_file());
    resolve(&mut bench, "blue", 1);
    bench.put(&apex_file().replace("blue", "green"));
    assert_eq!(served(&bench), "green.example.net.");
}

#[test]
fn name_that_leaves_the_own_zones_keeps_its_addresses() {
    // The pool also serves a CNAME, so an address cannot stand in for the alias.
    let mut file = TrafficFile::extending(apex_file());
    file.name("www.a.example", "lb");
    let base = file.finish();
    let zone = "[[zones]]\nname = \"example.net\"\n";
    let records = "records = \"\"\"\n@ 60 SOA ns1.a.example. host 1 2 3 4 5\n@ 60 NS ns1.a.example.\n\
        blue 60 A 192.0.2.1\nblue 60 AAAA 2001:db8::1\n\"\"\"\n";
    for new in [format!("{base}{zone}primaries = [\"192.0.2.53\"]\n"), base.clone()] {
        let mut bench = Bench::new(Generation::NEWEST, 1, &format!("{base}{zone}{records}"));
        bench.put(&new);
        assert_eq!(served(&bench), "192.0.2.1", "{new}");
        assert_eq!(bench.state.addresses_of(&host("blue")).unwrap().len(), 2, "{new}");
        resolve(&mut bench, "blue", 2);
        assert_eq!(served(&bench), "192.0.2.2", "{new}");
    }
    // If the name disappears with its zone, the endpoint follows its previous address.
    let mut bench = Bench::new(Generation::NEWEST, 1, &format!("{}{zone}{records}", apex_file()));
    put_with(
        &mut bench,
        &apex_file(),
        NewHosts { missing: [host("blue")].into(), ..NewHosts::default() },
    );
    bench.done(Command::PutHosts(PutHosts { hosts: [(host("blue"), Some(Vec::new()))].into() }));
    assert_eq!(served(&bench), "192.0.2.1");
}
