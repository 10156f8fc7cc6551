//! The rules for sites whose nodes fail together with their servers.
//!
//! ```text
//! votes of nodes ------> voting: one opinion per site, silent nodes lose ties --> committed health
//! votes of nodes ------> paths: most sites of a continent get no reply ---------> health for that continent
//! lost nodes ----------> unprobed: nobody is left at a monitor's `sites` -------> degraded endpoints
//! references ----------> uplinks: offline regions ------------------------------> endpoint states
//! ```

mod paths;
mod unprobed;
mod uplinks;
mod voting;

#[cfg(test)]
pub(crate) mod tests;

pub use paths::{Path, PathState, Paths, SetContinent};
pub use unprobed::Unprobed;
pub use uplinks::ReportUplink;
pub(crate) use voting::Voter;
pub use voting::{MarkSilent, SiteLossObstacle};

use crate::State;
use crate::is_nonempty_and_all;
use gslb_model::RegionId;
use std::collections::BTreeMap;

/// Nodes that can fail together. A node without a `site` is a site of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Site<'s> {
    Named(&'s str),
    Node(u64),
}

impl State {
    pub fn site_of(&self, node: u64) -> Site<'_> {
        self.sites.get(&node).map_or(Site::Node(node), |name| Site::Named(name))
    }

    /// Returns the members whose declared site differs from that of `node`. There are none if `node` declares no site.
    pub fn members_at_other_sites(&self, node: u64) -> Vec<u64> {
        let Some(own_site) = self.sites.get(&node) else { return Vec::new() };
        let members = self.nodes.keys().copied();
        members.filter(|id| self.sites.get(id).is_some_and(|site| site != own_site)).collect()
    }

    /// Returns `site fra`, or `node fra-1` for a node without a site.
    pub fn describe_site(&self, site: Site<'_>) -> String {
        match site {
            Site::Named(name) => format!("site {name}"),
            Site::Node(id) => format!(
                "node {}",
                self.nodes.get(&id).map_or_else(|| id.to_string(), |it| it.name.clone())
            ),
        }
    }

    /// Returns whether `voters` keep their quorum after the loss of any one site.
    pub fn survives_site_loss(&self, voters: &[u64]) -> bool {
        let sizes = self.sum_by_site(voters.iter().map(|id| (*id, 1)));
        sizes.values().all(|size| size.unsigned_abs() * 2 < voters.len())
    }

    /// Returns the name of a region's site, which is the region's `uplink`, or else the region's own name.
    pub fn site_of_region<'s>(&'s self, region: &'s RegionId) -> &'s str {
        let uplink = self.config.regions.get(region).and_then(|region| region.uplink.as_deref());
        uplink.unwrap_or(region.as_str())
    }

    /// Returns whether all nodes at a region's site are silent or lost.
    pub(crate) fn has_lost_site_of(&self, region: &RegionId) -> bool {
        let site = self.site_of_region(region);
        let here = self.sites.iter().filter(|(id, name)| *name == site && !self.is_witness(**id));
        let is_gone = |id| {
            self.is_silent(id) || self.is_lost(id) || self.lone_voter.is_some_and(|own| own != id)
        };
        is_nonempty_and_all(here.map(|(id, _)| is_gone(*id)))
    }

    fn is_silent(&self, node: u64) -> bool {
        self.health.probing_nodes.get(&node).is_some_and(|known| known.is_silent)
    }

    fn sum_by_site(&self, values: impl Iterator<Item = (u64, isize)>) -> BTreeMap<Site<'_>, isize> {
        let mut sums = BTreeMap::new();
        values.for_each(|(node, value)| *sums.entry(self.site_of(node)).or_default() += value);
        sums
    }
}
