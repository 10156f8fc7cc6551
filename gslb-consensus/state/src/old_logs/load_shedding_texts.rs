//! The audit texts of load shedding before format generation 13.

use gslb_model::RegionId;
use std::collections::BTreeMap;

pub(crate) fn describe_state(kept: &BTreeMap<RegionId, u16>) -> String {
    if kept.is_empty() {
        "every region keeps all its answers".to_owned()
    } else {
        format!("kept, per mille: {kept:?}")
    }
}

pub(crate) fn summary(kept: &BTreeMap<RegionId, u16>) -> String {
    let mut parts = Vec::new();
    for (region, kept) in kept {
        parts.push(format!("{region} keeps {}.{} %", kept / 10, kept % 10));
    }
    format!("for their capacity {}", parts.join(", "))
}
