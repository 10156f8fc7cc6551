//! The regions of each site. A site has further regions, its parts, if some name cannot be steered with one region.

use super::infer::{FoundSite, NAME_LEN_MAX};
use super::regroup::{Home, Plan};
use crate::draft::{Site, Steered};
use crate::write::Ids;
use gslb_model::{DnsName, Target};
use std::collections::{BTreeMap, BTreeSet};

/// The pairs of servers that must be in different parts of their site.
#[derive(Default)]
pub(super) struct Conflicts {
    /// For each server: the splits that it occurs in, each with the position of the server's region in that split.
    servers: BTreeMap<Target, Vec<(usize, usize)>>,
    splits: usize,
    /// The first name that splits each site.
    pub(super) causes: BTreeMap<usize, DnsName>,
}

impl Conflicts {
    /// Records the sites that `plan` splits.
    pub(super) fn add(&mut self, steered: &Steered, plan: &Plan) {
        let mut sites: BTreeMap<usize, BTreeSet<_>> = BTreeMap::new();
        for slot in plan.slots.values() {
            sites.entry(slot.home.site).or_default().insert(slot);
        }
        let mut positions = BTreeMap::new();
        for (site, slots) in sites.into_iter().filter(|(_, slots)| slots.len() > 1) {
            self.causes.entry(site).or_insert_with(|| steered.name.clone());
            positions
                .extend(slots.into_iter().enumerate().map(|(at, slot)| (slot, (self.splits, at))));
            self.splits += 1;
        }
        let mut best: BTreeMap<&Target, (usize, usize)> = BTreeMap::new();
        for member in &plan.shape.members {
            let position = plan.slots.get(&member.group).and_then(|slot| positions.get(slot));
            if let (Some(position), Some(endpoint)) =
                (position, steered.endpoints.get(member.endpoint))
            {
                let known = best.entry(&endpoint.target).or_insert(*position);
                *known = (*known).min(*position);
            }
        }
        for (target, position) in best {
            self.servers.entry(target.clone()).or_default().push(position);
        }
    }

    /// Gives each server the lowest part that no conflicting server has. Preferred servers are assigned first.
    pub(super) fn parts(self) -> BTreeMap<Target, usize> {
        let mut servers: Vec<_> = self.servers.into_iter().collect();
        servers
            .sort_by_cached_key(|(_, splits)| splits.iter().map(|(_, position)| *position).min());
        // The position of the servers that have a part in a split.
        let mut taken: BTreeMap<(usize, usize), usize> = BTreeMap::new();
        let mut parts = BTreeMap::new();
        for (target, splits) in servers {
            let is_free = |part: &usize| {
                splits.iter().all(|(split, own)| {
                    taken.get(&(*split, *part)).is_none_or(|other| other == own)
                })
            };
            let part = (0..=taken.len()).find(is_free).unwrap_or(0);
            taken.extend(splits.iter().map(|(split, own)| ((*split, part), *own)));
            parts.insert(target, part);
        }
        parts
    }
}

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
        Home { site, part: 0, place, is_moved: false }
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

    /// Returns the region for each slot of a plan. A slot gets another region than its home if a second slot has the
    /// same home, or if the home has another location.
    pub(super) fn regions_of(
        &mut self,
        plan: &Plan,
        is_by_distance: bool,
    ) -> BTreeMap<String, String> {
        let mut slots: Vec<_> = plan.slots.iter().collect();
        slots.sort_by_key(|(_, slot)| **slot);
        let homes: BTreeSet<_> =
            slots.iter().map(|(_, slot)| (slot.home.site, slot.home.part)).collect();
        let (mut taken, mut regions) = (BTreeSet::new(), BTreeMap::new());
        for (group, slot) in slots {
            let Home { site, part: own, .. } = slot.home;
            let own_place = self.sites.get(site).map(|(_, place)| *place);
            let fits = |part: &usize| {
                let known = self.parts.get(&(site, *part)).and_then(|known| known.place);
                let place = if *part == 0 { own_place } else { known };
                !taken.contains(&(site, *part))
                    && (*part == own || !homes.contains(&(site, *part)))
                    && (!is_by_distance || place.is_none_or(|place| place == slot.place))
            };
            let part = [own].into_iter().chain(0..).find(fits).unwrap_or(own);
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
