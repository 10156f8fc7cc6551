//! For random groups, filters and weights: unless a note reports a difference, clients get the same answers from the
//! sites as from the groups, whichever servers are down.

use super::{Query, www};
use crate::draft::{Endpoint, Filter, GeoRule, Label, Monitor, Steered};
use crate::testing::seeded;
use crate::{Draft, Effect, Options, Origin};
use geo::Selector;
use proptest::prelude::*;
use proptest::sample::subsequence;

const SERVERS: [&str; 6] =
    ["192.0.2.1", "192.0.2.2", "192.0.2.3", "198.51.100.1", "198.51.100.2", "203.0.113.1"];

/// Generates tiers of all groups.
fn tiers(count: usize) -> impl Strategy<Value = Vec<Vec<String>>> {
    prop::collection::vec(0..count, count).prop_map(move |ranks| {
        let tier = |rank| {
            (0..count)
                .filter(|at| ranks[*at] == rank)
                .map(|at| format!("g{at}"))
                .collect::<Vec<_>>()
        };
        (0..count).map(tier).filter(|tier| !tier.is_empty()).collect()
    })
}

fn filter(count: usize) -> impl Strategy<Value = Filter> {
    let geo = |(germany, others): (Vec<_>, Vec<_>)| {
        let rules = GeoRule::for_tiers(&Selector::Country("DE".parse().unwrap()), &germany);
        Filter::Geo([rules, GeoRule::for_tiers(&Selector::Anywhere, &others)].concat())
    };
    let subnet = |(inside, others)| {
        Filter::subnet([
            ("10.0.0.0/8".parse().unwrap(), inside),
            ("0.0.0.0/0".parse().unwrap(), others),
        ])
        .unwrap()
    };
    prop_oneof![
        tiers(count).prop_map(Filter::tiers),
        (tiers(count), tiers(count)).prop_map(geo),
        (tiers(count), tiers(count)).prop_map(subnet)
    ]
}

fn steered(count: usize) -> impl Strategy<Value = Steered> {
    let size = prop_oneof![3 => Just(1), 1 => Just(2)];
    let groups = prop::collection::vec(
        (size.prop_flat_map(|size| subsequence(&SERVERS[..], size)), 0..4_u64),
        count,
    );
    (groups, prop::collection::vec(filter(count), 0..3), 0..4).prop_map(
        |(groups, filters, size)| {
            let mut steered =
                Steered { filters, ..Steered::new(www().name.parse().unwrap(), Origin::default()) };
            for (at, (servers, weight)) in groups.into_iter().enumerate() {
                steered.weights.insert(format!("g{at}"), weight);
                steered.endpoints.extend(servers.into_iter().map(|server| Endpoint {
                    label: Label::Site(format!("net{}", &server[..3])),
                    monitor: Some(Monitor::new("icmp")),
                    ..Endpoint::new(format!("g{at}"), Endpoint::parse_target(server).unwrap())
                }));
            }
            steered.max_answers = (size == 0).then_some(1);
            steered.filters.extend((size == 1).then_some(Filter::All));
            steered
        },
    )
}

fn draft(steered: &Steered) -> Draft {
    let (zones, name_servers) =
        (vec!["example.com".parse().unwrap()], vec!["ns1.example.net".parse().unwrap()]);
    let mut draft = Draft::new(Options { zones, name_servers, ..Options::default() });
    draft.add_name(steered.clone());
    draft
}

mod long {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 200, ..seeded() })]

        #[test]
        fn unreported_names_keep_their_answers(steered in (2..=4_usize).prop_flat_map(steered), down in subsequence(&SERVERS[..], 0..4)) {
            let (groups, sites) = (draft(&steered).finish("").unwrap(), draft(&steered).finish_with_sites("").unwrap());
            for (region, servers) in sites.regions() {
                prop_assert!(servers.iter().all(|server| region.contains(&server[..3])), "{region}: {servers:?}");
            }
            let is_up = steered.endpoints.iter().any(|endpoint| !down.contains(&&*endpoint.target.to_string()));
            if is_up && sites.noted_with(Effect::ChangesAnswers).is_empty() {
                for (client, down) in ["DE", "US", "10.0.0.1"].into_iter().flat_map(|client| [(client, &[][..]), (client, &down)]) {
                    let query = Query { client, down, ..www() };
                    let (expected, actual) = (groups.answers(query), sites.answers(query));
                    prop_assert!(super::super::is_close(&actual, &expected), "{query:?}: {actual:?}, not {expected:?}\n{}", sites.files[0].text);
                }
            }
        }
    }
}
