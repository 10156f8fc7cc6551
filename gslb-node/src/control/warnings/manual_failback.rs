//! Regions that wait for a manual failback.

use crate::context::words::span_words;
use gslb_state::State as Agreed;

pub(crate) fn left_warnings(state: &Agreed, now_ms: u64) -> Vec<String> {
    let told = state.awaiting_failback.iter().filter_map(|((pool, region), since_ms)| {
        let is_up = state.region_in(state.config.pools.get(pool)?, region).is_up();
        let since = span_words(now_ms.saturating_sub(*since_ms) / 1_000);
        let left = format!("region {region} of pool {pool} failed over {since} ago");
        Some(match is_up {
            true => format!(
                "{left} and has recovered; to fail back: gslbctl failback {region} --pool {pool} --reason \"...\""
            ),
            false => format!("{left} and is still down; after it recovers, fail back with gslbctl failback"),
        })
    });
    told.collect()
}
