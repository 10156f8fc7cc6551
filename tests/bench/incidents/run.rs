//! One run, in which all selected incidents happen at once on different names.

use crate::incident::Incident;
use crate::network::{Network, Site};
use crate::peers::Peers;
use crate::plan::{Endpoint, Plan, Role};
use crate::report::{Lateness, Outcome, Scores};
use crate::{clients, endpoints, traffic};
use gslb_tests::cluster::Cluster;
use gslb_tests::load::random::Random;
use gslb_tests::programs::Programs;
use gslb_tests::wait;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::time::Instant;

/// The time from the start of the endpoints until the first incident.
const LEAD: Duration = Duration::from_secs(95);

/// Starts all servers, runs the incidents, and stops the servers again.
pub(crate) fn run(
    network: &Arc<Network>,
    programs: &Programs,
    rows: &[Incident],
    gdnsd_down_thresh: u32,
    logs: Option<&Path>,
) -> Outcome {
    let mut cluster = traffic::form_cluster(network, programs);
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.expect("threads can be started");
    let mut seeds = Random::new(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs());
    let start = Instant::now() + LEAD;
    let plan = Plan::new(rows, start);
    for endpoint in &plan.endpoints {
        runtime.spawn(endpoints::serve(Arc::clone(network), *endpoint, Random::new(seeds.draw())));
    }
    let directory = cluster.directory().to_owned();
    let mut peers = Peers::start(network, &directory, &plan, gdnsd_down_thresh);
    // HAProxy must listen before the first probe, or its endpoints would start with a failure.
    network.enter(Site::Fra);
    cluster.apply(&traffic::file(network, &plan));
    peers.wait_for_zones();
    for site in Site::ALL {
        network.drop_packets(site, "iifname eth0", 1);
    }

    let (warm_up, lateness) = (start - Instant::now(), Arc::new(Lateness::default()));
    network.lateness.take_share();
    let mut tasks = Vec::new();
    for service in &plan.services {
        let (service, random) = (Arc::new(service.clone()), Random::new(seeds.draw()));
        tasks.push(runtime.spawn(clients::run(
            Arc::clone(network),
            service,
            Arc::clone(&lateness),
            random,
        )));
    }
    lose_packets(network, &plan);
    let mut scores = Scores::default();
    for task in tasks {
        scores.merge(&runtime.block_on(task).expect("the clients do not panic"));
    }
    let (late_requests, late_frames) = (lateness.take_share(), network.lateness.take_share());

    peers.assert_running();
    for node in &mut cluster.nodes {
        assert!(node.process().exit_status().is_none(), "a node exited:\n{}", node.log());
    }
    network.hosts.repair();
    if let Some(directory) = logs {
        save_logs(&cluster, directory);
    }
    Outcome { scores, warm_up, late_requests, late_frames }
}

/// Starts each incident that consists of lost packets, at its time.
fn lose_packets(network: &Network, plan: &Plan) {
    let mut endpoints = plan.endpoints.clone();
    endpoints.sort_by_key(|endpoint| endpoint.start);
    let far_site = network.hosts.address(Site::Sin.index());
    for Endpoint { site, address, role, start, .. } in endpoints {
        let to = format!("ip daddr {address}");
        let (matching, per_mille) = match role {
            Role::Failing(Incident::BlackHole) => (to, 1_000),
            Role::Failing(Incident::Loss) => (to, 200),
            Role::Failing(Incident::Continent) => (format!("ip saddr {far_site} {to}"), 1_000),
            _ => continue,
        };
        wait::let_time_pass(start - Instant::now());
        network.drop_packets(site, &matching, per_mille);
    }
}

fn save_logs(cluster: &Cluster, directory: &Path) {
    let output = |line| cluster.operator.attempt(line, &["--wide"]).out;
    let files = [
        ("nodes.txt", cluster.logs()),
        ("status.txt", output("status")),
        ("history.txt", output("health --history")),
        ("audit.txt", output("audit")),
    ];
    let saved = std::fs::create_dir_all(directory).and_then(|()| {
        files.iter().try_for_each(|(name, text)| std::fs::write(directory.join(name), text))
    });
    if let Err(error) = saved {
        eprintln!("warning: cannot save the logs in {}: {error}", directory.display());
    }
}
