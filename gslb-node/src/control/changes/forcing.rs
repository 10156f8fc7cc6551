//! Describes the effects of a `force` command that do not end by themselves.

use crate::context::text::first_and_more;
use gslb_state::{OverrideKind, State};
use std::sync::Arc;

/// Maximum number of names that get a note of their own.
const NAMES_MAX: usize = 5;

/// Returns a note if a change forces something up for good.
pub(crate) fn permanent_notes(before: &State, after: &State) -> Vec<String> {
    let new = after.overrides.iter().filter(|(target, it)| {
        it.kind == OverrideKind::ForceUp
            && it.expires_ms.is_none()
            && before.overrides.get(*target) != Some(*it)
    });
    let targets = Vec::from_iter(new.map(|(target, _)| target.to_string()));
    let note = || {
        format!(
            "this turns failover off for {} until you clear it: clients stay there even if it fails",
            first_and_more(&targets)
        )
    };
    Vec::from_iter((!targets.is_empty()).then(note))
}

/// Returns a note for each name with `single_site` that stays away from a site which is no longer forced down.
pub(crate) fn switched_notes(before: &State, after: &State) -> Vec<String> {
    if Arc::ptr_eq(&before.overrides, &after.overrides) || after.awaiting_failback.is_empty() {
        return Vec::new();
    }
    let notes = after.config.names.values().filter(|it| it.single_site).filter_map(|name| {
        let (pool, linked) = (after.config.pools.get(&name.pool)?, after.linked_pools(&name.pool).pools);
        let was_forced = |region| {
            let mut behind = linked.iter().flat_map(|it| after.endpoints_behind(it, region));
            behind.any(|(pool, it)| {
                before.is_forced(pool, it, OverrideKind::ForceDown) && !after.is_forced(pool, it, OverrideKind::ForceDown)
            })
        };
        let left = pool.regions().into_iter().find(|it| after.awaits_failback(&pool.id, it) && was_forced(*it))?;
        let (active, name) = (after.single_site(pool).filter(|it| *it != left)?, name.name.to_string());
        let name = name.trim_end_matches('.');
        Some(format!(
            "{name} stays switched to {active}, because it has single_site. Once {left} has the current data: \
             gslbctl failback {left} --pool {} --reason \"...\"",
            pool.id
        ))
    });
    notes.take(NAMES_MAX).collect()
}
