//! What many endpoints cost who looks at them: CPU of `gslbctl`, and of the node that it asks.

use crate::cpu;
use crate::size::Figure;
use gslb_test_traffic::TrafficFile;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::list;
use std::time::Duration;

/// Endpoints of the small and of the large configuration: ten times as many.
const COUNTS: [usize; 2] = [2_000, 20_000];
/// Endpoints of one region in one pool, as many as may be.
const TOGETHER: usize = 250;
/// How much more ten times the endpoints may cost: half way between ten times, and the hundred times if each was
/// held against all others. CPU time is counted in steps of 10 ms, which the smaller side feels.
const LINEAR: f64 = 30.0;
/// How often each is asked; programs that are not optimised take long enough to be measured sooner.
const TIMES: u64 = if cfg!(debug_assertions) { 3 } else { 20 };
const LOOKS: [&str; 3] = ["health", "health --wide", "status"];

/// The ratios of CPU, and whether each is about that of the endpoints.
pub(crate) fn figures() -> Vec<Figure> {
    let mut cluster = Cluster::form(&Setup { nodes: 1, places: Vec::new(), ..Setup::default() });
    let [few, many] = COUNTS.map(|count| {
        cluster.apply_within(&traffic(count), Duration::from_secs(120));
        cluster.operator.until("every endpoint to be probed", "status", |status| {
            list(&status["down"]).len() == count
        });
        LOOKS.map(|look| cost(&mut cluster, look, count))
    });
    let told = LOOKS.iter().zip(few.iter().zip(&many)).flat_map(|(look, (few, many))| {
        let ratio = |who: &str, of: fn(&Cost) -> f64| {
            let what = format!("{look}: CPU of {who} with 20,000 endpoints over 2,000");
            Figure::new(what, of(many) / of(few), Some(LINEAR))
        };
        [ratio("gslbctl", |cost| cost.client), ratio("the node", |cost| cost.node)]
    });
    told.collect()
}

struct Cost {
    client: f64,
    node: f64,
}

fn cost(cluster: &mut Cluster, look: &str, count: usize) -> Cost {
    let process = cluster.nodes[0].process().id();
    let before = (cpu::time_of_children(), cpu::whole_time_of(process));
    for _ in 0..TIMES {
        let said = cluster.operator.run(look, &[]);
        assert!(said.out.lines().count() > count, "an endpoint is missing: {look}");
    }
    let client = (cpu::time_of_children() - before.0) / TIMES;
    let node = (cpu::whole_time_of(process) - before.1) / TIMES;
    eprintln!("{look}, {count} endpoints: gslbctl {} us, node {} us", client / 1_000, node / 1_000);
    Cost { client: client as f64, node: node as f64 }
}

/// So many endpoints on loopback where nobody listens: each is probed once, and down from then on.
fn traffic(count: usize) -> String {
    let mut file = TrafficFile::default();
    file.monitor("tcp", "tcp").value("port", 1).interval("1h").fall(1);
    file.region("fra");
    file.region("iad");
    for pool in 0..count / TOGETHER / 2 {
        file.pool(format!("pool-{pool}")).monitor("tcp");
        for (net, region) in ["fra", "iad"].into_iter().enumerate() {
            for host in 0..TOGETHER {
                let address = format!("127.{}.{pool}.{host}", 10 + net);
                file.endpoint(format!("{region}-{pool}-{host}"), region).address(address);
            }
        }
    }
    file.finish()
}
