//! Degrades the endpoints of a monitor that has no live node at its `sites`. Such a site has probably failed as a whole.

use crate::schedule::Scheduled;
use crate::{Degradation, State};
use gslb_model::{EndpointId, Monitor};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The time that a node has for a restart, in ms.
const GRACE_MS: u64 = 30_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unprobed {
    Waiting { until_ms: u64 },
    Degraded,
}

impl Unprobed {
    pub fn reason(monitor: &Monitor) -> String {
        let sites = Vec::from_iter(monitor.sites.iter().map(String::as_str)).join(" or ");
        format!("{}: no node at site {sites} runs monitor {}", Degradation::NoVerdict, monitor.id)
    }

    pub(crate) fn deadline_ms(&self) -> Option<u64> {
        if let Self::Waiting { until_ms } = self { Some(*until_ms) } else { None }
    }
}

impl State {
    pub fn is_unprobed(&self, id: &EndpointId, monitor: &Monitor) -> bool {
        !monitor.sites.is_empty()
            && self.unprobed.get(&monitor.id) == Some(&Unprobed::Degraded)
            && !self.is_probe_paused(id)
    }

    /// Finds the monitors without a live node. `only` is set on a node that receives no other node's votes.
    pub(crate) fn update_unprobed(&mut self, _: Scheduled, only: Option<u64>) {
        let is_live = |node: &u64| {
            only.is_none_or(|it| it == *node)
                && self
                    .health
                    .probing_nodes
                    .get(node)
                    .is_some_and(|it| it.live && (only.is_some() || !it.is_silent))
        };
        let monitors = self.config.monitors.values().filter(|it| {
            !it.sites.is_empty()
                && !self.sites.iter().any(|(node, site)| it.probes_from(site) && is_live(node))
        });
        let now = BTreeMap::from_iter(monitors.map(|it| {
            let known = self
                .unprobed
                .get(&it.id)
                .copied()
                .unwrap_or(Unprobed::Waiting { until_ms: self.time_ms + GRACE_MS });
            (
                it.id.clone(),
                if known.deadline_ms() > Some(self.time_ms) { known } else { Unprobed::Degraded },
            )
        }));
        if now != *self.unprobed {
            self.unprobed = Arc::new(now);
            self.recompute_health(&self.endpoints_with_probing_sites());
        }
    }

    pub(crate) fn endpoints_with_probing_sites(&self) -> BTreeSet<EndpointId> {
        let has_any = self.config.monitors.values().any(|it| !it.sites.is_empty());
        let all = self.config.endpoints().take_while(|_| has_any);
        all.filter(|(pool, it)| {
            self.config.monitor_of(pool, it).is_some_and(|it| !it.sites.is_empty())
        })
        .map(|(_, it)| it.id.clone())
        .collect()
    }
}
