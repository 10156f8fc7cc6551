//! Finds the sites that have lost their Internet uplink, and the regions that fail with them.

use super::Site;
use crate::command::change::{Change, Scope, Sender};
use crate::schedule::Scheduled;
use crate::{Generation, Reply, State};
use gslb_model::RegionId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportUplink {
    pub node: u64,
    /// Whether the node reaches any of its references. `None` if it has no usable reference.
    pub is_up: Option<bool>,
}

impl Change for ReportUplink {
    fn summary(&self, _: Generation) -> String {
        format!("node {} reports on its uplink", self.node)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let uplinks = Arc::make_mut(&mut state.uplinks);
        uplinks.retain(|node, _| *node != self.node && state.nodes.contains_key(node));
        uplinks.extend(self.is_up.map(|is_up| (self.node, is_up)));
        Ok(None)
    }
}

impl State {
    /// Returns the sites at which no node reaches a reference. The result is empty unless another site reaches one,
    /// because the references themselves may have failed.
    pub fn offline_sites(&self, uplinks: impl Iterator<Item = (u64, bool)>) -> Vec<Site<'_>> {
        let reaching = self.sum_by_site(uplinks.map(|(node, is_up)| (node, is_up.into())));
        let is_any_up = reaching.values().any(|count| *count > 0);
        reaching
            .into_iter()
            .filter(|(_, count)| is_any_up && *count == 0)
            .map(|(site, _)| site)
            .collect()
    }

    pub(crate) fn update_offline_regions(&mut self, _: Scheduled) {
        if self.offline_regions.is_empty() && self.uplinks.values().all(|is_up| *is_up) {
            return;
        }
        // The last success of a silent node is no evidence.
        let reports =
            self.serving_members().filter_map(|(id, _)| Some((id, *self.uplinks.get(&id)?)));
        let sites =
            self.offline_sites(reports.filter(|(id, is_up)| !(*is_up && self.is_silent(*id))));
        let is_offline = |site: &String| sites.contains(&Site::Named(site));
        let regions = self
            .config
            .regions
            .values()
            .filter(|region| region.uplink.as_ref().is_some_and(is_offline));
        let offline: BTreeSet<RegionId> = regions.map(|region| region.id.clone()).collect();
        if offline != *self.offline_regions {
            self.offline_regions = Arc::new(offline);
            self.settle_settings(&Scope::Cluster);
        }
    }
}
