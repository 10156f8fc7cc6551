//! Reads policies.

use super::input::{Address, Fields};
use super::read::Sources;
use crate::filter::Filter;
use crate::id::PoolId;
use crate::limits;
use crate::traffic::all_down::{AllDown, Fallback};
use crate::traffic::policy::{FamilyTiers, Policy};
use std::net::IpAddr;

pub(super) fn policy(fields: &Fields<'_, '_>, sources: Sources<'_>) -> Option<Policy> {
    let id = fields.required("id");
    let mut filters = Vec::new();
    let declared = fields.tables("filters", "kind");
    if declared.len() > limits::FILTERS_MAX {
        fields
            .error("filters", format!("a policy can have at most {} filters", limits::FILTERS_MAX));
    }
    for table in declared {
        filters.extend(Filter::read(&table, sources));
        table.finish();
    }
    let is_sticky = filters.contains(&Filter::Sticky);
    if is_sticky && filters.contains(&Filter::All) {
        fields.error("filters", "a policy has either `sticky` or `all`");
    }
    let (max, default) =
        (i64::from(limits::ANSWERS_MAX), if is_sticky { 1 } else { limits::ANSWERS_MAX });
    let max_answers = fields.number("max_answers", 1, max, default.into()) as u8;
    if is_sticky && max_answers > 1 {
        fields.error(
            "max_answers",
            "with `sticky` each client gets one address: leave `max_answers` out",
        );
    }
    let all_down = all_down(fields);
    let known = [("separate", FamilyTiers::Separate), ("together", FamilyTiers::Together)];
    let families = fields.choice("families", &known, FamilyTiers::TogetherByDefault);

    let mut policy = Policy { id: id?, filters, max_answers, all_down, families };
    if families == FamilyTiers::TogetherByDefault {
        policy.families = policy.default_families();
    }
    Some(policy)
}

/// Reads `all_down`, and the fallback that `all_down = "fallback"` requires.
fn all_down(fields: &Fields<'_, '_>) -> AllDown {
    let addresses = fields.list("fallback").into_iter().map(|Address(ip)| ip).collect();
    let pool: Option<PoolId> = fields.parsed("fallback_pool");
    let known = ["all", "last_good", "fallback", "nodata", "servfail"];
    let keyword = fields.keyword("all_down", &known);
    if keyword != Some("fallback") {
        for key in ["fallback", "fallback_pool"].into_iter().filter(|key| fields.has(key)) {
            fields.error(key, "a fallback needs all_down = \"fallback\"");
        }
    }
    match keyword {
        Some("last_good") => AllDown::LastGood,
        Some("nodata") => AllDown::Nodata,
        Some("servfail") => AllDown::Servfail,
        Some("fallback") => AllDown::Fallback(fallback(fields, addresses, pool)),
        _ => AllDown::All,
    }
}

fn fallback(fields: &Fields<'_, '_>, mut addresses: Vec<IpAddr>, pool: Option<PoolId>) -> Fallback {
    addresses.sort();
    if addresses.windows(2).any(|two| matches!(two, [a, b] if a == b)) {
        fields.error("fallback", "an address is listed twice");
    }
    let max = usize::from(limits::ANSWERS_MAX);
    match (fields.has("fallback"), fields.has("fallback_pool")) {
        (true, false) if (1..=max).contains(&addresses.len()) || fields.has_errors() => {}
        (true, false) => fields.error("fallback", format!("a fallback needs 1 to {max} addresses")),
        (false, true) => {}
        _ => fields
            .error("all_down", "use either `fallback` (addresses) or `fallback_pool`, not both"),
    }
    pool.map_or(Fallback::Addresses(addresses), Fallback::Pool)
}
