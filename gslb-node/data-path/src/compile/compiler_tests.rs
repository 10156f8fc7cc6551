//! Tests of the compiler on whole states: its steering decisions, and the data that it reuses between states.

use super::Compiler;
use super::decision::table::Answers;
use super::dnssec::signing::{Cds, Sign, ZoneKey};
use super::published::{Published, Steered};
use crate::tests::{as_served, explained, set_health, state, two_regions};
use geo::PlaceTable;
use gslb_state::command::SetWeight;
use gslb_state::{Command, Drill, State};
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

struct Fixture {
    state: State,
    compiler: Compiler,
    places: Arc<PlaceTable>,
}

impl Fixture {
    fn new(configuration: &str) -> Self {
        let places = Arc::new(PlaceTable::empty());
        Self { state: state(configuration), compiler: Compiler::new(1), places }
    }

    fn vote(&mut self, endpoint: &str, up: bool) {
        set_health(&mut self.state, &[endpoint], up);
        self.state.index += 1;
    }

    fn compile(&mut self) -> Published {
        self.compiler.compile(&as_served(&self.state), &self.places).unwrap()
    }

    fn steered<'p>(&self, published: &'p Published, name: &str) -> &'p Steered {
        let mut names = self.state.config.names.keys();
        &published.steered[names.position(|known| known.to_string() == name).unwrap()]
    }

    /// Returns the region shares of a client according to the compiled tables, and asserts that `explain` reports the
    /// same shares.
    fn shares(&mut self, name: &str, client: &str) -> Vec<(String, f64)> {
        let published = self.compile();
        let geoip = self.compiler.patched_geoip(&self.state, &self.places).unwrap();
        let explained = explained(&self.state, &geoip, name, client).unwrap();
        let steered = self.steered(&published, &explained.steered.to_string());
        let class = class(&published, steered, client);
        assert_eq!(class, explained.class);
        let mut shares: Vec<(String, f64)> = steered
            .table
            .shares(class)
            .into_iter()
            .map(|(region, share)| (published.regions[usize::from(region)].to_string(), share))
            .collect();
        shares.sort_by(|a, b| a.0.cmp(&b.0));
        let explained_shares: Vec<(String, f64)> = explained
            .regions
            .into_iter()
            .filter(|r| r.share > 0.0)
            .map(|r| (r.id, r.share))
            .collect();
        // Allow a small error, because blended shares are rounded to multiples of 2^-28.
        let close =
            |(a, b): (&(String, f64), &(String, f64))| a.0 == b.0 && (a.1 - b.1).abs() < 1e-6;
        let same = shares.len() == explained_shares.len()
            && shares.iter().zip(&explained_shares).all(close);
        assert!(same, "{shares:?} {explained_shares:?}");
        shares
    }
}

/// Returns the class of a client in the class map of a steered name.
fn class(published: &Published, steered: &Steered, client: &str) -> u16 {
    let map = steered.map.map(|map| &published.maps[usize::from(map)]);
    map.map_or(0, |map| map.class_of_source(client.parse().unwrap()))
}

fn only(region: &str) -> Vec<(String, f64)> {
    vec![(region.to_owned(), 1.0)]
}

#[test]
fn clients_are_steered_by_location_and_fail_over() {
    let mut fixture = Fixture::new(&two_regions());
    assert_eq!(fixture.shares("near.g.example", "10.1.2.3"), only("fra"));
    assert_eq!(fixture.shares("near.g.example", "10.2.2.3"), only("iad"));
    assert_eq!(fixture.shares("rule.g.example", "10.1.2.3"), only("iad"));
    assert_eq!(fixture.shares("rule.g.example", "10.2.2.3"), only("fra"));
    fixture.vote("f1", false);
    assert_eq!(fixture.shares("near.g.example", "10.1.2.3"), only("fra"), "one of two is left");
    fixture.vote("f2", false);
    assert_eq!(fixture.shares("near.g.example", "10.1.2.3"), only("iad"));
    fixture.vote("i1", false);
    assert_eq!(
        fixture.shares("near.g.example", "10.1.2.3"),
        only("fra"),
        "all down: all are served, in policy order"
    );
}

#[test]
fn unknown_location_or_no_policy_uses_weights() {
    let mut fixture = Fixture::new(&two_regions());
    let even = vec![("fra".to_owned(), 0.5), ("iad".to_owned(), 0.5)];
    assert_eq!(fixture.shares("near.g.example", "203.0.113.1"), even);
    assert_eq!(fixture.shares("x.any.g.example", "10.1.2.3"), even);
    let region = "fra".parse().unwrap();
    let (weight, reason) = (Some(0), String::new());
    let weight = SetWeight {
        region,
        pool: None,
        weight,
        reason,
        dial: false,
        limit: None,
        app: None,
        earlier: Vec::new(),
    };
    fixture.state = fixture.state.dry_run(Command::SetWeight(weight)).unwrap();
    assert_eq!(fixture.shares("x.any.g.example", "10.1.2.3"), only("iad"));
    assert_eq!(fixture.shares("near.g.example", "10.1.2.3"), only("iad"));
}

#[test]
fn unchanged_parts_are_reused() {
    let mut fixture = Fixture::new(&two_regions());
    let first = fixture.compile();
    let again = fixture.compile();
    assert!(Arc::ptr_eq(&first.names, &again.names) && Arc::ptr_eq(&first.maps[0], &again.maps[0]));
    assert!(Arc::ptr_eq(&first.steered[0].table, &again.steered[0].table));
    fixture.vote("f1", false);
    let flipped = fixture.compile();
    assert!(flipped.revision > again.revision);
    assert!(
        Arc::ptr_eq(&first.names, &flipped.names) && Arc::ptr_eq(&first.maps[0], &flipped.maps[0])
    );
    assert!(!Arc::ptr_eq(&first.steered[0].table, &flipped.steered[0].table));
}

#[test]
fn pools_differing_only_in_addresses_share_table() {
    let mut file = TrafficFile::extending(two_regions());
    file.pool("like");
    file.endpoint("l1", "fra").address("192.0.2.7");
    file.endpoint("l2", "fra").address("192.0.2.8");
    file.endpoint("l3", "iad").address("192.0.2.9");
    file.pool("odd");
    file.endpoint("o1", "fra").address("192.0.2.17");
    file.endpoint("o2", "iad").address("192.0.2.19");
    for pool in ["like", "odd"] {
        file.name(format!("{pool}.g.example"), pool).policy("near");
    }
    let mut fixture = Fixture::new(&file.finish());
    let published = fixture.compile();
    let steered = |name: &str| fixture.steered(&published, &format!("{name}.g.example."));
    assert!(Arc::ptr_eq(&steered("near").table, &steered("like").table));
    assert!(!Arc::ptr_eq(&steered("near").table, &steered("odd").table));
    // A client near Frankfurt gets all addresses of that region, and no others.
    for (name, expected) in [("near", vec![1, 2]), ("like", vec![7, 8]), ("odd", vec![17])] {
        let steered = steered(name);
        let class = class(&published, steered, "10.1.2.3");
        let Answers::Addresses { a: Some(a), .. } = steered.table.draw(class, 0).unwrap().answers
        else {
            panic!("{name} has A records")
        };
        let body = steered.bodies.get(a).unwrap();
        let last: Vec<u8> = body.records().chunks(16).map(|record| record[15]).collect();
        assert_eq!(last, expected, "{name}");
    }
}

#[test]
fn same_pool_and_policy_share_table_and_map() {
    let mut fixture = Fixture::new(&two_regions());
    let published = fixture.compile();
    let maps: Vec<Option<u16>> = published.steered.iter().map(|s| s.map).collect();
    // The steered names are sorted: `*.any`, `near` and `rule`. The name `*.any` has no class map. Class maps are
    // numbered in the order of pool and policy, so `rule` has map 0 and `near` has map 1.
    assert_eq!(maps, [None, Some(1), Some(0)]);
    assert_eq!(published.maps.len(), 2);
}

#[test]
fn explain_matches_only_closest_encloser_wildcard() {
    let mut fixture = Fixture::new(&two_regions());
    let geoip = fixture.compiler.patched_geoip(&fixture.state, &fixture.places).unwrap();
    let steered = |name: &str| {
        explained(&fixture.state, &geoip, name, "10.1.2.3").map(|e| e.steered.to_string())
    };
    let wildcard = Some("*.any.g.example.".to_owned());
    assert_eq!(steered("x.any.g.example"), wildcard);
    assert_eq!(steered("y.x.any.g.example"), wildcard);
    assert_eq!(steered("any.g.example"), None, "an empty non-terminal is no match");
    assert_eq!(steered("x.near.g.example"), None);
    assert_eq!(steered("x.g.example"), None);
}

impl Fixture {
    /// Starts a drill in which region `fra` keeps `per_mille` thousandths of its traffic.
    fn start_drill(&mut self, per_mille: u16) {
        let drill = Drill::minimal(1, "fra".parse().unwrap(), None, per_mille);
        Arc::make_mut(&mut self.state.drills).running.insert(1, drill);
    }

    fn share_of(&mut self, name: &str, client: &str, region: &str) -> f64 {
        let shares = self.shares(name, client);
        shares.iter().find(|(id, _)| id == region).map_or(0.0, |(_, share)| *share)
    }
}

#[test]
fn drill_reduces_region_share_under_any_policy() {
    let mut fixture = Fixture::new(&two_regions());
    // Each case has a name, a client address, and the share of region `fra` without a drill. The three names are
    // steered by distance, by geo rule and by weight.
    let names = [
        ("near.g.example", "10.1.0.1", 1.0),
        ("rule.g.example", "10.2.0.1", 1.0),
        ("x.any.g.example", "10.1.0.1", 0.5),
    ];
    for (name, client, normal_share) in names {
        for per_mille in [1_000_u16, 900, 333, 1, 0] {
            fixture.start_drill(per_mille);
            let expected = normal_share * f64::from(per_mille) / 1_000.0;
            let share = fixture.share_of(name, client, "fra");
            assert!(
                (share - expected).abs() < 1e-6,
                "{name} keeps {per_mille}: {share} {expected}"
            );
            let other = fixture.share_of(name, client, "iad");
            assert!(
                (share + other - 1.0).abs() < 1e-6,
                "{name}: the shifted traffic goes to iad: {other}"
            );
        }
    }
    // The drill does not affect clients that are steered to regions other than `fra`.
    fixture.start_drill(500);
    assert!((fixture.share_of("near.g.example", "10.2.0.1", "iad") - 1.0).abs() < 1e-9);
}

impl Fixture {
    /// Returns the region shares of A queries and of AAAA queries, and the percentage of draws that pick the same
    /// region for both types.
    fn by_type(&mut self, client: &str) -> (String, String, f64) {
        let published = self.compile();
        let steered = self.steered(&published, "near.g.example.");
        let class = class(&published, steered, client);
        let (mut a, mut aaaa, mut same) = (BTreeMap::new(), BTreeMap::new(), 0.0);
        const DRAWS: u64 = 1_000;
        for n in 0..DRAWS {
            let drawn = steered.table.draw(class, n * (u64::MAX / DRAWS)).unwrap();
            let region = |index: u16| published.regions[usize::from(index)].to_string();
            let Answers::Addresses { a: Some(_), aaaa: Some(_) } = drawn.answers else {
                panic!("both types are answered: {drawn:?}")
            };
            *a.entry(region(drawn.region)).or_default() += 1;
            *aaaa.entry(region(drawn.aaaa_region)).or_default() += 1;
            same += f64::from(drawn.region == drawn.aaaa_region) / DRAWS as f64;
        }
        let describe = |shares: BTreeMap<String, u64>| {
            let share = |(region, count): (String, u64)| format!("{region} {}", (count + 5) / 10);
            shares.into_iter().map(share).collect::<Vec<_>>().join(", ")
        };
        (describe(a), describe(aaaa), (same * 100.0).round())
    }
}

#[test]
fn each_family_uses_regions_that_serve_it() {
    // Region `fra` has no IPv6 endpoint. Region `iad` has one IPv4 and one IPv6 endpoint.
    let mut file = TrafficFile::extending(two_regions());
    file.endpoint("i6", "iad").address("2001:db8::3");
    let text = file.finish();
    let mut fixture = Fixture::new(&text);
    let near_fra = "10.1.0.1";
    assert_eq!(fixture.by_type(near_fra), ("fra 100".into(), "iad 100".into(), 0.0));
    assert_eq!(fixture.by_type("10.2.0.1"), ("iad 100".into(), "iad 100".into(), 100.0));
    // With weighted steering, clients that get region `iad` for A queries also get it for AAAA queries.
    fixture = Fixture::new(&text.replace(
        "kind = \"proximity\"",
        "kind = \"geo\"\nrules = [{ country = \"JP\", regions = [\"fra\"] }]",
    ));
    assert_eq!(fixture.by_type(near_fra), ("fra 50, iad 50".into(), "iad 100".into(), 50.0));

    // Once region `fra` has an IPv6 endpoint, it serves both address families until that endpoint goes down.
    let both = text.replace("192.0.2.2", "2001:db8::2");
    fixture = Fixture::new(&both);
    assert_eq!(fixture.by_type(near_fra), ("fra 100".into(), "fra 100".into(), 100.0));
    fixture.vote("f2", false);
    assert_eq!(fixture.by_type(near_fra), ("fra 100".into(), "iad 100".into(), 0.0));
}

/// A test signer that counts its signatures and cancels pre-signing after `cancel_after` signatures.
#[derive(Debug)]
struct CancellingSigner {
    cancel_after: usize,
    signatures: AtomicUsize,
    is_cancelled: AtomicBool,
}

impl Sign for CancellingSigner {
    fn sign(&self, _: &[u8]) -> Option<Arc<[u8]>> {
        let signatures = self.signatures.fetch_add(1, Ordering::Relaxed) + 1;
        self.is_cancelled.store(signatures >= self.cancel_after, Ordering::Relaxed);
        Some(Arc::from([0_u8; 64].as_slice()))
    }
}

#[test]
fn cancelled_presigning_stops_after_the_current_name() {
    let mut fixture = Fixture::new(&two_regions());
    fixture.compile();
    let mut count_signatures = |cancel_after: usize| {
        let signer = Arc::new(CancellingSigner {
            cancel_after,
            signatures: AtomicUsize::new(0),
            is_cancelled: AtomicBool::new(cancel_after == 0),
        });
        let key = ZoneKey {
            dnskey: Arc::from([1_u8, 1, 3, 15].as_slice()),
            inception: 0,
            expiration: 1,
            cds: Cds::None,
            uses_nsec3: false,
            signer: signer.clone(),
            second: None,
            zsk: None,
            published_zsk: None,
            kept: Vec::new(),
        };
        fixture.compiler.set_keys(Arc::new([("g.example".parse().unwrap(), Some(key))].into()));
        fixture.compiler.sign_ahead(&fixture.state, &signer.is_cancelled);
        signer.signatures.load(Ordering::Relaxed)
    };
    assert_eq!(count_signatures(0), 0);
    let (first_name, all_names) = (count_signatures(1), count_signatures(usize::MAX));
    assert!(first_name > 0);
    assert!(2 * first_name < all_names, "{first_name} of {all_names} signatures for three names");
}
