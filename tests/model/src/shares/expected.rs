//! Computes the shares of a service from its weights alone, and lists the exceptions.
//!
//! Each name divides its clients among its pools, each pool among its regions, and each region among its endpoints.
//! The result is the same for both kinds of client, and for a nested name whether or not it is flattened.

use super::clients::Stack;
use super::file::{endpoint_id, pool_id, region_id};
use super::service::{Endpoint, Name, Pool, Ranking, Region, Selection, Service, Target};
use std::collections::BTreeSet;

/// A case in which a share may differ from its weight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Exception {
    FilterAll,
    SteeredByLocation,
    SeparateFamilies,
    Ipv6InPartOfRegion,
}

impl Exception {
    pub(super) const ALL: [Self; 4] = [
        Self::FilterAll,
        Self::SteeredByLocation,
        Self::SeparateFamilies,
        Self::Ipv6InPartOfRegion,
    ];

    pub(super) fn reason(self) -> &'static str {
        match self {
            Self::FilterAll => {
                "the filter merges the tied regions, and keeps all their addresses in each answer"
            }
            Self::SteeredByLocation => {
                "resolvers share a NODATA among their clients, so AAAA queries go to the regions that have IPv6"
            }
            Self::SeparateFamilies => {
                "clients that have only IPv6 need an address, so AAAA queries go to the regions that have IPv6"
            }
            Self::Ipv6InPartOfRegion => {
                "a traffic file does not pair IPv4 and IPv6 addresses, so a region's IPv6 endpoints share all its \
                 dual-stack clients; the region keeps its share"
            }
        }
    }
}

/// The expected share of a pool, region or endpoint.
pub(super) struct Share {
    pub label: String,
    /// The IDs of the endpoints at which the clients of this share arrive, behind all nested names.
    pub servers: Vec<usize>,
    pub fraction: f64,
    pub exception: Option<Exception>,
}

impl Share {
    pub(super) fn exception_for(&self, stack: Stack) -> Option<Exception> {
        // All other exceptions concern only AAAA queries.
        self.exception.filter(|found| stack == Stack::Dual || *found == Exception::FilterAll)
    }
}

/// The clients that reach a name, pool, region or endpoint.
#[derive(Clone, Copy)]
struct Flow {
    fraction: f64,
    /// Whether a name on the path answers with addresses, so that no CNAME separates the endpoints behind it.
    is_flattened: bool,
    exception: Option<Exception>,
    depth: usize,
}

impl Flow {
    fn part(self, weight: u16, weights: impl Iterator<Item = u16>) -> Self {
        let total: f64 = weights.map(f64::from).sum();
        Self { fraction: self.fraction * f64::from(weight) / total, depth: self.depth + 1, ..self }
    }
}

pub(super) struct Expected {
    /// Each share precedes the shares into which it is divided.
    pub shares: Vec<Share>,
}

impl Expected {
    pub(super) fn new(service: &Service) -> Self {
        let mut expected = Self { shares: Vec::new() };
        let all = Flow { fraction: 1.0, is_flattened: false, exception: None, depth: 0 };
        expected.add_name(&service.name, all);
        expected
    }

    pub(super) fn exceptions(&self) -> BTreeSet<Exception> {
        self.shares.iter().filter_map(|share| share.exception).collect()
    }

    fn add_name(&mut self, name: &Name, mut flow: Flow) {
        flow.is_flattened |= name.answers_with_addresses();
        if flow.is_flattened && name.has_any_ipv6() && !name.has_ipv6_throughout() {
            if matches!(name.policy.ranking, Some(Ranking::Geo { .. })) {
                flow.exception = Some(Exception::SteeredByLocation);
            } else if name.policy.has_separate_families {
                flow.exception = Some(Exception::SeparateFamilies);
            }
        }

        for pool in &name.pools {
            let mut flow = flow.part(pool.weight, name.pools.iter().map(|pool| pool.weight));
            let endpoints = pool.regions.iter().flat_map(|region| &region.endpoints);
            self.add(format!("pool {}", pool_id(pool)), endpoints, flow);
            if name.policy.selection == Some(Selection::All) {
                flow.exception = Some(Exception::FilterAll);
            }
            self.add_regions(pool, flow);
        }
    }

    fn add_regions(&mut self, pool: &Pool, flow: Flow) {
        for region in &pool.regions {
            let flow = flow.part(region.weight, pool.regions.iter().map(|region| region.weight));
            self.add(format!("region {}", region_id(region.index)), &region.endpoints, flow);
            self.add_endpoints(region, flow);
        }
    }

    fn add_endpoints(&mut self, region: &Region, mut flow: Flow) {
        if flow.is_flattened && flow.fraction > 0.0 && has_ipv6_in_part(region) {
            flow.exception = flow.exception.or(Some(Exception::Ipv6InPartOfRegion));
        }

        for endpoint in &region.endpoints {
            let weights = region.endpoints.iter().map(|endpoint| endpoint.weight);
            let flow = flow.part(endpoint.weight, weights);
            self.add(format!("endpoint {}", endpoint_id(endpoint)), [endpoint], flow);
            if let Target::Name(nested) = &endpoint.target {
                self.add_name(nested, flow);
            }
        }
    }

    fn add<'s>(
        &mut self,
        label: String,
        endpoints: impl IntoIterator<Item = &'s Endpoint>,
        flow: Flow,
    ) {
        self.shares.push(Share {
            label: "  ".repeat(flow.depth - 1) + &label,
            servers: endpoints.into_iter().flat_map(servers_behind).collect(),
            fraction: flow.fraction,
            exception: flow.exception,
        });
    }
}

/// Returns whether an endpoint with a share lacks IPv6, while another endpoint of the region has it.
fn has_ipv6_in_part(region: &Region) -> bool {
    let with_share = region.endpoints.iter().filter(|endpoint| endpoint.weight > 0);
    with_share.filter(|endpoint| !endpoint.has_ipv6_throughout()).any(|lacking| {
        region.endpoints.iter().any(|other| other.id != lacking.id && other.has_any_ipv6())
    })
}

fn servers_behind(endpoint: &Endpoint) -> Vec<usize> {
    match &endpoint.target {
        Target::Name(nested) => nested.endpoints().flat_map(servers_behind).collect(),
        Target::Address { .. } | Target::Host { .. } => vec![endpoint.id],
    }
}
