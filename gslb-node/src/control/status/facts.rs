//! The parts of the status that follow from the served state alone.
//!
//! They examine every pool, so they are computed once for each state, and not again when measurements have aged.

use super::clients::CurrentAnswers;
use super::regions::{RegionTotals, gather};
use crate::context::finding::Finding;
use crate::control::warnings::pools;
use gslb_api::StayingNames;
use gslb_data_path::outlook::shortage::all_down_names;
use gslb_data_path::outlook::stuck_names;
use gslb_model::{PoolId, RegionId};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) struct StateFacts {
    /// The pools of each declared region.
    pub(super) regions: BTreeMap<RegionId, RegionTotals>,
    /// The names whose clients cannot leave a region that was taken out.
    pub(super) stays: Vec<StayingNames>,
    /// The main pools of the names that have no region up.
    pub(crate) all_down_pools: BTreeSet<PoolId>,
    /// The findings about pools that lack an address family, a region or a failover tier.
    pub(super) shortages: Vec<Finding>,
}

impl StateFacts {
    pub(super) fn new(answers: &CurrentAnswers) -> Self {
        let state = &answers.state;
        let all_down = all_down_names(state);
        Self {
            regions: gather(answers),
            stays: stuck_names(state),
            all_down_pools: all_down.iter().map(|down| down.pool.clone()).collect(),
            shortages: pools::shortages(state, &all_down, &answers.outcomes),
        }
    }
}
