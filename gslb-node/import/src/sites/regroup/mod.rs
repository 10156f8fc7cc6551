//! Converts the steering of a name from the groups of the source to regions that are sites.
//!
//! A candidate is accepted if example clients get the same servers in the same order as in the source. The candidates
//! are tried in this order:
//!
//! 1. Each site is one region. Weights within a site become endpoint weights, and a standby gets weight 0.
//! 2. As before, with the last choice of all clients in a fallback pool.
//! 3. Sites are split into as few regions as the answers need.
//!
//! If no candidate is exact, the closest one is returned with its differences.

mod clients;
mod filters;
mod merge;
mod preference;
mod shape;
mod split;
mod weights;

pub(super) use merge::Plan;
pub(super) use preference::Difference;
pub(super) use shape::{Home, Member, Shape};

use crate::draft::Filter;
use clients::Examples;
use merge::{Slot, Source};
use preference::Preference;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::rc::Rc;
use weights::whole_weights;

#[derive(Default)]
pub(super) struct Planner {
    /// The plan of each shape. The identities of the client lists come first, so that long lists are never compared.
    plans: HashMap<(Vec<usize>, Shape), Rc<Plan>>,
    examples: Examples,
}

impl Planner {
    pub(super) fn plan(&mut self, shape: Shape) -> Rc<Plan> {
        if let Some(slots) = slots_of_groups(&shape) {
            return Rc::new(Plan {
                shape,
                slots,
                fallback: Vec::new(),
                differences: BTreeSet::new(),
            });
        }
        let lists = shape.filters.iter().flat_map(Filter::list_identities).collect();
        let plan = self.plans.entry((lists, shape)).or_insert_with_key(|(_, shape)| {
            let clients = self.examples.clients(shape);
            Rc::new(search(&Source::new(shape, &clients)))
        });
        Rc::clone(plan)
    }
}

impl Slot {
    fn at(home: Home) -> Self {
        Self { home, is_elsewhere: false, number: 0, place: home.place }
    }
}

/// Returns the slot of each group if the groups already are the regions.
fn slots_of_groups(shape: &Shape) -> Option<BTreeMap<String, Slot>> {
    let (mut homes, mut groups) = (BTreeMap::new(), BTreeMap::new());
    let is_region = shape.members.iter().all(|member| {
        member.place == member.home.place
            && *homes.entry(&member.group).or_insert(member.home) == member.home
            && *groups.entry(member.home).or_insert(&member.group) == &member.group
    });
    is_region
        .then(|| homes.into_iter().map(|(group, home)| (group.clone(), Slot::at(home))).collect())
}

fn whole_sites(source: &Source<'_>) -> Plan {
    let slots: Vec<Slot> =
        source.shape.members.iter().map(|member| Slot::at(member.home)).collect();
    source.plan(&slots)
}

fn search(source: &Source<'_>) -> Plan {
    let whole = whole_sites(source);
    if whole.cost() == 0 {
        return whole;
    }
    with_fallback(source).unwrap_or_else(|| split::plan(source, whole))
}

/// Returns a plan in which the last tier is a fallback pool, if all clients have the same last tier and the plan is
/// exact. A fallback pool has no policy: it returns all healthy endpoints of one region. It is used only while both
/// address families are down, so the name must have one family.
fn with_fallback(source: &Source<'_>) -> Option<Plan> {
    let shape = source.shape;
    if !shape.may_fall_back || shape.min_healthy.is_some() || shape.families().len() > 1 {
        return None;
    }
    let last = source.preferences.first()?.tiers.last()?;
    let ends_alike =
        |own: &Preference| matches!(own.tiers.as_slice(), [_, .., end] if end.equals(last));
    let is_last = |member: &Member| last.shares.contains_key(&member.server);
    let (mut fallback, members): (Vec<_>, Vec<_>) =
        shape.members.iter().cloned().partition(is_last);
    // The record types of a name cannot depend on health, so host names cannot be the fallback of addresses.
    let types = |all: &[Member]| all.iter().map(|member| member.rtype).collect::<BTreeSet<_>>();
    if types(&fallback) != types(&members) && types(&members).len() == 1 {
        return None;
    }
    // Weight 0 and drills move no clients to a fallback pool, so the pool must keep a second site.
    let sites = |all: &[Member]| all.iter().map(|own| own.home.site).collect::<BTreeSet<_>>().len();
    if sites(&members) == 1 && sites(&shape.members) > 1 {
        return None;
    }
    fallback.retain(|member| member.endpoint == member.server);
    let weights = whole_weights([last.shares.clone()].into_iter());
    let is_even = weights.values().min() == weights.values().max();
    let mut regions: BTreeMap<Home, BTreeSet<usize>> = BTreeMap::new();
    for member in &mut fallback {
        member.weight = weights.get(&member.server).copied().filter(|_| !is_even);
        regions.entry(member.home).or_default().insert(member.server);
    }
    let answers: BTreeSet<_> = regions.into_values().collect();
    if answers != last.answers || !source.preferences.iter().all(ends_alike) {
        return None;
    }
    let rest = Shape { members, ..shape.clone() };
    let plan = whole_sites(&Source::new(&rest, source.clients));
    (plan.cost() == 0).then_some(Plan { fallback, ..plan })
}
