//! Tests that the forecast for an edited file matches the answers that the same queries get after the apply.

use crate::ask::{Ask, ask};
use crate::live_zone::{BASE, LiveZone};
use crate::world::as_served;
use gslb_data_path::demand::{Regrouping, Sample, Tally, forecast};
use gslb_data_path::wire::code::rtype::A;
use gslb_model::document;
use gslb_state::Command;
use gslb_state::command::PutConfig;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::{array, collection, option};
use std::collections::BTreeMap;
use std::sync::Arc;

const REGIONS: [&str; 3] = ["ams", "fra", "iad"];
const NAMES: [&str; 2] = ["a.z.example", "b.z.example"];
const COUNTRIES: [&str; 3] = ["DE", "US", "JP"];
const PREFIXES: [&str; 7] = [
    "10.0.0.0/8",
    "10.2.0.0/15",
    "10.2.0.0/16",
    "10.3.0.0/23",
    "10.3.1.0/24",
    "2001:db8::/32",
    "2001:db8:1::/48",
];
const CLIENTS: [&str; 8] = [
    "10.1.0.0/24",
    "10.2.0.0/24",
    "10.3.0.0/24",
    "10.3.1.0/24",
    "10.3.2.0/24",
    "11.0.0.0/24",
    "2001:db8:1::/56",
    "2001:db8:2::/56",
];
/// How often each client queries each name. All queries together fit into a worker's ring of samples.
const ROUNDS: usize = 40;
/// With this many answers per query, the standard deviation of a region's share is at most 0.44 points.
const ROUNDS_FOR_RANDOM_ANSWERS: usize = 800;

/// The parts of a traffic file that the test edits.
#[derive(Clone, Debug)]
struct File {
    /// The filters of each name.
    filters: [Vec<String>; 2],
    places: BTreeMap<&'static str, &'static str>,
    weights: [u16; 3],
}

fn regions() -> impl Strategy<Value = Vec<&'static str>> {
    subsequence(REGIONS.to_vec(), 1..=2).prop_shuffle()
}

fn filters() -> impl Strategy<Value = Vec<String>> {
    let by_country = |kind: &'static str| {
        (select(&COUNTRIES[..]), regions()).prop_map(move |(country, regions)| {
            format!(r#"{{ kind = "{kind}", rules = [{{ country = "{country}", regions = {regions:?} }}] }}"#)
        })
    };
    let subnet = collection::btree_map(select(&PREFIXES[..]), regions(), 1..3).prop_map(|rules| {
        let rule =
            |(prefix, regions)| format!(r#"{{ prefixes = ["{prefix}"], regions = {regions:?} }}"#);
        let rules: Vec<String> = rules.into_iter().map(rule).collect();
        format!(r#"{{ kind = "subnet", rules = [{}] }}"#, rules.join(", "))
    });
    let last = prop_oneof![
        Just(r#"{ kind = "weighted" }"#.to_owned()),
        regions().prop_map(|order| format!(r#"{{ kind = "failover", order = {order:?} }}"#)),
    ];

    let ranking =
        (option::of(by_country("fence")), option::of(subnet), option::of(by_country("geo")));
    (ranking, last).prop_map(|((fence, subnet, geo), last)| {
        [fence, subnet, geo, Some(last)].into_iter().flatten().collect()
    })
}

fn file() -> impl Strategy<Value = File> {
    let places = collection::btree_map(select(&PREFIXES[..]), select(&COUNTRIES[..]), 0..4);
    ([filters(), filters()], places, array::uniform3(1..10u16))
        .prop_map(|(filters, places, weights)| File { filters, places, weights })
}

impl File {
    fn apply_to(&self, zone: &mut LiveZone) {
        let places = self.places.iter();
        let places = places.map(|(prefix, country)| {
            format!(r#"{{ prefix = "{prefix}", country = "{country}" }}, "#)
        });
        let mut text =
            BASE.replace("places = [", &format!("places = [{}", String::from_iter(places)));

        let [ams, fra, iad] = self.weights;
        text += &format!(
            "[[pools]]\nid = \"p\"\nweights = {{ ams = {ams}, fra = {fra}, iad = {iad} }}\n"
        );
        for (host, region) in REGIONS.iter().enumerate() {
            text += &format!(
                "[[pools.endpoints]]\nid = \"{region}1\"\nregion = \"{region}\"\naddress = \"10.9.0.{host}\"\n"
            );
        }
        for (n, (name, filters)) in NAMES.iter().zip(&self.filters).enumerate() {
            text += &format!("[[policies]]\nid = \"p{n}\"\nfilters = [{}]\n", filters.join(", "));
            text += &format!("[[names]]\nname = \"{name}\"\npool = \"p\"\npolicy = \"p{n}\"\n");
        }

        let config = document::read(&text, None, &|_| Err(String::new()));
        let config = config.unwrap_or_else(|errors| panic!("{errors}"));
        zone.run(Command::PutConfig(PutConfig::new(Arc::new(config))));
    }
}

/// Sends the query repeatedly, and counts the answers for each region.
fn count_answers(zone: &mut LiveZone, query: &Ask, rounds: usize) -> [usize; 3] {
    let query = query.bytes();
    let mut counts = [0; 3];
    for _ in 0..rounds {
        let (_, reply) = zone.engine.run(&query);
        let address = reply.windows(4).find(|bytes| bytes.starts_with(&[10, 9, 0])).unwrap();
        counts[usize::from(address[3])] += 1;
    }
    counts
}

fn queries() -> impl Iterator<Item = Ask> {
    NAMES.into_iter().flat_map(|name| CLIENTS.map(|client| ask(name, A).subnet(client)))
}

/// Returns each region's percentage of the answers, if all queries are equally frequent.
fn answered(zone: &mut LiveZone) -> [f64; 3] {
    let mut shares = [0.0; 3];
    for query in queries() {
        let mut counts = count_answers(zone, &query, ROUNDS);
        if !counts.contains(&ROUNDS) {
            counts = count_answers(zone, &query, ROUNDS_FOR_RANDOM_ANSWERS);
        }

        let total = counts.iter().sum::<usize>() * NAMES.len() * CLIENTS.len();
        for (share, count) in shares.iter_mut().zip(counts) {
            *share += 100.0 * count as f64 / total as f64;
        }
    }
    shares
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::with_cases(500)
    })]

    #[test]
    fn previewed_shares_are_within_two_points_of_the_answers(old in file(), new in file()) {
        let mut zone = LiveZone::new("");
        old.apply_to(&mut zone);
        for query in queries() {
            count_answers(&mut zone, &query, ROUNDS);
        }

        let (mut sample, mut sampled) = (Sample::default(), Vec::new());
        zone.engine.worker.samples().take(&mut sampled);
        sample.add(1, sampled.len() as u64, &sampled);
        let before = zone.state.clone();
        let geoip = zone.compiler.patched_geoip(&before, &zone.geoip).unwrap();

        new.apply_to(&mut zone);
        let tally = match Regrouping::between(&before, &zone.state) {
            Some(regrouping) => {
                let received = postcard::from_bytes(&postcard::to_vec(&regrouping).unwrap()).unwrap();
                Tally::regrouped(&sample, [&geoip, &zone.geoip], &before, &received)
            }
            None => Tally::by_subnet_rule(&sample, &geoip, &before),
        };
        let tally = Tally::decode(&tally.encode()).unwrap();
        let preview = forecast(&tally, &as_served(&before), &as_served(&zone.state));

        let shares = answered(&mut zone);
        for (position, region) in REGIONS.iter().enumerate() {
            let load = preview.regions.get(*region).copied().unwrap_or_default();
            let previewed = 100.0 * load.after / preview.queries;
            prop_assert!((previewed - shares[position]).abs() <= 2.0, "{region}: {previewed} {shares:?}");
        }
    }
}
