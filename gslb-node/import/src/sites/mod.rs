//! Turns the groups of the source, such as record sets and pools, into regions that are sites.
//!
//! ```text
//! draft + site file --[infer]--> site of each server --[regroup]--> plan for each name --[parts, apply]--> draft
//!                                          |
//!                                          +--> site map --> report, sites.map
//! ```

mod apply;
mod file;
mod infer;
mod map;
mod parts;
mod regroup;

pub(crate) use file::format as format_file;
pub use file::{SITE_FILE, SiteFile};
pub use map::{Evidence, EvidenceKind, Location, MappedServer, MappedSite, SiteMap};

use crate::draft::{Endpoint, Filter, Steered};
use crate::write::Ids;
use crate::{Draft, Origin};
use file::Lookup;
use gslb_model::{DnsName, Target};
use infer::Inferred;
use parts::{Conflicts, Parts};
use regroup::{Home, Plan, Planner, Shape};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The sites of a draft whose regions are sites.
pub(crate) struct Sites {
    inferred: Inferred,
    /// For each site, the first name that needs a further region.
    causes: BTreeMap<usize, DnsName>,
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
        let mut names = std::mem::take(&mut draft.names);
        let mut regrouper =
            Regrouper { inferred: &inferred, planner: Planner::default(), parts: BTreeMap::new() };
        let mut conflicts = Conflicts::default();
        names.values().for_each(|name| conflicts.add(name, &regrouper.plan(name, draft)));
        let causes = std::mem::take(&mut conflicts.causes);
        let server_parts = conflicts.parts();
        let mut parts = Parts::new(&inferred.sites, ids);
        regrouper.parts = server_parts;
        for steered in names.values_mut() {
            let plan = regrouper.final_plan(steered, draft, &mut parts);
            let regions =
                parts.regions_of(&plan, plan.shape.filters.iter().any(Filter::needs_locations));
            let mut region_of = |target: &Target| {
                let home = regrouper.home_of(target);
                parts.id_of(home.site, home.part)
            };
            for note in apply::apply(steered, &plan, &regions, &mut region_of) {
                draft.guess(&steered.origin, note);
            }
            for endpoint in steered.all_endpoints_mut() {
                endpoint.site = Some(parts.id_of(regrouper.home_of(&endpoint.target).site, 0));
            }
        }
        draft.names = names;
        draft.sites = parts.into_regions().collect();
        Self { inferred, causes }
    }

    /// Returns the site map, and adds a note for each site that has several regions, or no region with its name. `draft`
    /// must have its final regions.
    pub(crate) fn into_map(self, draft: &mut Draft) -> SiteMap {
        let Self { inferred: Inferred { sites, site_of, .. }, causes } = self;
        let mut regions: BTreeMap<usize, BTreeSet<String>> = BTreeMap::new();
        let mut drained_as: BTreeMap<usize, String> = BTreeMap::new();
        for endpoint in draft.names.values().flat_map(Steered::all_endpoints) {
            let Some(number) = site_of.get(&endpoint.target).copied() else { continue };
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
            if let Some(text) = regions_note(&site, causes.get(&number)) {
                draft.harmless_guess(&Origin::without_file(format!("site {}", site.name)), text);
            }
            map.push(site);
        }
        map.sort_by(|a, b| (a.is_shared, &a.name).cmp(&(b.is_shared, &b.name)));
        map
    }
}

/// Returns a note unless the site is exactly one region. `cause` is the first name that needs a further region.
fn regions_note(site: &MappedSite, cause: Option<&DnsName>) -> Option<String> {
    if site.drain.is_empty() && !site.regions.is_empty() {
        let text = "no region is left for this site: drain its servers by address, or join sites with --sites";
        return Some(text.to_owned());
    }
    let cause = cause.map(ToString::to_string);
    let cause = cause.as_deref().map_or("some names", |name| name.trim_end_matches('.'));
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
    /// The part of its site that a server is in. The default is the first part.
    parts: BTreeMap<Target, usize>,
}

impl Regrouper<'_> {
    fn home_of(&self, target: &Target) -> Home {
        let site = self.inferred.site_of.get(target).copied().unwrap_or_default();
        let found = self.inferred.sites.get(site);
        let (place, is_moved) =
            found.map(|found| (found.place, found.is_moved)).unwrap_or_default();
        Home { site, part: self.parts.get(target).copied().unwrap_or(0), place, is_moved }
    }

    /// Returns the plan of a name. The name ignores the parts that other names need only if they change its answers.
    fn plan(&mut self, steered: &Steered, draft: &Draft) -> Rc<Plan> {
        let place_of = |group: &str| draft.registered_site(group);
        let shape = Shape::new(steered, &|own| self.home_of(&own.target), &place_of);
        let plan = self.planner.plan(shape);
        if plan.cost() == 0 {
            return plan;
        }
        let shape =
            Shape::new(steered, &|own| Home { part: 0, ..self.home_of(&own.target) }, &place_of);
        std::cmp::min_by_key(plan, self.planner.plan(shape), |plan| plan.cost())
    }

    /// Like `plan`, but keeps the groups that span several sites together if the answers need that.
    fn final_plan(&mut self, steered: &Steered, draft: &Draft, parts: &mut Parts) -> Rc<Plan> {
        let plan = self.plan(steered, draft);
        if !plan.differs_when_up() {
            return plan;
        }
        let groups = spanning_groups(steered, &self.inferred.site_of).into_iter();
        let homes: BTreeMap<&str, Home> =
            groups.map(|(group, sites)| (group, parts.joint_home(&sites))).collect();
        let home_of = |own: &Endpoint| {
            homes.get(own.region.as_str()).copied().unwrap_or_else(|| self.home_of(&own.target))
        };
        let shape = Shape::new(steered, &home_of, &|group| draft.registered_site(group));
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
