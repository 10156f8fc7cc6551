//! Imports configurations of gdnsd, Knot and PowerDNS, runs a node next to the original daemon, and checks that both
//! give the same answers.

mod gdnsd;
mod gdnsd_forms;
mod generated;
mod knot;
mod powerdns;
mod powerdns_forms;

use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs, tree, wait};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::process::Command;

/// The port on which the endpoints are probed.
const PORT: u16 = 5380;

/// Indexes of the cities in the test GeoIP database, which lie on six continents. `VAGUE_LOCATIONS` below lists entries
/// without a city: a country, an unknown location and a continent.
const CITIES: std::ops::RangeInclusive<u8> = 1..=36;
const VAGUE_LOCATIONS: [u8; 3] = [40, 42, 44];
const FRANKFURT: u8 = 1;

/// A third-party daemon, and a node that serves the imported configuration.
struct Pair {
    cluster: Cluster,
    daemon: Option<Process>,
    address: SocketAddr,
    /// The address and server of each endpoint, by placeholder name (`fra` for `<fra>`). The server is `None` while the
    /// endpoint is down.
    endpoints: BTreeMap<&'static str, (IpAddr, Option<Endpoint>)>,
}

impl Pair {
    fn new(endpoints: &[&'static str]) -> Self {
        let places = ["city", "asn"].map(|kind| tree::data(&format!("place/lab/lab-{kind}.mmdb")));
        let mut cluster =
            Cluster::init(&["n1"], &Setup { geoip_files: places.into(), ..Setup::default() });
        // Configure the node as its own resolver, so that it sends no lookups to outside servers.
        let resolvers = format!("[dns]\nresolvers = [\"{}\"]\n", cluster.nodes[0].dns());
        cluster.nodes[0].edit_config(|text| text.replace("[dns]\n", &resolvers));
        cluster.start();
        let address = SocketAddr::new(loopback::fresh(), 5300);
        let mut pair = Self { cluster, daemon: None, address, endpoints: BTreeMap::new() };
        endpoints.iter().for_each(|name| pair.add_endpoint(name, loopback::fresh()));
        pair
    }

    fn add_endpoint(&mut self, name: &'static str, address: IpAddr) {
        self.endpoints.insert(name, (address, Some(Endpoint::start_at((address, PORT).into()))));
    }

    /// Stops the endpoints in `down`, and starts all others.
    fn set_down(&mut self, down: &[&str]) {
        for (name, (address, server)) in &mut self.endpoints {
            if down.contains(name) {
                *server = None;
            } else if server.is_none() {
                *server = Some(Endpoint::start_at((*address, PORT).into()));
            }
        }
    }

    fn fill_placeholders(&self, text: &str) -> String {
        let known = [
            ("folder", self.cluster.directory().join("old").display().to_string()),
            ("lab", tree::data("place/lab").display().to_string()),
            ("listen", self.address.ip().to_string()),
            ("port", PORT.to_string()),
        ];
        let endpoints =
            self.endpoints.iter().map(|(name, (address, _))| (*name, address.to_string()));
        let all = known.into_iter().chain(endpoints);
        all.fold(text.to_owned(), |text, (name, value)| text.replace(&format!("<{name}>"), &value))
    }

    /// Writes the daemon's files, starts it, then imports its directory and applies the result. Returns the traffic
    /// file.
    fn start(&mut self, format: &str, files: &[(&str, &str)], command: &str) -> String {
        let [old, new] = ["old", "new"].map(|name| self.cluster.directory().join(name));
        for (path, text) in files {
            std::fs::create_dir_all(old.join(path).parent().unwrap()).unwrap();
            std::fs::write(old.join(path), self.fill_placeholders(text)).unwrap();
        }
        let mut words = command.split(' ');
        let mut daemon = Command::new(programs::find(words.next().unwrap()).unwrap());
        // Clear the environment, because PowerDNS would send its probes through a proxy that is configured there.
        daemon.env_clear().args(words.map(|word| self.fill_placeholders(word)));
        self.daemon =
            Some(Process::start(format, &mut daemon, &self.cluster.directory().join("daemon.log")));
        let [old, out, file] =
            [old, new.clone(), new.join("traffic.toml")].map(|path| path.display().to_string());
        let sites = files
            .iter()
            .any(|(path, _)| *path == "sites.map")
            .then(|| format!("--sites={old}/sites.map"));
        let arguments = [format, &old, "--out", &out].into_iter().chain(sites.as_deref());
        self.cluster.operator.run("import", &Vec::from_iter(arguments));
        self.cluster.operator.run("apply --wait -f", &[&file]);
        Query::new("example.com.", "SOA").until(self.address, |answer| answer.authoritative);
        std::fs::read_to_string(file).unwrap()
    }

    fn servers(&self) -> [SocketAddr; 2] {
        [self.address, self.cluster.nodes[0].dns()]
    }

    /// Waits until both servers return `data` to a client at `location`, so that later comparisons see the intended
    /// health state.
    #[track_caller]
    fn expect(&self, name: &str, location: u8, data: &[&str]) {
        self.expect_each(name, location, data, data);
    }

    /// Waits until the daemon returns `old` and the node returns `new` to a client at `location`.
    #[track_caller]
    fn expect_each(&self, name: &str, location: u8, old: &[&str], new: &[&str]) {
        let query = query(name, "A").subnet(&format!("198.18.{location}.0/24"));
        for (server, data) in self.servers().into_iter().zip([old, new]) {
            let mut data: Vec<String> =
                data.iter().map(|one| self.fill_placeholders(one)).collect();
            data.sort();
            query.until(server, |answer| answer.data() == data);
        }
    }

    /// Asserts that both servers return the same records and TTLs to clients at every location.
    #[track_caller]
    fn same_everywhere(&self, names: &[&str], types: &[&str]) {
        let locations = || CITIES.chain(VAGUE_LOCATIONS);
        let ipv4 = locations().map(|n| format!("198.18.{n}.0/24"));
        let subnets: Vec<String> =
            ipv4.chain(locations().map(|n| format!("2001:db8:{n:x}::/56"))).collect();
        self.same_for(&subnets, names, types);
    }

    #[track_caller]
    fn same_for(&self, subnets: &[impl AsRef<str>], names: &[&str], types: &[&str]) {
        for (name, rtype) in
            names.iter().flat_map(|name| types.iter().map(move |rtype| (name, rtype)))
        {
            wait::until(&format!("the same {rtype} records of {name}"), || {
                subnets.iter().map(AsRef::as_ref).try_for_each(|subnet| {
                    let [old, new] = self.servers().map(|server| {
                        let mut answer = query(name, rtype).subnet(subnet).ask(server);
                        answer.answers.sort();
                        (answer.rcode, answer.answers)
                    });
                    (old == new).ok_or(format!("{subnet}: {old:?}, but here {new:?}"))
                })
            });
        }
    }

    /// Asserts that both servers choose among `count` answers, and return each answer to a similar number of 512 client
    /// networks.
    #[track_caller]
    fn same_shares(&self, name: &str, rtype: &str, count: usize) {
        let shares = |server| {
            let mut shares = BTreeMap::<Vec<String>, usize>::new();
            for n in 0..512 {
                let subnet = format!("198.{}.{}.0/24", 18 + n / 256, n % 256);
                *shares
                    .entry(query(name, rtype).subnet(&subnet).ask(server).data())
                    .or_default() += 1;
            }
            shares
        };
        // For each answer, the number of clients that get it may differ by up to 88 between the two servers. The
        // standard deviation of that difference is at most 16.
        let are_close = |[old, new]: &[BTreeMap<_, usize>; 2]| {
            old.len() == count
                && old.keys().eq(new.keys())
                && old.values().zip(new.values()).all(|(old, new)| old.abs_diff(*new) <= 88)
        };
        wait::until_matches(
            &format!("the same shares of {name}"),
            || self.servers().map(shares),
            are_close,
        );
    }
}

fn query(name: &str, rtype: &str) -> Query {
    let name = if name == "@" { String::new() } else { format!("{name}.") };
    Query::new(&format!("{name}example.com."), rtype)
}

impl Drop for Pair {
    fn drop(&mut self) {
        if let Some(daemon) = self.daemon.as_ref().filter(|_| std::thread::panicking()) {
            let file = std::fs::read_to_string(self.cluster.directory().join("new/traffic.toml"));
            eprintln!("----- the daemon\n{}\n{}", daemon.log(), file.unwrap_or_default());
        }
    }
}
