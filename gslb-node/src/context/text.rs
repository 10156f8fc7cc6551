//! Formats names, lists and durations for messages.

use gslb_model::text::abbreviated_list;
use gslb_model::{DnsName, PoolId, RegionId};
use gslb_state::State;
use std::fmt::Display;

/// Returns the arguments of the command that fails one pool back to a region. For `single_site`, the command moves no clients.
pub(crate) fn failback_arguments(state: &State, region: &RegionId, pool: &PoolId) -> String {
    let standby = if state.may_have_stale_sites(pool) { " --standby" } else { "" };
    format!("failback {region} --pool {pool}{standby} --reason \"...\"")
}

/// Names the other pools that the failback of a pool switches. Returns an empty string if there are none.
pub(crate) fn linked_remark(state: &State, pool: &PoolId) -> String {
    match state.pools_linked_to(pool).as_slice() {
        [] => String::new(),
        linked => format!(" together with pool {}", format_list(linked, "and", "pools")),
    }
}

/// Describes the pools that await a failback. Several get no command, because one for all of them could switch others.
pub(crate) fn awaits_failback<'p>(
    state: &State,
    region: &RegionId,
    pools: impl IntoIterator<Item = &'p PoolId>,
) -> String {
    match Vec::from_iter(pools).as_slice() {
        [pool] => format!(
            "awaits failback{} (gslbctl {})",
            linked_remark(state, pool),
            failback_arguments(state, region, pool)
        ),
        pools => format!("awaits failback in pools {}", format_list(pools, "and", "pools")),
    }
}

/// Returns the name of a member or an observer, or its ID if it was removed.
pub(crate) fn node_name(state: &State, id: u64) -> String {
    let member = state.nodes.get(&id).map(|record| &record.name);
    let observer = state.observers.get(&id).map(|record| &record.name);
    member.or(observer).map_or_else(|| id.to_string(), String::clone)
}

/// Returns " (by OWNER: REASON)". Returns an empty string on an observer, which receives neither owners nor reasons.
pub(crate) fn attribution(owner: &str, reason: &str) -> String {
    if owner.is_empty() { String::new() } else { format!(" (by {owner}: {reason})") }
}

pub(crate) fn first_and_more(items: impl IntoIterator<Item: Display>) -> String {
    abbreviated_list(items, 1)
}

/// Lists up to three items in full, as in `a, b and c`. Counts the others of a longer list, which are `plural`.
pub(crate) fn format_list(items: &[impl Display], conjunction: &str, plural: &str) -> String {
    match items {
        [] => String::new(),
        [one] => one.to_string(),
        [first, last] => format!("{first} {conjunction} {last}"),
        [first, second, last] => format!("{first}, {second} {conjunction} {last}"),
        [first, rest @ ..] => format!("{first} {conjunction} {} more {plural}", rest.len()),
    }
}

/// Returns a name without its trailing dot, as users type it.
pub(crate) fn without_dot(name: &DnsName) -> String {
    let text = name.to_string();
    text.strip_suffix('.').filter(|rest| !rest.is_empty()).unwrap_or(&text).to_owned()
}

/// Formats a duration in a single unit. Uses the largest unit that gives a value of at least 2, so 90 seconds is `90
/// s`.
pub(crate) fn format_span(seconds: u64) -> String {
    match seconds {
        172_800.. => format!("{} days", seconds / 86_400),
        7_200.. => format!("{} hours", seconds / 3_600),
        120.. => format!("{} minutes", seconds / 60),
        _ => format!("{seconds} s"),
    }
}
