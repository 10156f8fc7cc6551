//! Chooses subsets of a region's endpoints when not all of them fit in one answer, so that each endpoint's share
//! follows its weight.

/// Number of subsets that are generated. The error of an endpoint's share is at most 1 / (2 * `SUBSETS`).
pub(super) const SUBSETS: u32 = 64;

/// Returns subsets of at most `max_size` item indexes. Drawing uniformly among the subsets approximates the weighted
/// share of each item. If all items fit, or `max_size` is 0, returns one subset with all items.
///
/// This is systematic sampling. Each item is a segment of a line, with a length equal to its weight. `max_size` evenly
/// spaced marks are placed on the line, and the items that they hit form a subset. The marks are shifted slightly for
/// each further subset. An item that is longer than the distance between two marks is in every subset.
pub(super) fn subsets(weights: &[u16], max_size: usize) -> Vec<Vec<usize>> {
    if weights.len() <= max_size || max_size == 0 {
        return vec![(0..weights.len()).collect()];
    }
    let is_unweighted = weights.iter().all(|w| *w == 0);
    let weight = |w: &u16| if is_unweighted { 1 } else { u64::from(*w) };
    let total: u64 = weights.iter().map(weight).sum();
    // Scale all positions on the line by `max_size * SUBSETS * 2`, so that every sampling mark is at an integer
    // position.
    let scale = max_size as u64 * u64::from(SUBSETS) * 2;
    (0..u64::from(SUBSETS))
        .map(|shift| {
            let mut chosen = Vec::with_capacity(max_size);
            let (mut item, mut end) = (0, weights.first().map_or(0, |w| weight(w) * scale));
            for mark in 0..max_size as u64 {
                let at = total * (mark * u64::from(SUBSETS) * 2 + shift * 2 + 1);
                while at >= end && item + 1 < weights.len() {
                    item += 1;
                    end += weights.get(item).map_or(0, |w| weight(w) * scale);
                }
                if chosen.last() != Some(&item) {
                    chosen.push(item);
                }
            }
            chosen
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_items_form_one_subset() {
        assert_eq!(subsets(&[1, 0, 5], 3), [[0, 1, 2]]);
    }

    #[test]
    fn shares_follow_the_weights() {
        let weights = [10, 20, 30, 40, 50, 50, 0, 100];
        let subsets = subsets(&weights, 2);
        assert_eq!(subsets.len(), SUBSETS as usize);
        for (item, weight) in weights.iter().enumerate() {
            let share = subsets.iter().filter(|s| s.contains(&item)).count() as f64 / 64.0;
            let expected = 2.0 * f64::from(*weight) / 300.0;
            assert!((share - expected).abs() <= 1.0 / 64.0, "{item}: {share} {expected}");
        }
        assert!(subsets.iter().all(|s| !s.is_empty() && s.len() <= 2));
    }
}
