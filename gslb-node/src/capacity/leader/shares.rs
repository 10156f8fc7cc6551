//! Combines and compares the shares of their traffic that regions keep. All shares are per mille, and a region without
//! an entry keeps all of its traffic.

use gslb_data_path::demand::KeptShares;
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::RegionId;
use gslb_state::State;

/// The largest difference between two shares of a region that does not count as a change, per mille.
pub(super) const SHARE_TOLERANCE: u16 = 20;

/// The kept shares in ordinary pools, and those in pools with manual failback.
pub(super) type Shares = [KeptShares; 2];

/// Returns the shares that the state holds.
pub(super) fn committed(state: &State) -> Shares {
    [KeptShares::clone(&state.load_shedding), state.manual_load_shedding()]
}

/// Returns the share that a region keeps.
pub(super) fn share_of(kept: &KeptShares, region: &RegionId) -> u16 {
    kept.get(region).copied().unwrap_or(WHOLE)
}

/// Caps each region's share at its value in `caps`.
pub(super) fn cap_shares(mut kept: KeptShares, caps: &KeptShares) -> KeptShares {
    for (region, &cap) in caps {
        let share = kept.entry(region.clone()).or_insert(cap);
        *share = cap.min(*share);
    }
    kept
}

/// Returns shares that the state can hold. Pools with manual failback never keep less than other pools, and a region
/// without such a pool has only one share.
pub(super) fn normalized(state: &State, [ordinary, wanted_manual]: Shares) -> Shares {
    let mut manual = KeptShares::new();
    for (region, &ordinary_share) in &ordinary {
        let wanted = share_of(&wanted_manual, region);
        let has_second_share = wanted > ordinary_share && has_manual_pool(state, region);
        let share = if has_second_share { wanted } else { ordinary_share };
        if share < WHOLE {
            manual.insert(region.clone(), share);
        }
    }
    [ordinary, manual]
}

/// Returns whether a pool with manual failback reaches a region.
fn has_manual_pool(state: &State, region: &RegionId) -> bool {
    let mut pools = state.config.pools.values();
    pools.any(|pool| pool.reaches(region) && state.has_manual_failback(&pool.id))
}

/// Returns the committed shares with the decreases in `by_limits`, or `None` if there is no decrease.
pub(super) fn lowered_by_limits(state: &State, by_limits: &Shares) -> Option<Shares> {
    let [ordinary_caps, manual_caps] = by_limits;
    let [ordinary, manual] = committed(state);
    let capped = [cap_shares(ordinary, ordinary_caps), cap_shares(manual, manual_caps)];

    let lowered = normalized(state, capped);
    (lowered != committed(state)).then_some(lowered)
}

/// Returns whether any region's share differs by more than `SHARE_TOLERANCE`, or load shedding starts or ends.
pub(super) fn differs(one: &KeptShares, other: &KeptShares) -> bool {
    if one.is_empty() != other.is_empty() {
        return true;
    }
    let mut regions = one.keys().chain(other.keys());
    regions.any(|region| share_of(one, region).abs_diff(share_of(other, region)) > SHARE_TOLERANCE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    fn kept(parts: &[(&str, u16)]) -> KeptShares {
        parts.iter().map(|(region, kept)| (region.parse().unwrap(), *kept)).collect()
    }

    #[test]
    fn shares_do_not_grow_while_demand_is_incomplete() {
        let before = kept(&[("a", 500), ("b", 300)]);
        assert_eq!(cap_shares(kept(&[]), &before), before);
        let now = kept(&[("a", 400), ("b", 900), ("c", 700)]);
        assert_eq!(cap_shares(now, &before), kept(&[("a", 400), ("b", 300), ("c", 700)]));
    }

    #[test]
    fn only_decreases_by_limits_skip_the_interval() {
        let load_shedding = Arc::new(kept(&[("a", 800), ("b", 500)]));
        let state = State { load_shedding, ..State::default() };
        let both = |parts| [kept(parts), kept(parts)];
        assert_eq!(lowered_by_limits(&state, &both(&[("a", 900)])), None);
        let lowered = lowered_by_limits(&state, &both(&[("a", 900), ("c", 990)]));
        assert_eq!(lowered, Some(both(&[("a", 800), ("b", 500), ("c", 990)])));
    }

    #[test]
    fn only_regions_with_a_manual_pool_get_a_second_share() {
        let by_limits = [kept(&[("fra", 50)]), kept(&[("fra", 800)])];
        for (resume, manual) in [("auto", 50), ("manual", 800)] {
            let state = super::super::errors::regions_tests::two_regions(&[resume]);
            let lowered = lowered_by_limits(&state, &by_limits);
            assert_eq!(lowered, Some([kept(&[("fra", 50)]), kept(&[("fra", manual)])]));
        }
    }

    #[test]
    fn small_differences_ignored_unless_shedding_starts_or_ends() {
        for (one, other, expected) in [
            (kept(&[]), kept(&[]), false),
            (kept(&[("a", 500)]), kept(&[("a", 520)]), false),
            (kept(&[("a", 500)]), kept(&[("a", 521)]), true),
            (kept(&[("a", 500)]), kept(&[("a", 500), ("b", 979)]), true),
            (kept(&[("a", 990)]), kept(&[]), true),
            (kept(&[]), kept(&[("a", 990)]), true),
        ] {
            assert_eq!(differs(&one, &other), expected, "{one:?} {other:?}");
        }
    }
}
