//! All causes that reduce the traffic of a region that is up.
//!
//! A weight is no reduction: it is what operators want.

use crate::State;
use crate::drill::plan::WHOLE;
use gslb_model::{PoolId, RegionId};
use std::fmt;

/// Why a region keeps only a part of its answers in a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    Drill(u64),
    /// With all of them it would be asked for more than it can take.
    Capacity,
    /// It came back, and gets them back step by step.
    SlowStart,
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Drill(id) => write!(f, "drill {id}"),
            Self::Capacity => f.write_str("its capacity"),
            Self::SlowStart => f.write_str("its slow start"),
        }
    }
}

impl State {
    /// What reduces the answers of a region in a pool, with what each leaves it, per mille.
    pub fn reductions(
        &self,
        pool: &PoolId,
        region: &RegionId,
    ) -> impl Iterator<Item = (Cause, u16)> + use<> {
        let drill = self.drill_on(pool, region).map(|drill| (Cause::Drill(drill.id), drill.keep));
        let capacity = (Cause::Capacity, self.load_kept(region));
        let slow_start = (Cause::SlowStart, self.started(pool, region));
        let all = [drill, Some(capacity), Some(slow_start)];
        all.into_iter().flatten().filter(|(_, kept)| *kept < WHOLE)
    }

    /// What a region keeps of its answers in a pool after all of them, per mille. Only a drill takes it out.
    pub fn kept(&self, pool: &PoolId, region: &RegionId) -> u16 {
        let whole = u32::from(WHOLE);
        let (mut kept, mut least) = (whole, 1);
        for (_, part) in self.reductions(pool, region) {
            kept = kept * u32::from(part) / whole;
            least = least.min(part);
        }
        // At most the whole.
        u16::try_from(kept).unwrap_or(WHOLE).max(least)
    }
}
