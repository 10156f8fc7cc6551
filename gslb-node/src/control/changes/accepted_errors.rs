//! Notes about the error rates that `relearn` has accepted, for the commands that end them or seem to.

use super::weights_and_overrides::region_and_pool;
use crate::capacity::leader::errors::pools::automatic_limit;
use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use gslb_model::percent::format_per_mille;
use gslb_model::{PoolId, RegionId};
use gslb_state::{Command, State};

/// Returns the notes for a `command` that turns `before` into `after`.
pub(super) fn accepted_error_notes(
    before: &State,
    after: &State,
    command: &Command,
) -> Vec<Finding> {
    let note = match command {
        Command::Relearn(relearn) if relearn.clear => {
            Some(cleared_note(before, after, &relearn.region))
        }
        Command::ClearOverride(clear) => region_and_pool(&clear.target)
            .and_then(|(region, pool)| remaining_note(after, region, pool)),
        _ => None,
    };
    Vec::from_iter(note)
}

/// Returns the pools that have an accepted error rate in a region.
fn accepting_pools<'s>(state: &'s State, region: &RegionId) -> Vec<&'s PoolId> {
    let keys = state.relearned.keys();
    let accepted = keys.filter(|key| key.1 == *region && state.accepted_errors(key) > 0);
    accepted.map(|(pool, _)| pool).collect()
}

fn cleared_note(before: &State, after: &State, region: &RegionId) -> Finding {
    let remaining = accepting_pools(after, region);
    let mut cleared = accepting_pools(before, region);
    cleared.retain(|pool| !remaining.contains(pool));
    if cleared.is_empty() {
        return Finding::reply("there is no accepted error rate to clear");
    }

    let (pools, limit) = (first_and_more(&cleared), format_per_mille(automatic_limit(0)));
    Finding::reply(format!(
        "pool {pools} can shed traffic in {region} again if over {limit} of the requests fail"
    ))
}

fn remaining_note(state: &State, region: &RegionId, pool: Option<&PoolId>) -> Option<Finding> {
    let mut pools = accepting_pools(state, region);
    pools.retain(|accepting| pool.is_none_or(|pool| pool == *accepting));
    if pools.is_empty() {
        return None;
    }

    let option = pool.map(|pool| format!(" --pool {pool}")).unwrap_or_default();
    let command = format!("gslbctl relearn {region}{option} --clear");
    let pools = first_and_more(&pools);
    let problem = format!("pool {pools} keeps its accepted error rate in {region}");
    Some(Finding::reply(problem).change("To end it", command))
}
