//! Finds the queries that only follow the CNAME of another steered name, so that each client counts once.
//!
//! A query does not show how the resolver learned its name. The followed queries are therefore predicted from the
//! queries for the outer names, and deducted from the measured ones.

use super::projector::Projector;
use super::tally::{Queries, Tally};
use crate::outlook::ClientClass;
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Returns the queries per second of each line of `tally` that start at its name.
pub(super) fn direct_rates(tally: &Tally, state: &State) -> Vec<f64> {
    let mut projector = Projector::new(state);
    let (lines, outer_names) = (Vec::from_iter(tally.lines()), projector.outer_names());
    let mut rates = Vec::from_iter(lines.iter().map(|line| line.rate));
    let (mut by_name, mut by_place) = (HashMap::<_, Vec<_>>::new(), HashMap::<_, Vec<_>>::new());
    for (at, Queries { name, client, .. }) in
        lines.iter().enumerate().filter(|_| !outer_names.is_empty())
    {
        by_name.entry(*name).or_default().push(at);
        by_place.entry((*name, client.place)).or_default().push(at);
    }
    // An outer name has more names behind it than any of these names, unless they form a loop.
    let mut outer = Vec::from_iter(outer_names.into_iter().filter_map(|name| {
        let own = by_name.get(&name)?;
        let behind = BTreeSet::from_iter(projector.outlook(name)?.1.nested().map(|(key, _)| key));
        Some((usize::MAX - behind.len(), name, own, behind))
    }));
    outer.sort_unstable();
    for level in outer.chunk_by(|a, b| a.0 == b.0) {
        let mut unmatched = BTreeMap::<(u64, &BTreeSet<u64>), f64>::new();
        for (_, name, own, behind) in level {
            let Some((_, outlook)) = projector.outlook(*name) else { continue };
            for at in *own {
                let Some((line, &rate)) = lines.get(*at).zip(rates.get(*at)) else {
                    continue;
                };
                let class = ClientClass { mix: line.mix, ..outlook.ranks(line.client) };
                for step in outlook.steps(&class).0 {
                    let Some(key) = step.key.filter(|key| key != name) else { continue };
                    let same_place =
                        by_place.get(&(key, line.client.place)).map_or(&[][..], Vec::as_slice);
                    *unmatched.entry((key, behind)).or_default() +=
                        deduct(&mut rates, same_place, rate * step.part);
                }
            }
        }
        // A sparse sample has the followed queries at other locations. After a recent move, the sample still has them
        // at the previous target.
        let lines_of = |key: &u64| by_name.get(key).map_or(&[][..], Vec::as_slice);
        unmatched
            .iter_mut()
            .for_each(|((key, _), rate)| *rate = deduct(&mut rates, lines_of(key), *rate));
        for ((_, behind), rate) in unmatched.into_iter().filter(|(_, rate)| *rate > 0.0) {
            let others =
                behind.iter().filter(|key| level.binary_search_by_key(key, |it| &it.1).is_err());
            deduct(&mut rates, &Vec::from_iter(others.flat_map(lines_of).copied()), rate);
        }
    }
    rates
}

/// Deducts `amount` from the rates at `positions`, in proportion to their sizes. Returns the part that exceeds them.
fn deduct(rates: &mut [f64], positions: &[usize], amount: f64) -> f64 {
    let sum: f64 = positions.iter().filter_map(|at| rates.get(*at)).sum();
    let kept = if sum > amount * (1.0 + 1e-9) { 1.0 - amount / sum } else { 0.0 };
    for at in positions {
        if let Some(rate) = rates.get_mut(*at) {
            *rate *= kept;
        }
    }
    (amount - sum).max(0.0)
}
