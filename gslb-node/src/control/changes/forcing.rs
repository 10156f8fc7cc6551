//! Describes the effects of a `force` command that do not end by themselves.

use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use gslb_model::SteeredName;
use gslb_state::{OverrideKind, State};
use std::sync::Arc;

/// Maximum number of names that get a note of their own.
const NAMES_MAX: usize = 5;

/// Returns a note if a change forces something up for good.
pub(crate) fn permanent_notes(before: &State, after: &State) -> Vec<Finding> {
    let new = after.overrides.iter().filter(|(target, it)| {
        it.kind == OverrideKind::ForceUp
            && it.expires_ms.is_none()
            && before.overrides.get(*target) != Some(*it)
    });
    let targets = Vec::from_iter(new.map(|(target, _)| target.to_string()));
    if targets.is_empty() {
        return Vec::new();
    }

    let problem = format!(
        "this turns failover off for {} until you clear it: clients stay there even if it fails",
        first_and_more(&targets)
    );
    vec![Finding::reply(problem)]
}

/// Returns a note for each name with `single_site` that stays away from a site which is no longer forced down.
pub(crate) fn switched_notes(before: &State, after: &State) -> Vec<Finding> {
    if Arc::ptr_eq(&before.overrides, &after.overrides) || after.awaiting_failback.is_empty() {
        return Vec::new();
    }
    let names = after.config.names.values().filter(|name| name.single_site);
    names.filter_map(|name| switched_note(before, after, name)).take(NAMES_MAX).collect()
}

fn switched_note(before: &State, after: &State, name: &SteeredName) -> Option<Finding> {
    let pool = after.config.pools.get(&name.pool)?;
    let linked = after.linked_pools(&name.pool).pools;
    let was_forced = |region| {
        let mut behind = linked.iter().flat_map(|pool| after.endpoints_behind(pool, region));
        behind.any(|(pool, endpoint)| {
            before.is_forced(pool, endpoint, OverrideKind::ForceDown)
                && !after.is_forced(pool, endpoint, OverrideKind::ForceDown)
        })
    };
    let mut regions = pool.regions().into_iter();
    let left =
        regions.find(|region| after.awaits_failback(&pool.id, region) && was_forced(*region))?;
    let active = after.single_site(pool).filter(|site| *site != left)?;

    let name = name.name.to_string();
    let name = name.trim_end_matches('.');
    let problem = format!("{name} stays switched to {active}, because it has single_site");
    let command = format!("gslbctl failback {left} --pool {} --reason \"...\"", pool.id);
    Some(Finding::reply(problem).change(format!("Once {left} has the current data"), command))
}
