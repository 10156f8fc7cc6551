//! Parses the revisions that requests refer to.

use crate::context::consistency::config_revision;
use crate::context::{ApiError, Result};
use gslb_state::{Revision, State};

/// Parses the `expect` parameter into a log index. Accepts a plain index such as `42`, or a revision such as `1.42`.
/// The number before the dot is the history number, which changes when the cluster is restored from a backup. A
/// revision with another history number than the current one is a conflict.
pub(crate) fn parse_expect(text: Option<&str>, state: &State) -> Result<Option<u64>> {
    let Some(text) = text else { return Ok(None) };
    let revision = parse_revision(text, state)
        .map_err(|expected| ApiError::bad_request(format!("`expect`: {expected}")))?;
    if revision.history != state.history {
        return Err(ApiError::conflict(format!(
            "{revision} is from before the cluster was restored; the configuration is now at {}",
            config_revision(state)
        )));
    }
    Ok(Some(revision.index))
}

/// Parses a revision such as `1.42`, which is a history number and a log index. A plain index such as `42` gets the
/// current history number, which changes when the cluster is restored from a backup.
pub(crate) fn parse_revision(text: &str, state: &State) -> Result<Revision, &'static str> {
    let in_current_history = |index| Revision { history: state.history, index };
    text.parse().map(in_current_history).or_else(|_| text.parse())
}
