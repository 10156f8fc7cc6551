//! Tracks the pools with manual failback in which this node's own probes have failed in all regions.
//!
//! The check was probably broken, and the endpoints pass it again in no fixed order. As with a quorum, the active site
//! gets time to recover before the node switches to a standby. Cluster time stands still, so the node uses its clock.

use gslb_data_path::compile::OwnVerdicts;
use gslb_model::small_code::CollectMap;
use gslb_model::{Pool, PoolId};
use gslb_state::{State, Subject};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

#[derive(Default)]
pub(super) struct Outages(BTreeMap<PoolId, Outage>);

#[derive(Clone, Copy)]
enum Outage {
    Total,
    Recovering { until: Instant },
}

impl Outages {
    pub(super) fn update(&mut self, state: &State, verdicts: &OwnVerdicts, now: Instant) {
        let outage = |pool: &Pool| match self.0.get(&pool.id) {
            _ if fails_everywhere(pool, verdicts) => Some(Outage::Total),
            Some(Outage::Total) => Some(Outage::Recovering {
                until: now + Duration::from_millis(state.recovery_ms(pool)),
            }),
            Some(known @ Outage::Recovering { until }) if now < *until => Some(*known),
            _ => None,
        };
        let manual = state.config.pools.values().filter(|it| state.has_manual_failback(&it.id));
        self.0 = manual.filter_map(|pool| Some((pool.id.clone(), outage(pool)?))).collect_map();
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    pub(super) fn pools(&self) -> impl Iterator<Item = &PoolId> {
        self.0.keys()
    }

    /// Returns the time at which the first active site runs out of time to recover.
    pub(super) fn next_end(&self) -> Option<Instant> {
        let end = |outage: &Outage| match outage {
            Outage::Total => None,
            Outage::Recovering { until } => Some(*until),
        };
        self.0.values().filter_map(end).min()
    }
}

/// Returns whether endpoints in several regions of a pool fail, and none passes.
fn fails_everywhere(pool: &Pool, verdicts: &OwnVerdicts) -> bool {
    let mut failed = BTreeSet::new();
    for endpoint in &pool.endpoints {
        match verdicts.get(&Subject::from(&endpoint.id)) {
            Some(true) => return false,
            Some(false) => _ = failed.insert(&endpoint.region),
            None => {}
        }
    }
    failed.len() > 1
}
