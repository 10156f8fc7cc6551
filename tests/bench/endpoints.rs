//! Measures how the CPU time of `gslbctl health` and `gslbctl status` grows with the number of endpoints, in `gslbctl`
//! and in the node.

use crate::cpu;
use crate::size::Figure;
use gslb_test_traffic::TrafficFile;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::list;
use std::time::Duration;

/// Number of endpoints in the small and in the large configuration, which differ by a factor of ten.
const COUNTS: [usize; 2] = [2_000, 20_000];
/// Number of endpoints per region in each pool. This is the largest number allowed.
const ENDPOINTS_PER_REGION: usize = 250;
/// Highest accepted ratio of CPU time for ten times the endpoints: linear growth gives 10, quadratic growth 100.
const RATIO_MAX: f64 = 30.0;
/// Number of runs of each command with the small configuration. Unoptimised binaries are slow enough to be measured
/// with fewer runs, and so is the large configuration.
const RUNS: u64 = if cfg!(debug_assertions) { 3 } else { 20 };
const COMMANDS: [&str; 3] = ["health", "health --wide", "status --wide"];

/// Returns the ratios of CPU time between the large and the small configuration, each with its limit.
pub(crate) fn figures() -> Vec<Figure> {
    let mut cluster =
        Cluster::form(&Setup { nodes: 1, geoip_files: Vec::new(), ..Setup::default() });
    let [few, many] = COUNTS.map(|count| {
        cluster.apply_within(&traffic(count), Duration::from_secs(120));
        cluster.operator.until("every endpoint to be probed", "status", |status| {
            list(&status["down"]).len() == count
        });
        COMMANDS.map(|command| cost(&mut cluster, command, count))
    });
    let figures = COMMANDS.iter().zip(few.iter().zip(&many)).flat_map(|(command, (few, many))| {
        let ratio = |program: &str, cpu_time: fn(&Cost) -> f64| {
            let label = format!("{command}: CPU of {program}, 20,000 endpoints relative to 2,000");
            Figure::new(label, cpu_time(many) / cpu_time(few), Some(RATIO_MAX))
        };
        [ratio("gslbctl", |cost| cost.client), ratio("the node", |cost| cost.node)]
    });
    figures.collect()
}

struct Cost {
    client: f64,
    node: f64,
}

fn cost(cluster: &mut Cluster, command: &str, count: usize) -> Cost {
    let process = cluster.nodes[0].process().id();
    let before = (cpu::time_of_children(), cpu::process_time(process));
    let runs = (RUNS * COUNTS[0] as u64).div_ceil(count as u64);
    for _ in 0..runs {
        let output = cluster.operator.run(command, &[]);
        assert!(output.out.lines().count() > count, "an endpoint is missing: {command}");
    }
    let client = (cpu::time_of_children() - before.0) / runs;
    let node = (cpu::process_time(process) - before.1) / runs;
    eprintln!(
        "{command}, {count} endpoints: gslbctl {} us, node {} us",
        client / 1_000,
        node / 1_000
    );
    Cost { client: client as f64, node: node as f64 }
}

/// Builds a traffic file with `count` endpoints on a closed loopback port. Each endpoint is probed once and then stays
/// down, because further probes would add to the node's CPU time.
fn traffic(count: usize) -> String {
    let mut file = TrafficFile::default();
    file.monitor("tcp", "tcp").value("port", 1).interval("1h").recheck("1h").fall(1);
    file.region("fra");
    file.region("iad");
    for pool in 0..count / ENDPOINTS_PER_REGION / 2 {
        file.pool(format!("pool-{pool}")).monitor("tcp");
        for (net, region) in ["fra", "iad"].into_iter().enumerate() {
            for host in 0..ENDPOINTS_PER_REGION {
                let address = format!("127.{}.{pool}.{host}", 10 + net);
                // One check serves all endpoints, because many checks would be spread over the hour.
                file.endpoint(format!("{region}-{pool}-{host}"), region)
                    .address(address)
                    .probe(format!("127.0.0.1:{}", 1 + count / COUNTS[1]));
            }
        }
    }
    file.finish()
}
