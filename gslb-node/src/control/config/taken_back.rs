//! Finds changes that were made after a traffic file was exported, and that applying the file would revert.

use super::diff::diff;
use gslb_api::TakenBack;
use gslb_state::history::AppliedConfig;
use gslb_state::{Revision, State};
use std::collections::{BTreeMap, BTreeSet};

/// The check for reverted changes is skipped if more than this many configurations were applied since the file was
/// exported.
const STEPS_MAX: usize = 100;
const UNKNOWN: &str = "later changes by other users cannot be determined";

/// The reason why the reverted changes cannot be determined.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HistoryError {
    #[error("{text}: {reason}")]
    InvalidRevision { text: String, reason: &'static str },
    #[error(
        "the file was exported from {since}, and {UNKNOWN}: {steps} configurations were applied since"
    )]
    TooManySteps { since: Revision, steps: usize },
    #[error("the file was exported from {since}, and {UNKNOWN}: {reason}")]
    ConfigUnavailable { since: Revision, reason: String },
}

/// Returns the changes by other users that applying a file would revert. An object in `changed` is reported if its last
/// change came after the revision `exported` and was not made by `actor`.
pub(crate) fn reverted_changes(
    state: &State,
    actor: &str,
    exported: Option<&str>,
    changed: &BTreeSet<String>,
) -> Result<Vec<TakenBack>, HistoryError> {
    let Some(exported) = exported else { return Ok(Vec::new()) };
    let invalid = |reason| HistoryError::InvalidRevision { text: exported.to_owned(), reason };
    let since: Revision = exported.parse().map_err(invalid)?;
    let steps: Vec<&AppliedConfig> =
        state.applied.iter().filter(|applied| applied.revision > since).collect();
    if changed.is_empty() || steps.iter().all(|applied| applied.actor == actor) {
        return Ok(Vec::new());
    }
    if steps.len() > STEPS_MAX {
        return Err(HistoryError::TooManySteps { since, steps: steps.len() });
    }
    let mut last: BTreeMap<String, TakenBack> = BTreeMap::new();
    let unavailable = |reason| HistoryError::ConfigUnavailable { since, reason };
    let mut before = state.config_at(since).map_err(unavailable)?;
    for applied in steps {
        let after = state.config_at(applied.revision).map_err(unavailable)?;
        for path in diff(&before, &after).into_iter().map(|change| change.path) {
            // Only the last change of an object counts, because its author has seen the earlier changes.
            last.remove(&path);
            if applied.actor != actor && changed.contains(&path) {
                let (actor, reason) = (applied.actor.clone(), applied.reason.clone());
                let (revision, at_ms) = (applied.revision, applied.at_ms);
                last.insert(path.clone(), TakenBack { path, actor, revision, at_ms, reason });
            }
        }
        before = after;
    }
    Ok(last.into_values().collect())
}
