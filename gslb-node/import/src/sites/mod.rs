//! Turns the groups of the source, such as record sets and pools, into regions that are sites.
//!
//! ```text
//! draft + site file --[infer]--> site of each server --[regroup]--> plan for each name --[parts, apply]--> draft
//!                                          |
//!                                          +--> site map --> report, sites.map
//! ```

mod additions;
mod apply;
mod columns;
mod file;
mod infer;
mod map;
mod parts;
mod pools;
mod regroup;

pub(crate) use file::format as format_file;
pub use file::{SITE_FILE, SiteFile};
pub use map::{Evidence, EvidenceKind, Location, MappedServer, MappedSite, SiteMap};

use crate::draft::{AllDown, Endpoint, Filter, Steered};
use crate::write::Ids;
use crate::{Draft, Origin};
use additions::Additions;
use file::Lookup;
use gslb_model::text::abbreviated_list;
use gslb_model::{DnsName, Target};
use infer::Inferred;
use parts::Parts;
use regroup::{Home, Plan, Planner, Shape};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// Maximum number of steered names in the note about a site with several regions.
const CAUSES_MAX: usize = 5;

/// The sites of a draft whose regions are sites.
pub(crate) struct Sites {
    inferred: Inferred,
}

impl Sites {
    /// Infers the sites of a draft, and makes them its regions.
    pub(crate) fn assign(draft: &mut Draft) -> Self {
        let file = std::mem::take(&mut draft.options.sites);
        let (mut lookup, mut ids) = (Lookup::new(&file), Ids::default());
        let mut inferred = infer::infer(draft, &mut lookup, &mut ids);
        for origin in lookup.unused() {
            draft.harmless_guess(
                &origin,
                "this entry of the site file applies to nothing in the source",
            );
        }
        for (origin, text) in std::mem::take(&mut inferred.notes) {
            draft.harmless_guess(&origin, text);
        }
        for (origin, text) in std::mem::take(&mut inferred.doubts) {
            draft.guess(&origin, text);
        }
        draft.find_internal_views();
        let mut names = std::mem::take(&mut draft.names);
        let mut regrouper = Regrouper {
            inferred: &inferred,
            planner: Planner::default(),
            nested: Vec::new(),
            declared: names.keys().cloned().collect(),
        };
        let mut parts = Parts::new(&inferred.sites, ids);
        for steered in names.values_mut() {
            for note in regrouper.regroup(steered, draft, &mut parts) {
                draft.guess(&steered.origin, note);
            }
        }
        draft.names = names;
        draft.sites = parts.into_regions().collect();
        pools::add_nested(draft, regrouper.nested);
        Self { inferred }
    }

    /// Returns the site map, and adds a note for each site that has several regions, or no region with its name. `draft`
    /// must have its final regions.
    pub(crate) fn into_map(self, draft: &mut Draft) -> SiteMap {
        let Self { inferred: Inferred { sites, site_of, .. } } = self;
        let mut regions: BTreeMap<usize, BTreeSet<String>> = BTreeMap::new();
        let mut drained_as: BTreeMap<usize, String> = BTreeMap::new();
        let mut causes: BTreeMap<usize, BTreeSet<DnsName>> = BTreeMap::new();
        let endpoints = draft
            .names
            .iter()
            .flat_map(|(name, own)| own.all_endpoints().map(move |endpoint| (name, endpoint)));
        for (name, endpoint) in endpoints {
            let Some(number) = site_of.get(&endpoint.target).copied() else { continue };
            if endpoint.site.as_ref() != Some(&endpoint.region) {
                causes.entry(number).or_default().insert(name.clone());
            }
            let own = regions.entry(number).or_default();
            own.extend(endpoint.site.iter().chain([&endpoint.region]).cloned());
            drained_as.extend(endpoint.site.clone().map(|site| (number, site)));
        }
        let mut map = Vec::new();
        for (number, found) in sites.into_iter().enumerate() {
            let mut site = found.mapped;
            site.regions = regions.remove(&number).into_iter().flatten().collect();
            let drain = drained_as.get(&number).map(|id| format!("gslbctl drain {id} --for 1h"));
            site.drain = drain.into_iter().collect();
            if let Some(text) = regions_note(&site, &causes.remove(&number).unwrap_or_default()) {
                draft.harmless_guess(&Origin::without_file(format!("site {}", site.name)), text);
            }
            map.push(site);
        }
        map.sort_by(|a, b| (a.is_shared, &a.name).cmp(&(b.is_shared, &b.name)));
        map
    }
}

/// Returns a note unless the site is exactly one region. `causes` are the names that need a further region.
fn regions_note(site: &MappedSite, causes: &BTreeSet<DnsName>) -> Option<String> {
    if site.drain.is_empty() && !site.regions.is_empty() {
        let text = "no region is left for this site: drain its servers by address, or join sites with --sites";
        return Some(text.to_owned());
    }
    let shown = |name: &DnsName| name.to_string().trim_end_matches('.').to_owned();
    let cause = abbreviated_list(causes.iter().map(shown), CAUSES_MAX);
    (site.regions.len() > 1).then(|| {
        format!(
            "to keep the answers of {cause}, its servers are in the regions {}. A drain of {} covers them all",
            site.regions.join(", "),
            site.name
        )
    })
}

struct Regrouper<'s> {
    inferred: &'s Inferred,
    planner: Planner,
    /// The new names, each of which steers one pool of another name.
    nested: Vec<Steered>,
    /// The steered names of the input, which a new name must not replace.
    declared: BTreeSet<DnsName>,
}

impl Regrouper<'_> {
    fn home_of(&self, target: &Target) -> Home {
        let site = self.inferred.site_of.get(target).copied().unwrap_or_default();
        let found = self.inferred.sites.get(site);
        let (place, is_moved) =
            found.map(|found| (found.place, found.is_moved)).unwrap_or_default();
        Home { site, place, is_moved }
    }

    /// Replaces the groups of a name with regions, and returns notes about the answers that change.
    fn regroup(
        &mut self,
        steered: &mut Steered,
        draft: &Draft,
        parts: &mut Parts,
    ) -> Vec<&'static str> {
        if let Some(notes) = self.use_pools(steered, draft, parts) {
            return notes;
        }
        let plan = self.plan(steered, draft, parts);
        let regions =
            parts.regions_of(&plan, plan.shape.filters.iter().any(Filter::needs_locations));
        let mut additions = Additions { site_of: &self.inferred.site_of, parts };
        let last_tier =
            additions.needs_last_tier(steered).then(|| std::mem::take(&mut steered.all_down));
        let mut region_of = |target: &Target| additions.parts.id_of(self.home_of(target).site, 0);
        let mut notes = apply::apply(steered, &plan, &regions, &mut region_of);
        notes.extend(&steered.one_pool_notes);
        notes.extend(apply::private_addresses_note(steered));
        if let Some(AllDown::Fallback(spares)) = last_tier {
            notes.extend(additions.add_last_tier(steered, spares));
        }
        notes.extend(additions.add_plain(steered));
        for endpoint in steered.all_endpoints_mut() {
            endpoint.site = Some(parts.id_of(self.home_of(&endpoint.target).site, 0));
        }
        notes
    }

    /// Returns the plan of a name. Keeps the groups that span several sites together if the answers need that.
    fn plan(&mut self, steered: &Steered, draft: &Draft, parts: &mut Parts) -> Rc<Plan> {
        let place_of = |group: &str| draft.registered_site(group);
        let shape = Shape::new(steered, &|own| self.home_of(&own.target), &place_of);
        let plan = self.planner.plan(shape);
        if !plan.may_need_joint_regions() {
            return plan;
        }
        let groups = spanning_groups(steered, &self.inferred.site_of).into_iter();
        let homes: BTreeMap<&str, Home> =
            groups.map(|(group, sites)| (group, parts.joint_home(&sites))).collect();
        let home_of = |own: &Endpoint| {
            homes.get(own.region.as_str()).copied().unwrap_or_else(|| self.home_of(&own.target))
        };
        let shape = Shape::new(steered, &home_of, &place_of);
        std::cmp::min_by_key(plan, self.planner.plan(shape), |plan| plan.cost())
    }
}

/// Returns the sites of each group that has servers in several sites.
fn spanning_groups<'s>(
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

#[cfg(test)]
mod tests;
