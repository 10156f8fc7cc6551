//! Warns about load limits that have no effect, because no monitor reads the statistics of the region's load balancers.

use crate::config::Config;
use crate::error::Fault;
use crate::monitor::Check;
use crate::traffic::endpoint::Endpoint;
use crate::traffic::pool::Pool;
use std::collections::BTreeSet;

pub(super) fn warnings(config: &Config) -> Vec<Fault> {
    let monitors_balancer = |pool: &Pool, endpoint: &Endpoint| {
        let monitor = config.monitor_of(pool, endpoint);
        let mut leaves = monitor.into_iter().flat_map(|monitor| config.leaves(monitor));
        leaves.any(|monitor| matches!(monitor.check, Check::Balancer(_)))
    };
    let balancers = config.endpoints().filter(|(pool, endpoint)| monitors_balancer(pool, endpoint));
    let monitored: BTreeSet<_> = balancers.map(|(_, endpoint)| &endpoint.region).collect();
    let limited = config.regions.values().filter(|region| region.limits.is_some());
    let message = "these limits have no effect: no monitor of kind haproxy, nginx or envoy probes a load balancer of the region";
    let unmonitored = limited.filter(|region| !monitored.contains(&region.id));
    unmonitored
        .map(|region| Fault::new(format!("regions[{}].limits", region.id), message))
        .collect()
}
