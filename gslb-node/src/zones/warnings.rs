//! Warnings about secondary zones that cannot be refreshed, and about secondary servers that may be out of date.

use super::Zones;
use crate::context::words::span_words;
use gslb_api::released_text::HAS_EXPIRED;
use gslb_model::DnsName;
use gslb_state::State;
use gslb_state::secondary_zones::SecondaryZone;

/// Maximum number of zones that are listed. One failing primary may affect thousands of zones.
const NAMED: usize = 5;

pub(crate) fn zone_warnings(state: &State, now_ms: u64) -> Vec<String> {
    let mut all: Vec<&(DnsName, SecondaryZone)> = state.secondary_zones.iter().collect();
    all.retain(|(_, of)| of.failure.is_some() || of.zone.is_none());
    all.sort_by_cached_key(|(_, of)| of.expires_ms());
    let warning = |(apex, of): &&(DnsName, SecondaryZone)| {
        let what = match of.expires_ms() {
            Some(at_ms) => {
                let left = span_words(at_ms.saturating_sub(now_ms).div_ceil(1_000));
                format!("cannot be refreshed, and expires in {left}")
            }
            None if of.transferred_ms > 0 => HAS_EXPIRED.to_owned(),
            None => "has not been transferred yet".to_owned(),
        };
        let is_failing = of.zone.is_none() && !state.is_catalog(apex);
        let effect = if is_failing { ", and is answered with SERVFAIL" } else { "" };
        let why = of.failure.as_ref().map_or_else(String::new, |why| format!(": {why}"));
        format!("secondary zone {apex} {what}{effect}{why}")
    };
    let mut warnings: Vec<String> = all.iter().take(NAMED).map(warning).collect();
    if all.len() > NAMED {
        warnings.push(format!("{} more zones have similar problems: gslbctl zone list", all.len() - NAMED));
    }
    warnings
}

pub(crate) fn secondary_warnings(zones: &Zones, state: &State) -> Vec<String> {
    let without_key = state.secondaries.iter().filter_map(|(name, of)| {
        let key = of.key.as_ref().filter(|key| !state.tsig_keys.contains_key(*key))?;
        Some(format!("secondary {name} gets no zones: its key {key} was removed"))
    });
    let silent = zones.silent();
    let silent = silent.iter().map(|(name, address)| {
        format!(
            "secondary {name} does not answer NOTIFY at {address}: it may give old answers until its next refresh. \
             gslbctl secondary list shows which serials it has"
        )
    });
    without_key.chain(silent).collect()
}
