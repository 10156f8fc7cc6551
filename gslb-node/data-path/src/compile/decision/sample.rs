//! Divides a region's addresses among its answers, so that each address gets the share of the clients that its weight
//! calls for. A client is assumed to pick any address of its answer.

use gslb_model::Policy;
use gslb_model::limits::{ANSWERS_MAX, ENDPOINTS_PER_REGION_MAX};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Fixed-point scale of the answer shares within a region: this value represents 100 %.
pub(in crate::compile) const SHARE_SCALE: u32 = 1 << 16;

/// Maximum number of subsets, each of which is encoded and signed. Shares are exact for up to this many items.
const SUBSETS_MAX: usize = 256;

const _: () = assert!(ENDPOINTS_PER_REGION_MAX <= SUBSETS_MAX);

/// A secondary server gets no address whose weight is less than the largest weight divided by this number.
const SECONDARY_RATIO_MAX: u32 = 10;

/// The settings that determine the number of addresses in an answer.
#[derive(Clone, Copy, Debug)]
pub(in crate::compile) struct AnswerSize {
    pub(in crate::compile) max: usize,
    /// Whether answers are filled up to `max` regardless of the weights, as the filter `all` requires.
    pub(in crate::compile) is_filled: bool,
}

impl AnswerSize {
    /// Returns the settings for a pool that is steered by `policy`.
    pub(in crate::compile) fn new(policy: Option<&Policy>) -> Self {
        Self {
            max: policy.map_or(ANSWERS_MAX, |policy| policy.max_answers).into(),
            is_filled: policy.is_some_and(Policy::answers_all),
        }
    }

    /// Returns the number of addresses in each answer.
    ///
    /// An address in answers of `n` addresses gets at most `1 / n` of the clients. The largest weight therefore gets
    /// its share only if `n` is at most the total weight divided by that weight.
    pub(in crate::compile) fn for_weights(self, weights: &[u16]) -> usize {
        let total: usize = weights.iter().copied().map(usize::from).sum();
        let largest = weights.iter().copied().max().map_or(0, usize::from);
        if self.is_filled || largest == 0 {
            return self.max.min(weights.len());
        }
        self.max.min(total / largest)
    }

    /// Returns the indexes of the addresses for a secondary server, or `None` if it gets the likeliest answer.
    ///
    /// A secondary has only one answer, so it cannot follow the weights. It gets as many addresses as fit, except those
    /// that would receive far more clients than their weights allow.
    pub(super) fn for_secondaries(self, weights: &[u16]) -> Option<Vec<usize>> {
        let largest = u32::from(*weights.iter().max()?);
        let mut indexes = Vec::new();
        let mut large_weights = Vec::new();
        for (index, &weight) in weights.iter().enumerate() {
            if u32::from(weight) * SECONDARY_RATIO_MAX >= largest {
                indexes.push(index);
                large_weights.push(weight);
            }
        }

        let is_full = self.for_weights(weights) == self.max.min(weights.len());
        if self.is_filled || self.max == 1 || (is_full && indexes.len() == weights.len()) {
            return None;
        }
        let answers = subsets(&large_weights, self.max);
        let (likeliest, _) = answers.into_iter().min_by_key(|(_, share)| Reverse(*share))?;
        likeliest.into_iter().map(|position| indexes.get(position).copied()).collect()
    }
}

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

    const EIGHT: AnswerSize = AnswerSize { max: 8, is_filled: false };

    #[test]
    fn largest_weight_limits_the_size_of_an_answer() {
        for (weights, size) in [
            (&[100, 100, 100][..], 3),
            (&[0, 0], 2),
            (&[100, 1], 1),
            (&[100, 100, 1], 2),
            (&[2, 1, 1], 2),
            (&[200, 100, 99], 1),
            (&[5; 9], 8),
        ] {
            assert_eq!(EIGHT.for_weights(weights), size, "{weights:?}");
        }
        assert_eq!(AnswerSize { is_filled: true, ..EIGHT }.for_weights(&[100, 1]), 2);
    }

    #[test]
    fn secondaries_get_no_address_under_a_tenth_of_the_largest_weight() {
        assert_eq!(EIGHT.for_secondaries(&[10, 100]), Some(vec![0, 1]));
        assert_eq!(EIGHT.for_secondaries(&[9, 100]), Some(vec![1]));
        assert_eq!(EIGHT.for_secondaries(&[100, 100]), None);
        assert_eq!(AnswerSize { is_filled: true, ..EIGHT }.for_secondaries(&[9, 100]), None);

        let two = AnswerSize { max: 2, ..EIGHT };
        assert_eq!(two.for_secondaries(&[1, 100, 50, 10]), Some(vec![1, 2]));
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
        fn clients_follow_the_weights(
            weights in prop::collection::vec(prop_oneof![Just(100_u16), 1_u16..=100], 1..20),
            max in 1_usize..=8,
        ) {
            let size = AnswerSize { max, is_filled: false }.for_weights(&weights);
            let subsets = subsets(&weights, size);
            prop_assert!(subsets.iter().all(|(items, _)| items.len() == size));
            let total: f64 = weights.iter().copied().map(f64::from).sum();
            for (item, weight) in weights.iter().enumerate() {
                let clients = share(&subsets, item) / size as f64;
                prop_assert!((clients - f64::from(*weight) / total).abs() < 1e-4, "{item}: {clients}");
            }
        }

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
