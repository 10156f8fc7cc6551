//! Regions with the servers of several sites. They are the last resort for a name whose answers change even while all
//! servers are up, such as one with weighted record sets that each span several sites.

use crate::draft::Steered;
use gslb_model::Target;
use std::collections::{BTreeMap, BTreeSet};

/// Returns the sites of each group that has servers in several sites.
pub(super) fn spanning_groups<'s>(
    steered: &'s Steered,
    site_of: &BTreeMap<Target, usize>,
) -> BTreeMap<&'s str, BTreeSet<usize>> {
    let mut groups: BTreeMap<&str, BTreeSet<usize>> = BTreeMap::new();
    for endpoint in &steered.endpoints {
        groups.entry(&endpoint.region).or_default().extend(site_of.get(&endpoint.target));
    }
    groups.retain(|_, sites| sites.len() > 1);
    groups
}

/// The servers that are in the regions of several sites.
#[derive(Default)]
pub(super) struct JointServers(BTreeMap<usize, (BTreeSet<String>, BTreeSet<String>)>);

impl JointServers {
    /// Records the endpoints of a name whose regions have several sites.
    pub(super) fn add(&mut self, steered: &Steered, site_of: &BTreeMap<Target, usize>) {
        let spanning = spanning_groups(steered, site_of);
        for endpoint in steered.endpoints.iter().filter(|own| spanning.contains_key(&*own.region)) {
            let Some(site) = site_of.get(&endpoint.target) else { continue };
            let (regions, subjects) = self.0.entry(*site).or_default();
            regions.insert(endpoint.region.clone());
            subjects.insert(match &endpoint.target {
                Target::Address(address) => address.to_string(),
                Target::Alias(_) => endpoint.region.clone(),
            });
        }
    }

    /// Returns the joint regions of a site, and the arguments of the drains that remove the site from them.
    pub(super) fn take(&mut self, site: usize) -> (BTreeSet<String>, BTreeSet<String>) {
        self.0.remove(&site).unwrap_or_default()
    }
}
