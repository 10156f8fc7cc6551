//! The part of a change that reaches endpoints through their `site`. Traffic is measured by region, so the shares of
//! the regions do not show this part.

use gslb_api::RegionShare;
use gslb_model::RegionId;
use gslb_state::{EndpointState, State};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The endpoints in other regions that a change of their site takes out of service or returns to service.
pub(super) struct SiteChange<'s> {
    site: &'s RegionId,
    endpoints: usize,
    is_removal: bool,
    /// The regions of the changed endpoints that have no endpoints in other sites.
    parts: BTreeSet<&'s RegionId>,
}

impl<'s> SiteChange<'s> {
    /// Returns `None` if no endpoint that declares `site` enters or leaves service.
    pub(super) fn between(before: &State, after: &'s State, site: &'s RegionId) -> Option<Self> {
        let mut change = Self { site, endpoints: 0, is_removal: false, parts: BTreeSet::new() };
        for (pool, endpoint) in after.config.endpoints().filter(|(_, own)| own.has_site(site)) {
            let is_up = |state: &State| state.endpoint_state(pool, endpoint).0 == EndpointState::Up;
            if is_up(before) != is_up(after) {
                change.endpoints += 1;
                change.is_removal = is_up(before);
                change.parts.insert(&endpoint.region);
            }
        }
        for (_, endpoint) in after.config.endpoints().filter(|(_, own)| !own.has_site(site)) {
            change.parts.remove(&endpoint.region);
        }
        (change.endpoints > 0).then_some(change)
    }

    /// Returns `shares` with the regions that lie wholly in the site counted as the site.
    pub(super) fn merge(
        &self,
        shares: &BTreeMap<RegionId, RegionShare>,
    ) -> BTreeMap<RegionId, RegionShare> {
        let mut merged: BTreeMap<RegionId, RegionShare> = BTreeMap::new();
        for (region, share) in shares {
            let key = if self.parts.contains(region) { self.site } else { region };
            let sum = merged.entry(key.clone()).or_default();
            sum.before += share.before;
            sum.after += share.after;
        }
        merged
    }
}

impl fmt::Display for SiteChange<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (site, count) = (self.site, self.endpoints);
        let (noun, verb) = if count == 1 { ("endpoint", "is") } else { ("endpoints", "are") };
        let state = if self.is_removal { "out of service" } else { "back in service" };
        write!(f, "{count} {noun} of site {site} in other regions {verb} {state}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::command::SetOverride;
    use gslb_state::{Command, Generation, OverrideKind, OverrideTarget};
    use std::sync::Arc;

    const FILE: &str = r#"
regions = [{ id = "fra" }, { id = "iad" }, { id = "joint" }, { id = "part" }]
[[pools]]
id = "web"
endpoints = [
    { id = "f1", region = "part", site = "fra", address = "192.0.2.1" },
    { id = "f2", region = "joint", site = "fra", address = "192.0.2.2" },
    { id = "i1", region = "joint", site = "iad", address = "198.51.100.1" },
]
"#;

    #[test]
    fn only_regions_wholly_in_the_site_count_as_the_site() {
        let read = gslb_model::document::read_new(FILE, None, &|_| Err("no file".to_owned()));
        let config = Arc::new(read.unwrap().config);
        let before = State { generation: Generation::NEWEST, config, ..State::default() };
        let (fra, iad): (RegionId, RegionId) = ("fra".parse().unwrap(), "iad".parse().unwrap());
        let drain = Command::SetOverride(SetOverride {
            target: OverrideTarget::Region(fra.clone()),
            kind: OverrideKind::Drain,
            reason: "test".to_owned(),
            for_ms: None,
        });
        let after = before.dry_run(drain).unwrap();
        assert!(SiteChange::between(&before, &after, &iad).is_none());
        let change = SiteChange::between(&before, &after, &fra).unwrap();
        assert_eq!(
            change.to_string(),
            "2 endpoints of site fra in other regions are out of service"
        );
        let share = RegionShare { before: 0.5, after: 0.0 };
        let shares = ["joint", "part"].map(|id| (id.parse().unwrap(), share)).into();
        let merged = change.merge(&shares);
        assert_eq!(Vec::from_iter(merged.keys().map(RegionId::as_str)), ["fra", "joint"]);
    }
}
