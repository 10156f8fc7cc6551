//! Finds the private addresses that the rules of a name give only to some networks.
//!
//! A filter only ranks regions, so other clients would get these addresses once nothing else is left. The name
//! therefore gets two pools: a complete one for the `sources` of the view, and one without the private addresses.

use super::aliases::{address_of, cname_target};
use super::{Draft, Endpoint, Filter, Steered, SubnetRule};
use crate::clients::Clients;
use geo::Prefix;
use gslb_model::limits::SOURCES_MAX;
use gslb_model::{DnsName, Target};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Maximum number of host names that are followed behind one target.
const HOSTS_MAX: usize = 16;

#[derive(Clone, Debug)]
pub struct InternalView {
    pub(crate) sources: BTreeSet<Prefix>,
    /// The networks within `sources` whose own rules have no private address.
    pub(crate) exceptions: BTreeSet<Prefix>,
    pub(crate) private: BTreeSet<Target>,
}

impl InternalView {
    /// Returns the view of a name that has only private addresses, and answers only some networks.
    pub(crate) fn without_public_answer<'c>(
        steered: &Steered,
        clients: impl Iterator<Item = &'c Clients>,
    ) -> Option<Self> {
        let sources = clients.map(|it| match it {
            Clients::Network(prefix) if prefix.length() > 0 => Some(*prefix),
            _ => None,
        });
        let sources =
            sources.collect::<Option<BTreeSet<_>>>().filter(|it| it.len() <= SOURCES_MAX)?;
        let private = steered.endpoints.iter().map(|it| it.is_private().then(|| it.target.clone()));
        Some(Self {
            sources,
            exceptions: BTreeSet::new(),
            private: private.collect::<Option<_>>()?,
        })
    }

    /// Returns the view of a name whose regions are still the groups of the source. Returns `None` if the name has
    /// none, or if `sources` cannot express it.
    fn find(steered: &Steered, draft: &Draft) -> Option<Self> {
        let is_private = |it: &Endpoint| draft.is_private(&it.target);
        let has_networks = steered.filters.iter().any(|it| matches!(it, Filter::Subnet(_)));
        if !has_networks || !steered.endpoints.iter().any(is_private) {
            return None;
        }
        let (mut rules, mut open) = (Vec::new(), BTreeSet::new());
        for filter in &steered.filters {
            match filter {
                Filter::Subnet(own) => rules.extend(own),
                other => open.extend(other.clone().regions_mut().into_iter().map(|it| it.clone())),
            }
        }
        let is_default = |rule: &&&SubnetRule| rule.clients.iter().any(|it| it.length() == 0);
        // A rule for all networks replaces the other filters.
        if rules.iter().any(|rule| is_default(&rule)) {
            open = rules.iter().filter(is_default).flat_map(|rule| rule.regions.concat()).collect();
        }
        let is_open =
            |it: &Endpoint| open.contains(&it.region) && !steered.network_only.contains(&it.target);
        let public = steered.endpoints.iter().filter(|it| is_open(it) || !is_private(it));
        // Where the source ranks a private server only for some networks, a private fallback belongs to them too.
        let has_private_rank = steered.network_only.iter().any(|it| draft.is_private(it));
        let spares = steered.fallback().iter().filter(|it| !(has_private_rank && is_private(it)));
        let public = BTreeSet::from_iter(public.chain(spares).map(|it| &it.target));
        let private = steered
            .endpoints
            .iter()
            .chain(steered.fallback())
            .filter(|it| !public.contains(&it.target));
        let groups = BTreeSet::from_iter(private.clone().map(|it| &it.region));
        let networks = |is_internal: bool| {
            let has_private =
                |rule: &SubnetRule| rule.regions.iter().flatten().any(|it| groups.contains(it));
            let matching = rules.iter().filter(move |rule| has_private(rule) == is_internal);
            matching.flat_map(|rule| rule.clients.iter().copied())
        };
        let sources = BTreeSet::from_iter(networks(true));
        if sources.is_empty() || !steered.endpoints.iter().any(|it| public.contains(&it.target)) {
            return None;
        }
        let is_inside = |network: &Prefix| {
            let mut wider =
                (0..network.length()).filter_map(|it| Prefix::containing(network.address(), it));
            !sources.contains(network) && wider.any(|it| sources.contains(&it))
        };
        let exceptions = BTreeSet::from_iter(networks(false).filter(is_inside));
        let private = private.map(|it| it.target.clone()).collect();
        (sources.len().max(exceptions.len()) <= SOURCES_MAX).then_some(Self {
            sources,
            exceptions,
            private,
        })
    }
}

impl Draft {
    /// Returns whether a target is a private address, or a host name that the imported zones resolve only to such
    /// addresses.
    fn is_private(&self, target: &Target) -> bool {
        let (mut pending, mut seen, mut has_address) =
            (vec![target.clone()], BTreeSet::new(), false);
        while let Some(target) = pending.pop() {
            match target {
                Target::Address(address) if is_private(address) => has_address = true,
                // An internal host often has a global IPv6 address beside its private IPv4 address.
                Target::Address(IpAddr::V6(_)) => {}
                Target::Address(_) => return false,
                Target::Alias(host) if seen.len() < HOSTS_MAX && seen.insert(host.clone()) => {
                    pending.extend(self.targets_of(&host))
                }
                Target::Alias(_) => {}
            }
        }
        has_address
    }

    /// Returns the addresses and CNAME targets of a host name, or else those of the closest wildcard.
    fn targets_of(&self, host: &DnsName) -> Vec<Target> {
        let zone = self.zone_of(host).and_then(|apex| self.zones.get(&apex));
        let parents = std::iter::successors(host.parent(), DnsName::parent);
        let wildcards = parents.filter_map(|it| format!("*.{it}").parse().ok());
        let target = |it| {
            address_of(it).map(Target::Address).or_else(|| cname_target(it).map(Target::Alias))
        };
        let found = [host.clone()].into_iter().chain(wildcards).find_map(|name| {
            match self.names.get(&name) {
                Some(steered) => {
                    Some(steered.endpoints.iter().map(|it| it.target.clone()).collect())
                }
                None => Some(zone?.get(&name)?.iter().filter_map(target).collect()),
            }
        });
        found.unwrap_or_default()
    }

    /// Finds the view of each name that has none yet.
    pub(crate) fn find_internal_views(&mut self) {
        let views = Vec::from_iter(self.names.values().map(|it| InternalView::find(it, self)));
        for (steered, view) in self.names.values_mut().zip(views) {
            steered.internal_view = steered.internal_view.take().or(view);
        }
    }
}

pub(super) fn is_private(address: IpAddr) -> bool {
    match address {
        // VPNs use the shared address space 100.64.0.0/10 (RFC 6598).
        IpAddr::V4(v4) => v4.is_private() || matches!(v4.octets(), [100, 64..=127, ..]),
        IpAddr::V6(address) => address.is_unique_local(),
    }
}

impl Steered {
    /// Sets `network_only`. `is_open` takes an endpoint with its position, and returns whether the source lists that
    /// endpoint for clients without a network rule. If those clients get private addresses, the name has no view.
    pub(crate) fn find_network_only(
        &mut self,
        endpoints: &[Endpoint],
        is_open: impl Fn(usize, &Endpoint) -> bool,
    ) {
        self.network_only = endpoints.iter().map(|it| it.target.clone()).collect();
        for (_, open) in endpoints.iter().enumerate().filter(|(at, it)| is_open(*at, it)) {
            if open.is_private() {
                return self.network_only.clear();
            }
            self.network_only.remove(&open.target);
        }
    }
}
