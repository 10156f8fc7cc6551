//! Merges rows of weighted answers into one row of a decision table. This is needed when several region choices share
//! the traffic, and when A and AAAA queries have different rows.

use super::table::{Answers, WeightedAnswer};
use std::collections::HashMap;
use std::hash::Hash;

/// Fixed-point scale of blended shares: this value represents 100 %.
const BLEND_SCALE: u128 = 1 << 28;

/// Merges the row `add` into `row`, scaled by the fraction `part / whole`.
pub(super) fn blend_in(
    row: &mut Vec<WeightedAnswer>,
    add: &[WeightedAnswer],
    part: u64,
    whole: u64,
) {
    let sum: u64 = add.iter().map(|answer| u64::from(answer.weight)).sum();
    for answer in add {
        let scaled = u128::from(answer.weight) * u128::from(part) * BLEND_SCALE;
        let share = scaled.checked_div(u128::from(sum) * u128::from(whole)).unwrap_or(0);
        // The share is at most the blend scale, so it fits in `u32`. A nonzero weight is never rounded down to zero.
        let weight = u32::try_from(share).unwrap_or(u32::MAX).max(u32::from(answer.weight > 0));
        let same = |entry: &&mut WeightedAnswer| {
            entry.region == answer.region && entry.answers == answer.answers
        };
        match row.iter_mut().find(same) {
            Some(entry) => entry.weight = entry.weight.saturating_add(weight),
            None => row.push(WeightedAnswer { weight, ..*answer }),
        }
    }
}

/// An answer for one address family, and the part of its share that is not yet paired with an answer for the other
/// family. The share is in units of 1/[`BLEND_SCALE`].
type Unpaired = (WeightedAnswer, u64);

/// Combines the weighted answers for A queries and for AAAA queries into one decision table row. A client gets the same
/// region for both types as often as the regions' shares for the two types allow.
pub(super) fn couple_families(
    a: &[WeightedAnswer],
    aaaa: &[WeightedAnswer],
) -> Vec<WeightedAnswer> {
    let unpaired = |row: &[WeightedAnswer]| -> Vec<Unpaired> {
        let sum: u128 = row.iter().map(|answer| u128::from(answer.weight)).sum();
        let part = |answer: &WeightedAnswer| {
            // The share is at most `BLEND_SCALE`, so the cast is lossless.
            (
                *answer,
                (u128::from(answer.weight) * BLEND_SCALE).checked_div(sum).unwrap_or(0) as u64,
            )
        };
        row.iter().map(part).collect()
    };
    let (mut a, mut aaaa, mut row) = (unpaired(a), unpaired(aaaa), Vec::new());
    pair(&mut a, &mut aaaa, |answer| (answer.region, Some(answer.answers)), &mut row);
    pair(&mut a, &mut aaaa, |answer| (answer.region, None::<Answers>), &mut row);
    pair(&mut a, &mut aaaa, |_| (), &mut row);
    row
}

/// Pairs A answers with AAAA answers that have the same `key`, and appends the pairs to `row`. Pairing stops for a key
/// when the shares of its A answers or of its AAAA answers are used up.
fn pair<K: Eq + Hash>(
    a: &mut [Unpaired],
    aaaa: &mut [Unpaired],
    key: impl Fn(&WeightedAnswer) -> K,
    row: &mut Vec<WeightedAnswer>,
) {
    let mut others: HashMap<K, Vec<&mut Unpaired>> = HashMap::new();
    for other in aaaa.iter_mut().filter(|(_, left)| *left > 0) {
        others.entry(key(&other.0)).or_default().push(other);
    }
    for (one, left) in a {
        let Some(others) = others.get_mut(&key(one)) else { continue };
        while *left > 0
            && let Some((other, right)) = others.last_mut()
        {
            let both = (*left).min(*right);
            (*left, *right) = (*left - both, *right - both);
            let weight = u32::try_from(both).unwrap_or(u32::MAX);
            let (region, aaaa_region) = (one.region, other.region);
            let answers = match (one.answers, other.answers) {
                (Answers::Addresses { a, .. }, Answers::Addresses { aaaa, .. }) => {
                    Answers::Addresses { a, aaaa }
                }
                (answers, _) => answers,
            };
            row.push(WeightedAnswer { region, aaaa_region, weight, answers });
            if *right == 0 {
                others.pop();
            }
        }
    }
}
