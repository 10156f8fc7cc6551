//! Refuses an undo without a revision if the caller may mean another change than the newest apply: a later change of
//! traffic, the caller's own apply, or an apply that failed.

use crate::context::ApiError;
use gslb_api::{ErrorCode, SafetyFinding};
use gslb_model::AppId;
use gslb_state::history::{AppliedConfig, AppliedConfigs, RevertTarget};
use gslb_state::{Revision, State};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// For each app and the main file, the last apply whose author has since sent this node a file that failed. The log
/// does not record such a failure, and a script that rolls back after it would revert a good change.
#[derive(Default)]
pub(crate) struct FailedApplies(Mutex<BTreeMap<Option<AppId>, Revision>>);

impl FailedApplies {
    /// Records a failed apply. `history` is from before the attempt, because an apply that timed out may be committed.
    pub(super) fn record(&self, history: &AppliedConfigs, app: Option<&AppId>, actor: &str) {
        if let Some(newest) = history.of(app).newest_in_effect()
            && newest.actor == actor
        {
            let mut preceding = self.0.lock();
            preceding.retain(|_, revision| history.at(*revision).is_some());
            preceding.insert(app.cloned(), newest.revision);
        }
    }

    fn has_one_after(&self, applied: &AppliedConfig) -> bool {
        self.0.lock().get(&applied.app) == Some(&applied.revision)
    }
}

/// A change that moves traffic.
struct TrafficChange<'s> {
    revision: Revision,
    actor: &'s str,
    summary: String,
    app: Option<AppId>,
    can_be_undone: bool,
}

impl TrafficChange<'_> {
    /// Returns whether `actor` may mean this change with an undo whose newest apply is `target`.
    fn may_be_meant(&self, state: &State, target: &AppliedConfig, actor: &str) -> bool {
        match (&target.app, &self.app) {
            (Some(app), Some(other)) => app == other,
            (Some(app), None) => reaches_app(state, self.revision, app),
            // The changes of apps do not concern the main file, unless their author may have forgotten `--app`.
            (None, Some(_)) => self.actor == actor,
            (None, None) => true,
        }
    }
}

/// Returns the refusal, or `None` if `actor` can only mean the apply `target`.
pub(super) fn refusal(
    state: &State,
    target: &AppliedConfig,
    actor: &str,
    failed_applies: &FailedApplies,
) -> Option<ApiError> {
    let mut later = traffic_changes_after(state, target);
    later.retain(|change| change.may_be_meant(state, target, actor));
    let apply = format!("{} ({})", target.revision, target.summary());

    let mut choices = Vec::new();
    let problem = match later.into_iter().max_by_key(|change| change.revision) {
        Some(TrafficChange { revision, actor, summary, app, can_be_undone }) => {
            // An undo with `--app` refuses the revision of a change that is not confined to the app.
            if can_be_undone && (target.app.is_none() || app == target.app) {
                choices.push(("that change".to_owned(), revision));
            }
            format!(
                "the newest change of traffic is not the apply {apply}, but {revision} by {actor}: {summary}"
            )
        }
        None if target.actor != actor => {
            format!("the newest apply {apply} is by {}, not by you", target.actor)
        }
        None if failed_applies.has_one_after(target) => {
            format!("your last apply failed, so the newest apply is the earlier {apply}")
        }
        None => return None,
    };

    if target.actor == actor {
        choices.push(("the apply".to_owned(), target.revision));
    } else {
        if let Some(own) = own_apply(state, target, actor) {
            choices.push((format!("your apply ({})", own.summary()), own.revision));
        }
        choices.push((format!("the apply by {}", target.actor), target.revision));
    }
    Some(with_choices(format!("{problem}; nothing was changed"), choices))
}

/// Returns a refusal with one finding for each change that the caller may mean.
pub(super) fn with_choices(
    problem: String,
    choices: impl IntoIterator<Item = (String, Revision)>,
) -> ApiError {
    let mut error = ApiError::conflict(problem);
    for (change, revision) in choices {
        let message = format!("To undo {change}, pass its revision {revision}");
        error.body.message += &format!("\n{message}");
        error.body.findings.push(SafetyFinding {
            code: ErrorCode::Conflict.as_str().to_owned(),
            message,
            accept: None,
            expect: None,
            undo: Some(revision.to_string()),
            needs_admin: false,
        });
    }
    error
}

/// Returns the newest apply by `actor` that is in effect, and has the same owner as `target`.
fn own_apply<'s>(
    state: &'s State,
    target: &AppliedConfig,
    actor: &str,
) -> Option<&'s AppliedConfig> {
    state.applied.iter().rfind(|applied| {
        applied.actor == actor && applied.app == target.app && is_in_effect(state, applied)
    })
}

/// Returns whether an entry is not an undo, and has not been undone.
fn is_in_effect(state: &State, applied: &AppliedConfig) -> bool {
    !is_undo(applied) && state.applied.undone_by(applied.revision).is_none()
}

fn is_undo(applied: &AppliedConfig) -> bool {
    matches!(applied.past, Some(RevertTarget::Undo(_)))
}

/// Returns whether a change that is confined to no app can move the clients of `app`. The history does not record the
/// regions of a drill or a switch, so these always count.
fn reaches_app(state: &State, revision: Revision, app: &AppId) -> bool {
    match state.inverses.at(revision) {
        Some(inverse) => state.change_reaches_app(inverse, app),
        None => state.applied.at(revision).is_none(),
    }
}

/// Returns the changes of traffic that users have made after `target`.
fn traffic_changes_after<'s>(state: &'s State, target: &AppliedConfig) -> Vec<TrafficChange<'s>> {
    let mut changes = Vec::new();
    for inverse in state.inverses.iter() {
        if inverse.revision > target.revision && inverse.moves_traffic() {
            changes.push(TrafficChange {
                revision: inverse.revision,
                actor: &inverse.actor,
                summary: inverse.change.clone(),
                app: state.app_of_change(inverse),
                can_be_undone: !state.has_ended(inverse),
            });
        }
    }

    for entry in &state.audit.entries {
        let is_by_user = !entry.role.is_empty();
        if entry.revision() > target.revision && is_by_user && entry.is_drill_or_switch() {
            changes.push(TrafficChange {
                revision: entry.revision(),
                actor: &entry.actor,
                summary: entry.change.clone(),
                app: entry.app.clone(),
                can_be_undone: false,
            });
        }
    }

    // A job that repeats its undo must not revert one more apply. Another owner's apply counts while it is in effect.
    for applied in state.applied.iter().filter(|applied| applied.revision > target.revision) {
        if applied.app == target.app || is_in_effect(state, applied) {
            let command = applied.past.map_or_else(|| "apply".to_owned(), |past| past.to_string());
            changes.push(TrafficChange {
                revision: applied.revision,
                actor: &applied.actor,
                summary: format!("{command} ({})", applied.summary()),
                app: applied.app.clone(),
                can_be_undone: state.applied.undone_by(applied.revision).is_none(),
            });
        }
    }
    changes
}
