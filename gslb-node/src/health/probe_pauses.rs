//! Regions whose health checks are paused.

use crate::context::words::{attribution, span_words};
use gslb_model::RegionId;
use gslb_state::{ProbePause, State};

pub(crate) fn pause_warnings(state: &State, now_ms: u64) -> Vec<String> {
    let told = |(region, of): (&RegionId, &ProbePause)| {
        let left = span_words(of.ends_ms.saturating_sub(now_ms).div_ceil(1_000));
        let by = attribution(&of.owner, &of.reason);
        format!(
            "health checks of region {region} are paused for another {left}{by}: its endpoints keep \
             their state. gslbctl pause-probes {region} --clear ends it"
        )
    };
    state.probe_pauses.iter().map(told).collect()
}
