//! Ranks regions by a cost, such as distance or RTT.

use crate::traffic::region::PerRegion;

/// Returns the rank of each cost, where rank 0 has the lowest costs.
///
/// A rank consists of its lowest cost and all costs that `is_tied` treats as equal to that cost.
pub(super) fn ranks(costs: &[u32], is_tied: impl Fn(u32, u32) -> bool) -> PerRegion<u8> {
    let mut lowest: PerRegion<u32> = PerRegion::from(costs);
    lowest.sort_unstable();
    lowest.dedup_by(|cost, first| is_tied(*first, *cost));
    let rank = |cost: &u32| {
        let group = lowest.partition_point(|first| first <= cost).saturating_sub(1);
        u8::try_from(group).unwrap_or(u8::MAX)
    };
    costs.iter().map(rank).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::REGIONS_MAX;

    #[test]
    fn ties_are_relative_to_lowest_cost() {
        let within_ten = |first, cost| cost - first <= 10;
        assert_eq!(ranks(&[16, 0, 8, 24, 90, 50], within_ten)[..], [1, 0, 0, 1, 3, 2]);
    }

    #[test]
    fn ranking_largest_pool_does_not_allocate() {
        let costs: Vec<u32> = (0..REGIONS_MAX as u32).rev().collect();
        let ranks = ranks(&costs, |first, cost| first == cost);
        assert!(!ranks.spilled() && ranks.iter().map(|rank| u32::from(*rank)).eq(costs));
    }
}
