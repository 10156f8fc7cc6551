//! One row of a table from several: of choices that share, and of both address families.

use super::table::{Answers, WeightedAnswer};
use std::collections::HashMap;
use std::hash::Hash;

/// Shares of choices that are blended are told in parts of this.
const BLEND: u128 = 1 << 28;

/// Adds a part of another row to a row.
pub(super) fn blend_in(
    row: &mut Vec<WeightedAnswer>,
    add: &[WeightedAnswer],
    part: u64,
    whole: u64,
) {
    let sum: u64 = add.iter().map(|answer| u64::from(answer.weight)).sum();
    for answer in add {
        let of_all = u128::from(answer.weight) * u128::from(part) * BLEND;
        let share = of_all.checked_div(u128::from(sum) * u128::from(whole)).unwrap_or(0);
        // At most the whole, which fits; what has a share keeps one.
        let weight = u32::try_from(share).unwrap_or(u32::MAX).max(u32::from(answer.weight > 0));
        let same =
            |of: &&mut WeightedAnswer| of.region == answer.region && of.answers == answer.answers;
        match row.iter_mut().find(same) {
            Some(of) => of.weight = of.weight.saturating_add(weight),
            None => row.push(WeightedAnswer { weight, ..*answer }),
        }
    }
}

/// An answer of one type, and what is left of its part in [`BLEND`].
type Open = (WeightedAnswer, u64);

/// One row from what A and what AAAA queries are answered. A client that is led to a region for one type is led
/// there for the other too, as far as the shares of both go.
pub(super) fn coupled(a: &[WeightedAnswer], aaaa: &[WeightedAnswer]) -> Vec<WeightedAnswer> {
    let open = |row: &[WeightedAnswer]| -> Vec<Open> {
        let sum: u128 = row.iter().map(|answer| u128::from(answer.weight)).sum();
        let part = |of: &WeightedAnswer| {
            // At most BLEND, which fits.
            (*of, (u128::from(of.weight) * BLEND).checked_div(sum).unwrap_or(0) as u64)
        };
        row.iter().map(part).collect()
    };
    let (mut a, mut aaaa, mut row) = (open(a), open(aaaa), Vec::new());
    pair(&mut a, &mut aaaa, |of| (of.region, Some(of.answers)), &mut row);
    pair(&mut a, &mut aaaa, |of| (of.region, None::<Answers>), &mut row);
    pair(&mut a, &mut aaaa, |_| (), &mut row);
    row
}

/// Adds to a row what both sides have left of equal keys.
fn pair<K: Eq + Hash>(
    a: &mut [Open],
    aaaa: &mut [Open],
    key: impl Fn(&WeightedAnswer) -> K,
    row: &mut Vec<WeightedAnswer>,
) {
    let mut others: HashMap<K, Vec<&mut Open>> = HashMap::new();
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
