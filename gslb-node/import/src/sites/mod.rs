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
mod joint;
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
use geo::Prefix;
use gslb_model::{DnsName, Target};
use infer::Inferred;
use joint::{JointServers, spanning_groups};
use parts::{Conflicts, Parts};
use regroup::{Home, Plan, Planner, Shape};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;

/// Minimum length of a prefix in a suggested drain command, for IPv4 and for IPv6.
const DRAIN_LENGTHS_MIN: (u8, u8) = (16, 32);

/// The sites of a draft whose regions are sites.
pub(crate) struct Sites {
    inferred: Inferred,
    joint_servers: JointServers,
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
        let mut joint_servers = JointServers::default();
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
            joint_servers.add(steered, &inferred.site_of);
        }
        let regions = parts.into_regions();
        draft.names = names;
        draft.sites = regions.iter().map(|(_, id, place)| (id.clone(), *place)).collect();
        for (site, id, _) in regions {
            inferred
                .sites
                .get_mut(site)
                .into_iter()
                .for_each(|found| found.mapped.regions.push(id.clone()));
        }
        Self { inferred, joint_servers, causes }
    }

    /// Returns the site map, and adds a note for each site that has several regions. `draft` must have its final regions.
    pub(crate) fn into_map(self, draft: &mut Draft) -> SiteMap {
        let Self { inferred: Inferred { sites, site_of, .. }, mut joint_servers, causes } = self;
        let mut targets: Vec<Vec<&Target>> = vec![Vec::new(); sites.len()];
        for (target, site) in &site_of {
            targets.get_mut(*site).into_iter().for_each(|own| own.push(target));
        }
        let mut map = Vec::new();
        for (number, (found, targets)) in sites.into_iter().zip(targets).enumerate() {
            let mut site = found.mapped;
            let (joint_regions, joint_subjects) = joint_servers.take(number);
            let mut subjects = [site.regions.clone(), Vec::from_iter(joint_subjects)].concat();
            site.regions.extend(joint_regions);
            let count = site.regions.len();
            site.regions.retain(|id| draft.sites.contains_key(id));
            let is_renamed = site.regions.len() < count;
            match exclusive_prefix(&targets, &site_of) {
                Some(prefix) if is_renamed || subjects.len() > 1 => {
                    subjects = vec![prefix.to_string()]
                }
                None if is_renamed => {
                    subjects = addresses(&targets).map(|own| own.to_string()).collect()
                }
                _ => {}
            }
            site.drain = subjects
                .iter()
                .map(|subject| format!("gslbctl drain {subject} --for 1h"))
                .collect();
            if site.needs_own_drain() {
                let cause = causes.get(&number).map(ToString::to_string);
                let cause =
                    cause.as_deref().map_or("some names", |name| name.trim_end_matches('.'));
                let text = format!(
                    "to keep the answers of {cause}, its servers are in the regions {}. To empty the site, run: {}",
                    site.regions.join(", "),
                    site.drain.join(" && ")
                );
                draft.harmless_guess(&Origin::without_file(format!("site {}", site.name)), text);
            }
            map.push(site);
        }
        map.sort_by(|a, b| (a.is_shared, &a.name).cmp(&(b.is_shared, &b.name)));
        map
    }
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

fn addresses<'t>(targets: &'t [&Target]) -> impl Iterator<Item = IpAddr> + 't {
    targets.iter().filter_map(|target| match target {
        Target::Address(address) => Some(*address),
        Target::Alias(_) => None,
    })
}

/// Returns the longest prefix that contains the sorted `targets`, unless it also contains other servers of `all`.
fn exclusive_prefix(targets: &[&Target], all: &BTreeMap<Target, usize>) -> Option<Prefix> {
    let (Target::Address(first), Target::Address(last)) = (targets.first()?, targets.last()?)
    else {
        return None;
    };
    let shortest = if first.is_ipv4() { DRAIN_LENGTHS_MIN.0 } else { DRAIN_LENGTHS_MIN.1 };
    let prefixes = (shortest..=Prefix::host(*first).length()).rev();
    let prefix = prefixes
        .filter_map(|length| Prefix::containing(*first, length))
        .find(|p| p.contains(*last))?;
    let is_inside =
        |target: &&Target| matches!(target, Target::Address(address) if prefix.contains(*address));
    let inside = all
        .range(Target::Address(prefix.address())..)
        .map(|(target, _)| target)
        .take_while(is_inside);
    (inside.take(targets.len() + 1).count() == targets.len()).then_some(prefix)
}

#[cfg(test)]
mod tests;
