//! For generated sources with known sites, in every format: the regions are those sites, one drain empties one site,
//! and clients get the answers of the source.

use super::sources::{self, COUNTRIES, Name, Routing, Server};
use super::{Answers, Query, is_close};
use crate::testing::{seeded, try_import};
use crate::{FORMATS, Imported};
use proptest::prelude::*;
use proptest::sample::subsequence;
use std::collections::{BTreeMap, BTreeSet};

/// Generates a name that uses the same servers of a site in all its groups, or one server in each group.
fn name(sites: usize) -> impl Strategy<Value = Name> {
    let site_list = move || Vec::from_iter(0..sites);
    let all: Vec<Server> = (0..sites * 3).map(|n| Server { site: n / 3, number: n % 3 }).collect();
    let singles = move |count: std::ops::RangeInclusive<usize>| {
        let servers = subsequence(all.clone(), count).prop_shuffle();
        servers
            .prop_map(|servers| servers.into_iter().map(|server| vec![server]).collect::<Vec<_>>())
    };
    let with_servers = move |groups: BoxedStrategy<Vec<Vec<usize>>>| {
        let numbers = prop::collection::vec(subsequence(vec![0, 1, 2, 3], 1..=2), sites);
        (groups, numbers).prop_map(|(groups, numbers)| {
            let servers = |site: usize| {
                numbers[site].iter().map(move |number| Server { site, number: *number })
            };
            groups
                .into_iter()
                .map(|group| group.into_iter().flat_map(servers).collect())
                .collect::<Vec<_>>()
        })
    };
    let ordered = (Just(site_list()).prop_shuffle(), 1..sites)
        .prop_map(|(order, at)| vec![order[..at].to_vec(), order[at..].to_vec()]);
    let by_country = prop::collection::vec(subsequence(site_list(), 1..=2), COUNTRIES.len());
    let routed = prop_oneof![
        3 => (Just(Routing::Failover), with_servers(ordered.boxed())),
        1 => (Just(Routing::Failover), singles(2..=2)),
        3 => (Just(Routing::Weighted), singles(2..=4)),
        3 => (Just(Routing::Geo), with_servers(by_country.boxed())),
    ];
    (routed, prop::collection::vec(1..10_u32, 4), any::<bool>()).prop_map(
        |((routing, groups), weights, has_ipv6)| {
            // An IPv6 address is linked to its site by its IPv4 twin.
            let is_one_site =
                |group: &Vec<Server>| group.iter().all(|server| server.site == group[0].site);
            let has_ipv6 = has_ipv6 && groups.iter().all(is_one_site);
            Name { label: String::new(), routing, groups, weights, has_ipv6 }
        },
    )
}

fn names() -> impl Strategy<Value = Vec<Name>> {
    (2..=4_usize).prop_flat_map(|sites| {
        prop::collection::vec(name(sites), 1..5).prop_map(move |mut names| {
            let all = (0..sites * 2).map(|n| Server { site: n / 2, number: n % 2 }).collect();
            let (routing, label) = (Routing::RoundRobin, String::new());
            names.push(Name {
                label,
                routing,
                groups: vec![all],
                weights: vec![1],
                has_ipv6: false,
            });
            names
                .into_iter()
                .enumerate()
                .map(|(n, name)| Name { label: format!("n{n}"), ..name })
                .collect()
        })
    })
}

/// Returns the part of a name that a format can express.
fn supported(format: &str, name: &Name) -> Option<Name> {
    let sites: BTreeSet<usize> = name.groups.iter().flatten().map(|server| server.site).collect();
    let is_by_cluster = match name.routing {
        Routing::RoundRobin => true,
        Routing::Failover => {
            let first = name.groups[0][0].site;
            name.groups[0].iter().all(|s| s.site == first)
                && name.groups[1].iter().all(|s| s.site != first)
        }
        Routing::Weighted => sites.len() == name.groups.len(),
        Routing::Geo => false,
    };
    let is_supported = match format {
        "k8gb" => is_by_cluster,
        "knot" => name.routing != Routing::Failover,
        // A script that always returns the same addresses becomes static records.
        "powerdns" => {
            name.routing != Routing::Geo || name.groups.iter().any(|own| *own != name.groups[0])
        }
        _ => true,
    };
    // The weighted values of an octoDNS pool are one group, which has no twins if it spans several sites.
    let has_twins = (format, name.routing) != ("octodns", Routing::Weighted);
    let has_ipv6 = name.has_ipv6 && has_twins && !["k8gb", "gdnsd"].contains(&format);
    is_supported.then(|| Name { has_ipv6, ..name.clone() })
}

/// Returns the answers that the source gives from one group, or from all weighted groups.
fn expected(format: &str, name: &Name, group: usize, is_aaaa: bool) -> Answers {
    let chosen: Vec<usize> = if name.routing == Routing::Weighted {
        (0..name.groups.len()).collect()
    } else {
        vec![group]
    };
    let total: u32 = chosen.iter().map(|at| name.weights[*at]).sum();
    let mut answers = Answers::new();
    for at in chosen {
        let share = 100.0 * f64::from(name.weights[at]) / f64::from(total);
        let addresses = name.groups[at].iter().map(|server| server.address(is_aaaa));
        match format {
            "octodns" => answers
                .extend(addresses.map(|one| ([one].into(), share / name.groups[at].len() as f64))),
            _ => answers.extend([(addresses.collect(), share)]),
        }
    }
    answers
}

fn check_answers(
    format: &str,
    imported: &Imported,
    name: &Name,
    query: Query<'_>,
) -> Result<(), TestCaseError> {
    let country = COUNTRIES.iter().position(|country| *country == query.client);
    let mut cases =
        vec![(Vec::new(), country.filter(|_| name.routing == Routing::Geo).unwrap_or(0))];
    if name.routing == Routing::Failover {
        cases
            .push((name.groups[0].iter().map(|server| server.address(query.is_aaaa)).collect(), 1));
    }
    for (down, group) in cases {
        let down: Vec<&str> = down.iter().map(String::as_str).collect();
        let query = Query { down: &down, ..query };
        let (actual, expected) =
            (imported.answers(query), expected(format, name, group, query.is_aaaa));
        prop_assert!(
            is_close(&actual, &expected),
            "{query:?}: {actual:?}, not {expected:?}\n{}",
            imported.files[0].text
        );
    }
    Ok(())
}

fn check(format: &str, names: &[Name]) -> Result<(), TestCaseError> {
    let names: Vec<Name> = names.iter().filter_map(|name| supported(format, name)).collect();
    let source = sources::write(format, &names);
    let files: Vec<(&str, &str)> =
        source.files.iter().map(|(path, text)| (*path, text.as_str())).collect();
    let imported = try_import(format, &source.paths, &files)
        .map_err(|errors| TestCaseError::fail(errors.to_string()))?;
    let mut sites: BTreeMap<usize, BTreeSet<String>> = BTreeMap::new();
    for (name, server) in
        names.iter().flat_map(|name| name.groups.iter().flatten().map(move |server| (name, server)))
    {
        sites
            .entry(server.site)
            .or_default()
            .extend([server.address(false), server.address(name.has_ipv6)]);
    }
    let (regions, text) = (imported.regions(), &imported.files[0].text);
    prop_assert_eq!(
        BTreeSet::from_iter(regions.values()),
        BTreeSet::from_iter(sites.values()),
        "{}",
        text
    );
    prop_assert_eq!(
        (imported.config.regions.len(), imported.sites.len()),
        (sites.len(), sites.len())
    );
    for name in &names {
        let owner = format!("{}.example.com", name.label);
        let clients = if name.routing == Routing::Geo { &COUNTRIES[..] } else { &COUNTRIES[..1] };
        let families = if name.has_ipv6 { &[false, true][..] } else { &[false] };
        for (client, is_aaaa) in
            clients.iter().flat_map(|client| families.iter().map(move |family| (*client, *family)))
        {
            let query = Query { name: &owner, client, is_aaaa, ..Query::default() };
            check_answers(format, &imported, name, query)?;
            let has_other_site = |servers: &BTreeSet<String>| {
                name.groups.iter().flatten().any(|s| !servers.contains(&s.address(false)))
            };
            for (region, servers) in regions.iter().filter(|(_, servers)| has_other_site(servers)) {
                let answers = imported.answers(Query { drained: Some(region), ..query });
                let is_empty =
                    answers.keys().all(|answer| answer.is_disjoint(servers) && !answer.is_empty());
                prop_assert!(
                    is_empty && !answers.is_empty(),
                    "{region} is drained: {query:?}: {answers:?}\n{text}"
                );
            }
        }
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 20, ..seeded() })]

    #[test]
    fn regions_are_the_sites_in_every_format(names in names()) {
        for format in FORMATS {
            check(format.name, &names).map_err(|error| TestCaseError::fail(format!("{}: {error}", format.name)))?;
        }
    }
}
