//! Predicts the answers for the names of one pool and policy, using the same steering code as real answers.

use super::Answer;
use super::answer::AnswerQuality;
use crate::compile::decision::sample::{SHARE_SCALE, subsets};
use crate::compile::pool::rulings::Service;
use crate::compile::pool_view::{Kind, PoolView};
use crate::compile::{AllDownAnswer, AnswerSource, Decider, Outcome};
use crate::steer::{Classifier, Part, Ranks, RegionStatus, Serving, Stages, shares};
use gslb_model::limits::ANSWERS_MAX;
use gslb_model::{AllDown, Client, Endpoint, Fallback, Policy, RegionId, Target};
use gslb_state::State;
use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;
use std::slice;
use std::sync::Arc;

/// The share of each region. The shares add up to 1, unless the answer comes from no region.
pub type Shares = Arc<[(RegionId, f64)]>;

pub(crate) fn share_of(shares: &Shares, region: &RegionId) -> f64 {
    shares.iter().find(|(id, _)| id == region).map_or(0.0, |(_, share)| *share)
}

/// Returns the share of each endpoint in answers with at most `answers_max` addresses. The addresses of one answer
/// count equally, so weights have no effect if all endpoints fit.
fn shares_in_answers(served: &[&Endpoint], weights: &[u16], answers_max: u8) -> Vec<f64> {
    let mut shares = vec![0.0; served.len()];
    for (subset, part) in subsets(weights, answers_max.into()) {
        let target = |at: &usize| served.get(*at).map(|it| &it.target);
        let copies = |at| subset.iter().filter(|other| target(other) == target(at)).count() as f64;
        let distinct: f64 = subset.iter().map(|at| 1.0 / copies(at)).sum();
        for at in &subset {
            if let Some(share) = shares.get_mut(*at) {
                *share += f64::from(part) / f64::from(SHARE_SCALE) / distinct / copies(at);
            }
        }
    }
    shares
}

/// The answers for the names of one pool and policy in one state.
pub(super) struct PoolOutlook {
    pub(super) source: AnswerSource,
    classifier: Classifier,
    all_down: Option<AllDownAnswer>,
    /// `None` if no client gets endpoints. It is computed once, because the work grows with the size of the pool.
    steered: Option<SteeredPool>,
    pub(super) kinds: Vec<Kind>,
    pub(super) known: RefCell<HashMap<Ranks, Rc<Decision>>>,
}

/// An owned [`Decider`].
struct SteeredPool {
    view: PoolView,
    policy: Option<Arc<Policy>>,
    stages: Option<Stages>,
    serving: [Option<Serving>; 2],
}

/// The decision for one client class. It refers to regions, not endpoints, so pools with the same regions can share it.
#[derive(Default)]
pub(super) struct Decision {
    /// The region choices for A queries, and for AAAA queries if those differ.
    parts: Vec<Vec<Part>>,
    shares: Shares,
    /// The behaviour that applies because no region in the clients' fence is up.
    fenced: Option<AllDownAnswer>,
}

impl PoolOutlook {
    pub(super) fn new(state: &State, source: AnswerSource) -> Self {
        let classifier = Classifier::new(state, source.policy.as_ref(), &source.view.pool);
        let (outcome, all_down) = source.outcome();
        let steered = match outcome {
            Outcome::Regions(Decider { view, policy, stages, serving }) => {
                let policy = policy.and(source.policy.clone());
                Some(SteeredPool { view: view.clone(), policy, stages, serving })
            }
            Outcome::Addresses(_) | Outcome::Nodata | Outcome::Servfail => None,
        };
        let mut kinds = steered.as_ref().map_or(&*source.view, |pool| &pool.view).kinds();
        if kinds.is_empty() {
            kinds = vec![Kind::V4, Kind::V6];
        }
        Self { source, classifier, all_down, steered, kinds, known: RefCell::default() }
    }

    /// Ranks the regions for a client. Clients with equal ranks form a class.
    pub(super) fn ranks<'c>(&self, client: impl Into<Client<'c>>) -> Ranks {
        self.classifier.ranks(client)
    }

    /// Returns the regions of the pool that no fence forbids for a class.
    pub(super) fn allowed(&self, ranks: &Ranks) -> Vec<(&RegionId, &RegionStatus)> {
        let view = &self.source.view;
        let region = |at| Some((&view.regions.get::<usize>(at)?.id, view.status.get(at)?));
        self.source.allowed(ranks).iter().filter_map(region).collect()
    }

    /// Returns the shares of the regions in the answers to a class.
    pub(super) fn shares(&self, ranks: &Ranks) -> Shares {
        Arc::clone(&self.decision(ranks).shares)
    }

    pub(super) fn answer(&self, ranks: &Ranks, kind: Kind) -> Answer<'_> {
        let decision = self.decision(ranks);
        let view = self.steered.as_ref().map_or(&*self.source.view, |pool| &pool.view);
        let parts = if kind == Kind::V6 { decision.parts.last() } else { decision.parts.first() };
        let whole = parts.into_iter().flatten().map(|part| part.part).sum::<u64>().max(1) as f64;
        let (mut endpoints, policy) =
            (Vec::new(), self.steered.as_ref().and_then(|it| it.policy.as_deref()));
        let answers_max = match self.source.policy.as_deref() {
            _ if kind == Kind::Alias || policy.is_some_and(Policy::is_sticky) => 1,
            own => own.map_or(ANSWERS_MAX, |it| it.max_answers),
        };
        for part in parts.into_iter().flatten() {
            let (basis, by_region) = (part.choice.basis, shares(slice::from_ref(part)));
            // The filter `all` puts the endpoints of all chosen regions into one answer.
            let sets = match policy.is_some_and(Policy::answers_all) {
                true => vec![(Vec::from_iter(by_region.into_keys()), 1.0)],
                false => by_region.into_iter().map(|(at, share)| (vec![at], share)).collect(),
            };
            for (regions, share) in sets {
                let on_trial = regions.iter().flat_map(|at| view.trial_endpoints(*at, basis, kind));
                let regular = regions.iter().flat_map(|at| view.served_endpoints(*at, basis, kind));
                let (on_trial, regular) = (Vec::from_iter(on_trial), Vec::from_iter(regular));
                let trial = if on_trial.is_empty() { 0.0 } else { view.trial_share(&regions) };
                for (served, fraction) in [(regular, 1.0 - trial), (on_trial, trial)] {
                    let unit = share * fraction * part.part as f64 / whole;
                    let within = shares_in_answers(&served, &view.weights_of(&served), answers_max);
                    endpoints
                        .extend(served.into_iter().zip(within.into_iter().map(|it| it * unit)));
                }
            }
        }
        endpoints.retain(|(_, share)| *share > 0.0);
        let all_down = decision.fenced.or(self.all_down);
        let mut addresses = match self.source.policy.as_ref().map(|policy| &policy.all_down) {
            Some(AllDown::Fallback(Fallback::Addresses(all))) if all_down.is_some() => all.clone(),
            _ => Vec::new(),
        };
        addresses.retain(|address| kind.matches(&Target::Address(*address)));
        let is_empty = endpoints.is_empty() && addresses.is_empty() && self.kinds.contains(&kind);
        let is_denied = match all_down {
            Some(AllDownAnswer::Nodata) => true,
            Some(AllDownAnswer::Servfail) => false,
            _ => kind == Kind::V6 && view.denies_failed_ipv6,
        };
        let is_servfail = is_empty && !is_denied;
        let rated = endpoints.iter().filter_map(|&(it, _)| {
            let grade = view.rulings.grade(it);
            let quality = match grade.service {
                Service::Failing | Service::Unreachable { is_confirmed: true } => {
                    AnswerQuality::Failing
                }
                Service::Passing => AnswerQuality::Healthy,
                _ if !grade.is_reserve => return None,
                Service::Fallback => AnswerQuality::Fallback,
                Service::Healthy | Service::Degraded | Service::Unreachable { .. } => {
                    AnswerQuality::Healthy
                }
            };
            Some(((&it.id, &it.target), quality))
        });
        Answer {
            kind,
            pools: vec![&view.pool],
            rated: rated.collect(),
            endpoints,
            addresses,
            all_down,
            is_servfail,
        }
    }

    fn decision(&self, ranks: &Ranks) -> Rc<Decision> {
        if let Some(decision) = self.known.borrow().get(ranks) {
            return Rc::clone(decision);
        }
        let decision = self.steered.as_ref().map(|pool| self.decide(pool, ranks));
        let decision = Rc::new(decision.unwrap_or_default());
        self.known.borrow_mut().insert(ranks.clone(), Rc::clone(&decision));
        decision
    }

    fn decide(&self, pool: &SteeredPool, ranks: &Ranks) -> Decision {
        let (view, policy) = (&pool.view, pool.policy.as_deref());
        let decider =
            Decider { view, policy, stages: pool.stages.clone(), serving: pool.serving.clone() };
        if let Some((_, answer)) = decider.fenced_off(ranks) {
            return Decision { fenced: Some(answer), ..Decision::default() };
        }
        let kinds = if decider.is_family_independent() { &[Kind::V4][..] } else { &self.kinds };
        let parts = Vec::from_iter(kinds.iter().take(2).map(|kind| decider.parts(ranks, *kind)));
        // The families count equally, because most clients query both.
        let mut all: BTreeMap<RegionId, f64> = BTreeMap::new();
        for (at, share) in parts.iter().flat_map(|parts| shares(parts)) {
            if let Some(region) = view.regions.get(at) {
                *all.entry(region.id.clone()).or_default() += share / parts.len() as f64;
            }
        }
        let is_cut_off = self.all_down.is_none()
            && policy.is_some_and(Policy::has_fence)
            && !self.allowed(ranks).iter().any(|(_, status)| status.up);
        Decision {
            parts,
            shares: all.into_iter().collect(),
            fenced: is_cut_off.then_some(AllDownAnswer::All),
        }
    }

    /// Returns whether both outlooks choose the same regions for every class, regardless of their endpoints.
    pub(super) fn chooses_same_regions(&self, other: &Self) -> bool {
        let (Some(a), Some(b)) = (&self.steered, &other.steered) else { return false };
        (&a.view.status, &a.view.regions, a.view.is_up())
            == (&b.view.status, &b.view.regions, b.view.is_up())
            && (&a.serving, &a.policy, self.all_down) == (&b.serving, &b.policy, other.all_down)
            && (self.kinds == other.kinds || a.serving.iter().all(Option::is_none))
    }
}
