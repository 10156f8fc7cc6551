//! For generated sources with known sites, in every format: the regions are those sites, one drain empties one site,
//! and clients get the answers of the source. One drain also empties a site that needs several regions.

use super::sources::{self, COUNTRIES, Labels, Name, Routing, SITE_NAMES, Server};
use super::{Answers, Query, is_close};
use crate::Text;
use crate::sites::{SITE_FILE, SiteFile};
use crate::testing::{seeded, try_import_with_sites};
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
            Name { routing, groups, weights, has_ipv6, ..Name::default() }
        },
    )
}

/// Generates a name whose groups have any servers. Such a name may order the servers of one site, weigh groups that span
/// several sites, give clients different servers of a site, or steer A and AAAA queries differently.
fn hard_name(sites: usize) -> impl Strategy<Value = Name> {
    let all: Vec<Server> = (0..sites * 3).map(|n| Server { site: n / 3, number: n % 3 }).collect();
    let routing = prop::sample::select(vec![Routing::Failover, Routing::Weighted, Routing::Geo]);
    let sizes = prop::collection::vec(1..=2_usize, COUNTRIES.len());
    let weights = prop::collection::vec(1..10_u32, COUNTRIES.len());
    (routing, Just(all).prop_shuffle(), sizes, weights, any::<(bool, bool)>()).prop_map(
        |(routing, servers, mut sizes, weights, (has_ipv6, reverses_ipv6))| {
            sizes.truncate(if routing == Routing::Failover { 2 } else { COUNTRIES.len() });
            let mut servers = servers.into_iter();
            let groups = sizes.iter().map(|size| servers.by_ref().take(*size).collect()).collect();
            Name { routing, groups, weights, has_ipv6, reverses_ipv6, ..Name::default() }
        },
    )
}

/// Generates names that call the same sites differently. The first names give each site its city.
fn labelled_names() -> impl Strategy<Value = Vec<Name>> {
    let labels = prop::sample::select(vec![
        Labels::Roles,
        Labels::Airports,
        Labels::Territories,
        Labels::Clients,
    ]);
    let name = (labels, Just(vec![0, 1, 2, 3]).prop_shuffle(), 0..4_usize, any::<bool>());
    prop::collection::vec(name, 2..6).prop_map(|more| {
        let cities = [vec![0, 1], vec![2, 3]].map(|sites| (Labels::Cities, sites, 0, true));
        let names = cities.into_iter().chain(more).enumerate().map(
            |(n, (labels, sites, number, has_ipv6))| {
                let (routing, count) = if labels == Labels::Clients {
                    (Routing::Geo, 3)
                } else {
                    (Routing::Failover, 2)
                };
                let groups = sites
                    .into_iter()
                    .take(count)
                    .map(|site| vec![Server { site, number }])
                    .collect();
                Name {
                    label: format!("n{n}"),
                    routing,
                    groups,
                    weights: vec![1; 3],
                    has_ipv6,
                    labels,
                    ..Name::default()
                }
            },
        );
        let all = (0..8).map(|n| Server { site: n / 2, number: n % 2 }).collect();
        let unlabelled = Name {
            label: "all".to_owned(),
            groups: vec![all],
            weights: vec![1],
            ..Name::default()
        };
        names.chain([unlabelled]).collect()
    })
}

/// Generates a name with steered A records and a static AAAA record.
fn name_with_plain_address(sites: usize) -> impl Strategy<Value = Name> {
    (name(sites), 0..sites).prop_map(|(name, site)| Name {
        has_ipv6: false,
        plain: Some(Server { site, number: 7 }),
        ..name
    })
}

fn names<S: Strategy<Value = Name>>(name: fn(usize) -> S) -> impl Strategy<Value = Vec<Name>> {
    (2..=4_usize).prop_flat_map(move |sites| {
        prop::collection::vec(name(sites), 1..5).prop_map(move |mut names| {
            let all = (0..sites * 2).map(|n| Server { site: n / 2, number: n % 2 }).collect();
            names.push(Name { groups: vec![all], weights: vec![1], ..Name::default() });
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
    let mut name = name.clone();
    if name.labels == Labels::Clients && ["table", "gdnsd"].contains(&format) {
        name.labels = Labels::Roles;
    }
    name.plain.take_if(|_| ["table", "f5", "k8gb"].contains(&format));
    if name.routing == Routing::Weighted && ["k8gb", "powerdns"].contains(&format) {
        name.groups.iter_mut().for_each(|group| group.truncate(1));
    }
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
    is_supported.then_some(Name { has_ipv6, ..name })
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

fn import(format: &str, names: &[Name], sites: SiteFile) -> Result<Imported, TestCaseError> {
    let source = sources::write(format, names);
    let files: Vec<(&str, &str)> =
        source.files.iter().map(|(path, text)| (*path, text.as_str())).collect();
    try_import_with_sites(format, &source.paths, &files, sites)
        .map_err(|errors| TestCaseError::fail(errors.to_string()))
}

/// Returns a query for each kind of client and each address family of a name.
fn queries<'q>(name: &Name, owner: &'q str) -> Vec<Query<'q>> {
    let clients = if name.routing == Routing::Geo { &COUNTRIES[..] } else { &COUNTRIES[..1] };
    let mut queries = Vec::new();
    for client in clients.iter().copied() {
        let query = |is_aaaa| Query { name: owner, client, is_aaaa, ..Query::default() };
        queries.extend(name.families().iter().copied().map(query));
    }
    queries
}

/// Checks that a drain of `site` leaves none of its `servers` in the answers of the names that have another site.
fn check_drain(
    imported: &Imported,
    names: &[Name],
    site: &str,
    servers: &BTreeSet<String>,
) -> Result<(), TestCaseError> {
    for name in names {
        let owner = format!("{}.example.com", name.label);
        for query in queries(name, &owner) {
            let mut own = name.groups.iter().flatten();
            if own.all(|server| servers.contains(&server.address(query.is_aaaa))) {
                continue;
            }
            let answers = imported.answers(Query { drained: Some(site), ..query });
            let has_left =
                answers.keys().all(|answer| answer.is_disjoint(servers) && !answer.is_empty());
            prop_assert!(
                has_left && !answers.is_empty(),
                "{site} is drained: {query:?}: {answers:?}\n{}",
                imported.files[0].text
            );
        }
    }
    Ok(())
}

/// Checks the conditions for weights and drills. The pool of a name with several sites must have several regions.
/// Equally ranked servers of a site must be in that site's region, regardless of other names.
fn check_pools(imported: &Imported, names: &[Name]) -> Result<(), TestCaseError> {
    for name in names {
        let owner: gslb_model::DnsName = format!("{}.example.com", name.label).parse().unwrap();
        let endpoints = &imported.config.pools[&imported.config.names[&owner].pool].endpoints;
        let is_own =
            |target: &str| name.groups.iter().flatten().any(|own| own.address(false) == target);
        let sites =
            imported.sites.iter().filter(|site| site.servers.iter().any(|own| is_own(&own.target)));
        let in_pool: BTreeSet<_> = endpoints.iter().map(|own| own.physical_region()).collect();
        prop_assert!(in_pool.len() >= sites.count().min(2), "{owner}: {endpoints:?}");
        let is_whole = endpoints.iter().all(|own| own.site.is_none());
        prop_assert!(is_whole || name.routing != Routing::RoundRobin, "{owner}: {endpoints:?}");
    }
    Ok(())
}

/// Checks that all clients get the static AAAA record, and that it does not change the A answers.
fn check_plain(format: &str, names: &[Name]) -> Result<(), TestCaseError> {
    let names: Vec<Name> = names.iter().filter_map(|name| supported(format, name)).collect();
    let imported = import(format, &names, SiteFile::default())?;
    for (name, plain) in names.iter().filter_map(|name| Some((name, name.plain?))) {
        let owner = format!("{}.example.com", name.label);
        for query in queries(name, &owner) {
            check_answers(format, &imported, name, query)?;
            prop_assert_eq!(
                imported.shares(Query { is_aaaa: true, ..query }),
                format!("{} 100%", plain.address(true))
            );
        }
    }
    Ok(())
}

/// Checks the drain of each site, both with the inferred sites and with a site file that lists the true sites.
fn check_hard(format: &str, names: &[Name]) -> Result<(), TestCaseError> {
    let names: Vec<Name> = names.iter().filter_map(|name| supported(format, name)).collect();
    let inferred = import(format, &names, SiteFile::default())?;
    check_pools(&inferred, &names)?;
    for site in &inferred.sites {
        prop_assert_eq!(&site.drain, &[format!("gslbctl drain {} --for 1h", site.name)]);
        let servers = site.servers.iter().map(|server| server.target.clone()).collect();
        check_drain(&inferred, &names, &site.name, &servers)?;
    }
    let line = |(site, n): (&&str, usize)| format!("{site} 198.18.{n}.0/24 2001:db8:{n}::/48\n");
    let text = SITE_NAMES.iter().zip(1..).map(line).collect();
    let file = SiteFile::parse(&Text { path: SITE_FILE.to_owned(), text }).unwrap();
    let imported = import(format, &names, file)?;
    let mut sites: BTreeMap<usize, BTreeSet<String>> = BTreeMap::new();
    for server in names.iter().flat_map(|name| name.groups.iter().flatten()) {
        sites.entry(server.site).or_default().extend([server.address(false), server.address(true)]);
    }
    sites.iter().try_for_each(|(site, own)| check_drain(&imported, &names, SITE_NAMES[*site], own))
}

fn check(format: &str, names: &[Name]) -> Result<(), TestCaseError> {
    let names: Vec<Name> = names.iter().filter_map(|name| supported(format, name)).collect();
    let imported = import(format, &names, SiteFile::default())?;
    let mut sites: BTreeMap<usize, BTreeSet<String>> = BTreeMap::new();
    for (name, server) in
        names.iter().flat_map(|name| name.groups.iter().flatten().map(move |server| (name, server)))
    {
        sites
            .entry(server.site)
            .or_default()
            .extend([server.address(false), server.address(name.has_ipv6)]);
    }
    let (mut regions, text) = (BTreeMap::<_, BTreeSet<_>>::new(), &imported.files[0].text);
    for (_, it) in imported.config.endpoints() {
        regions.entry(it.physical_region().to_string()).or_default().insert(it.target.to_string());
    }
    // Only a group with several servers in one site and more elsewhere needs a joint region, to keep equal shares.
    let is_spread = |group: &Vec<Server>| {
        (2..group.len()).contains(&BTreeSet::from_iter(group.iter().map(|it| it.site)).len())
    };
    let may_join = names.iter().flat_map(|name| &name.groups).any(is_spread);
    let declared =
        imported.config.regions.keys().filter(|id| !(may_join && id.as_str().contains("-and-")));
    prop_assert_eq!(
        BTreeSet::from_iter(regions.values()),
        BTreeSet::from_iter(sites.values()),
        "{}",
        text
    );
    prop_assert_eq!((declared.count(), imported.sites.len()), (sites.len(), sites.len()));
    for name in &names {
        let owner = format!("{}.example.com", name.label);
        for query in queries(name, &owner) {
            check_answers(format, &imported, name, query)?;
        }
    }
    check_pools(&imported, &names)?;
    regions.iter().try_for_each(|(region, servers)| check_drain(&imported, &names, region, servers))
}

mod long {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 20, ..seeded() })]

        #[test]
        fn different_labels_split_no_site_in_any_format(names in labelled_names()) {
            for format in FORMATS {
                check(format.name, &names).map_err(|error| TestCaseError::fail(format!("{}: {error}", format.name)))?;
            }
        }

        #[test]
        fn static_address_of_the_other_family_is_kept_in_every_format(names in names(name_with_plain_address)) {
            for format in FORMATS {
                check_plain(format.name, &names).map_err(|error| TestCaseError::fail(format!("{}: {error}", format.name)))?;
            }
        }

        #[test]
        fn regions_are_the_sites_in_every_format(names in names(name)) {
            for format in FORMATS {
                check(format.name, &names).map_err(|error| TestCaseError::fail(format!("{}: {error}", format.name)))?;
            }
        }
    }

    proptest! {
        // Each case imports every format twice.
        #![proptest_config(ProptestConfig { cases: 10, ..seeded() })]

        #[test]
        fn one_drain_empties_a_site_with_several_regions_in_every_format(names in names(hard_name)) {
            for format in FORMATS {
                check_hard(format.name, &names).map_err(|error| TestCaseError::fail(format!("{}: {error}", format.name)))?;
            }
        }
    }
}
