//! Assigns identifiers and locations to regions, and keeps the number of regions within the limit.

use super::text::{Ids, slug};
use crate::draft::{Filter, Site, Steered, without_family_suffix};
use crate::{Draft, Origin, cloud};
use gslb_model::limits::REGIONS_MAX;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Assigns region identifiers. Afterwards, `draft.sites` contains exactly the regions in use, keyed by identifier.
pub(super) fn assign_ids(draft: &mut Draft) {
    let mut uses: BTreeMap<String, usize> = BTreeMap::new();
    for region in draft.names.values().flat_map(regions_of) {
        *uses.entry(region).or_default() += 1;
    }
    let endpoints = draft.names.values().flat_map(Steered::all_endpoints);
    let sites: BTreeSet<String> = endpoints.filter_map(|endpoint| endpoint.site.clone()).collect();
    for site in &sites {
        uses.entry(site.clone()).or_default();
    }
    let mut regions: Vec<(&String, Site)> =
        uses.keys().map(|name| (name, site_of(draft, name))).collect();
    let mut spare = 0;
    if regions.len() > REGIONS_MAX {
        // Keep the regions whose locations determine answers, and then the regions that drains name.
        let located = located_regions(draft);
        regions.sort_by_key(|(name, _)| {
            (!located.contains(*name), !sites.contains(*name), Reverse(uses.get(*name)))
        });
        spare = draft.names.values().map(|steered| regions_of(steered).len()).max().unwrap_or(0);
        regions.truncate(REGIONS_MAX.saturating_sub(spare));
        let reason = format!(
            "the source needs {} regions, but a cluster can have at most {REGIONS_MAX}: the least used are named \
             group-1, group-2 and so on within each name.",
            uses.len()
        );
        draft.harmless_guess(&Origin::without_file("regions"), reason);
    }
    let mut ids = Ids::default();
    let groups: Vec<String> = (1..=spare).map(|n| ids.new_id(&format!("group-{n}"), "")).collect();
    let named_regions: BTreeMap<&str, (String, Site)> = regions
        .into_iter()
        .map(|(name, site)| (name.as_str(), (ids.new_id(name, "region"), site)))
        .collect();
    for (name, (id, _)) in named_regions.iter().filter(|(name, _)| slug(name).is_empty()) {
        draft.guess(
            &Origin::without_file(format!("region {name}")),
            format!("it is renamed to {id}"),
        );
    }
    draft.sites = named_regions.values().cloned().collect();
    for steered in draft.names.values_mut() {
        let rare = regions_of(steered)
            .into_iter()
            .filter(|name| !named_regions.contains_key(name.as_str()));
        let grouped: BTreeMap<String, &String> = rare.zip(&groups).collect();
        draft.sites.extend(grouped.values().map(|id| ((*id).clone(), Site::default())));
        // A region without endpoints gets no identifier, and is dropped from the filters.
        steered.rename_regions(&|name| {
            let id =
                named_regions.get(name).map(|(id, _)| id).or_else(|| grouped.get(name).copied());
            id.cloned().unwrap_or_default()
        });
        for endpoint in steered.all_endpoints_mut() {
            let site = endpoint.site.as_deref().and_then(|name| named_regions.get(name));
            endpoint.site = site.map(|(id, _)| id.clone());
        }
    }
    drop_filters_without_locations(draft);
}

/// Returns the regions of the names that steer by distance.
fn located_regions(draft: &Draft) -> BTreeSet<String> {
    let by_distance = |steered: &&Steered| steered.filters.iter().any(Filter::needs_locations);
    draft.names.values().filter(by_distance).flat_map(regions_of).collect()
}

fn regions_of(steered: &Steered) -> BTreeSet<String> {
    steered.all_endpoints().map(|endpoint| endpoint.region.clone()).collect()
}

fn site_of(draft: &Draft, name: &str) -> Site {
    let (site, name) = (draft.registered_site(name), without_family_suffix(name));
    Site { location: site.location.or_else(|| Some(cloud::find(name)?.location)), ..site }
}

fn drop_filters_without_locations(draft: &mut Draft) {
    let mut notes = Vec::new();
    for steered in draft.names.values_mut() {
        let lacks_location =
            |id: &&str| draft.sites.get(*id).is_none_or(|site| site.location.is_none());
        let unlocated: Vec<&str> = steered.regions().into_iter().filter(lacks_location).collect();
        let unlocated = unlocated.join(", ");
        for filter in steered
            .filters
            .extract_if(.., |candidate| candidate.needs_locations() && !unlocated.is_empty())
        {
            let reason = format!(
                "steering by {0}: the location of {unlocated} is not known. Set `location`, and add the `{0}` filter; \
                 or add the location to the site map, and import again with --sites",
                filter.kind()
            );
            notes.push((steered.origin.clone(), reason));
        }
    }
    notes.into_iter().for_each(|(origin, reason)| draft.left_out(&origin, reason));
}
