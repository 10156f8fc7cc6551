//! The inputs that determine the answers of steered names with the same pool and policy.

use super::all_down_answer::AllDownAnswer;
use super::groups::Group;
use crate::compile::pool::pool_view::{Kind, PoolView};
use crate::steer::{
    Basis, Classifier, Part, RankRows, Ranks, RegionSet, Serving, Stages, Steering, tiers,
};
use gslb_model::{AllDown, Fallback, Fence, PerRegion, Policy, Region, SteeredName};
use gslb_state::State;

use std::net::IpAddr;
use std::sync::Arc;

/// The inputs that determine the answers of steered names with the same pool and policy. Equal inputs give equal
/// decisions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnswerSource {
    pub policy: Option<Arc<Policy>>,
    pub view: Arc<PoolView>,
    /// The policy's fallback pool, used when no region of the main pool is up.
    pub fallback: Option<Arc<PoolView>>,
}

#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "short-lived, and nearly always the large variant")]
pub enum Outcome<'s> {
    /// Endpoints from the regions that are chosen for the client's class.
    Regions(Decider<'s>),
    /// The same addresses for all clients.
    Addresses(&'s [IpAddr]),
    Nodata,
    Servfail,
}

#[derive(Clone, Debug)]
pub struct Decider<'s> {
    pub view: &'s PoolView,
    /// The policy that chooses regions. With `None`, regions are chosen by weight.
    pub policy: Option<&'s Policy>,
    /// The failover tiers of the policy, if several tiers share the traffic.
    pub stages: Option<Stages>,
    /// The regions that can serve A queries, and the regions that can serve AAAA queries. An entry is `None` if the
    /// choice of regions is not restricted for that address family.
    pub serving: [Option<Serving>; 2],
}

impl AnswerSource {
    /// Returns the answer source of a steered name, or `None` if the name has several. Alias endpoints are
    /// replaced by their addresses if the name resolves aliases.
    pub fn for_name(state: &State, name: &SteeredName) -> Option<Self> {
        let group = Group::new(name, state.config.resolves_aliases(name));
        let lineup = name
            .pools
            .is_empty()
            .then(|| group.lineup(state))?
            .filter(|it| it.detours.is_empty())?;
        lineup.contenders().last().filter(|it| !it.is_fallback()).map(|it| it.source)
    }

    /// Returns the regions that no fence forbids for a client with these ranks. Does not allocate.
    pub fn allowed(&self, ranks: &impl RankRows) -> RegionSet {
        let regions: PerRegion<&Region> = self.view.regions.iter().map(AsRef::as_ref).collect();
        tiers(self.policy.as_deref(), &regions, &self.view.status, ranks).regions()
    }

    /// Returns the kind of answer to serve. If no region of the pool is up, also returns the `all_down` behaviour that
    /// produced this answer.
    pub fn outcome(&self) -> (Outcome<'_>, Option<AllDownAnswer>) {
        let policy = self.policy.as_deref();
        let from_pool = Outcome::Regions(Decider::new(&self.view, policy));
        if self.view.is_up() {
            return (from_pool, None);
        }
        // A working IPv4 address counts for more, because every client can use it.
        let service = |view: &PoolView| {
            let passes = |kind| (0..view.regions.len()).any(|at| view.passes(at, kind));
            (
                passes(Kind::V4) || passes(Kind::Alias),
                view.status.iter().any(|it| it.up || it.passes),
            )
        };
        let all_down = |outcome, all_down_answer| (outcome, Some(all_down_answer));
        match policy.map_or(&AllDown::All, |policy| &policy.all_down) {
            AllDown::All | AllDown::LastGood if self.view.lacks_addresses() => {
                all_down(Outcome::Servfail, AllDownAnswer::Servfail)
            }
            AllDown::All => all_down(from_pool, AllDownAnswer::All),
            AllDown::LastGood => match &self.view.last_good {
                Some(view) => {
                    all_down(Outcome::Regions(Decider::new(view, policy)), AllDownAnswer::LastGood)
                }
                // Serve all endpoints, because no last good state of the pool was recorded. This happens when
                // operators, rather than failed probes, took the pool out of service.
                None => all_down(from_pool, AllDownAnswer::All),
            },
            AllDown::Fallback(Fallback::Addresses(addresses)) => {
                all_down(Outcome::Addresses(addresses), AllDownAnswer::Fallback)
            }
            AllDown::Fallback(Fallback::Pool(_)) => match &self.fallback {
                Some(view) if service(view) >= service(&self.view) => {
                    all_down(Outcome::Regions(Decider::new(view, None)), AllDownAnswer::Fallback)
                }
                _ => all_down(from_pool, AllDownAnswer::All),
            },
            AllDown::Nodata => all_down(Outcome::Nodata, AllDownAnswer::Nodata),
            AllDown::Servfail => all_down(Outcome::Servfail, AllDownAnswer::Servfail),
        }
    }
}

impl AnswerSource {
    /// Like `outcome`, but for the clients that rank the regions as in `ranks`. The outcome can differ, because a
    /// `fence` filter may exclude these clients from regions that other clients get.
    pub fn outcome_for(&self, ranks: &Ranks) -> (Outcome<'_>, Option<AllDownAnswer>) {
        let (outcome, all_down_answer) = self.outcome();
        if let Outcome::Regions(decider) = &outcome
            && let Some((instead, reason)) = decider.fenced_off(ranks)
        {
            return (instead, Some(reason));
        }
        (outcome, all_down_answer)
    }
}

impl<'s> Decider<'s> {
    pub fn new(view: &'s PoolView, policy: Option<&'s Policy>) -> Self {
        let failover = policy.and_then(Policy::failover);
        let stages = Stages::from_failover(failover, &view.regions(), &view.status);
        let serving = view.servings(policy);
        Self { view, policy, stages, serving }
    }

    /// Returns the substitute answer for clients that a `fence` filter excludes from every region that is up. Returns
    /// `None` if the normal answer applies.
    pub(crate) fn fenced_off(&self, ranks: &Ranks) -> Option<(Outcome<'s>, AllDownAnswer)> {
        self.policy.filter(|policy| policy.has_fence())?;
        self.fenced_off_at(self.steering(Kind::V4).best_allowed(ranks))
    }

    /// Like `fenced_off`, but takes the health of the best regions that the client may use. `best` is `None` if the
    /// client may use no region.
    pub(in crate::compile) fn fenced_off_at(
        &self,
        best: Option<Basis>,
    ) -> Option<(Outcome<'s>, AllDownAnswer)> {
        let policy = self.policy.filter(|policy| policy.has_fence())?;
        let has_region = best.is_some();
        // If the whole pool is down, fenced clients get the same all-down behaviour as all other clients.
        let is_pool_down = has_region && !self.view.is_up();
        if is_pool_down || best == Some(Basis::Up) {
            return None;
        }
        Some(match &policy.all_down {
            // Resolvers then try a node that can locate these clients.
            _ if !has_region && policy.fence().is_some_and(Fence::has_closed_area) => {
                (Outcome::Servfail, AllDownAnswer::Servfail)
            }
            // The clients get the regions inside their fence, even though those regions are down.
            AllDown::All | AllDown::LastGood if has_region => return None,
            AllDown::Fallback(Fallback::Addresses(addresses)) => {
                (Outcome::Addresses(addresses), AllDownAnswer::Fallback)
            }
            AllDown::Servfail => (Outcome::Servfail, AllDownAnswer::Servfail),
            _ => (Outcome::Nodata, AllDownAnswer::Nodata),
        })
    }

    /// Returns whether A and AAAA queries are steered to the same regions.
    pub fn is_family_independent(&self) -> bool {
        self.serving.iter().all(Option::is_none)
    }

    /// Returns the region choices for one client class and address family, each choice with its share of the answers.
    /// `ranks` holds the region ranks of the class.
    pub fn parts(&self, ranks: &Ranks, kind: Kind) -> Vec<Part> {
        self.steering(kind).decide(ranks).parts()
    }

    /// Returns whether a class is steered to a rank that it merges, so that its clients must be ranked one by one.
    /// `parts` holds the region choices of the class for both address families.
    pub(in crate::compile) fn reaches_merged_rank<'p>(
        &self,
        classifier: &Classifier,
        class: &Ranks,
        parts: impl Iterator<Item = &'p Part>,
    ) -> bool {
        if self.policy.is_none() || !classifier.refines_classes() {
            return false;
        }
        let merged = classifier.merged_regions(class);
        let reaches = |regions: RegionSet| !regions.intersection(merged).is_empty();
        // `parts` also has the regions that only measure their RTT, which does not depend on their rank. Check `parts`
        // first anyway, because that needs no further decision.
        reaches(parts.flat_map(|part| &part.choice.candidates).map(|c| c.region).collect())
            && [Kind::V4, Kind::V6]
                .into_iter()
                .any(|kind| reaches(self.steering(kind).decide(class).chosen()))
    }

    fn steering(&self, kind: Kind) -> Steering<'_> {
        let [v4, v6] = &self.serving;
        Steering {
            policy: self.policy,
            regions: &self.view.regions,
            status: &self.view.status,
            stages: self.stages.as_ref(),
            serving: if kind == Kind::V6 { v6 } else { v4 }.as_ref(),
        }
    }
}
