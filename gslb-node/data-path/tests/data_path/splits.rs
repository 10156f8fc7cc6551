//! Tests that a split gives exactly the answers of a traffic file with its weights.

use crate::ask::{Engine, ask};
use crate::live_zone::LiveZone;
use gslb_data_path::wire::code::rtype::A;
use gslb_state::command::{PutConfig, SetWeight, SplitPool, SplitTo};
use gslb_state::feed::Serving;
use gslb_state::{Command, PoolWeights, State};
use proptest::prelude::*;
use proptest::{array, collection, option};

const REGIONS: [&str; 3] = ["ams", "fra", "iad"];
const FILTERS: [&str; 8] = [
    r#"{ kind = "weighted" }"#,
    r#"{ kind = "sticky" }"#,
    r#"{ kind = "all" }"#,
    r#"{ kind = "weighted", rules = [{ clients = "DE", weights = { fra = 9 } }] }"#,
    r#"{ kind = "geo", rules = [{ country = "DE", regions = ["fra", "ams"] }] }"#,
    r#"{ kind = "fence", rules = [{ country = "DE", regions = ["fra", "ams"] }] }"#,
    r#"{ kind = "failover", order = ["fra", "iad"] }"#,
    r#"{ kind = "failover", order = ["fra", "iad", "ams"], resume = "manual" }"#,
];
const POOLS_PER_FILE: usize = 20;

/// A pool with an endpoint in each region, and a name.
#[derive(Clone, Debug)]
struct Service {
    filter: usize,
    declared: Option<[u16; 3]>,
    split: [u16; 3],
    /// The position of the region whose endpoint fails.
    failed: Option<usize>,
}

fn service() -> impl Strategy<Value = Service> {
    let weights = || {
        let weight = prop_oneof![Just(0), 1..5u16, 1..=1_000u16];
        array::uniform3(weight).prop_filter("all are 0", |weights| *weights != [0; 3])
    };
    (0..FILTERS.len(), option::of(weights()), weights(), option::of(0..REGIONS.len()))
        .prop_map(|(filter, declared, split, failed)| Service { filter, declared, split, failed })
        .prop_filter("with manual failback, only the file's weight 0 makes a standby", |service| {
            let has_weight_0 = service
                .declared
                .iter()
                .chain([&service.split])
                .flatten()
                .any(|weight| *weight == 0);
            !(has_weight_0 && FILTERS[service.filter].contains("manual"))
        })
}

fn file(services: &[Service], ttl: u32, weights: fn(&Service) -> Option<[u16; 3]>) -> String {
    let mut text = String::new();
    for (n, service) in services.iter().enumerate() {
        text += &format!("[[pools]]\nid = \"p{n}\"\nmonitor = \"m\"\n");
        if let Some([ams, fra, iad]) = weights(service) {
            text += &format!("weights = {{ ams = {ams}, fra = {fra}, iad = {iad} }}\n");
        }
        for (host, region) in REGIONS.iter().enumerate() {
            text += &format!(
                "[[pools.endpoints]]\nid = \"{region}{n}\"\nregion = \"{region}\"\naddress = \"10.9.{n}.{host}\"\n"
            );
        }
        text += &format!("[[policies]]\nid = \"p{n}\"\nfilters = [{}]\n", FILTERS[service.filter]);
        text += &format!(
            "[[names]]\nname = \"n{n}.z.example\"\npool = \"p{n}\"\npolicy = \"p{n}\"\nttl = {ttl}\n"
        );
    }
    text
}

/// Returns the answers of all names. Equal tables draw the same sequence.
fn answers(zone: &mut LiveZone) -> Vec<String> {
    zone.engine = Engine::new();
    zone.compile();

    let mut answers = Vec::new();
    for n in 0..POOLS_PER_FILE {
        for network in 0..8 {
            let subnet = format!("10.{}.{network}.0/24", 1 + network % 2);
            answers.push(zone.answer(&ask(&format!("n{n}.z.example"), A).subnet(&subnet)));
        }
    }
    answers
}

proptest! {
    // Together, the cases have 1,000 pools.
    #![proptest_config(ProptestConfig::with_cases(50))]

    #[test]
    fn split_gives_the_answers_of_a_file_with_its_weights(
        services in collection::vec(service(), POOLS_PER_FILE),
        runtime_weight in option::of(0..200u16),
    ) {
        let mut declaring = LiveZone::new(&file(&services, 30, |service| Some(service.split)));
        let mut split = LiveZone::new(&file(&services, 20, |service| service.declared));
        for (n, service) in services.iter().enumerate() {
            let regions = REGIONS.map(|id| id.parse().unwrap());
            let weights: PoolWeights = regions.into_iter().zip(service.split).collect();
            let to = SplitTo::Weights { weights, for_ms: None };
            let command = SplitPool { pool: format!("p{n}").parse().unwrap(), to, reason: String::new() };
            split.state = split.state.dry_run(Command::SplitPool(command)).unwrap();
        }
        prop_assert_eq!(answers(&mut split), answers(&mut declaring));

        // Another apply, a restart, a runtime weight and failures follow.
        let edited = LiveZone::new(&file(&services, 30, |service| service.declared)).state.config;
        split.run(Command::PutConfig(PutConfig::new(edited)));
        split.state = State::decode(&split.state.encode()).unwrap();
        let failed = services.iter().enumerate();
        let failed = failed.filter_map(|(n, service)| Some(format!("{}{n}", REGIONS[service.failed?])));
        let failed = Vec::from_iter(failed).join(" ");
        for zone in [&mut split, &mut declaring] {
            let weight = SetWeight::new("iad".parse().unwrap(), runtime_weight.map(|it| it + 1));
            zone.run(Command::SetWeight(weight));
            zone.fail(&failed);
        }
        let expected = answers(&mut declaring);
        prop_assert_eq!(&answers(&mut split), &expected);

        // An observer has only the objects of the feed.
        split.state = Serving::from_state(&split.state).state().clone();
        prop_assert_eq!(&answers(&mut split), &expected);
    }
}
