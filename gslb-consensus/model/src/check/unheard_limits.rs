//! Finds load limits of regions whose load balancers have no monitor.

use crate::config::Config;
use crate::fault::Fault;
use crate::monitor::Check;
use crate::region::Region;

pub(super) fn notes(config: &Config) -> Vec<Fault> {
    let is_asked = |region: &Region| {
        let pools = config.pools.values().filter(|pool| pool.regions().contains(&region.id));
        let monitors = pools.filter_map(|pool| config.monitors.get(pool.monitor.as_ref()?));
        monitors
            .flat_map(|monitor| config.leaves(monitor))
            .any(|monitor| matches!(monitor.check, Check::Balancer(_)))
    };
    let limited = config.regions.values().filter(|region| region.limits.is_some());
    let what = "these have no effect: no monitor of kind haproxy, nginx or envoy asks a load balancer of the region";
    let unheard = limited.filter(|region| !is_asked(region));
    unheard.map(|region| Fault::new(format!("regions[{}].limits", region.id), what)).collect()
}
