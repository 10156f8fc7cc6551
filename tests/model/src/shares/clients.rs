//! Clients that resolve the name of a service, and the endpoints at which they arrive.

use super::file::{host_name, owner_of, steered_name};
use super::service::{Name, Service, Target};
use crate::wire::{Family, NOERROR, Query};
use gslb_data_path::answer::Worker;
use gslb_data_path::compile::Published;
use gslb_model::DnsName;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

/// The address of the client in network number 0.
const FIRST_CLIENT: Ipv4Addr = Ipv4Addr::new(32, 0, 0, 1);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stack {
    Ipv4,
    /// Uses the A answer only if the AAAA query gets NODATA.
    Dual,
}

impl Stack {
    pub(super) const ALL: [Self; 2] = [Self::Ipv4, Self::Dual];
}

/// One IPv4 client and one dual-stack client in each of many networks.
pub(super) struct Clients<'s> {
    service: &'s Service,
    published: &'s Published,
    worker: Worker,
    name: DnsName,
    /// Each external host name, and the ID of its endpoint.
    hosts: Vec<(DnsName, usize)>,
    count: u32,
    without_ipv6: u32,
    /// The number of clients, by [`Stack`] and by the ID of the endpoint.
    arrivals: [Vec<f64>; 2],
}

impl<'s> Clients<'s> {
    pub(super) fn new(service: &'s Service, published: &'s Published) -> Self {
        let endpoints = service.name.with_nested().into_iter().flat_map(Name::endpoints);
        let hosts = endpoints.filter(|endpoint| matches!(endpoint.target, Target::Host { .. }));
        Self {
            service,
            published,
            worker: Worker::new(Arc::default()),
            name: steered_name(&service.name),
            hosts: hosts.map(|endpoint| (host_name(endpoint), endpoint.id)).collect(),
            count: 0,
            without_ipv6: 0,
            arrivals: Stack::ALL.map(|_| vec![0.0; service.ids]),
        }
    }

    /// Returns the number of clients of each stack.
    pub(super) fn count(&self) -> u32 {
        self.count
    }

    /// Returns the number of dual-stack clients whose AAAA query got NODATA.
    pub(super) fn without_ipv6(&self) -> u32 {
        self.without_ipv6
    }

    /// Returns the fraction of the clients that arrived at any of these endpoints.
    pub(super) fn share(&self, stack: Stack, endpoints: &[usize]) -> f64 {
        let arrivals = &self.arrivals[stack as usize];
        endpoints.iter().map(|id| arrivals[*id]).sum::<f64>() / f64::from(self.count)
    }

    /// Resolves the name from `count` further /24 networks, because `sticky` treats each network as one client.
    pub(super) fn add(&mut self, count: u32) {
        for _ in 0..count {
            let network = self.service.first_network + self.count;
            let client = Ipv4Addr::from_bits(FIRST_CLIENT.to_bits() + (network << 8)).into();
            self.count += 1;
            for stack in Stack::ALL {
                self.connect(client, stack);
            }
        }
    }

    /// Resolves the name for one client, and counts the client at its endpoint.
    fn connect(&mut self, client: IpAddr, stack: Stack) {
        let arrivals = &mut self.arrivals[stack as usize];
        let mut family = if stack == Stack::Dual { Family::V6 } else { Family::V4 };
        let mut target = None;
        let addresses = loop {
            let name = target.as_ref().unwrap_or(&self.name);
            let query = Query { name, family, client, has_ecs: self.service.has_ecs };
            let response = query.send(&mut self.worker, self.published);
            assert_eq!(response.rcode, NOERROR, "{query:?}");

            if let Some(cname) = response.cname {
                // Other name servers answer for an external host name.
                if let Some((_, id)) = self.hosts.iter().find(|(host, _)| *host == cname) {
                    arrivals[*id] += 1.0;
                    return;
                }
                target = Some(cname);
            } else if response.addresses.is_empty() {
                assert_eq!(family, Family::V6, "{query:?} gets NODATA");
                // Resolvers cache A and AAAA answers separately, so the A answer may come from another draw. That is so
                // here, because the IPv4 client of this network has used the first draw.
                self.without_ipv6 += 1;
                family = Family::V4;
            } else {
                break response.addresses;
            }
        };

        // A client picks any address. Counting a fraction for each gives the same mean with less noise.
        for address in &addresses {
            arrivals[owner_of(*address)] += 1.0 / addresses.len() as f64;
        }
    }
}
