//! Predicts the answers for the names of one pool and policy, using the same steering code as real answers.

use super::Answer;
use super::answer::AnswerQuality;
use crate::compile::decision::sample::{AnswerSize, SHARE_SCALE, subsets};
use crate::compile::pool::rulings::{Grade, Service};
use crate::compile::pool_view::{Kind, PoolView};
use crate::compile::{AllDownAnswer, AnswerSource, Decider, Outcome};
use crate::steer::{Basis, Classifier, Part, Ranks, RegionStatus, Serving, Stages, shares};
use gslb_model::{AllDown, Client, Endpoint, Fallback, Policy, RegionId, Target};
use gslb_state::State;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::rc::Rc;
use std::slice;
use std::sync::Arc;

/// The share of each region. The shares add up to 1, unless the answer comes from no region.
pub type Shares = Arc<[(RegionId, f64)]>;

/// Returns the share of a region, or 0 if the region is not listed.
pub(crate) fn share_of(shares: &Shares, region: &RegionId) -> f64 {
    shares.iter().find(|(id, _)| id == region).map_or(0.0, |(_, share)| *share)
}

/// The answers for the names of one pool and policy in one state.
pub(super) struct PoolOutlook {
    pub(super) source: AnswerSource,
    classifier: Classifier,
    /// The behaviour that applies because no region of the pool is up.
    all_down: Option<AllDownAnswer>,
    /// `None` if no client gets endpoints. It is computed once, because the work grows with the size of the pool.
    steered: Option<SteeredPool>,
    /// The kinds of records that the pool answers with. Never empty.
    pub(super) kinds: Vec<Kind>,
    /// The decisions for the classes that were requested so far.
    pub(super) decisions: RefCell<HashMap<Ranks, Rc<Decision>>>,
}

/// An owned [`Decider`]. While the pool is down, `view` can be its fallback pool or its last good state.
struct SteeredPool {
    view: PoolView,
    policy: Option<Arc<Policy>>,
    stages: Option<Stages>,
    serving: [Option<Serving>; 2],
}

impl SteeredPool {
    fn decider(&self) -> Decider<'_> {
        Decider {
            view: &self.view,
            policy: self.policy.as_deref(),
            stages: self.stages.clone(),
            serving: self.serving.clone(),
        }
    }
}

/// The decision for one client class. It refers to regions, not endpoints, so pools with the same regions can share it.
#[derive(Default)]
pub(super) struct Decision {
    /// The region choices for A queries, and for AAAA queries if those differ.
    parts: Vec<Vec<Part>>,
    /// The shares that result from each element of `parts`.
    shares: Vec<Shares>,
    /// The behaviour that applies because no region in the clients' fence is up.
    fenced: Option<AllDownAnswer>,
}

impl Decision {
    /// Returns the region choices for one kind of record. CNAMEs use the choices for A queries.
    fn parts_for(&self, kind: Kind) -> &[Part] {
        let parts = if kind == Kind::V6 { self.parts.last() } else { self.parts.first() };
        parts.map(Vec::as_slice).unwrap_or_default()
    }
}

impl PoolOutlook {
    pub(super) fn new(state: &State, source: AnswerSource) -> Self {
        let classifier = Classifier::new(state, source.policy.as_ref(), &source.view.pool);

        let (outcome, all_down) = source.outcome();
        let steered = match outcome {
            Outcome::Regions(Decider { view, policy, stages, serving }) => {
                // A fallback pool is steered without the policy.
                let policy = if policy.is_some() { source.policy.clone() } else { None };
                Some(SteeredPool { view: view.clone(), policy, stages, serving })
            }
            Outcome::Addresses(_) | Outcome::Nodata | Outcome::Servfail => None,
        };

        let mut kinds = match &steered {
            Some(pool) => pool.view.kinds(),
            None => source.view.kinds(),
        };
        if kinds.is_empty() {
            kinds = vec![Kind::V4, Kind::V6];
        }
        Self { source, classifier, all_down, steered, kinds, decisions: RefCell::default() }
    }

    /// Ranks the regions for a client. Clients with equal ranks form a class.
    pub(super) fn ranks<'c>(&self, client: impl Into<Client<'c>>) -> Ranks {
        self.classifier.ranks(client)
    }

    /// Returns the regions of the pool that no fence forbids for a class.
    pub(super) fn allowed(&self, ranks: &Ranks) -> Vec<(&RegionId, &RegionStatus)> {
        let view = &self.source.view;
        let mut allowed = Vec::new();
        for position in self.source.allowed(ranks).iter() {
            if let Some(region) = view.regions.get(position)
                && let Some(status) = view.status.get(position)
            {
                allowed.push((&region.id, status));
            }
        }
        allowed
    }

    /// Returns the shares of the regions to which the A or the AAAA queries of a class are steered.
    pub(super) fn shares(&self, ranks: &Ranks, family: Kind) -> Shares {
        let shares = &self.decision(ranks).shares;
        let of_family = if family == Kind::V6 { shares.last() } else { shares.first() };
        of_family.cloned().unwrap_or_default()
    }

    /// Returns the regions to which the AAAA queries of a class are steered, and which answer them with NODATA.
    pub(super) fn regions_without_aaaa(&self, ranks: &Ranks) -> Vec<&RegionId> {
        let view = self.served_view();
        let mut regions = Vec::new();
        for Part { choice, .. } in self.decision(ranks).parts_for(Kind::V6) {
            for candidate in &choice.candidates {
                let lacks =
                    |kind| view.served_endpoints(candidate.region, choice.basis, kind).is_empty();
                if lacks(Kind::V6) && lacks(Kind::Alias) {
                    regions.extend(view.regions.get(candidate.region).map(|region| &region.id));
                }
            }
        }
        regions
    }

    /// Returns the answer to a class for one kind of record.
    pub(super) fn answer(&self, ranks: &Ranks, kind: Kind) -> Answer<'_> {
        let view = self.served_view();
        let decision = self.decision(ranks);
        let endpoints = self.endpoint_shares(decision.parts_for(kind), kind);

        let all_down = decision.fenced.or(self.all_down);
        let addresses = if all_down.is_some() { self.fallback_addresses(kind) } else { Vec::new() };

        // A query for a kind that the pool has fails if it gets no records, unless NODATA is configured for this case.
        let lacks_records =
            endpoints.is_empty() && addresses.is_empty() && self.kinds.contains(&kind);
        let is_nodata = match all_down {
            Some(AllDownAnswer::Nodata) => true,
            Some(AllDownAnswer::Servfail) => false,
            _ => kind == Kind::V6,
        };
        let is_servfail = lacks_records && !is_nodata;

        let mut rated = BTreeMap::new();
        for &(endpoint, _) in &endpoints {
            if let Some(quality) = quality_by_grade(view.rulings.grade(endpoint)) {
                rated.insert((&endpoint.id, &endpoint.target), quality);
            }
        }

        Answer { kind, pools: vec![&view.pool], endpoints, addresses, all_down, is_servfail, rated }
    }

    /// Returns the view whose endpoints the clients get, or the pool's own view if they get no endpoints.
    fn served_view(&self) -> &PoolView {
        match &self.steered {
            Some(pool) => &pool.view,
            None => &self.source.view,
        }
    }

    /// Returns the policy that chooses the regions, or `None` if they are chosen by weight or not at all.
    fn steering_policy(&self) -> Option<&Policy> {
        self.steered.as_ref()?.policy.as_deref()
    }

    /// Returns the endpoints that follow from some region choices, each with its share of the answers. An endpoint
    /// appears once for each choice that gives it a share.
    fn endpoint_shares(&self, parts: &[Part], kind: Kind) -> Vec<(&Endpoint, f64)> {
        let view = self.served_view();
        let size = self.answer_size(kind);
        let whole = parts.iter().map(|part| part.part).sum::<u64>().max(1) as f64;

        let mut endpoints = Vec::new();
        for part in parts {
            for (regions, regions_share) in self.region_sets(part) {
                for (served, fraction) in endpoint_sets(view, &regions, part.choice.basis, kind) {
                    let set_share = regions_share * fraction * part.part as f64 / whole;
                    let weights = view.weights_of(&served);
                    let within_set =
                        shares_in_answers(&served, &weights, size.for_weights(&weights));
                    for (endpoint, share) in served.into_iter().zip(within_set) {
                        endpoints.push((endpoint, share * set_share));
                    }
                }
            }
        }
        endpoints.retain(|(_, share)| *share > 0.0);
        endpoints
    }

    fn answer_size(&self, kind: Kind) -> AnswerSize {
        let mut size = AnswerSize::new(self.source.policy.as_deref());
        size.is_filled = self.steering_policy().is_some_and(Policy::answers_all);
        if kind == Kind::Alias || self.steering_policy().is_some_and(Policy::is_sticky) {
            size.max = 1;
        }
        size
    }

    /// Returns the positions of the regions that answer together, each set with its share of a choice.
    fn region_sets(&self, part: &Part) -> Vec<(Vec<usize>, f64)> {
        let by_region = shares(slice::from_ref(part));

        // The filter `all` puts the endpoints of all chosen regions into one answer.
        if self.steering_policy().is_some_and(Policy::answers_all) {
            return vec![(by_region.into_keys().collect(), 1.0)];
        }
        by_region.into_iter().map(|(position, share)| (vec![position], share)).collect()
    }

    /// Returns the policy's fallback addresses of one kind.
    fn fallback_addresses(&self, kind: Kind) -> Vec<IpAddr> {
        let Some(policy) = &self.source.policy else { return Vec::new() };
        let AllDown::Fallback(Fallback::Addresses(addresses)) = &policy.all_down else {
            return Vec::new();
        };
        let addresses = addresses.iter().copied();
        addresses.filter(|address| kind.matches(&Target::Address(*address))).collect()
    }

    /// Returns the decision for a class, and computes it on first use.
    fn decision(&self, ranks: &Ranks) -> Rc<Decision> {
        if let Some(decision) = self.decisions.borrow().get(ranks) {
            return Rc::clone(decision);
        }
        let decision = Rc::new(self.decide(ranks));
        self.decisions.borrow_mut().insert(ranks.clone(), Rc::clone(&decision));
        decision
    }

    /// Runs the steering code for a class.
    fn decide(&self, ranks: &Ranks) -> Decision {
        let Some(pool) = &self.steered else { return Decision::default() };
        let decider = pool.decider();
        if let Some((_, answer)) = decider.fenced_off(ranks) {
            return Decision { fenced: Some(answer), ..Decision::default() };
        }

        let kinds = if decider.is_family_independent() { &[Kind::V4][..] } else { &self.kinds };
        let parts: Vec<Vec<Part>> =
            kinds.iter().take(2).map(|kind| decider.parts(ranks, *kind)).collect();

        let mut by_family = Vec::new();
        for family_parts in &parts {
            let by_region = shares(family_parts).into_iter().filter_map(|(position, share)| {
                Some((pool.view.regions.get(position)?.id.clone(), share))
            });
            by_family.push(by_region.collect());
        }

        // Without a substitute answer, fenced clients get their own regions even while these are down.
        let is_cut_off = self.all_down.is_none()
            && decider.policy.is_some_and(Policy::has_fence)
            && !self.allowed(ranks).iter().any(|(_, status)| status.up);
        Decision { parts, shares: by_family, fenced: is_cut_off.then_some(AllDownAnswer::All) }
    }

    /// Returns whether both outlooks choose the same regions for every class, regardless of their endpoints.
    pub(super) fn chooses_same_regions(&self, other: &Self) -> bool {
        let Some(ours) = &self.steered else { return false };
        let Some(theirs) = &other.steered else { return false };

        // The kinds of records matter only if the address families are steered separately.
        let is_family_independent = ours.serving.iter().all(Option::is_none);
        ours.view.status == theirs.view.status
            && ours.view.regions == theirs.view.regions
            && ours.view.is_up() == theirs.view.is_up()
            && ours.serving == theirs.serving
            && ours.policy == theirs.policy
            && self.all_down == other.all_down
            && (is_family_independent || self.kinds == other.kinds)
    }
}

/// Returns the regular endpoints of some regions and then those on trial, each set with its fraction of the answers.
fn endpoint_sets<'v>(
    view: &'v PoolView,
    regions: &[usize],
    basis: Basis,
    kind: Kind,
) -> [(Vec<&'v Endpoint>, f64); 2] {
    let mut regular = Vec::new();
    let mut on_trial = Vec::new();
    for &region in regions {
        regular.extend(view.served_endpoints(region, basis, kind));
        on_trial.extend(view.trial_endpoints(region, basis, kind));
    }
    let trial_share = if on_trial.is_empty() { 0.0 } else { view.trial_share(regions) };
    [(regular, 1.0 - trial_share), (on_trial, trial_share)]
}

/// Returns the share of each endpoint in answers with `size` records. The records of one answer count equally.
fn shares_in_answers(served: &[&Endpoint], weights: &[u16], size: usize) -> Vec<f64> {
    // Avoid the rounding of the subsets where possible. It would make equal weights unequal in a flattened alias.
    let total: f64 = weights.iter().copied().map(f64::from).sum();
    let fits = |weight: &u16| f64::from(*weight) * size as f64 <= total;
    if total > 0.0 && weights.iter().all(fits) && (size == 1 || has_distinct_targets(served)) {
        return weights.iter().map(|weight| f64::from(*weight) / total).collect();
    }

    let mut shares = vec![0.0; served.len()];
    for (subset, part) in subsets(weights, size) {
        // Endpoints with the same target make one record, and divide its share among themselves.
        let copies = copies_of_targets(served, &subset);
        let records: f64 = copies.iter().map(|count| 1.0 / count).sum();
        let record_share = f64::from(part) / f64::from(SHARE_SCALE) / records;

        for (position, count) in subset.into_iter().zip(copies) {
            if let Some(share) = shares.get_mut(position) {
                *share += record_share / count;
            }
        }
    }
    shares
}

fn has_distinct_targets(served: &[&Endpoint]) -> bool {
    let mut seen = BTreeSet::new();
    served.iter().all(|endpoint| seen.insert(&endpoint.target))
}

/// Counts for each endpoint in `subset` how many endpoints there have its target. `subset` has positions in `served`.
fn copies_of_targets(served: &[&Endpoint], subset: &[usize]) -> Vec<f64> {
    let targets =
        subset.iter().map(|&position| served.get(position).map(|endpoint| &endpoint.target));
    let mut copies = Vec::with_capacity(subset.len());
    for target in targets.clone() {
        copies.push(targets.clone().filter(|other| *other == target).count() as f64);
    }
    copies
}

/// Returns the quality that follows from an endpoint's grade, or `None` if the endpoint's own checks decide.
fn quality_by_grade(grade: Grade) -> Option<AnswerQuality> {
    match grade.service {
        Service::Failing | Service::Unreachable { is_confirmed: true } => {
            Some(AnswerQuality::Failing)
        }
        Service::Passing => Some(AnswerQuality::Healthy),
        Service::Fallback => grade.is_reserve.then_some(AnswerQuality::Fallback),
        Service::Healthy | Service::Degraded | Service::Unreachable { is_confirmed: false } => {
            grade.is_reserve.then_some(AnswerQuality::Healthy)
        }
    }
}
