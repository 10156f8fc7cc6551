//! All causes that reduce the traffic of a region that is up.
//!
//! Weights do not count as reductions, because they express the operator's intended distribution.

use super::ErrorShare;
use crate::State;
use crate::drill::plan::FULL_SHARE;
use gslb_model::{PoolId, RegionId};
use std::fmt;

/// The reason why a region receives only part of its traffic in a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    Drill(u64),
    /// The region's full demand would exceed its capacity.
    Capacity,
    /// The region has recovered and its traffic is ramping up.
    SlowStart,
    Errors(ErrorShare),
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Drill(id) => write!(f, "drill {id}"),
            Self::Capacity => f.write_str("its capacity"),
            Self::SlowStart => f.write_str("its slow start"),
            Self::Errors(share) => share.fmt(f),
        }
    }
}

impl State {
    /// Returns each cause that reduces a region's traffic in a pool, with the share that it leaves, per mille.
    pub fn reductions(
        &self,
        pool: &PoolId,
        region: &RegionId,
    ) -> impl Iterator<Item = (Cause, u16)> + use<> {
        let drill = self.drill_on(pool, region).map(|drill| (Cause::Drill(drill.id), drill.keep));
        let capacity = (Cause::Capacity, self.load_shedding_share_in(pool, region));
        let slow_start = (Cause::SlowStart, self.slow_start_share(pool, region));
        let errors = self.error_share(pool, region).map(|share| (Cause::Errors(share), share.kept));

        let all = [drill, errors, Some(capacity), Some(slow_start)];
        all.into_iter().flatten().filter(|(_, kept)| *kept < FULL_SHARE)
    }

    /// Returns the share of its traffic that a region keeps in a pool after all reductions, per mille. Only a drill can
    /// reduce it to 0.
    pub fn kept_share(&self, pool: &PoolId, region: &RegionId) -> u16 {
        let whole = u32::from(FULL_SHARE);
        let mut kept = whole;
        for (_, share) in self.reductions(pool, region) {
            if share == 0 {
                return 0;
            }
            kept = kept * u32::from(share) / whole;
        }

        // The product never exceeds the full share, so it fits in a `u16`. Rounding must not take the region out.
        u16::try_from(kept).unwrap_or(FULL_SHARE).max(1)
    }
}
