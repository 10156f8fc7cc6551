//! The regions of each site. A site has further regions, its parts, if some name cannot be steered with one region.

use super::infer::{FoundSite, NAME_LEN_MAX};
use super::regroup::{Home, Plan};
use crate::draft::{Filter, Site, Steered};
use crate::write::Ids;
use geo::Point;
use std::collections::{BTreeMap, BTreeSet};

struct Part {
    id: String,
    /// The location that a distance filter needs. `None` until a name with such a filter uses the part.
    place: Option<Site>,
}

/// The regions in use, by site and part.
pub(super) struct Parts {
    /// The name and the location of each site, followed by those of the combinations of sites.
    sites: Vec<(String, Site)>,
    combinations: BTreeMap<BTreeSet<usize>, usize>,
    ids: Ids,
    parts: BTreeMap<(usize, usize), Part>,
}

impl Parts {
    pub(super) fn new(sites: &[FoundSite], ids: Ids) -> Self {
        let sites = sites.iter().map(|found| (found.mapped.name.clone(), found.place)).collect();
        Self { sites, combinations: BTreeMap::new(), ids, parts: BTreeMap::new() }
    }

    /// Returns the home for a group that stays together although its servers are in several `sites`.
    pub(super) fn joint_home(&mut self, sites: &BTreeSet<usize>) -> Home {
        let site = *self.combinations.entry(sites.clone()).or_insert_with(|| {
            let members = || sites.iter().filter_map(|site| self.sites.get(*site));
            let name = members().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join("-and-");
            let place = members().map(|(_, place)| *place).next().unwrap_or_default();
            let name: String = name.chars().take(NAME_LEN_MAX).collect();
            self.sites.push((self.ids.new_id(&name, ""), place));
            self.sites.len() - 1
        });
        let place = self.sites.get(site).map(|(_, place)| *place).unwrap_or_default();
        Home { site, place, is_moved: false }
    }

    /// Returns the identifier of a region, and registers the region.
    pub(super) fn id_of(&mut self, site: usize, part: usize) -> String {
        let Some((name, place)) = self.sites.get(site) else { return String::new() };
        let part = self.parts.entry((site, part)).or_insert_with(|| match part {
            0 => Part { id: name.clone(), place: Some(*place) },
            _ => {
                Part { id: self.ids.new_id(&format!("{name}-part-{}", part + 1), ""), place: None }
            }
        });
        part.id.clone()
    }

    /// Returns one region for further servers of a name, which are in `sites`. Unless `may_share` is set, the name does
    /// not use that region yet.
    pub(super) fn further_region(
        &mut self,
        sites: &BTreeSet<usize>,
        steered: &Steered,
        may_share: bool,
    ) -> String {
        let only = sites.first().copied().filter(|_| sites.len() == 1);
        let site = only.unwrap_or_else(|| self.joint_home(sites).site);
        let lacks_location = steered.filters.iter().any(Filter::needs_locations)
            && self.sites.get(site).is_none_or(|(_, place)| place.location.is_none());
        let used = steered.regions();
        let is_free = |part: &usize| {
            may_share || self.parts.get(&(site, *part)).is_none_or(|own| !used.contains(&*own.id))
        };
        let part = (usize::from(lacks_location)..=used.len() + 1).find(is_free).unwrap_or(0);
        let id = self.id_of(site, part);
        if let Some(part) = self.parts.get_mut(&(site, part)).filter(|_| lacks_location) {
            // A distance filter needs a location, although this one changes no answer.
            part.place.get_or_insert(Site { location: Point::from_degrees(-90.0, 0.0), bias: 0 });
        }
        id
    }

    /// Returns the region for each slot of a plan. A slot gets another region than its home if a second slot has the
    /// same home, or if the home has another location.
    pub(super) fn regions_of(
        &mut self,
        plan: &Plan,
        is_by_distance: bool,
    ) -> BTreeMap<String, String> {
        let mut slots: Vec<_> = plan.slots.iter().collect();
        slots.sort_by_key(|(_, slot)| **slot);
        let (mut taken, mut regions) = (BTreeSet::new(), BTreeMap::new());
        for (group, slot) in slots {
            let site = slot.home.site;
            let own_place = self.sites.get(site).map(|(_, place)| *place);
            let fits = |part: &usize| {
                let known = self.parts.get(&(site, *part)).and_then(|known| known.place);
                let place = if *part == 0 { own_place } else { known };
                !taken.contains(&(site, *part))
                    && (!is_by_distance || place.is_none_or(|place| place == slot.place))
            };
            let part = (0..=self.parts.len() + 1).find(fits).unwrap_or(0);
            taken.insert((site, part));
            regions.insert(group.clone(), self.id_of(site, part));
            if let Some(part) = self.parts.get_mut(&(site, part)).filter(|_| is_by_distance) {
                part.place = Some(slot.place);
            }
        }
        regions
    }

    /// Returns the identifier and the location of each region.
    pub(super) fn into_regions(self) -> impl Iterator<Item = (String, Site)> {
        let Self { sites, parts, .. } = self;
        parts.into_iter().map(move |((site, _), part)| {
            let place = part.place.or_else(|| Some(sites.get(site)?.1));
            (part.id, place.unwrap_or_default())
        })
    }
}
