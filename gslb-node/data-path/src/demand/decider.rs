//! Predicts the answers for the names of one pool and policy, using the same steering code as real answers.

use crate::compile::pool_view::{Kind, PoolView};
use crate::compile::{AllDownAnswer, AnswerSource, Decider as RegionDecider, Group, Outcome};
use crate::steer::{Classifier, Part, Ranks, Serving, Stages, shares};
use gslb_model::{Client, Endpoint, Policy, Pool, RegionId};
use gslb_state::State;
use std::collections::{HashMap, VecDeque};
use std::slice;
use std::sync::Arc;

/// The share of each region. The shares add up to 1, unless the answer comes from no region.
pub type Shares = Arc<[(RegionId, f64)]>;

pub(super) fn share_of(shares: &Shares, region: &RegionId) -> f64 {
    shares.iter().find(|(id, _)| id == region).map_or(0.0, |(_, share)| *share)
}

pub(super) enum AnswerContent<'d> {
    /// The answer has no address.
    Nothing,
    /// The answer has the policy's fallback addresses for a total outage.
    Addresses,
    Endpoints {
        pool: &'d Pool,
        /// The endpoints and their shares, which add up to 1.
        endpoints: Vec<(&'d Endpoint, f64)>,
        /// Whether the pool is the fallback pool for a total outage.
        is_fallback: bool,
    },
}

/// Predicts the answers for the names of one pool and policy in one state.
pub(super) struct Decider {
    answer_source: AnswerSource,
    classifier: Classifier,
    /// The kind of answer that the pool gives, ignoring `fence` filters. It is computed once for all client classes,
    /// because the work grows with the size of the pool.
    outcome: PoolOutcome,
    known: HashMap<Ranks, Arc<Decision>>,
}

/// An owned version of [`Outcome`].
enum PoolOutcome {
    Regions(Box<PoolRegions>),
    Addresses,
    Nothing,
}

struct PoolRegions {
    view: PoolView,
    policy: Option<Arc<Policy>>,
    stages: Option<Stages>,
    serving: [Option<Serving>; 2],
    /// The kinds of endpoints in the pool.
    kinds: Vec<Kind>,
    is_fallback: bool,
}

/// The decision for one client class. It refers to regions, not endpoints, so pools with the same regions can share it.
enum Decision {
    Regions {
        parts: Vec<Part>,
        /// The region choices for AAAA queries, if they differ from those for A queries.
        aaaa_parts: Option<Vec<Part>>,
        shares: Shares,
    },
    Addresses,
    Nothing,
}

impl Decider {
    /// Creates the decider for a pool and policy, or returns `None` if the pool does not exist.
    pub(super) fn new(state: &State, group: Group<'_>) -> Option<Self> {
        Some(Self::for_source(state, AnswerSource::for_group(state, group)?))
    }

    pub(super) fn for_source(state: &State, answer_source: AnswerSource) -> Self {
        let (policy, pool) = (answer_source.policy.as_ref(), &answer_source.view.pool);
        let classifier = Classifier::new(state, policy, pool);
        let outcome = match answer_source.outcome() {
            (Outcome::Regions(RegionDecider { view, policy, stages, serving }), all_down) => {
                PoolOutcome::Regions(Box::new(PoolRegions {
                    view: view.clone(),
                    policy: policy.and(answer_source.policy.clone()),
                    stages,
                    serving,
                    kinds: view.kinds(),
                    is_fallback: all_down == Some(AllDownAnswer::Fallback),
                }))
            }
            (Outcome::Addresses(_), _) => PoolOutcome::Addresses,
            (Outcome::Nodata | Outcome::Servfail, _) => PoolOutcome::Nothing,
        };
        Self { answer_source, classifier, outcome, known: HashMap::new() }
    }

    /// Returns whether both deciders derive their answers from the same inputs.
    pub(super) fn has_same_inputs(&self, other: &Self) -> bool {
        self.answer_source == other.answer_source
    }

    /// Returns whether both deciders choose the same regions for every class, regardless of the endpoints in those
    /// regions.
    fn chooses_same_regions(&self, other: &Self) -> bool {
        let (PoolOutcome::Regions(a), PoolOutcome::Regions(b)) = (&self.outcome, &other.outcome)
        else {
            return false;
        };
        (&a.view.status, &a.view.regions, a.view.is_up())
            == (&b.view.status, &b.view.regions, b.view.is_up())
            && (&a.serving, &a.policy) == (&b.serving, &b.policy)
            && (a.kinds == b.kinds || a.serving.iter().all(Option::is_none))
    }

    /// Ranks the regions for a client.
    pub(super) fn ranks<'c>(&self, client: impl Into<Client<'c>>) -> Ranks {
        self.classifier.ranks(client)
    }

    /// Returns the content of the answers to clients with these ranks.
    pub(super) fn answer_content(&mut self, ranks: &Ranks) -> AnswerContent<'_> {
        let decision = self.decision(ranks);
        let (pool, parts, aaaa_parts) = match (&self.outcome, &*decision) {
            (PoolOutcome::Regions(pool), Decision::Regions { parts, aaaa_parts, .. }) => {
                (pool, parts, aaaa_parts)
            }
            (_, Decision::Addresses) => return AnswerContent::Addresses,
            _ => return AnswerContent::Nothing,
        };
        let mut endpoints = Vec::new();
        for kind in &pool.kinds {
            let parts = aaaa_parts.as_ref().filter(|_| *kind == Kind::V6).unwrap_or(parts);
            let whole = parts.iter().map(|part| part.part).sum::<u64>().max(1) as f64;
            for part in parts {
                // Split the share evenly, because a dual-stack client queries all address families.
                let share = part.part as f64 / whole / pool.kinds.len() as f64;
                for (region, region_share) in shares(slice::from_ref(part)) {
                    let served = pool.view.served_endpoints(region, part.choice.basis, *kind);
                    let weights = pool.view.weights_of(&served);
                    let total: u32 = weights.iter().copied().map(u32::from).sum();
                    let count = served.len() as f64;
                    endpoints.extend(served.into_iter().zip(weights).map(|(endpoint, weight)| {
                        let endpoint_share = match total {
                            0 => 1.0 / count,
                            all => f64::from(weight) / f64::from(all),
                        };
                        (endpoint, share * region_share * endpoint_share)
                    }));
                }
            }
        }
        AnswerContent::Endpoints { pool: &pool.view.pool, endpoints, is_fallback: pool.is_fallback }
    }

    /// Returns the shares of the regions in the answers to clients with these ranks.
    pub(super) fn shares(&mut self, ranks: &Ranks) -> Shares {
        match &*self.decision(ranks) {
            Decision::Regions { shares, .. } => Arc::clone(shares),
            Decision::Addresses | Decision::Nothing => Arc::default(),
        }
    }

    fn decision(&mut self, ranks: &Ranks) -> Arc<Decision> {
        if let Some(decision) = self.known.get(ranks) {
            return Arc::clone(decision);
        }
        let decision = Arc::new(match &self.outcome {
            PoolOutcome::Regions(pool) => pool.decide(ranks),
            PoolOutcome::Addresses => Decision::Addresses,
            PoolOutcome::Nothing => Decision::Nothing,
        });
        self.known.insert(ranks.clone(), Arc::clone(&decision));
        decision
    }
}

impl PoolRegions {
    fn decide(&self, ranks: &Ranks) -> Decision {
        let decider = RegionDecider {
            view: &self.view,
            policy: self.policy.as_deref(),
            stages: self.stages.clone(),
            serving: self.serving.clone(),
        };
        match decider.fenced_off(ranks) {
            Some((Outcome::Addresses(_), _)) => return Decision::Addresses,
            Some(_) => return Decision::Nothing,
            None => {}
        }
        let parts = decider.parts(ranks, Kind::V4);
        let aaaa_parts = (!decider.is_family_independent()).then(|| decider.parts(ranks, Kind::V6));
        let mut all = shares(&parts);
        // A family without addresses gets NODATA, which puts no load on any region.
        match aaaa_parts.as_ref().filter(|_| self.kinds.contains(&Kind::V6)) {
            None => {}
            Some(aaaa_parts) if !self.kinds.contains(&Kind::V4) => all = shares(aaaa_parts),
            Some(aaaa_parts) => {
                // Count each family as half, because most clients are dual-stack and query both.
                all.values_mut().for_each(|share| *share /= 2.0);
                for (region, share) in shares(aaaa_parts) {
                    *all.entry(region).or_default() += share / 2.0;
                }
            }
        }
        let named = |(region, share): (usize, f64)| {
            Some((self.view.regions.get(region)?.id.clone(), share))
        };
        Decision::Regions { parts, aaaa_parts, shares: all.into_iter().filter_map(named).collect() }
    }
}

/// Number of recently used `Decider`s that are cached, so that later pools can reuse their steering decisions. The
/// limit bounds memory use.
const RECENT_MAX: usize = 8;

/// Creates and caches the `Decider`s of one state. A pool reuses the steering decisions of a recently evaluated pool
/// with the same regions, health and policy.
pub(super) struct Deciders<'s> {
    state: &'s State,
    /// The most recently used deciders, newest first.
    recent: VecDeque<Decider>,
}

impl<'s> Deciders<'s> {
    pub(super) fn new(state: &'s State) -> Self {
        Self { state, recent: VecDeque::new() }
    }

    /// Returns the decider for a pool and policy, or `None` if the pool does not exist.
    pub(super) fn get(&mut self, group: Group<'_>) -> Option<&mut Decider> {
        self.for_source(AnswerSource::for_group(self.state, group)?)
    }

    /// Returns the decider for an answer source of the state.
    pub(super) fn for_source(&mut self, source: AnswerSource) -> Option<&mut Decider> {
        let mut decider = Decider::for_source(self.state, source);
        let alike = self.recent.iter().position(|recent| recent.chooses_same_regions(&decider));
        if let Some(alike) = alike.and_then(|at| self.recent.remove(at)) {
            decider.known = alike.known;
        }
        self.recent.truncate(RECENT_MAX - 1);
        self.recent.push_front(decider);
        self.recent.front_mut()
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
        let (mut deciders, ranks) = (Deciders::new(&state), Ranks::new());
        for (pool, inherited, endpoints) in
            [("p0", 0, "f0 i0"), ("p1", 0, "i1"), ("p2", 1, "f2 i2")]
        {
            let id = pool.parse().unwrap();
            let decider =
                deciders.get(Group { pool: &id, policy: None, is_resolved: false }).unwrap();
            assert_eq!(decider.known.len(), inherited, "{pool}");
            let AnswerContent::Endpoints { endpoints: of, .. } = decider.answer_content(&ranks)
            else {
                panic!("{pool}")
            };
            let ids: Vec<&str> = of.iter().map(|(endpoint, _)| endpoint.id.as_str()).collect();
            assert_eq!(ids.join(" "), endpoints);
        }
    }
}
