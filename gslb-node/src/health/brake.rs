//! Warnings about the pools in which the mass-failure brake keeps failed endpoints.

use crate::context::finding::{Advice, Finding};
use gslb_api::WarningCode;
use gslb_data_path::compile::names_by_group;
use gslb_model::PoolId;
use gslb_model::text::abbreviated_list;
use gslb_state::State;
use std::collections::BTreeSet;

/// Maximum number of held endpoints that a warning names.
const NAMED_ENDPOINTS_MAX: usize = 2;

/// Returns a warning for each pool on which the brake acts. `suspect` names the recent change after which a pool got
/// worse, with the way back as its advice.
pub(crate) fn findings(
    state: &State,
    suspect: impl Fn(&PoolId) -> Option<Finding>,
) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for pool in state.brakes.pools.keys() {
        if state.brakes.since(pool).is_some() {
            warnings.push(frozen_warning(state, pool, suspect(pool)));
        }
    }
    warnings.extend(kept_pools(state).into_iter().map(kept_pool_warning));
    warnings
}

fn frozen_warning(state: &State, pool: &PoolId, suspect: Option<Finding>) -> Finding {
    let problem = format!(
        "mass-failure brake: the health of pool {pool} is frozen after failures in every region"
    );
    let warning = Finding::warning(WarningCode::VerdictsFrozen, "frozen", problem).pool(pool);
    let held = describe_held(state, pool);

    if let Some(Finding { problem: change, advice: Some(way_back), .. }) = suspect {
        let cause = format!("{held}. The failures began after {change}");
        let words = way_back.words.as_ref().map(|words| format!("{cause}. {words}"));
        return Finding { advice: Some(Advice { words, ..way_back }), ..warning };
    }
    let advice = format!(
        "{held}. If a monitor is wrong, correct and apply it; this then ends by itself. If they are really down"
    );
    warning.change(advice, unfreeze_command(pool))
}

/// Describes the failed endpoints that the brake keeps in the answers of a pool.
fn describe_held(state: &State, pool: &PoolId) -> String {
    let held = state.held_by_brake(pool);
    let mut text = format!(
        "{} failed endpoints stay in the answers ({}), unless a name has another region that passes the same check",
        held.len(),
        abbreviated_list(&held, NAMED_ENDPOINTS_MAX)
    );

    let failures = held.iter().filter_map(|id| state.held.get(id.as_str()));
    let confirmed = failures.filter(|failure| failure.is_confirmed).count();
    if confirmed > 0 {
        text += &format!(
            ". {confirmed} of these failures are confirmed, so names with an alternative avoid them"
        );
    }
    text
}

/// Returns the pools that are down, but that a name keeps because its check fails everywhere.
fn kept_pools(state: &State) -> BTreeSet<&PoolId> {
    if !state.config.pools.values().any(|pool| state.is_down_unconfirmed(pool)) {
        return BTreeSet::new();
    }
    let groups = names_by_group(&state.config).into_keys();
    groups.flat_map(|group| group.pools_kept_by_brake(state)).collect()
}

fn kept_pool_warning(pool: &PoolId) -> Finding {
    let problem = format!(
        "mass-failure brake: pool {pool} stays in the answers, because all pools of a name failed at once"
    );
    let advice = "If `health` shows that a monitor is wrong, correct and apply it. If the pool is really down";
    Finding::warning(WarningCode::VerdictsFrozen, "kept_pool", problem)
        .pool(pool)
        .change(advice, unfreeze_command(pool))
}

fn unfreeze_command(pool: &PoolId) -> String {
    format!("gslbctl unfreeze {pool} --reason \"...\"")
}
