//! Changes since a file was exported, which applying it would revert.

use crate::control::changes::config_diff::diff;
use gslb_api::{ConfigParams, ObjectChange, TakenBack};
use gslb_state::history::AppliedConfig;
use gslb_state::{Revision, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Applied configurations that are compared one by one; a file that is older than so many is too old to tell.
const STEPS_MAX: usize = 100;

/// The `changes` of a file to what somebody else than `actor` changed last, if it says from where it was exported.
pub(super) async fn taken_back(
    state: &Arc<State>,
    actor: &str,
    params: &ConfigParams,
    changes: &[ObjectChange],
) -> Result<Vec<TakenBack>, String> {
    let Some(exported) = &params.exported else { return Ok(Vec::new()) };
    let since: Revision = exported.parse().map_err(|why| format!("{exported}: {why}"))?;
    let changed: BTreeSet<String> = changes.iter().map(|change| change.path.clone()).collect();
    let (state, actor) = (Arc::clone(state), actor.to_owned());
    let work = move || find(&state, &actor, since, &changed);
    let found = spawn_blocking(work).await.unwrap_or_else(|_| Err("see the node's log".to_owned()));
    found.map_err(|why| {
        format!("the file was exported from {since}, and what others changed since cannot be told: {why}")
    })
}

fn find(
    state: &State,
    actor: &str,
    since: Revision,
    changed: &BTreeSet<String>,
) -> Result<Vec<TakenBack>, String> {
    let steps: Vec<&AppliedConfig> =
        state.applied.iter().filter(|applied| applied.revision > since).collect();
    if changed.is_empty() || steps.iter().all(|applied| applied.actor == actor) {
        return Ok(Vec::new());
    }
    if steps.len() > STEPS_MAX {
        return Err(format!("{} configurations were applied since", steps.len()));
    }
    let mut last: BTreeMap<String, TakenBack> = BTreeMap::new();
    let mut before = state.config_at(since)?;
    for of in steps {
        let after = state.config_at(of.revision)?;
        for path in diff(&before, &after).into_iter().map(|change| change.path) {
            // Who has changed it since knows what it is now.
            last.remove(&path);
            if of.actor != actor && changed.contains(&path) {
                let (actor, reason) = (of.actor.clone(), of.reason.clone());
                let (revision, at_ms) = (of.revision, of.at_ms);
                last.insert(path.clone(), TakenBack { path, actor, revision, at_ms, reason });
            }
        }
        before = after;
    }
    Ok(last.into_values().collect())
}
