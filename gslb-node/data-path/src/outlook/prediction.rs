//! Predicts the answers for the names of one pool and policy, using the same steering code as real answers.

use super::Answer;
use crate::compile::pool_view::{Kind, PoolView};
use crate::compile::{AllDownAnswer, AnswerSource, Decider, Group, Outcome};
use crate::steer::{Classifier, Part, Ranks, RegionStatus, Serving, Stages, shares, tiers};
use gslb_model::{AllDown, Client, Fallback, Filter, Policy, RegionId, Target};
use gslb_state::State;
use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::rc::Rc;
use std::slice;
use std::sync::Arc;

/// The share of each region. The shares add up to 1, unless the answer comes from no region.
pub type Shares = Arc<[(RegionId, f64)]>;

pub(crate) fn share_of(shares: &Shares, region: &RegionId) -> f64 {
    shares.iter().find(|(id, _)| id == region).map_or(0.0, |(_, share)| *share)
}

/// The answers for the names of one pool and policy in one state.
pub struct Outlook {
    pub source: AnswerSource,
    classifier: Classifier,
    all_down: Option<AllDownAnswer>,
    /// `None` if no client gets endpoints. It is computed once, because the work grows with the size of the pool.
    steered: Option<SteeredPool>,
    kinds: Vec<Kind>,
    known: RefCell<HashMap<Ranks, Rc<Decision>>>,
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
struct Decision {
    /// The region choices for A queries, and for AAAA queries if those differ.
    parts: Vec<Vec<Part>>,
    shares: Shares,
    /// The behaviour that applies because no region in the clients' fence is up.
    fenced: Option<AllDownAnswer>,
}

impl Outlook {
    pub fn new(state: &State, source: AnswerSource) -> Self {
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

    /// Returns `None` if the group's pool does not exist.
    pub fn for_group(state: &State, group: Group<'_>) -> Option<Self> {
        Some(Self::new(state, AnswerSource::for_group(state, group)?))
    }

    /// Like `for_group`, but keeps only the `fence` filters, so that an answer has every endpoint that the other filters
    /// could prefer. `SampleClient::by_fence` then covers all clients.
    pub fn eligible(state: &State, group: Group<'_>) -> Option<Self> {
        let mut source = AnswerSource::for_group(state, group)?;
        if let Some(policy) = &mut source.policy {
            let fences = policy.filters.iter().filter(|filter| matches!(filter, Filter::Fence(_)));
            let (id, all_down) = (policy.id.clone(), policy.all_down.clone());
            *policy =
                Arc::new(Policy { id, filters: fences.cloned().collect(), all_down, ..**policy });
        }
        Some(Self::new(state, source))
    }

    /// Ranks the regions for a client. Clients with equal ranks form a class.
    pub fn ranks<'c>(&self, client: impl Into<Client<'c>>) -> Ranks {
        self.classifier.ranks(client)
    }

    /// Returns the regions of the pool that no fence forbids for a class.
    pub fn allowed(&self, ranks: &Ranks) -> Vec<(&RegionId, &RegionStatus)> {
        let AnswerSource { policy, view, .. } = &self.source;
        let tiers = tiers(policy.as_deref(), &view.regions(), &view.status, ranks);
        let region = |at| Some((&view.regions.get::<usize>(at)?.id, view.status.get(at)?));
        tiers.regions().iter().filter_map(region).collect()
    }

    /// Returns the shares of the regions in the answers to a class.
    pub fn shares(&self, ranks: &Ranks) -> Shares {
        Arc::clone(&self.decision(ranks).shares)
    }

    /// Returns the answers to a class, except for an address family that its regions or its fallback lack.
    pub fn answers(&self, ranks: &Ranks) -> Vec<Answer<'_>> {
        let mut all = Vec::from_iter(self.kinds.iter().map(|kind| self.answer(ranks, *kind)));
        let has_records = |answer: &Answer<'_>| answer.targets().next().is_some();
        if all.iter().any(has_records) {
            all.retain(has_records);
        }
        all
    }

    pub fn answer(&self, ranks: &Ranks, kind: Kind) -> Answer<'_> {
        let decision = self.decision(ranks);
        let view = self.steered.as_ref().map_or(&*self.source.view, |pool| &pool.view);
        let parts = if kind == Kind::V6 { decision.parts.last() } else { decision.parts.first() };
        let whole = parts.into_iter().flatten().map(|part| part.part).sum::<u64>().max(1) as f64;
        let mut endpoints = Vec::new();
        for part in parts.into_iter().flatten() {
            for (region, share) in shares(slice::from_ref(part)) {
                let (basis, share) = (part.choice.basis, share * part.part as f64 / whole);
                let on_trial = view.trial_endpoints(region, basis, kind);
                let trial = if on_trial.is_empty() { 0.0 } else { view.trial_share(&[region]) };
                let regular = view.served_endpoints(region, basis, kind);
                for (served, part) in [(regular, 1.0 - trial), (on_trial, trial)] {
                    // Endpoints of weight 0 are served only if all have that weight, and then count equally.
                    let weights =
                        view.weights_of(&served).into_iter().map(|it| f64::from(it.max(1)));
                    let unit = share * part / weights.clone().sum::<f64>();
                    endpoints.extend(served.into_iter().zip(weights.map(|weight| weight * unit)));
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
        let is_servfail = is_empty && all_down != Some(AllDownAnswer::Nodata);
        Answer { kind, pool: &view.pool, endpoints, addresses, all_down, is_servfail }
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
    fn chooses_same_regions(&self, other: &Self) -> bool {
        let (Some(a), Some(b)) = (&self.steered, &other.steered) else { return false };
        (&a.view.status, &a.view.regions, a.view.is_up())
            == (&b.view.status, &b.view.regions, b.view.is_up())
            && (&a.serving, &a.policy, self.all_down) == (&b.serving, &b.policy, other.all_down)
            && (self.kinds == other.kinds || a.serving.iter().all(Option::is_none))
    }
}

/// Number of outlooks that are kept, so that later pools can reuse their decisions.
const RECENT_MAX: usize = 8;

/// Creates the outlooks of one state. A pool reuses the decisions of a recent pool with the same regions, health and
/// policy.
pub(crate) struct Outlooks<'s> {
    state: &'s State,
    /// The newest outlook is first.
    recent: VecDeque<Outlook>,
}

impl<'s> Outlooks<'s> {
    pub(crate) fn new(state: &'s State) -> Self {
        Self { state, recent: VecDeque::new() }
    }

    /// Returns `None` if the group's pool does not exist.
    pub(crate) fn get(&mut self, group: Group<'_>) -> Option<&Outlook> {
        let mut outlook = Outlook::for_group(self.state, group)?;
        let alike = self.recent.iter().position(|recent| recent.chooses_same_regions(&outlook));
        if let Some(alike) = alike.and_then(|at| self.recent.remove(at)) {
            outlook.known = alike.known;
        }
        self.recent.truncate(RECENT_MAX - 1);
        self.recent.push_front(outlook);
        self.recent.front()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{state, with_override};
    use gslb_state::OverrideKind;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn pools_share_decisions_only_with_equal_health() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        for n in 0..3 {
            file.pool(format!("p{n}"));
            file.endpoint(format!("f{n}"), "fra").address(format!("192.0.2.1{n}"));
            file.endpoint(format!("i{n}"), "iad").address(format!("192.0.2.2{n}"));
        }
        let state = with_override(&state(&file.finish()), "f1", OverrideKind::Drain);
        let (mut deciders, ranks) = (Outlooks::new(&state), Ranks::new());
        for (pool, inherited, endpoints) in
            [("p0", 0, "f0 i0"), ("p1", 0, "i1"), ("p2", 1, "f2 i2")]
        {
            let id = pool.parse().unwrap();
            let decider =
                deciders.get(Group { pool: &id, policy: None, is_resolved: false }).unwrap();
            assert_eq!(decider.known.borrow().len(), inherited, "{pool}");
            let of = decider.answer(&ranks, Kind::V4).endpoints;
            let ids: Vec<&str> = of.iter().map(|(endpoint, _)| endpoint.id.as_str()).collect();
            assert_eq!(ids.join(" "), endpoints);
        }
    }
}
