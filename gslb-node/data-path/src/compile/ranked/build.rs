//! Encodes every answer that a pool can give at one revision, without iterating over locations or networks.

use super::{BasisAnswers, Combined, Ranked, RegionEntry};
use crate::compile::decision::answer_source::Decider;
use crate::compile::decision::decisions::Rows;
use crate::compile::decision::table::TableError;
use crate::compile::maps::Ranker;
use crate::compile::pool::pool_view::Kind;
use crate::steer::{Basis, RegionSet, RegionStatus};
use gslb_model::Policy;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Builds the per-query ranking data of a pool. `rows` encodes the answers.
///
/// # Errors
/// Fails if an answer does not fit in a DNS message.
pub(in crate::compile) fn build(
    decider: Decider<'_>,
    policy: &Arc<Policy>,
    ranker: &Arc<Ranker>,
    rows: &mut Rows<'_>,
) -> Result<Ranked, TableError> {
    let entry = |region| RegionEntry { index: rows.region_index(region), by_basis: Vec::new() };
    let mut answers: Vec<RegionEntry> = (0..decider.view.regions.len()).map(entry).collect();
    for (region, basis) in selectable(&decider) {
        let endpoints = match policy.is_sticky() {
            true => [
                rows.endpoints((region, basis), Kind::V4)?,
                rows.endpoints((region, basis), Kind::V6)?,
            ],
            false => Default::default(),
        };
        let encoded =
            BasisAnswers { basis, answers: rows.cached_answers((region, basis))?, endpoints };
        if let Some(entry) = answers.get_mut(region) {
            entry.by_basis.push(encoded);
        }
    }
    let mut combined = Vec::new();
    for (_, regions, basis) in combinations(&decider, ranker) {
        let answers = rows.answers_of(&regions.iter().collect::<Vec<usize>>(), basis)?;
        combined.push(Combined { regions, basis, answers });
    }
    let mut fenced = Vec::new();
    for best in [None, Some(Basis::Short), Some(Basis::AllSick), Some(Basis::AllOut)] {
        if let Some((instead, _)) = decider.fenced_off_at(best) {
            fenced.push((best, rows.fixed(&instead)?));
        }
    }
    Ok(Ranked {
        ranker: Arc::clone(ranker),
        policy: Arc::clone(policy),
        regions: decider.view.regions.clone(),
        status: decider.view.status.clone(),
        stages: decider.stages,
        serving: decider.serving,
        answers,
        combined,
        fenced,
    })
}

/// Returns each region that can be chosen for some client. Each region comes with its `Basis`, which shows whether the
/// region is up, failing its probes, or out of service.
fn selectable(decider: &Decider<'_>) -> BTreeSet<(usize, Basis)> {
    let has_fence = decider.policy.is_some_and(Policy::has_fence);
    let basis = RegionStatus::basis;
    let own_status = decider.view.status.as_slice();
    let mut selectable = BTreeSet::new();
    for serving in &decider.serving {
        let (regions, status) = match serving {
            Some(serving) => serving.unfenced(own_status),
            None => (RegionSet::filter(own_status, |_| true), own_status),
        };
        let bases = status.iter().map(basis).enumerate();
        let bases = bases.filter(|(region, _)| regions.contains(*region));
        // Without a `fence` filter, every client gets the healthiest regions, so less healthy regions need no encoded
        // answers.
        let best = bases.clone().map(|(_, basis)| basis).min();
        selectable.extend(bases.filter(|(_, basis)| Some(*basis) == best));
        if let Some(serving) = serving.as_ref().filter(|_| has_fence) {
            let bases = serving.down_status.iter().map(basis).enumerate();
            let down = serving.present.without(serving.up).union(serving.short);
            selectable.extend(bases.filter(|(region, _)| down.contains(*region)));
        }
    }
    if has_fence {
        selectable.extend(own_status.iter().map(basis).enumerate());
    }
    selectable
}

/// Returns the combinations of two or more regions that the `all` filter selects for the ranker's example clients. The
/// combinations with the most regions come first.
fn combinations(
    decider: &Decider<'_>,
    ranker: &Ranker,
) -> BTreeSet<(Reverse<usize>, RegionSet, Basis)> {
    let kinds =
        if decider.is_family_independent() { &[Kind::V4][..] } else { &[Kind::V4, Kind::V6] };
    let parts = ranker
        .examples
        .iter()
        .flat_map(|ranks| kinds.iter().flat_map(|kind| decider.parts(ranks, *kind)));
    let several = parts.map(|part| part.choice).filter(|choice| choice.candidates.len() > 1);
    let combination = several.map(|choice| {
        let regions: RegionSet =
            choice.candidates.iter().map(|candidate| candidate.region).collect();
        (Reverse(regions.len()), regions, choice.basis)
    });
    combination.collect()
}
