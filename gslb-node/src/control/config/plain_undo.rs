//! Refuses an undo without a revision if a change of traffic followed the newest apply. The caller may mean that change,
//! and the apply may be long past.

use gslb_model::AppId;
use gslb_state::history::{AppliedConfig, RevertTarget};
use gslb_state::{Revision, State};

/// A change that moves traffic.
struct TrafficChange<'s> {
    revision: Revision,
    actor: &'s str,
    summary: String,
    app: Option<AppId>,
    can_be_undone: bool,
}

/// Returns the refusal, or `None` if `actor` can only mean the apply `target`.
pub(super) fn refusal(state: &State, target: &AppliedConfig, actor: &str) -> Option<String> {
    // The changes of apps do not concern the main file, unless their author may have forgotten `--app`.
    let is_related = |change: &TrafficChange<'_>| {
        change.app == target.app || (target.app.is_none() && change.actor == actor)
    };
    let later = traffic_changes_after(state, target).into_iter().filter(is_related);
    let newest = later.max_by_key(|change| change.revision)?;

    let TrafficChange { revision, actor, summary, can_be_undone, .. } = newest;
    let mut lines = vec![format!(
        "the newest change of traffic is not the apply {} ({}), but {revision} by {actor}: {summary}; nothing was \
         changed",
        target.revision,
        target.summary()
    )];
    if can_be_undone {
        lines.push(format!("To undo that change, pass its revision {revision}."));
    }
    lines.push(format!("To undo the apply:\n  gslbctl undo {}", target.revision));
    Some(lines.join("\n"))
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
        let is_undo = matches!(applied.past, Some(RevertTarget::Undo(_)));
        let is_undone = state.applied.undone_by(applied.revision).is_some();
        if applied.app == target.app || !(is_undo || is_undone) {
            let command = applied.past.map_or_else(|| "apply".to_owned(), |past| past.to_string());
            changes.push(TrafficChange {
                revision: applied.revision,
                actor: &applied.actor,
                summary: format!("{command} ({})", applied.summary()),
                app: applied.app.clone(),
                can_be_undone: !is_undone,
            });
        }
    }
    changes
}
