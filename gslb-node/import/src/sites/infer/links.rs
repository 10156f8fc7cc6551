//! Joins clusters by the evidence besides labels, strongest evidence first.

use super::clusters::{Clusters, Link};
use super::survey::{Survey, is_one_network, network};
use crate::sites::map::{Evidence, EvidenceKind};
use geo::Prefix;
use gslb_model::Target;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// Maximum number of clusters with the same word that a server is compared with. The limit keeps the time linear.
const CANDIDATES_MAX: usize = 8;

/// The servers of each network, sorted by address.
type Networks = BTreeMap<Prefix, Vec<(u128, usize)>>;

pub(super) struct Linker<'s> {
    pub(super) survey: &'s Survey<'s>,
    pub(super) clusters: &'s mut Clusters,
}

impl Linker<'_> {
    pub(super) fn run(&mut self) {
        self.join_hosts_in_one_network();
        let divided = self.join_networks();
        self.join_twins();
        self.join_other_hosts();
        self.join_cities();
        self.join_words();
        self.join_neighbours(&divided);
        self.join_companions();
        // The weaker links may have reduced the addresses of a group to one cluster for each family.
        self.join_twins();
        self.join_remaining_twins();
        self.rejoin_hosts();
    }

    fn target(&self, server: usize) -> Option<&Target> {
        self.survey.servers.get(server).map(|server| &server.target)
    }

    fn is_ipv6(&self, server: usize) -> Option<bool> {
        network(self.target(server)?).map(|network| network.address().is_ipv6())
    }

    fn join_hosts_in_one_network(&mut self) {
        let evidence = Evidence::new(EvidenceKind::HostAddress, "");
        for (host, addresses) in &self.survey.hosts {
            let is_plain = |server: &usize| {
                let server = self.survey.servers.get(*server);
                server.is_some_and(|server| network(&server.target).is_some())
            };
            let families: BTreeSet<_> = addresses.iter().map(|n| self.is_ipv6(*n)).collect();
            if addresses.iter().all(is_plain)
                && families.len() == addresses.len()
                && is_one_network(addresses.iter().filter_map(|server| self.target(*server)))
            {
                for address in addresses {
                    self.clusters.link(*host, *address, Link::Certain, &evidence);
                }
            }
        }
    }

    /// Joins each host name with its addresses if those are in one site. Otherwise the host name has no site.
    fn join_other_hosts(&mut self) {
        let evidence = Evidence::new(EvidenceKind::HostAddress, "");
        for (host, addresses) in &self.survey.hosts {
            if let Some(root) = self.clusters.common_root(addresses.iter().copied()) {
                self.clusters.link(*host, root, Link::Certain, &evidence);
            } else if self
                .clusters
                .get(*host)
                .is_some_and(|own| own.token.is_none() && own.size == 1)
            {
                self.clusters.update(*host, |cluster| {
                    cluster.is_shared = true;
                    cluster.evidence.insert(Evidence::new(EvidenceKind::SeveralSites, ""));
                });
            }
        }
    }

    /// Joins each host name that seemed to serve several sites with its addresses, if weaker links have joined those.
    fn rejoin_hosts(&mut self) {
        let evidence = Evidence::new(EvidenceKind::HostAddress, "");
        for (host, addresses) in &self.survey.hosts {
            let is_spread =
                self.clusters.get(*host).is_some_and(|own| own.is_shared && own.token.is_none());
            let root = self.clusters.common_root(addresses.iter().copied());
            let root = root.filter(|root| self.clusters.get(*root).is_some_and(|c| !c.is_shared));
            if let Some(root) = root.filter(|_| is_spread) {
                self.clusters.update(*host, |cluster| {
                    cluster.is_shared = false;
                    cluster.evidence.clear();
                });
                self.clusters.link(*host, root, Link::Certain, &evidence);
            }
        }
    }

    /// Joins the servers of each network. Returns the networks that seem to have several sites instead.
    fn join_networks(&mut self) -> Networks {
        let mut networks = Networks::new();
        for (target, server) in &self.survey.numbers {
            let is_shared = self.clusters.get(*server).is_some_and(|cluster| cluster.is_shared);
            if let (Target::Address(address), Some(own), false) =
                (target, network(target), is_shared)
            {
                let bits = match address {
                    IpAddr::V4(address) => address.to_bits().into(),
                    IpAddr::V6(address) => address.to_bits(),
                };
                networks.entry(own).or_default().push((bits, *server));
            }
        }
        let v4 = networks.keys().filter(|network| network.address().is_ipv4()).count();
        let v6 = networks.len() - v4;
        let has_hosts = self.survey.numbers.keys().any(|target| network(target).is_none());
        networks.retain(|own, servers| {
            let tokens =
                || servers.iter().filter_map(|(_, n)| self.clusters.get(*n)?.token.as_ref());
            let labels: BTreeSet<_> = tokens().filter(|t| t.is_strong()).map(|t| &t.key).collect();
            let areas: BTreeSet<_> = tokens().filter_map(|token| token.area()).collect();
            // A source that steers has several sites. If all its servers are neighbours, nearness is no evidence.
            let is_only = if own.address().is_ipv4() { v4 == 1 && !has_hosts } else { v6 == 1 };
            if is_only
                || labels.len() > 1
                || areas.len() > 1
                || self.survey.divided_networks.contains(own)
            {
                return true;
            }
            let evidence = Evidence::new(EvidenceKind::Network, own);
            for ((_, a), (_, b)) in servers.iter().zip(servers.iter().skip(1)) {
                self.clusters.link(*a, *b, Link::Likely, &evidence);
            }
            false
        });
        networks
    }

    /// Joins the IPv4 and IPv6 addresses of a group. The pairs that occur most often are joined first.
    fn join_twins(&mut self) {
        let mut counts: BTreeMap<(usize, usize), usize> = BTreeMap::new();
        for group in &self.survey.groups {
            let [v4, v6] = [false, true].map(|is_ipv6| {
                let family = group.iter().copied().filter(|n| self.is_ipv6(*n) == Some(is_ipv6));
                self.clusters.common_root(family)
            });
            if let Some(pair) = v4.zip(v6) {
                *counts.entry(pair).or_default() += 1;
            }
        }
        let mut pairs: Vec<_> = counts.into_iter().collect();
        pairs.sort_by_key(|(_, count)| Reverse(*count));
        let evidence = Evidence::new(EvidenceKind::Twins, "");
        for ((v4, v6), _) in pairs {
            // A single IPv6 address cannot bridge two sites, so it may be an alternative to others of its twin's site.
            let is_single = self.clusters.get(v6).is_some_and(|cluster| cluster.size == 1);
            let link = if is_single { Link::Likely } else { Link::Weak };
            self.clusters.link(v4, v6, link, &evidence);
        }
    }

    /// In a group whose other sites have both families, joins the only site without IPv6 and the only one without IPv4.
    fn join_remaining_twins(&mut self) {
        let all: Vec<usize> = (0..self.survey.servers.len()).collect();
        let [v4, v6] = self.roots_by_family(&all);
        let mut single = &v4 ^ &v6;
        let evidence = Evidence::new(EvidenceKind::Twins, "");
        for group in &self.survey.groups {
            let [v4, v6] = self.roots_by_family(group);
            if let [a, b] = *Vec::from_iter(&v4 ^ &v6).as_slice()
                && v4.len() == v6.len()
                && single.contains(&a)
                && single.contains(&b)
                && self.clusters.link(a, b, Link::Weak, &evidence)
            {
                single.remove(&a);
                single.remove(&b);
            }
        }
    }

    /// Returns the clusters of the IPv4 addresses and those of the IPv6 addresses among `servers`.
    fn roots_by_family(&self, servers: &[usize]) -> [BTreeSet<usize>; 2] {
        [false, true].map(|is_ipv6| {
            let family = servers.iter().filter(|own| self.is_ipv6(**own) == Some(is_ipv6));
            family.map(|own| self.clusters.root(*own)).collect()
        })
    }

    /// Joins the clusters of a city, such as `fra` and `eu-central-1`, unless the city has several declared sites.
    fn join_cities(&mut self) {
        let mut cities: BTreeMap<&str, BTreeSet<(bool, usize)>> = BTreeMap::new();
        for server in 0..self.survey.servers.len() {
            let token = self.clusters.get(server).and_then(|cluster| cluster.token.as_ref());
            if let Some((token, known)) = token.and_then(|token| Some((token, token.known?))) {
                let entry = (!token.is_strong(), self.clusters.root(server));
                cities.entry(known.city).or_default().insert(entry);
            }
        }
        for (city, roots) in cities {
            let is_ambiguous = roots.iter().filter(|(is_weak, _)| !is_weak).count() > 1;
            let roots = roots.into_iter().filter(|(is_weak, _)| *is_weak || !is_ambiguous);
            self.join_all(roots.map(|(_, root)| root), &Evidence::new(EvidenceKind::City, city));
        }
    }

    fn join_words(&mut self) {
        let mut words: BTreeMap<&str, (EvidenceKind, Vec<usize>)> = BTreeMap::new();
        for (number, server) in self.survey.servers.iter().enumerate() {
            for (word, kind) in &server.words {
                words.entry(word).or_insert((*kind, Vec::new())).1.push(number);
            }
        }
        for (word, (kind, servers)) in words {
            self.join_all(servers.into_iter(), &Evidence::new(kind, word));
        }
    }

    /// Joins each server with the first earlier server that accepts a weak link.
    fn join_all(&mut self, servers: impl Iterator<Item = usize>, evidence: &Evidence) {
        let mut earlier: Vec<usize> = Vec::new();
        for server in servers {
            let is_linked = earlier
                .iter()
                .any(|other| self.clusters.link(*other, server, Link::Weak, evidence));
            if !is_linked && earlier.len() < CANDIDATES_MAX {
                earlier.push(server);
            }
        }
    }

    /// Within networks that have several sites, joins the servers for the same clients, and then the nearest addresses.
    fn join_neighbours(&mut self, networks: &Networks) {
        for (own, servers) in networks {
            let evidence = Evidence::new(EvidenceKind::Network, own);
            let mut by_clients: BTreeMap<_, Vec<usize>> = BTreeMap::new();
            for (_, number) in servers {
                let groups = self.survey.servers.get(*number).map(|server| &server.client_groups);
                if let Some(groups) = groups.filter(|groups| !groups.is_empty()) {
                    by_clients.entry(groups).or_default().push(*number);
                }
            }
            by_clients.into_values().for_each(|same| self.join_all(same.into_iter(), &evidence));
            let pairs = servers.iter().zip(servers.iter().skip(1));
            let mut gaps: Vec<_> = pairs.map(|(a, b)| (b.0 - a.0, a.1, b.1)).collect();
            gaps.sort_unstable();
            for (_, a, b) in gaps {
                let is_unlabelled = |server: usize| {
                    let own = self.survey.servers.get(server);
                    own.is_some_and(|own| own.words.is_empty())
                };
                let link =
                    if is_unlabelled(a) || is_unlabelled(b) { Link::Weak } else { Link::Faint };
                self.clusters.link(a, b, link, &evidence);
            }
        }
    }

    /// Joins a server about which nothing else is known with the other servers of its group, such as two addresses
    /// from a cloud provider's pool.
    fn join_companions(&mut self) {
        let evidence = Evidence::new(EvidenceKind::SameGroup, "");
        for group in &self.survey.alternatives {
            for (a, b) in group.iter().zip(group.iter().skip(1)) {
                let is_alone = |server: usize| {
                    let cluster = self.clusters.get(server);
                    cluster.is_some_and(|cluster| cluster.size == 1 && cluster.token.is_none())
                };
                if (is_alone(*a) || is_alone(*b)) && self.is_ipv6(*a) == self.is_ipv6(*b) {
                    self.clusters.link(*a, *b, Link::Faint, &evidence);
                }
            }
        }
    }
}
