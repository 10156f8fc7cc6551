//! Warns about load limits that have no effect, because no monitor reads the statistics of the region's load balancers.

use crate::config::Config;
use crate::error::Fault;
use crate::monitor::Check;
use crate::traffic::pool::Pool;
use std::collections::BTreeSet;

pub(super) fn warnings(config: &Config) -> Vec<Fault> {
    let monitors_balancer = |pool: &Pool| {
        let monitor = pool.monitor.as_ref().and_then(|id| config.monitors.get(id));
        let mut leaves = monitor.into_iter().flat_map(|monitor| config.leaves(monitor));
        leaves.any(|monitor| matches!(monitor.check, Check::Balancer(_)))
    };
    let pools = config.pools.values().filter(|pool| monitors_balancer(pool));
    let monitored: BTreeSet<_> = pools.flat_map(|pool| pool.regions()).collect();
    let limited = config.regions.values().filter(|region| region.limits.is_some());
    let message = "these limits have no effect: no monitor of kind haproxy, nginx or envoy probes a load balancer of the region";
    let unmonitored = limited.filter(|region| !monitored.contains(&region.id));
    unmonitored
        .map(|region| Fault::new(format!("regions[{}].limits", region.id), message))
        .collect()
}
