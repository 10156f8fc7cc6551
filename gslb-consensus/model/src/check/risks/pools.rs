//! Finds risky changes to pools, and to the monitors and region weights that pools use.

use crate::config::Config;
use crate::differing::differing;
use crate::document::units::format_ms;
use crate::error::Fault;
use crate::id::{MonitorId, PoolId};
use crate::traffic::endpoint::{EndpointMonitor, Target};
use crate::traffic::pool::Pool;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// A monitor is much slower if it needs this many times as long to detect a failure, and at least `SLOW_DETECTION_MS`.
const SLOWDOWN_FACTOR: u64 = 3;
const SLOW_DETECTION_MS: u64 = 60_000;

/// The pools that a change adds or modifies.
pub(super) struct ChangedPools<'c> {
    old: &'c Config,
    new: &'c Config,
    /// The old and the new version of each pool. A new pool has no old version.
    pools: Vec<(Option<&'c Pool>, &'c Pool)>,
}

impl<'c> ChangedPools<'c> {
    pub(super) fn new(old: &'c Config, new: &'c Config) -> Self {
        let versions =
            |id: &PoolId| Some((old.pools.get(id).map(|pool| &**pool), &**new.pools.get(id)?));
        let pools = differing(&old.pools, &new.pools).into_iter().filter_map(versions).collect();
        Self { old, new, pools }
    }

    /// Returns whether an existing pool gains the ability to fail over.
    pub(super) fn some_starts_failing_over(&self) -> bool {
        self.modified().any(|(old, new)| !has_failover(old) && has_failover(new))
    }

    pub(super) fn risks(&self) -> Vec<Fault> {
        let mut risks = self.swapped_endpoints();
        for (old, new) in self.modified() {
            let lost = lost_protection((self.old, old), (self.new, new));
            risks.extend(lost.into_iter().map(|loss| risk(new, format!("the pool {loss}"))));
        }
        risks.extend(self.zero_weights());
        risks.extend(self.slower_monitors());
        risks
    }

    fn modified(&self) -> impl Iterator<Item = (&'c Pool, &'c Pool)> {
        self.pools.iter().filter_map(|(old, new)| Some(((*old)?, *new)))
    }

    /// Reports each pair of pools that exchange all their addresses, or those of one address family.
    fn swapped_endpoints(&self) -> Vec<Fault> {
        let (mut moves, mut risks) = (BTreeMap::<_, &PoolId>::new(), Vec::new());
        for (old, new) in self.modified() {
            let mut others: BTreeSet<&PoolId> = BTreeSet::new();
            for (from, to) in target_sets(old).into_iter().zip(target_sets(new)) {
                if from != to && !from.is_empty() && !to.is_empty() {
                    others.extend(moves.get(&(to.clone(), from.clone())).copied());
                    moves.insert((from, to), &new.id);
                }
            }
            for other in others {
                let message = format!(
                    "pools {other} and {} swap their addresses, so the clients of each pool reach the servers of the \
                     other",
                    new.id
                );
                risks.push(risk(new, message));
            }
        }
        risks
    }

    /// Reports the pools in which the last region with a weight above 0 loses that weight.
    fn zero_weights(&self) -> Vec<Fault> {
        let candidates: Vec<&Pool> = match self.old.regions == self.new.regions {
            true => self.pools.iter().map(|(_, new)| *new).collect(),
            false => self.new.pools.values().map(|pool| &**pool).collect(),
        };
        let is_introduced = |pool: &&Pool| {
            has_only_zero_weights(self.new, pool)
                && !self
                    .old
                    .pools
                    .get(&pool.id)
                    .is_some_and(|old| has_only_zero_weights(self.old, old))
        };
        let message = "every region of the pool has weight 0, so weight 0 no longer keeps clients away from any of them";
        candidates.into_iter().filter(is_introduced).map(|pool| risk(pool, message)).collect()
    }

    fn slower_monitors(&self) -> Vec<Fault> {
        let slower = |id: &MonitorId| {
            let slowdown = slowdown((self.old, id), (self.new, id))?;
            Some(Fault::new(format!("monitors[{id}]"), format!("the monitor {slowdown}")))
        };
        differing(&self.old.monitors, &self.new.monitors).into_iter().filter_map(slower).collect()
    }
}

/// Returns the IPv4 addresses, the IPv6 addresses, the aliases and all targets of a pool.
fn target_sets(pool: &Pool) -> [BTreeSet<String>; 4] {
    let [mut v4, mut v6, mut aliases, mut all]: [BTreeSet<String>; 4] = Default::default();
    for endpoint in &pool.endpoints {
        let family = match endpoint.target {
            Target::Address(IpAddr::V4(_)) => &mut v4,
            Target::Address(IpAddr::V6(_)) => &mut v6,
            Target::Alias(_) => &mut aliases,
        };
        family.insert(endpoint.target.to_string());
        all.insert(endpoint.target.to_string());
    }
    [v4, v6, aliases, all]
}

fn risk(pool: &Pool, message: impl Into<String>) -> Fault {
    Fault::new(format!("pools[{}]", pool.id), message)
}

/// Returns whether health checks can move the clients of a pool to another endpoint.
pub(super) fn has_failover(pool: &Pool) -> bool {
    pool.monitor.is_some() && pool.endpoints.len() > 1
}

/// Describes each protection against failures that the old pool has and the new pool lacks. A description is the
/// predicate of a sentence about the pool, or about a name that moves from the old pool to the new pool.
pub(super) fn lost_protection(
    (old_config, old): (&Config, &Pool),
    (new_config, new): (&Config, &Pool),
) -> Vec<String> {
    let mut lost = Vec::new();
    match (&old.monitor, &new.monitor) {
        (Some(monitor), None) => {
            lost.push(format!(
                "loses its monitor {monitor}, so failed endpoints stay in the answers"
            ));
        }
        (Some(previous), Some(monitor)) if previous != monitor => {
            let slowdown = slowdown((old_config, previous), (new_config, monitor));
            lost.extend(slowdown.map(|text| format!("gets the monitor {monitor}, which {text}")));
        }
        _ => {}
    }
    for endpoint in new.endpoints.iter().filter(|it| it.monitor == EndpointMonitor::Off) {
        if let Some(monitor) = old_config.monitor_by_endpoint(&endpoint.id) {
            lost.push(format!(
                "no longer checks {} with the monitor {}, so that endpoint stays in the answers if it fails",
                endpoint.id, monitor.id
            ));
        }
    }
    let (count, regions) = (old.regions().len(), new.regions());
    if count > 1
        && regions.len() == 1
        && let Some(only) = regions.first()
    {
        lost.push(format!(
            "shrinks from {count} regions to region {only} alone, so no other region can take over"
        ));
    }
    lost
}

/// Describes the time in which the new monitor detects a failure. Returns `None` unless the new monitor is much slower
/// than the old monitor.
fn slowdown(old: (&Config, &MonitorId), new: (&Config, &MonitorId)) -> Option<String> {
    let detection_ms = |(config, id): (&Config, &MonitorId)| {
        let leaves = config.leaves(config.monitors.get(id)?);
        leaves.into_iter().map(|monitor| monitor.verdict_spread_ms()).max()
    };
    let (old_ms, new_ms) = (detection_ms(old)?, detection_ms(new)?);
    let format = |ms: u64| format_ms(ms.next_multiple_of(1_000));
    (new_ms >= SLOW_DETECTION_MS.max(old_ms.saturating_mul(SLOWDOWN_FACTOR))).then(|| {
        format!("takes up to {} instead of {} to detect a failure", format(new_ms), format(old_ms))
    })
}

/// Returns whether a pool has several regions, all of them with weight 0.
fn has_only_zero_weights(config: &Config, pool: &Pool) -> bool {
    let is_zero = pool.endpoints.iter().all(|endpoint| {
        let declared = || config.regions.get(&endpoint.region).map(|region| region.weight);
        pool.weights.get(&endpoint.region).copied().or_else(declared) == Some(0)
    });
    is_zero && pool.regions().len() > 1
}
