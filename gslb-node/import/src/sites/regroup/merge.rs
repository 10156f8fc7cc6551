//! Builds the pool and the policy for one assignment of a name's endpoints to regions.

use super::clients::Client;
use super::filters::Regions;
use super::preference::{Difference, Preference, Tier, preferences};
use super::shape::{Home, Member, Shape};
use crate::draft::{Filter, Site};
use gslb_model::limits::ENDPOINTS_PER_REGION_MAX;
use gslb_model::record::rtype;
use std::collections::{BTreeMap, BTreeSet};

/// A region of one steered name. Slots with the same home are separate regions of one site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::sites) struct Slot {
    pub(in crate::sites) home: Home,
    /// Whether the slot needs another location than its home. Such slots sort last.
    pub(super) is_elsewhere: bool,
    pub(super) number: usize,
    pub(in crate::sites) place: Site,
}

/// The steering of a name in terms of regions.
#[derive(Debug)]
pub(in crate::sites) struct Plan {
    /// The new shape, in which each group is a key of `slots`.
    pub(in crate::sites) shape: Shape,
    pub(in crate::sites) slots: BTreeMap<String, Slot>,
    /// The members that move to a fallback pool.
    pub(in crate::sites) fallback: Vec<Member>,
    pub(in crate::sites) differences: BTreeSet<Difference>,
}

impl Plan {
    /// Returns a number that grows with the severity of the differences.
    fn severity(&self) -> u32 {
        self.differences.iter().map(|difference| 1 << *difference as u32).sum()
    }

    /// Returns whether the plan has differences that a region for several sites may remove.
    pub(in crate::sites) fn may_need_joint_regions(&self) -> bool {
        self.differences.last().is_some_and(|worst| *worst >= Difference::AnswerSize)
            || self.differences.contains(&Difference::GroupShares)
    }

    /// Like `severity`, but ignores [`Difference::AfterFailure`], which does not justify splitting a site.
    pub(in crate::sites) fn cost(&self) -> u32 {
        self.severity() >> 1
    }
}

/// The steering of a name in the source.
pub(super) struct Source<'s> {
    pub(super) shape: &'s Shape,
    pub(super) clients: &'s [Client],
    pub(super) preferences: Vec<Preference>,
}

/// A server in a region, which is identified by its position among the sorted slots.
pub(super) type Placed = (usize, usize);

impl<'s> Source<'s> {
    pub(super) fn new(shape: &'s Shape, clients: &'s [Client]) -> Self {
        Self { shape, clients, preferences: preferences(shape, clients) }
    }

    /// Returns the best plan in which each member is in the slot at the same position.
    pub(super) fn plan(&self, assignment: &[Slot]) -> Plan {
        let slots: Vec<Slot> =
            assignment.iter().copied().collect::<BTreeSet<_>>().into_iter().collect();
        let placed: Vec<Placed> = (self.shape.members.iter().zip(assignment))
            .map(|(member, slot)| (slots.partition_point(|other| other < slot), member.server))
            .collect();
        let merger = Merger { source: self, standby: self.standby(&placed), placed, slots };
        let mut variants = merger.variants().into_iter();
        let mut best = merger.assess(variants.next().unwrap_or_else(|| merger.shape(false)));
        while let Some(shape) = variants.next().filter(|_| !best.differences.is_empty()) {
            best = std::cmp::min_by_key(best, merger.assess(shape), Plan::severity);
        }
        best
    }

    /// Returns all tiers with their depth and family, the first tiers of all clients first.
    pub(super) fn tiers(&self) -> Vec<(usize, u16, &Tier)> {
        let all = self.preferences.iter().flat_map(|preference| {
            preference
                .tiers
                .iter()
                .enumerate()
                .map(|(depth, tier)| (depth, preference.family, tier))
        });
        let mut all: Vec<_> = all.collect();
        all.sort_by_key(|(depth, family, tier)| (tier.is_unlisted, *depth, *family));
        all
    }

    /// Returns the servers that are never among the first servers of their region. They get weight 0.
    fn standby(&self, placed: &[Placed]) -> BTreeSet<Placed> {
        let (mut firsts, mut active, mut all) = (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
        for (depth, family, tier) in self.tiers() {
            for server in tier.members.iter().filter_map(|(at, _)| placed.get(*at)) {
                let rank = (tier.is_unlisted, depth);
                if *firsts.entry((server.0, family)).or_insert(rank) == rank || rank == (false, 0) {
                    active.insert(*server);
                }
                all.insert(*server);
            }
        }
        &all - &active
    }
}

pub(super) struct Merger<'s> {
    pub(super) source: &'s Source<'s>,
    pub(super) slots: Vec<Slot>,
    /// The region and the server of each member.
    pub(super) placed: Vec<Placed>,
    pub(super) standby: BTreeSet<Placed>,
}

impl Merger<'_> {
    pub(super) fn members(&self) -> impl Iterator<Item = (&Member, Placed)> {
        self.source.shape.members.iter().zip(self.placed.iter().copied())
    }

    /// Returns the shapes to try. They differ in the size of the answers, and in the address family whose filters are
    /// kept if A and AAAA records had their own filters.
    fn variants(&self) -> Vec<Shape> {
        let source = self.source.shape;
        let mut regions = Regions(BTreeMap::new());
        let mut families: BTreeMap<&str, BTreeSet<u16>> = BTreeMap::new();
        for (member, (slot, _)) in self.members() {
            regions.0.entry(&member.group).or_default().insert(slot.to_string());
            families.entry(&member.group).or_default().insert(member.rtype);
        }
        let is_only_for = |filter: &Filter, family: u16| {
            let mut filter = filter.clone();
            let groups = filter.regions_mut();
            let named: BTreeSet<&u16> =
                groups.iter().filter_map(|g| families.get(g.as_str())).flatten().collect();
            named == BTreeSet::from([&family]) && source.families().len() > 1
        };
        let mut policies: Vec<Vec<Filter>> = Vec::new();
        for dropped in [Some(rtype::AAAA), Some(rtype::A), None] {
            let is_kept =
                |filter: &&Filter| !dropped.is_some_and(|family| is_only_for(filter, family));
            let filters = regions.rewrite(source.filters.iter().filter(is_kept));
            if !policies.contains(&filters) {
                policies.push(filters);
            }
        }
        let is_one_answer = source.filters.contains(&Filter::All);
        let (separate, mut shapes) = (self.shape(is_one_answer), Vec::new());
        let combined = (source.answer_size() > 1 && !is_one_answer).then(|| self.shape(true));
        for filters in policies {
            shapes.push(Shape { filters: filters.clone(), ..separate.clone() });
            if let Some(combined) = &combined {
                let single =
                    Shape { max_answers: Some(1), filters: filters.clone(), ..separate.clone() };
                shapes.push(Shape { partial_weight: self.needs_partial_weight(), ..single });
                shapes.push(Shape {
                    filters: [filters, vec![Filter::All]].concat(),
                    ..combined.clone()
                });
            }
        }
        shapes
    }

    /// Returns whether servers with shares of their own become the endpoints of a region, whose weight must then shrink
    /// when they fail. With several tiers, `partial_weight` would pass that traffic to the next tier instead.
    fn needs_partial_weight(&self) -> bool {
        let is_per_server = self.source.tiers().iter().all(|(.., tier)| tier.is_proportional);
        let shares: BTreeSet<_> = (self.members())
            .map(|(m, (slot, server))| (slot, m.rtype, &m.group, is_per_server.then_some(server)))
            .collect();
        let regions: BTreeSet<_> = shares.iter().map(|(slot, rtype, ..)| (slot, rtype)).collect();
        self.slots.len() > 1
            && shares.len() > regions.len()
            && self.members().any(|(member, _)| member.is_checked)
            && self.source.preferences.iter().all(|preference| preference.tiers.len() == 1)
    }

    /// Builds a shape without filters. `is_one_answer` is set if tied regions are combined in one answer.
    fn shape(&self, is_one_answer: bool) -> Shape {
        let source = self.source.shape;
        let weights = self.endpoint_weights(is_one_answer);
        let (mut positions, mut members) = (BTreeMap::new(), Vec::<Member>::new());
        let mut records = source.records.clone();
        records.values_mut().for_each(BTreeMap::clear);
        for (member, placed) in self.members() {
            let group = placed.0.to_string();
            for (by_region, data) in records.values_mut().zip(source.records_of(&member.group)) {
                by_region.entry(group.clone()).or_insert(data);
            }
            let weight = if self.standby.contains(&placed) {
                Some(0)
            } else {
                weights.get(&placed).copied()
            };
            let place = self.slots.get(placed.0).map_or(member.place, |slot| slot.place);
            let merged = Member { group, weight, place, ..member.clone() };
            // A server that is listed twice keeps its health check.
            let position = *positions.entry(placed).or_insert(members.len());
            match members.get_mut(position) {
                Some(first) if !first.is_checked && merged.is_checked => *first = merged,
                Some(_) => {}
                None => members.push(merged),
            }
        }
        let partial_weight =
            source.partial_weight || (source.answer_size() == 1 && self.needs_partial_weight());
        Shape {
            members,
            filters: Vec::new(),
            weights: self.region_weights(is_one_answer),
            records,
            max_answers: source.max_answers,
            partial_weight: partial_weight && self.slots.len() > 1,
            min_healthy: source.min_healthy.clone(),
            may_fall_back: false,
        }
    }

    fn assess(&self, shape: Shape) -> Plan {
        let (mut classes, mut sizes) = (BTreeMap::new(), BTreeMap::new());
        let mut firsts: BTreeMap<&str, usize> = BTreeMap::new();
        for member in &shape.members {
            *sizes.entry(&member.group).or_insert(0) += 1;
            if member.weight != Some(0) {
                classes
                    .entry(member.server)
                    .or_insert(*firsts.entry(&member.group).or_insert(member.server));
            }
        }
        let results = preferences(&shape, self.source.clients);
        let pairs = self.source.preferences.iter().zip(&results);
        let mut differences: BTreeSet<Difference> =
            pairs.flat_map(|(expected, result)| expected.differences(result, &classes)).collect();
        if shape.thresholds() != self.source.shape.thresholds() {
            differences.insert(Difference::Threshold);
        }
        if sizes.values().any(|size| *size > ENDPOINTS_PER_REGION_MAX) {
            differences.insert(Difference::Servers);
        }
        let slots: BTreeMap<_, _> =
            self.slots.iter().enumerate().map(|(at, slot)| (at.to_string(), *slot)).collect();
        Plan { shape, slots, fallback: Vec::new(), differences }
    }
}
