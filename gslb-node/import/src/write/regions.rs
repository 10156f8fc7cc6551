//! Assigns identifiers and locations to regions, and keeps the number of regions within the limit.

use super::text::{Ids, slug};
use crate::draft::{Site, Steered, V4, V6};
use crate::{Draft, Origin, cloud};
use gslb_model::limits::REGIONS_MAX;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Assigns region identifiers. Afterwards, `draft.sites` contains exactly the regions in use, keyed by identifier.
pub(super) fn settle(draft: &mut Draft) {
    let mut uses: BTreeMap<String, usize> = BTreeMap::new();
    for region in draft.names.values().flat_map(regions_of) {
        *uses.entry(region).or_default() += 1;
    }
    let mut regions: Vec<(&String, Site)> =
        uses.keys().map(|name| (name, site_of(draft, name))).collect();
    let mut spare = 0;
    if regions.len() > REGIONS_MAX {
        regions.sort_by_key(|(name, site)| (site.location.is_none(), Reverse(uses.get(*name))));
        spare = draft.names.values().map(|of| regions_of(of).len()).max().unwrap_or(0);
        regions.truncate(REGIONS_MAX.saturating_sub(spare));
        let why = format!(
            "the source has {} sites or record sets, but a cluster can have at most {REGIONS_MAX} regions: the \
             least used are named group-1, group-2 and so on within each name. Answers are the same, but do not \
             drain such a group",
            uses.len()
        );
        draft.guess(&Origin::of("regions"), why);
    }
    let mut ids = Ids::default();
    let groups: Vec<String> = (1..=spare).map(|n| ids.new_id(&format!("group-{n}"), "")).collect();
    let own: BTreeMap<&str, (String, Site)> = regions
        .into_iter()
        .map(|(name, site)| (name.as_str(), (ids.new_id(name, "region"), site)))
        .collect();
    for (name, (id, _)) in own.iter().filter(|(name, _)| slug(name).is_empty()) {
        draft.guess(&Origin::of(format!("region {name}")), format!("it is renamed to {id}"));
    }
    draft.sites = own.values().cloned().collect();
    for steered in draft.names.values_mut() {
        let rare = regions_of(steered).into_iter().filter(|name| !own.contains_key(name.as_str()));
        let grouped: BTreeMap<String, &String> = rare.zip(&groups).collect();
        draft.sites.extend(grouped.values().map(|id| ((*id).clone(), Site::default())));
        // A region without endpoints gets no identifier, and is dropped from the filters.
        steered.rename_regions(&|name| {
            let id = own.get(name).map(|(id, _)| id).or_else(|| grouped.get(name).copied());
            id.cloned().unwrap_or_default()
        });
    }
    drop_filters_without_locations(draft);
}

fn regions_of(steered: &Steered) -> BTreeSet<String> {
    let all = steered.endpoints.iter().chain(steered.fallback());
    all.map(|endpoint| endpoint.region.clone()).collect()
}

fn site_of(draft: &Draft, name: &str) -> Site {
    let name = name.strip_suffix(V4).or(name.strip_suffix(V6)).unwrap_or(name);
    let site = draft.sites.get(name).copied().unwrap_or_default();
    Site { location: site.location.or_else(|| Some(cloud::find(name)?.location)), ..site }
}

fn drop_filters_without_locations(draft: &mut Draft) {
    let mut notes = Vec::new();
    for steered in draft.names.values_mut() {
        let is_lost = |id: &&str| draft.sites.get(*id).is_none_or(|site| site.location.is_none());
        let lost: Vec<&str> = steered.regions().into_iter().filter(is_lost).collect();
        let lost = lost.join(", ");
        for filter in steered.filters.extract_if(.., |of| of.needs_locations() && !lost.is_empty())
        {
            let why = format!(
                "steering by {0}: the location of {lost} is not known. Set `location`, and add the `{0}` filter",
                filter.kind()
            );
            notes.push((steered.origin.clone(), why));
        }
    }
    notes.into_iter().for_each(|(origin, why)| draft.left_out(&origin, why));
}
