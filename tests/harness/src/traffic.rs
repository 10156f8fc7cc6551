//! The traffic file that most tests use, and helpers that start clusters which serve it.

use crate::client::{Query, Response};
use crate::cluster::{Cluster, Setup};
use crate::endpoint::Endpoint;
use crate::loopback;
use gslb_test_traffic::TrafficFile;

/// The declaration of the zone `shop.example`, with the static name `www-static`.
pub const ZONE: &str = r#"
[[zones]]
name = "shop.example."
records = """
@ 300 SOA ns1 host 1 7200 900 86400 60
@ 300 NS ns1
ns1 300 A 192.0.2.53
www-static 300 A 192.0.2.80
"""
"#;

pub struct Region {
    pub id: &'static str,
    pub at: (f64, f64),
    pub weight: u16,
    /// The last byte of the region's IPv4 address (198.51.100.N) and of its IPv6 address.
    pub address: u8,
}

/// The test regions: Frankfurt, Ashburn and Singapore.
pub const REGIONS: [Region; 3] = [
    Region { id: "fra", at: (50.11, 8.68), weight: 60, address: 1 },
    Region { id: "iad", at: (39.04, -77.49), weight: 30, address: 2 },
    Region { id: "sin", at: (1.29, 103.85), weight: 10, address: 3 },
];

impl Region {
    pub fn v4(&self) -> String {
        format!("198.51.100.{}", self.address)
    }

    pub fn v6(&self) -> String {
        format!("2001:db8::{}", self.address)
    }
}

/// Starts a cluster of `nodes` nodes that serves the traffic file without probes.
pub fn cluster(nodes: usize) -> Cluster {
    let cluster = Cluster::form(&Setup { nodes, ..Setup::default() });
    cluster.apply(&file(&[]));
    cluster
}

/// Starts a cluster of `nodes` nodes that serves the traffic file, and one mock server per region as the probe target.
pub fn probed(nodes: usize) -> (Cluster, [Endpoint; 3]) {
    let (cluster, servers) = (Cluster::form(&Setup { nodes, ..Setup::default() }), servers());
    cluster.apply(&file(&servers));
    (cluster, servers)
}

/// Returns a query for `www.shop.example`, which fails over between the regions in order.
pub fn www() -> Query {
    Query::new("www.shop.example.", "A")
}

/// Returns a predicate that checks whether an answer contains only the address of this region.
pub fn steers_to(region: usize) -> impl Fn(&Response) -> bool {
    move |answer| answer.data() == [REGIONS[region].v4()]
}

pub fn servers() -> [Endpoint; 3] {
    [0, 1, 2].map(|_| Endpoint::start(loopback::fresh()))
}

/// Builds the complete traffic file: the zone, the regions, a pool `web` across all regions, the policies, and one name
/// per policy.
///
/// `servers` are the probe targets of the regions' endpoints, in region order. If `servers` is empty, the pool has no
/// monitor.
pub fn file(servers: &[Endpoint]) -> String {
    with_zone(ZONE, servers)
}

/// Builds the complete traffic file with `zone` in place of the default zone declaration.
pub fn with_zone(zone: &str, servers: &[Endpoint]) -> String {
    let mut file = TrafficFile::extending(base(zone));
    if servers.is_empty() {
        file.pool("web");
    } else {
        // The monitor has short intervals, so that failures are detected quickly.
        file.monitor("http", "http")
            .path("/health")
            .interval("400ms")
            .recheck("150ms")
            .timeout("2s")
            .fall(2)
            .rise(2)
            .cooldown("0ms");
        file.pool("web").monitor("http");
    }
    for (index, region) in REGIONS.iter().enumerate() {
        for (family, address) in [("4", region.v4()), ("6", region.v6())] {
            let id = region.id;
            let endpoint = file.endpoint(format!("web-{id}-{family}"), id).address(address);
            if let Some(server) = servers.get(index) {
                endpoint.probe(server.address());
            }
        }
    }
    file.name("www.shop.example.", "web").policy("first-fra");
    file.name("near.shop.example.", "web").policy("nearest");
    file.name("shares.shop.example.", "web").policy("shares").ttl(10);
    file.finish()
}

pub fn base(zone: &str) -> String {
    let mut file = TrafficFile::extending(zone);
    for Region { id, at: (lat, lon), weight, .. } in REGIONS {
        file.region(id).location(lat, lon).weight(weight);
    }
    file.policy("first-fra");
    file.filter("failover").strings("order", ["fra", "iad", "sin"]);
    file.policy("nearest");
    file.filter("proximity");
    file.policy("shares");
    file.filter("weighted");
    file.finish()
}
