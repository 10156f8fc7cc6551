//! Notes on a new configuration: problems that already exist, and runtime settings that stay or end.

use gslb_model::AppId;
use gslb_model::document::ToleratedErrors;
use gslb_model::percent::format_per_mille;
use gslb_model::{Config, Fault, Faults};
use gslb_state::{RuntimeWeight, State};

/// Turns diagnostics that the current configuration also has into notes, so that an existing problem does not block
/// unrelated changes. Fails if any diagnostic is new. With `only_own`, omits the notes on objects outside the file.
pub(super) fn existing_problem_notes(
    diagnostics: Vec<Fault>,
    current: &Config,
    only_own: bool,
) -> Result<Vec<String>, Faults> {
    if diagnostics.is_empty() {
        return Ok(Vec::new());
    }
    let existing = ToleratedErrors::from_config(current);
    let (known, new): (Vec<Fault>, _) =
        diagnostics.into_iter().partition(|diagnostic| existing.contains(diagnostic));
    let note = |Fault { path, message, .. }: &Fault| format!("{path}: {message}");
    Faults(new).or(known.iter().filter(|it| !only_own || it.line.is_some()).map(note).collect())
}

/// Returns a note for each of an owner's runtime weights and shifts that states whether it stays in effect under the configuration
/// `next`. Also returns a note for each override that `next` ends.
pub(super) fn runtime_notes(state: &State, next: &Config, owner: Option<&AppId>) -> Vec<String> {
    let owners = &state.apps.owners;
    let weights = state
        .weights
        .iter()
        .filter(|((pool, _), _)| pool.as_ref().is_none_or(|pool| owners.pools.get(pool) == owner));
    let weights = weights.map(|((pool, region), runtime)| {
        let flag = pool.as_ref().map_or_else(String::new, |pool| format!(" --pool {pool}"));
        let scope = pool.map_or_else(String::new, |pool| format!(" in pool {pool}"));
        let RuntimeWeight { weight, actor, .. } = runtime;
        match next.regions.get(&region).map(|region| region.weight) {
            Some(declared) if declared == runtime.declared => format!(
                "region {region}{scope} has the runtime weight {weight} (by {actor}) instead of the declared \
                 {declared}; to clear it: gslbctl set-weight {region} --clear{flag}"
            ),
            Some(declared) => format!(
                "the runtime weight {weight} of region {region}{scope} ends: the file now declares {declared}"
            ),
            None => format!(
                "the runtime weight {weight} of region {region}{scope} ends, because the region is removed"
            ),
        }
    });
    let lost = state.all_overrides().filter(|(target, _)| !target.exists(next));
    let lost = lost.map(|(target, set)| {
        let (kind, owner, reason) = (set.kind, &set.owner, &set.reason);
        format!("the {kind} on {target} (by {owner}: {reason}) ends, because {target} is no longer declared")
    });
    let shifts = state.shifts.iter().filter(|(name, _)| owners.names.get(*name) == owner);
    let shifts = shifts.flat_map(|(name, all)| all.iter().map(move |it| (name, it)));
    let shifts = shifts.filter_map(|(name, shift)| {
        let (pool, share, actor) = (&shift.pool, format_per_mille(shift.per_mille), &shift.actor);
        let new = next.names.get(name).map(AsRef::as_ref);
        Some(match shift.survives(state.config.names.get(name)?, new) {
            true => format!(
                "pool {pool} of {name} is shifted to {share} (by {actor}); to clear it: gslbctl shift {name} {pool} --clear"
            ),
            false => format!("the shift of pool {pool} of {name} to {share} ends: the file changes these pools"),
        })
    });
    weights.chain(shifts).chain(lost).collect()
}
