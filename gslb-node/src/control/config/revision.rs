//! Parses the revisions that requests refer to.

use crate::context::{ApiError, Result};
use gslb_state::{Revision, State};

/// Parses the `expect` parameter into a log index. Accepts a plain index such as `42`, or a revision such as `1.42`.
/// The number before the dot is the history number, which changes with a restore or a takeover. A revision from
/// another history is a conflict, unless a takeover has continued the log after that revision.
pub(crate) fn parse_expect(text: Option<&str>, state: &State) -> Result<Option<u64>> {
    let Some(text) = text else { return Ok(None) };
    let revision = parse_revision(text, state)
        .map_err(|expected| ApiError::bad_request(format!("`expect`: {expected}")))?;
    if revision.history != state.history && revision != state.revision_at(revision.index) {
        return Err(ApiError::conflict(format!(
            "{revision} is from before the cluster was restored or taken over; the configuration is now at {}",
            state.config_revision()
        )));
    }
    Ok(Some(revision.index))
}

/// Parses a revision such as `1.42`, which is a history number and a log index. A plain index such as `42` gets the
/// history number of that log entry.
pub(crate) fn parse_revision(text: &str, state: &State) -> Result<Revision, &'static str> {
    text.parse().map(|index| state.revision_at(index)).or_else(|_| text.parse())
}
