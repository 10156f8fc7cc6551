//! Answers queries for region sets that have no precomputed class table. Each query ranks the regions for its client.
//! A set with a class table also uses this path, for the classes whose best regions are out (see `Ranker`).
//!
//! ```text
//! compile: pool + policy + health --[build]--> the encoded answers of each region
//! query:   address --[Ranker]--> ranks --[Steering]--> portions --draw--> region --draw--> one of its answers
//! ```
//!
//! The encoded answers of each region are built at compile time. A query ranks the regions and applies the policy, then
//! draws a region by weight, and finally draws one of that region's answers.
//!
//! Precomputed decision tables are built with the same ranking and steering code, so both methods give the same region
//! shares.

mod build;

pub(super) use build::build;

use super::decision::client_hash::StickyClient;
use super::decision::decisions::RegionAnswers;
use super::decision::sticky::{self, Candidate};
use super::decision::table::{Answers, Drawn, WeightedAnswer};
use super::maps::Ranker;
use super::pool::pool_view::Kind;
use crate::steer::{
    Basis, Decision, RankBuffer, RegionSet, RegionStatus, Selection, Serving, Stages, Steering,
};
use crate::wire::code::rtype;
use geo::Prefix;
use gslb_model::{Policy, Region};
use std::net::IpAddr;
use std::sync::Arc;

/// The data for ranking the regions of one pool and policy at query time. Its size depends only on the pool.
#[derive(Debug)]
pub struct Ranked {
    ranker: Arc<Ranker>,
    policy: Arc<Policy>,
    regions: Vec<Arc<Region>>,
    status: Vec<RegionStatus>,
    stages: Option<Stages>,
    serving: [Option<Serving>; 2],
    /// The encoded answers of each region, by the region's position in the pool.
    answers: Vec<RegionEntry>,
    /// For a policy with the `all` filter, the answers that combine several regions, largest combination first.
    combined: Vec<Combined>,
    /// The substitute answers for clients that a `fence` filter excludes from every region that is up. The key is the
    /// health of the best region that the client may use, or `None` if the client may use no region.
    fenced: Vec<(Option<Basis>, RegionAnswers)>,
}

#[derive(Debug)]
struct RegionEntry {
    /// The index of the region's query counter.
    index: u16,
    /// The region's answers, with one set for each health state (`Basis`) in which the region can be chosen.
    by_basis: Vec<BasisAnswers>,
}

#[derive(Debug)]
struct BasisAnswers {
    basis: Basis,
    answers: RegionAnswers,
    /// For a sticky policy, the single-endpoint answers for IPv4 and for IPv6.
    endpoints: [Box<[Candidate<Answers>]>; 2],
}

#[derive(Debug)]
struct Combined {
    regions: RegionSet,
    basis: Basis,
    answers: RegionAnswers,
}

/// The inputs of one query.
#[derive(Clone, Copy, Debug)]
pub struct RankedQuery {
    pub subnet: Option<Prefix>,
    pub source: IpAddr,
    pub qtype: u16,
    /// The random number for the weighted draw, uniformly distributed over `u64`.
    pub draw: u64,
    /// The hash of the client, for a sticky policy.
    pub sticky_client: StickyClient,
}

#[derive(Clone, Copy, Debug)]
pub struct RankedAnswer {
    pub drawn: Drawn,
    pub scope: u8,
    /// Whether the answer depends on `sticky_client`. If so, the ECS scope must be no wider than the client's /24
    /// (IPv4) or /48 (IPv6).
    pub is_sticky: bool,
}

/// The totals over all portions of a [`Decision`]. A portion is a choice of regions with its share of the answers.
#[derive(Default)]
struct Totals {
    parts: u64,
    portions: usize,
    first: Option<Selection>,
    regions: RegionSet,
    /// Whether the chosen regions are up, failing their probes, or out of service. The value is the same for all
    /// regions of the decision. `None` if no region is chosen.
    basis: Option<Basis>,
}

impl Totals {
    fn new(decision: &Decision<'_>) -> Self {
        let mut totals = Self::default();
        decision.for_each(|portion| {
            let selection = portion.selection;
            totals.parts += portion.part;
            totals.portions += 1;
            totals.regions = totals.regions.union(selection.regions);
            totals.first.get_or_insert(selection);
        });
        totals.basis =
            totals.first.filter(|first| !first.regions.is_empty()).map(|first| first.basis);
        totals
    }
}

impl Ranked {
    /// Chooses the answer to a query. Never allocates or blocks.
    pub fn answer(&self, query: &RankedQuery) -> Option<RankedAnswer> {
        let mut ranks = RankBuffer::default();
        let scope = self.ranker.rank(query.subnet, query.source, &mut ranks);
        let answer = |drawn, is_sticky| RankedAnswer { drawn, scope, is_sticky };
        if let Some(instead) = self.fenced_off(&ranks) {
            return Some(answer(
                drawn(WeightedAnswer::NO_REGION, pick(instead, query.draw)?),
                false,
            ));
        }
        let families = families(query.qtype);
        if self.policy.is_sticky() && families.iter().any(|kind| self.has_several(&ranks, *kind)) {
            let pinned = families
                .iter()
                .find_map(|kind| self.draw_sticky(&ranks, *kind, query.sticky_client));
            if let Some(pinned) = pinned {
                return Some(answer(pinned, true));
            }
        }
        let [kind, _] = families;
        Some(answer(self.draw(&self.decide(&ranks, kind), query.draw)?, false))
    }

    /// Finds the region with the largest share for a source address, and returns that region's most likely answer. In a
    /// tie, the first answer wins.
    pub(super) fn likeliest(&self, source: IpAddr, qtype: u16) -> Option<Drawn> {
        let mut ranks = RankBuffer::default();
        self.ranker.rank(None, source, &mut ranks);
        let heaviest = |answers: &RegionAnswers| {
            answers.iter().rev().max_by_key(|(_, weight)| *weight).map(|(answers, _)| *answers)
        };
        if let Some(instead) = self.fenced_off(&ranks) {
            return Some(drawn(WeightedAnswer::NO_REGION, heaviest(instead)?));
        }
        let [kind, _] = families(qtype);
        let decision = self.decide(&ranks, kind);
        let shares = decision.shares();
        let (region, _) = shares.iter().enumerate().rev().max_by(|a, b| a.1.total_cmp(b.1))?;
        let mut selection = None;
        decision.for_each(|portion| {
            selection = selection
                .or(Some(portion.selection).filter(|candidate| candidate.regions.contains(region)));
        });
        Some(drawn(
            self.answers.get(region)?.index,
            heaviest(self.answers_of(selection?, region)?)?,
        ))
    }

    fn decide(&self, ranks: &RankBuffer, kind: Kind) -> Decision<'_> {
        self.steering(kind).decide(ranks)
    }

    fn steering(&self, kind: Kind) -> Steering<'_> {
        let [v4, v6] = &self.serving;
        Steering {
            policy: Some(&self.policy),
            regions: &self.regions,
            status: &self.status,
            stages: self.stages.as_ref(),
            serving: if kind == Kind::V6 { v6 } else { v4 }.as_ref(),
        }
    }

    fn fenced_off(&self, ranks: &RankBuffer) -> Option<&RegionAnswers> {
        if self.fenced.is_empty() {
            return None;
        }
        let best = self.steering(Kind::V4).best_allowed(ranks);
        self.fenced.iter().find(|(basis, _)| *basis == best).map(|(_, answers)| answers)
    }

    /// Draws an answer by weight in three steps: one of the decision's region choices, then a region of that choice,
    /// and then an answer of that region.
    fn draw(&self, decision: &Decision<'_>, draw: u64) -> Option<Drawn> {
        let totals = Totals::new(decision);
        let (mut selection, mut draw) = (totals.first?, draw);
        if totals.portions > 1 {
            let mut line = Line::new(draw, totals.parts);
            decision.for_each(|portion| {
                if let Some(rest) = line.pass(portion.part) {
                    (selection, draw) = (portion.selection, rest);
                }
            });
        }
        let candidates = decision.candidates(selection);
        let weight = |weight: u32| if selection.is_last_resort { 1 } else { u64::from(weight) };
        let mut line =
            Line::new(draw, candidates.clone().map(|candidate| weight(candidate.weight)).sum());
        let (region, draw) = candidates
            .into_iter()
            .find_map(|candidate| Some((candidate.region, line.pass(weight(candidate.weight))?)))?;
        Some(drawn(
            self.answers.get(region)?.index,
            pick(self.answers_of(selection, region)?, draw)?,
        ))
    }

    /// Returns the answers for `region`, which was drawn from the regions in `selection`.
    ///
    /// With the `all` filter, an answer combines the endpoints of several regions. The largest pre-encoded combination
    /// of the selected regions that includes `region` is used. It usually has all selected regions.
    fn answers_of(&self, selection: Selection, region: usize) -> Option<&RegionAnswers> {
        let combined = self.combined.iter().find(|combined| {
            combined.basis == selection.basis
                && combined.regions.contains(region)
                && combined.regions.without(selection.regions).is_empty()
        });
        combined
            .map(|combined| &combined.answers)
            .or_else(|| Some(&self.basis_answers(region, selection.basis)?.answers))
    }

    fn basis_answers(&self, region: usize, basis: Basis) -> Option<&BasisAnswers> {
        self.answers.get(region)?.by_basis.iter().find(|given| given.basis == basis)
    }

    /// Returns whether a client can get more than one answer. If it cannot, the `sticky` filter has no effect, as in a
    /// precomputed decision table.
    fn has_several(&self, ranks: &RankBuffer, kind: Kind) -> bool {
        let Totals { regions, first, .. } = Totals::new(&self.decide(ranks, kind));
        let answers =
            first.zip(regions.iter().next()).and_then(|(first, at)| self.answers_of(first, at));
        regions.len() > 1 || answers.is_some_and(|answers| answers.len() > 1)
    }

    /// Returns the region and endpoint that a sticky client is pinned to.
    fn draw_sticky(&self, ranks: &RankBuffer, kind: Kind, client: StickyClient) -> Option<Drawn> {
        let decision = self.decide(ranks, kind);
        let (basis, shares) = (Totals::new(&decision).basis?, decision.shares());
        let regions = self.regions.iter().zip(&self.answers).zip(&shares).enumerate();
        let regions = regions.filter_map(|(position, ((region, entry), share))| {
            let [v4, v6] = &self.basis_answers(position, basis).filter(|_| *share > 0.0)?.endpoints;
            let endpoints = if kind == Kind::V6 { v6 } else { v4 };
            let candidate = Candidate::new(region.id.as_str(), *share, (entry.index, endpoints));
            (!endpoints.is_empty()).then_some(candidate)
        });
        let (index, endpoints) = sticky::best_of(regions, client.region)?;
        Some(drawn(index, *sticky::best(endpoints, client.endpoint)?))
    }
}

/// Returns the address family of a query type, followed by the other family.
fn families(qtype: u16) -> [Kind; 2] {
    if qtype == rtype::AAAA { [Kind::V6, Kind::V4] } else { [Kind::V4, Kind::V6] }
}

fn drawn(region: u16, answers: Answers) -> Drawn {
    Drawn { region, aaaa_region: region, answers }
}

fn pick(answers: &RegionAnswers, draw: u64) -> Option<Answers> {
    let mut line = Line::new(draw, answers.iter().map(|(_, weight)| u64::from(*weight)).sum());
    answers.iter().find_map(|(answers, weight)| line.pass((*weight).into()).map(|_| *answers))
}

/// The state of a weighted draw. The items lie end to end on a line, each as long as its weight, and a random point on
/// the line selects one item. The value is the distance from the start of the next item to that point, in 64.64
/// fixed-point format.
struct Line(Option<u128>);

impl Line {
    fn new(draw: u64, length: u64) -> Self {
        Self(Some(u128::from(draw) * u128::from(length)))
    }

    /// Advances past the next item, whose length is `weight`. If the random point lies in that item, returns the
    /// point's position within the item, scaled to the `u64` range for use in a further draw.
    fn pass(&mut self, weight: u64) -> Option<u64> {
        let point = self.0?;
        self.0 = point.checked_sub(u128::from(weight) << 64);
        self.0.is_none().then(|| (point / u128::from(weight)) as u64)
    }
}

#[cfg(test)]
mod merged_tests;
#[cfg(test)]
mod tests;
