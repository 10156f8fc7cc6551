//! A cluster with clients around the world, and a browser that is signed in to its console.

use super::console::Visitor;
use gslb_test_traffic::TrafficFile;
use gslb_tests::browser::Browser;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::delay::DelayProxy;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::{find, list};
use gslb_tests::{loopback, traffic};
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

/// The ID, country, latitude and longitude of each region. A small scene has the first three.
const CITIES: &str = "\
    fra DE 50 8.6, iad US 38.9 -77.5, sin SG 1.4 104, ams NL 52.3 4.8, arn SE 59.6 17.9, ath GR 37.9 23.9, \
    bru BE 50.9 4.5, cdg FR 49 2.5, cph DK 55.6 12.6, dub IE 53.4 -6.3, hel FI 60.3 25, lhr GB 51.5 -0.5, \
    lis PT 38.8 -9.1, mad ES 40.5 -3.6, mrs FR 43.4 5.2, mxp IT 45.6 8.7, osl NO 60.2 11.1, otp RO 44.6 26.1, \
    prg CZ 50.1 14.3, vie AT 48.1 16.6, waw PL 52.2 21, zrh CH 47.5 8.5, atl US 33.6 -84.4, bos US 42.4 -71, \
    den US 39.9 -104.7, dfw US 32.9 -97, lax US 33.9 -118.4, mex MX 19.4 -99.1, mia US 25.8 -80.3, \
    msp US 44.9 -93.2, ord US 42 -87.9, phx US 33.4 -112, sea US 47.4 -122.3, sjc US 37.4 -121.9, yul CA 45.5 -73.7, \
    yyz CA 43.7 -79.6, bog CO 4.7 -74.1, eze AR -34.8 -58.5, gig BR -22.8 -43.2, gru BR -23.4 -46.5, \
    lim PE -12 -77.1, scl CL -33.4 -70.8, cpt ZA -34 18.6, dxb AE 25.3 55.4, jnb ZA -26.1 28.2, los NG 6.6 3.3, \
    nbo KE -1.3 36.9, tlv IL 32 34.9, bkk TH 13.7 100.7, bom IN 19.1 72.9, cgk ID -6.1 106.7, del IN 28.6 77.1, \
    hkg HK 22.3 113.9, icn KR 37.5 126.4, kul MY 2.7 101.7, nrt JP 35.8 140.4, tpe TW 25.1 121.2, \
    akl NZ -37 174.8, mel AU -37.7 144.8, syd AU -33.9 151.2";
/// The pools. The pool `web` serves the name `www`, and each other pool serves a name like its ID.
const POOLS: [&str; 5] = ["web", "api", "img", "login", "video"];
/// A rate at which a request and its reply take more than 5 s.
pub(crate) const SLOW_BYTES_PER_S: u64 = 20;
/// The interval at which each city sends a query.
const QUERY_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Size {
    /// 3 regions and 15 endpoints.
    Small,
    /// Like `Small`, but all regions and clients are in Europe.
    European,
    /// 60 regions and 3,000 endpoints.
    Large,
}

struct City {
    id: &'static str,
    country: &'static str,
    lat: f64,
    lon: f64,
    clients: String,
}

fn cities(size: Size) -> impl Iterator<Item = City> {
    let all = CITIES.split(", ").enumerate().map(|(index, line)| {
        let words = Vec::from_iter(line.split(' '));
        let (lat, lon) = (words[2].parse().unwrap(), words[3].parse().unwrap());
        City { id: words[0], country: words[1], lat, lon, clients: format!("10.60.{index}.0/24") }
    });
    all.filter(move |city| size != Size::European || (city.lat > 37.0 && city.lon.abs() < 30.0))
}

/// The probe targets.
pub(crate) struct Servers {
    /// The target of all endpoints of `fra`.
    pub(crate) fra: Endpoint,
    /// The target of the other endpoints that fail in the incident.
    fragile: Endpoint,
    stable: Endpoint,
}

pub(crate) struct Scene {
    pub(crate) browser: Browser,
    pub(crate) visitor: Visitor,
    /// The clients send queries until this is dropped.
    _clients: Sender<()>,
    pub(crate) cluster: Cluster,
    pub(crate) servers: Servers,
    size: Size,
}

impl Scene {
    /// Starts the scene, and waits until all regions are up. The clients query the first node.
    pub(crate) fn start(size: Size, nodes: usize) -> Self {
        let cluster = Cluster::form(&Setup { nodes, ..Setup::default() });
        let [fra, fragile, stable] = [(); 3].map(|()| Endpoint::start(loopback::fresh()));
        let servers = Servers { fra, fragile, stable };
        cluster.apply(&traffic_file(size, &servers));
        let clients = start_clients(size, cluster.nodes[0].dns());
        let visitor = Visitor::start(cluster.operator.context(), cluster.directory());
        let browser = Browser::start(cluster.directory());
        cluster.operator.until("all regions to be up", "status", |status| {
            list(&status["regions"]).iter().all(|region| region["state"] == "up")
        });
        browser.open(&visitor.address);
        browser.wait_for("#live", "UTC");
        Self { browser, visitor, _clients: clients, cluster, servers, size }
    }

    pub(crate) fn open(&self, path: &str) {
        self.browser.open(&format!("{}{path}", self.visitor.site));
        // On a busy machine, the status request can time out. The error page then reloads itself.
        self.browser.wait_for("#live", "UTC");
    }

    /// Replaces the console with one that reaches only the first node, through the returned link.
    pub(crate) fn use_link(&mut self) -> DelayProxy {
        let node = &self.cluster.nodes[0];
        let link = DelayProxy::start(node.address(), node.api().parse().unwrap(), Duration::ZERO);
        let directory = self.cluster.directory().join("behind-link");
        fs::create_dir(&directory).unwrap();

        let context = context_with_server(&self.cluster, &link.address().to_string());
        self.visitor = Visitor::start(&context, &directory);
        self.browser.open(&self.visitor.address);
        link
    }

    /// Waits until the cluster has measured the queries of the clients.
    pub(crate) fn wait_for_queries(&self) {
        self.cluster.operator.until("the queries to be measured", "status", |status| {
            status["clients"]["measured"] == true
        });
    }

    /// Starts an incident: `fra` is down, `iad` is drained and down, and `sin` is down in the pool `api`. In a large
    /// scene, `gru` also fails but is forced up, and `nrt` is drained.
    pub(crate) fn start_incident(&self) {
        let operator = &self.cluster.operator;
        operator.run("drain iad --for 2h --reason", &["CHG-7: new core switch"]);
        if self.size == Size::Large {
            operator.run("drain nrt --for 2h --reason", &["CHG-8: cooling in hall 2"]);
            operator.run("force gru up --for 2h --reason", &["INC-4: false alarms"]);
        }
        self.servers.fra.answer_with(503);
        self.servers.fragile.answer_with(503);
        let failed = if self.size == Size::Large { 160 } else { 11 };
        operator.until("the endpoints to fail", "status", |status| {
            list(&status["down"]).len() == failed
                && find(&status["regions"], "id", "fra")["state"] != "up"
        });
    }
}

/// Writes a context file whose only server has this address.
pub(crate) fn context_with_server(cluster: &Cluster, address: &str) -> PathBuf {
    let original = cluster.operator.context();
    let text = fs::read_to_string(original).unwrap();
    let servers = text.lines().find(|line| line.starts_with("servers")).unwrap();
    let path = original.with_file_name("one-server.toml");
    fs::write(&path, text.replace(servers, &format!("servers = [\"https://{address}\"]"))).unwrap();
    path
}

fn traffic_file(size: Size, servers: &Servers) -> String {
    // The capacity is large enough that the incident overloads no region.
    let (regions, per_pool, capacity) =
        if size == Size::Large { (60, 10, 12) } else { (3, 1, 400) };
    let mut file = TrafficFile::extending(traffic::ZONE);
    for (index, City { id, country, lat, lon, clients }) in cities(size).enumerate() {
        let location = format!("{{ lat = {lat:?}, lon = {lon:?} }}");
        file.place(clients).string("country", country).value("location", location);
        if index < regions {
            file.region(id).location(lat, lon).value("capacity", capacity + index * 7 % 5 * 4);
        }
    }
    file.policy("nearest");
    file.filter("proximity");
    // Only the endpoints that can fail are probed often, which saves most of the scene's CPU time.
    for (id, interval) in [("slow", "60s"), ("fast", "3s")] {
        let monitor = file.monitor(id, "http").path("/health").interval(interval);
        monitor.recheck("300ms").timeout("10s").fall(2).rise(1).cooldown("0ms");
    }
    for (pool_index, pool) in POOLS.into_iter().enumerate() {
        file.pool(pool).monitor("slow").string("brake", "off");
        for (index, City { id, .. }) in cities(size).take(regions).enumerate() {
            let (server, monitor) = match (id, pool) {
                ("fra", _) => (&servers.fra, "fast"),
                ("iad" | "gru", _) | ("sin", "api") => (&servers.fragile, "fast"),
                _ => (&servers.stable, "slow"),
            };
            for number in 0..per_pool {
                file.endpoint(format!("{pool}-{id}-{number}"), id)
                    .address(format!("198.18.{index}.{}", pool_index * per_pool + number + 1))
                    .probe(server.address())
                    .string("monitor", monitor);
            }
        }
        let label = if pool == "web" { "www" } else { pool };
        file.name(format!("{label}.shop.example."), pool).policy("nearest");
    }
    file.finish()
}

fn start_clients(size: Size, node: SocketAddr) -> Sender<()> {
    let (running, stopped) = channel();
    let queries: Vec<Query> =
        cities(size).map(|city| traffic::www().subnet(&city.clients)).collect();
    std::thread::spawn(move || {
        while stopped.recv_timeout(QUERY_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            // A test may stop the node. The clients then try again in the next round.
            let _ = queries.iter().try_for_each(|query| query.send(node).map(drop));
        }
    });
    running
}
