//! Finds the sites that rest on a guess. If the guess is wrong, a drain leaves clients in the site or moves too many.

use super::Candidate;
use super::survey::{Server, Source, network};
use super::words::TokenKind;
use crate::Origin;
use crate::sites::map::EvidenceKind;
use geo::{Country, Prefix};
use gslb_model::DnsName;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of sites that a note names.
const LISTED_MAX: usize = 8;

/// An inferred site that the site file does not confirm.
struct Unconfirmed<'s> {
    id: &'s str,
    site: &'s Candidate<'s>,
    /// The steered names that label a server of the site.
    names: BTreeSet<&'s DnsName>,
    networks: BTreeMap<Prefix, Vec<&'s Server<'s>>>,
}

/// Returns a note for each doubtful site or network. `ids` has the identifier of each site.
pub(super) fn find(sites: &[Candidate<'_>], ids: &[&str]) -> Vec<(Origin, String)> {
    let mut all = Vec::new();
    for (site, id) in sites.iter().zip(ids) {
        if site.cluster.is_shared || site.cluster.has(EvidenceKind::File) {
            continue;
        }
        let mut own = Unconfirmed { id, site, names: BTreeSet::new(), networks: BTreeMap::new() };
        for server in &site.servers {
            own.names.extend(server.labelled_by.values().flatten());
            network(&server.target)
                .into_iter()
                .for_each(|at| own.networks.entry(at).or_default().push(server));
        }
        all.push(own);
    }
    let servers = sites.iter().flat_map(|site| &site.servers);
    let networks: BTreeSet<Prefix> = servers.filter_map(|own| network(&own.target)).collect();
    let v4 = networks.iter().filter(|own| own.address().is_ipv4()).count();
    let (mut notes, mut cities) = (Vec::new(), BTreeMap::new());
    let mut by_network: BTreeMap<Prefix, Vec<&Unconfirmed<'_>>> = BTreeMap::new();
    for own in &all {
        let mut note = |text| notes.push((Origin::without_file(format!("site {}", own.id)), text));
        if let Some(other) = own.city().and_then(|city| cities.insert(city, own))
            && other.names.is_disjoint(&own.names)
        {
            note(format!("{} is in the same city, and may be the same site", other.id));
        }
        if v4 > 0 && own.is_stray_ipv6() {
            note(
                "nothing links its IPv6 addresses to another site, so no other drain removes them"
                    .to_owned(),
            );
        }
        if let Some(network) = own.network_named_after_clients() {
            note(format!("its only link to {network} is a label that may describe clients"));
        }
        // One IPv6 network often has several sites, whose addresses follow their twins.
        let relevant = own.networks.keys().filter(|at| v4 == 0 || at.address().is_ipv4());
        relevant.for_each(|at| by_network.entry(*at).or_default().push(own));
    }
    for (network, sites) in by_network {
        if is_divided_by_guess(network, &sites, v4 > 1) {
            let ids: Vec<&str> = sites.iter().take(LISTED_MAX).map(|own| own.id).collect();
            let text =
                format!("its division into {} sites ({}) is a guess", sites.len(), ids.join(", "));
            notes.push((Origin::without_file(format!("network {network}")), text));
        }
    }
    notes
}

/// Returns whether a network has servers without a label beside labelled sites, or a site that no steered name contrasts
/// with the others. If the source has no other network, nearness is no reason for doubt.
fn is_divided_by_guess(network: Prefix, sites: &[&Unconfirmed<'_>], has_others: bool) -> bool {
    let labelled = sites.iter().filter(|own| own.site.cluster.token.is_some()).count();
    if sites.len() < 2 || labelled < if has_others { 1 } else { 2 } {
        return false;
    }
    sites.iter().any(|own| {
        let mut servers = own.networks.get(&network).into_iter().flatten();
        let mut others = sites.iter().filter(|other| other.id != own.id);
        servers.any(|server| server.votes.is_empty())
            || (has_others && others.all(|other| other.names.is_disjoint(&own.names)))
    })
}

impl Unconfirmed<'_> {
    /// Returns the city of a data centre that has no number.
    fn city(&self) -> Option<&'static str> {
        let token =
            self.site.cluster.token.as_ref().filter(|own| own.kind == TokenKind::Declared)?;
        Some(token.known.filter(|_| !token.is_numbered())?.city)
    }

    fn is_stray_ipv6(&self) -> bool {
        let is_ipv6 =
            |own: &&Server<'_>| network(&own.target).is_some_and(|at| at.address().is_ipv6());
        self.site.cluster.token.is_none() && self.site.servers.iter().all(is_ipv6)
    }

    /// Returns one of several IPv4 networks whose only label is a country in a rule for clients, such as `singapore`.
    fn network_named_after_clients(&self) -> Option<Prefix> {
        let v4 = || self.networks.iter().filter(|(at, _)| at.address().is_ipv4());
        v4().nth(1)?;
        let found = v4().find(|(_, servers)| {
            let mut votes = servers.iter().flat_map(|own| &own.votes).peekable();
            // Airport codes such as `fra` are also the three-letter codes of countries.
            votes.peek().is_some()
                && votes.all(|((source, _), (token, _))| {
                    *source == Source::LooseLabel
                        && token.text.len() > 3
                        && Country::named(&token.text.replace('-', " ")).is_some()
                })
        });
        found.map(|(network, _)| *network)
    }
}
