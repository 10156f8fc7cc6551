//! Resolves the new host names of a configuration before the commit, and reports the endpoints that must wait.

use super::replace::Candidate;
use crate::control::changes::Changes;
use crate::hosts::warnings::waiting_notes;
use crate::hosts::{LOOKUP_TIMEOUT, Lookups, resolve_new};
use gslb_api::ConfigParams;
use gslb_state::hosts::NewHosts;
use gslb_state::{Feature, State};
use std::sync::Arc;
use std::time::Duration;

/// How long a change with `--no-probe` waits for lookups. Without any, a name that moves to a new pool would return
/// SERVFAIL until the nodes have resolved the pool's host names.
const NO_PROBE_LOOKUP_TIMEOUT: Duration = Duration::from_millis(500);

/// Looks up the new host names of a configuration, adds their addresses to the proposal, and adds a note for each name
/// that does not resolve. A revert never waits for lookups.
pub(super) async fn resolve(
    changes: &Changes,
    candidate: &mut Candidate,
    params: &ConfigParams,
) -> Lookups {
    let (before, next) = (&candidate.before, &candidate.put.config);
    let within = if params.no_probe { NO_PROBE_LOOKUP_TIMEOUT } else { LOOKUP_TIMEOUT };
    let lookups = match candidate.is_revert() {
        true => Lookups::default(),
        false => resolve_new(&changes.context, &changes.host_names, before, next, within).await,
    };
    if before.has(Feature::ApplyDetails) {
        let forces_cnames = params.override_safety;
        candidate.proposal.details.hosts = NewHosts { forces_cnames, ..lookups.details() };
    }
    let notes = notes(candidate, &lookups);
    candidate.notes.extend(notes);
    lookups
}

/// Returns a note for each host name that did not resolve, or that an endpoint would wait for.
pub(super) fn notes(candidate: &Candidate, lookups: &Lookups) -> Vec<String> {
    let before = &*candidate.before;
    let mut after = State { config: Arc::clone(&candidate.put.config), ..before.clone() };
    if before.has(Feature::ApplyDetails) {
        candidate.proposal.details.hosts.apply(before, &mut after);
    }
    waiting_notes(&after, lookups)
}
