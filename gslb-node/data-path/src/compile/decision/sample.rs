//! Chooses subsets of a region's endpoints when not all of them fit in one answer, so that each endpoint's share
//! follows its weight.

use gslb_model::limits::ENDPOINTS_PER_REGION_MAX;
use std::collections::BTreeSet;

/// Fixed-point scale of the answer shares within a region: this value represents 100 %.
pub(in crate::compile) const SHARE_SCALE: u32 = 1 << 16;

/// Maximum number of subsets, each of which is encoded and signed. Shares are exact for up to this many items.
const SUBSETS_MAX: usize = 256;

const _: () = assert!(ENDPOINTS_PER_REGION_MAX <= SUBSETS_MAX);

/// Returns subsets of at most `max_size` item indexes, each with its share of the answers. The shares are positive and
/// add up to [`SHARE_SCALE`]. If all items fit, or `max_size` is 0, returns one subset with all items.
///
/// This is systematic sampling. Each item is a segment of a line, with a length equal to its weight. `max_size` evenly
/// spaced marks are placed on the line, and the items that they hit form a subset. Shifting the marks changes the
/// subset whenever a mark enters the next item, and the length of the shift between two changes is the subset's share.
/// An item that is longer than the distance between two marks is in every subset.
pub(in crate::compile) fn subsets(weights: &[u16], max_size: usize) -> Vec<(Vec<usize>, u32)> {
    if weights.len() <= max_size || max_size == 0 {
        return vec![((0..weights.len()).collect(), SHARE_SCALE)];
    }
    let is_unweighted = weights.iter().all(|w| *w == 0);
    let weight = |w: &u16| if is_unweighted { 1 } else { u64::from(*w) };
    // Scale the line by `max_size`, so that the marks are at integer positions and `spacing` apart.
    let spacing: u64 = weights.iter().map(weight).sum();
    let mut length = 0;
    let item_end = |w| {
        length += weight(w) * max_size as u64;
        length
    };
    let ends: Vec<u64> = weights.iter().map(item_end).collect();
    let mut shifts: BTreeSet<u64> = ends.iter().map(|end| end % spacing).collect();
    if shifts.len() > SUBSETS_MAX {
        shifts = (0..SUBSETS_MAX as u64).map(|n| n * spacing / SUBSETS_MAX as u64).collect();
    }
    let next_shifts = shifts.iter().copied().skip(1).chain([spacing]);
    let (mut start, mut later) = (0, shifts.len() as u32);
    let subset = |(shift, next): (&u64, u64)| {
        let marks = (0..max_size as u64).map(|mark| shift + mark * spacing);
        let mut items: Vec<usize> =
            marks.map(|at| ends.partition_point(|end| *end <= at)).collect();
        items.dedup();
        // Give this subset and each later one at least one unit, so that rounding removes no item.
        later -= 1;
        // Round up, so that the first of several equally likely subsets is the likeliest, which secondaries get.
        let end = (next * u64::from(SHARE_SCALE)).div_ceil(spacing) as u32;
        let share = end.clamp(start + 1, SHARE_SCALE - later) - start;
        start += share;
        (items, share)
    };
    shifts.iter().zip(next_shifts).map(subset).collect()
}

/// Combines two lists of values with shares into one list of pairs, in which each value keeps its share. The shares of
/// each list must have the same sum.
pub(super) fn paired<T: Copy>(first: &[(T, u32)], second: &[(T, u32)]) -> Vec<((T, T), u32)> {
    let (mut pairs, mut second) = (Vec::new(), second.iter().copied().peekable());
    for (one, mut left) in first.iter().copied() {
        while left > 0
            && let Some((other, right)) = second.peek_mut()
        {
            let both = left.min(*right);
            pairs.push(((one, *other), both));
            (left, *right) = (left - both, *right - both);
            second.next_if(|(_, right)| *right == 0);
        }
    }
    pairs
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Returns the fraction of the answers that contain `item`.
    fn share(subsets: &[(Vec<usize>, u32)], item: usize) -> f64 {
        let with_item = subsets.iter().filter(|(items, _)| items.contains(&item));
        f64::from(with_item.map(|(_, share)| share).sum::<u32>()) / f64::from(SHARE_SCALE)
    }

    #[test]
    fn few_items_form_one_subset() {
        assert_eq!(subsets(&[1, 0, 5], 3), [(vec![0, 1, 2], SHARE_SCALE)]);
    }

    #[test]
    fn small_weight_gets_its_share() {
        assert_eq!(subsets(&[199, 1], 1), [(vec![0], 65_209), (vec![1], 327)]);
        let mut weights = [1_000; ENDPOINTS_PER_REGION_MAX];
        weights[100] = 1;
        assert!(share(&subsets(&weights, 1), 100) > 0.0);
    }

    #[test]
    fn number_of_subsets_is_limited() {
        for items in [SUBSETS_MAX, SUBSETS_MAX + 1] {
            let subsets = subsets(&vec![1; items], 1);
            assert_eq!(subsets.len(), SUBSETS_MAX);
            assert_eq!(subsets.iter().map(|(_, share)| share).sum::<u32>(), SHARE_SCALE);
        }
    }

    #[test]
    fn pairs_keep_the_shares_of_both_lists() {
        let pairs = paired(&[('a', 5), ('b', 5)], &[('x', 2), ('y', 3), ('z', 5)]);
        assert_eq!(pairs, [(('a', 'x'), 2), (('a', 'y'), 3), (('b', 'z'), 5)]);
        assert_eq!(paired(&[('a', 9), ('b', 1)], &[('x', 10)]), [(('a', 'x'), 9), (('b', 'x'), 1)]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(7), ..ProptestConfig::default() })]
        #[test]
        fn shares_follow_the_weights(
            weights in prop::collection::vec(prop_oneof![1_u16..4, 1_u16..=1_000], 9..40),
            max_size in 1_usize..=8,
        ) {
            let subsets = subsets(&weights, max_size);
            prop_assert_eq!(subsets.iter().map(|(_, share)| share).sum::<u32>(), SHARE_SCALE);
            prop_assert!(subsets.iter().all(|(items, _)| (1..=max_size).contains(&items.len())));
            let total: f64 = weights.iter().copied().map(f64::from).sum();
            for (item, weight) in weights.iter().enumerate() {
                let expected = (max_size as f64 * f64::from(*weight) / total).min(1.0);
                let share = share(&subsets, item);
                prop_assert!(share > 0.0 && (share - expected).abs() < 1e-4, "{item}: {share} {expected}");
            }
        }
    }
}
