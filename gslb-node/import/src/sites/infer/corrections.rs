//! Applies the site file to the inferred sites.

use super::Candidate;
use super::clusters::Cluster;
use super::most_common;
use super::survey::{Server, Survey, network};
use super::words::Token;
use crate::sites::file::Lookup;
use crate::sites::map::{Evidence, EvidenceKind};
use crate::write::slug;
use gslb_model::Target;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum length of a chain of host names that follows the addresses at its end into their site.
const HOST_CHAIN_MAX: usize = 4;

/// The site of each server that the file lists, or that follows a listed server.
type Listed<'s> = BTreeMap<&'s Target, &'s str>;

/// Returns the same value for all IPv4 addresses, for all IPv6 addresses, and for all host names.
fn kind(target: &Target) -> Option<bool> {
    network(target).map(|own| own.address().is_ipv6())
}

/// Returns the site that the other servers of a set move to: the most common site of the kinds of servers of which the
/// file lists all. A file that lists only some servers of a kind moves exceptions.
fn followed<'s>(servers: &[&Server<'_>], listed: &Listed<'s>) -> Option<&'s str> {
    let targets = || servers.iter().map(|server| &server.target);
    let partial: BTreeSet<_> =
        targets().filter(|own| !listed.contains_key(own)).map(kind).collect();
    let complete = targets().filter(|own| !partial.contains(&kind(own)));
    most_common(complete.filter_map(|own| Some((*listed.get(own)?, 1))))
}

/// Returns the pairs of an IPv4 and an IPv6 address that form a group, and have no other twin.
fn exclusive_twins<'s>(survey: &'s Survey<'s>) -> Vec<Vec<&'s Server<'s>>> {
    let family = |number: usize| kind(&survey.servers.get(number)?.target);
    let mut partners: BTreeMap<usize, BTreeSet<usize>> = BTreeMap::new();
    for group in &survey.groups {
        if let [a, b] = *group.as_slice()
            && family(a).zip(family(b)).is_some_and(|(a, b)| a != b)
        {
            partners.entry(a).or_default().insert(b);
            partners.entry(b).or_default().insert(a);
        }
    }
    partners.retain(|_, others| others.len() == 1);
    let pair = |(own, others): (&usize, &BTreeSet<usize>)| {
        let other = others.first().filter(|other| partners.contains_key(other))?;
        Some(vec![survey.servers.get(*own)?, survey.servers.get(*other)?])
    };
    partners.iter().filter_map(pair).collect()
}

pub(super) fn correct<'s>(
    sites: Vec<Candidate<'s>>,
    survey: &'s Survey<'s>,
    file: &mut Lookup<'_>,
) -> Vec<Candidate<'s>> {
    let servers = || sites.iter().flat_map(|site| site.servers.iter().copied());
    let in_file: Listed<'_> =
        servers().filter_map(|own| Some((&own.target, file.site_of(&own.target)?))).collect();
    let positions: BTreeMap<&Target, usize> = (sites.iter().enumerate())
        .filter(|(_, site)| !site.cluster.is_shared)
        .flat_map(|(at, site)| site.servers.iter().map(move |own| (&own.target, at)))
        .collect();
    // The twins in a group follow each other before they follow their whole site.
    let twins = survey.groups.iter().filter_map(|group| {
        let group: Vec<_> = group.iter().filter_map(|number| survey.servers.get(*number)).collect();
        let homes: BTreeSet<_> = group.iter().map(|own| positions.get(&own.target)).collect();
        (homes.len() == 1 && !homes.contains(&None)).then_some(group)
    });
    let whole =
        sites.iter().filter(|site| !site.cluster.is_shared).map(|site| site.servers.clone());
    let mut listed = in_file.clone();
    let is_unplaced = |own: &&Server<'_>| !positions.contains_key(&own.target);
    let unplaced = exclusive_twins(survey).into_iter().filter(|pair| pair.iter().any(is_unplaced));
    for set in twins.chain(whole).chain(unplaced) {
        let Some(site) = followed(&set, &in_file) else { continue };
        for server in set {
            listed.entry(&server.target).or_insert(site);
        }
    }
    for _ in 0..HOST_CHAIN_MAX {
        for (host, addresses) in &survey.hosts {
            let target = |number: &usize| Some(&survey.servers.get(*number)?.target);
            let Some(host) = target(host).filter(|host| !in_file.contains_key(host)) else {
                continue;
            };
            let homes: BTreeSet<Option<&str>> = (addresses.iter().filter_map(target))
                .map(|address| listed.get(address).copied().or_else(|| file.site_of(address)))
                .collect();
            // A host name follows its addresses if they are all in one site.
            if let (1, Some(Some(site))) = (homes.len(), homes.first().copied()) {
                listed.insert(host, site);
            }
        }
    }
    let names: BTreeSet<&str> = listed.values().copied().collect();
    let (mut moved, mut kept) = (BTreeMap::<String, Vec<&Server<'_>>>::new(), Vec::new());
    for mut site in sites {
        let own = slug(&site.name);
        let joined = names.get(own.as_str());
        site.servers.retain(|server| {
            let new = listed.get(&server.target).or(joined);
            new.into_iter()
                .for_each(|new| moved.entry((*new).to_owned()).or_default().push(server));
            new.is_none()
        });
        kept.extend(Some(site).filter(|site| !site.servers.is_empty()));
    }
    let corrected = moved.into_iter().map(|(name, mut servers)| {
        servers.sort_by(|a, b| a.target.cmp(&b.target));
        let evidence = [Evidence::new(EvidenceKind::File, "")].into();
        let cluster =
            Cluster { token: Some(Token::declared(&name)), evidence, ..Cluster::default() };
        Candidate { name, cluster, servers }
    });
    corrected.chain(kept).collect()
}
