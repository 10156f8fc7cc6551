//! Measures a node's tail latency during a storm of simultaneous disruptions, compared with the bare responder.

use crate::client::{Client, Pace};
use crate::options::Options;
use crate::scenario::Scenario;
use crate::servers::{Server, Servers};
use crate::tally::Tally;
use crate::weather::{Disruptions, ENDPOINTS};
use crate::{cpu, report, world};
use gslb_tests::cluster::Setup;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::load::random::Random;
use gslb_tests::load::template::Template;
use gslb_tests::load::verdict::Expected;
use gslb_tests::{loopback, tree};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// Duration of one server's time slice. A second is not a multiple of this duration, so that periodic events do not
/// always hit the same server.
const SLICE: Duration = Duration::from_millis(230);
/// The undisturbed baseline before the storm lasts for the storm's duration divided by this number.
const CALM_DIVISOR: u32 = 4;
const WARM_UP: Duration = Duration::from_millis(300);

/// Runs the storm benchmark. Returns the table, the JSON, and whether every query was answered correctly.
pub(crate) fn run(options: &Options) -> (String, Value, bool) {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let geoip_file = directory.path().join("places.mmdb");
    std::fs::copy(tree::data("place/lab/lab-city.mmdb"), &geoip_file)
        .expect("the GeoIP database is copied");
    let setup = Setup { geoip_files: vec![geoip_file.clone()], ..Setup::default() };
    let mut servers = Servers::start(&setup, options.server_core());
    // Start the endpoints after this thread is pinned, so that their threads stay off the client's core.
    let endpoints = [(); ENDPOINTS].map(|()| Endpoint::start(loopback::fresh()));
    let traffic = world::traffic(options.names, &endpoints.each_ref().map(Endpoint::address));
    servers.cluster.apply(&traffic);
    // Query a follower, because the leader is killed during the storm.
    let leader = servers.cluster.leader();
    let queried = usize::from(leader == 0);
    let (node, bare) = (servers.node(queried), servers.bare);
    let duration = Duration::from_secs(options.storm_seconds);
    let mut disruptions =
        Disruptions::new(&mut servers.cluster, queried, endpoints, geoip_file, &traffic, duration);
    let mut calm = None;
    let storm = std::thread::scope(|scope| {
        let (calm_sender, calm_receiver) = std::sync::mpsc::channel();
        let client = scope.spawn(move || {
            cpu::pin(options.client_core());
            let mut pair = Pair::new(options, node, bare);
            let calm = pair.measure(duration / CALM_DIVISOR);
            calm_sender.send(calm).expect("the main thread waits for the baseline");
            pair.measure(duration)
        });
        eprintln!("{:5.1} s  of calm before the storm", (duration / CALM_DIVISOR).as_secs_f64());
        calm = calm_receiver.recv().ok();
        disruptions.run_until(|| client.is_finished());
        client.join().expect("the client thread does not panic")
    });
    let calm = calm.expect("the calm was measured");
    let events = disruptions.events();
    let json = json!({
        "kind": "storm",
        "settings": report::settings(options),
        "storm_seconds": options.storm_seconds,
        "calm": calm.json(),
        "storm": storm.json(),
        "p999_over_bare": storm.ratio(),
        "events": events.json(),
    });
    let passed = calm.node.is_all_correct() && storm.node.is_all_correct();
    (table(options, &calm, &storm) + &events.to_string(), json, passed)
}

fn table(options: &Options, calm: &Tallies, storm: &Tallies) -> String {
    let rows = [
        ("calm node", &calm.node),
        ("calm bare", &calm.bare),
        ("storm node", &storm.node),
        ("storm bare", &storm.bare),
    ];
    let rows: String = rows.map(|(name, tally)| report::latency(name, tally)).concat();
    format!(
        "\nstorm, {} queries per second; alternating slices of {} ms\n{}{rows}\
         p99.9 in the storm, node relative to bare responder: {:.2}\n\
         queries to the node in the storm: unanswered {}, wrong {}\n",
        options.rate,
        SLICE.as_millis(),
        report::latency_header(),
        storm.ratio(),
        storm.node.unanswered,
        storm.node.wrong,
    )
}

struct Tallies {
    node: Tally,
    bare: Tally,
}

impl Tallies {
    fn ratio(&self) -> f64 {
        self.node.latency_us(0.999) / self.bare.latency_us(0.999)
    }

    fn json(&self) -> Value {
        json!({ "node": self.node.json(), "bare": self.bare.json() })
    }
}

/// Returns the query mix: half static names, a quarter steered by ECS, and a quarter with flapping endpoints.
fn templates(names: u64) -> Vec<Template> {
    let mut all = Scenario::Ecs.templates(names);
    let flip = |n| Template::new(&format!("flip-{n}.{}", world::ZONE)).edns();
    all.extend((0..world::STEERED).map(flip));
    let plain = Scenario::Static.templates(names);
    let count = all.len();
    all.extend(plain.into_iter().cycle().take(count));
    all
}

struct Pair {
    node: Client,
    bare: Client,
    pace: Pace,
    random: Random,
}

impl Pair {
    fn new(options: &Options, node: Server, bare: Server) -> Self {
        let sources = [std::net::Ipv4Addr::LOCALHOST];
        let pace = Pace::Fixed { rate: options.rate };
        let connect = |server: Server| {
            let (all, expected) = (templates(options.names), Expected::Records);
            let (address, sockets) = (server.address, options.sockets);
            let mut client = Client::new(address, sockets, &sources, all, expected, options.seed);
            client.run(pace, WARM_UP);
            client
        };
        let random = Random::new(options.seed);
        Self { node: connect(node), bare: connect(bare), pace, random }
    }

    /// Queries both servers alternately, in a random order within each pair of slices.
    fn measure(&mut self, duration: Duration) -> Tallies {
        let mut tallies = Tallies { node: Tally::default(), bare: Tally::default() };
        let start = Instant::now();
        while start.elapsed() < duration {
            let node_first = self.random.below(2) == 0;
            for is_node in [node_first, !node_first] {
                let (client, tally) = if is_node {
                    (&mut self.node, &mut tallies.node)
                } else {
                    (&mut self.bare, &mut tallies.bare)
                };
                tally.merge(&client.run(self.pace, SLICE));
            }
        }
        tallies
    }
}
