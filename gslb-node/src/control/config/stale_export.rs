//! Refuses an exported traffic file that would revert later changes by other users, or from other exports.
//!
//! The history records the export from which each apply came. A file that is kept in Git and applied again and again is
//! therefore compared only with the changes since its last apply, however old its export is.

use super::diff::diff;
use crate::context::Result;
use crate::context::budget::run_low_priority;
use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use crate::control::admission::Case;
use crate::rollback::is_automatic_rollback;
use gslb_api::{ChangeKind, ObjectChange, TakenBack};
use gslb_model::Config;
use gslb_model::text::sanitize;
use gslb_state::history::AppliedConfig;
use gslb_state::{Feature, Revision, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The history does not reach back to the export.
#[derive(Debug, PartialEq, Eq)]
struct UnknownHistory;

/// The origin of a file that is being applied.
struct Upload<'u> {
    actor: &'u str,
    exported: Revision,
    /// Whether the file has only one zone. The files of several zones can be cut from one export.
    is_one_zone: bool,
}

impl Upload<'_> {
    /// Returns whether an apply came from the same user and export.
    fn has_made(&self, applied: &AppliedConfig) -> bool {
        applied.actor == self.actor && applied.exported == Some(self.exported)
    }

    /// Returns whether the same user has applied the same export without changes after `applied`.
    fn has_matched(&self, applied: &AppliedConfig) -> bool {
        let mut exports = applied.matched_by.iter();
        exports.any(|export| export.actor == self.actor && export.exported == self.exported)
    }
}

/// Returns the export that the history records for an apply with this header, if any.
pub(super) fn recorded_export(state: &State, header: Option<&str>) -> Option<Revision> {
    if !state.has(Feature::RecordedExports) {
        return None;
    }
    header?.parse().ok()
}

/// Reports the reverted changes, and refuses the file unless the request names the revision that it replaces.
pub(super) async fn check(case: &mut Case) -> Result<()> {
    let (Some(put), Some(header)) = (case.put(), &case.params.exported) else { return Ok(()) };
    if case.is_repeated() {
        return Ok(());
    }
    let (state, next) = (case.before.clone(), Arc::clone(&put.config));
    let (actor, app) = (case.operator.principal.name.clone(), case.params.app.clone());
    let (exported, is_one_zone) = (header.parse(), case.params.zone.is_some());
    let header = sanitize(header, &[]);

    let work = move || {
        let changes = diff(&state.config, &next);
        if changes.is_empty() {
            return Ok(Vec::new());
        }
        let exported = exported.map_err(|_| UnknownHistory)?;
        let upload = Upload { actor: &actor, exported, is_one_zone };
        reverted_changes(&state.view_of(app.as_ref()), &upload, &changes)
    };
    let problem = match run_low_priority("cannot compare the configurations", work).await? {
        Ok(reverted) if reverted.is_empty() => return Ok(()),
        Ok(reverted) => {
            let problem = describe(&header, &reverted);
            case.report.takes_back = reverted;
            problem
        }
        Err(UnknownHistory) => format!(
            "the file was exported from {header}, and may revert later changes that the history no longer has"
        ),
    };

    // A caller that may only preview the file is not the one who will apply it.
    if case.params.expect.is_some() || case.params.override_safety || case.forbidden.is_some() {
        if case.report.takes_back.is_empty() {
            case.add_note(Finding::reply(problem));
        }
        return Ok(());
    }
    case.flag_stale_export(format!(
        "{problem}. Export again and repeat your edit. If the file always overrules the cluster, delete its line \
         `# exported from`"
    ));
    Ok(())
}

fn describe(header: &str, reverted: &[TakenBack]) -> String {
    let changes = reverted.iter().map(|change| {
        let TakenBack { path, actor, revision, .. } = change;
        format!("{path} by {actor} at {revision}")
    });
    let changes = first_and_more(changes);
    format!("the file was exported from {header}, and reverts later changes: {changes}")
}

/// Returns the newest change of each object that the `changes` of a file revert, and that came from another user or
/// from another export. `view` has the history of the file's owner.
fn reverted_changes(
    view: &State,
    upload: &Upload<'_>,
    changes: &[ObjectChange],
) -> Result<Vec<TakenBack>, UnknownHistory> {
    let &Upload { actor, exported, is_one_zone, .. } = upload;
    if !reaches_back(view, actor, exported) {
        return Err(UnknownHistory);
    }
    let last_apply = view.applied.iter().rfind(|own| upload.has_made(own)).map(|own| own.revision);
    // The last apply of one zone may have been that of another zone.
    let base = last_apply.filter(|_| !is_one_zone).unwrap_or(exported);
    // At its last run, the file had all earlier changes.
    let last_match = view.applied.iter().rfind(|applied| upload.has_matched(applied));
    let last_run = last_apply.max(last_match.map(|applied| applied.revision));

    let by_path: BTreeMap<&str, &ObjectChange> =
        changes.iter().map(|change| (change.path.as_str(), change)).collect();
    let mut reverted = BTreeMap::new();
    let mut previous: Option<&AppliedConfig> = None;
    for applied in view.applied.iter() {
        let replaced = previous.replace(applied);
        // An automatic rollback belongs to the author of the apply, who may try again.
        let author = match replaced {
            Some(unconfirmed) if is_automatic_rollback(view, applied) => &unconfirmed.actor,
            _ => &applied.actor,
        };
        // Parallel jobs can share a token, and then differ only in their exports.
        let is_own_without_export = author == actor && applied.exported.is_none();
        if applied.revision <= base || is_own_without_export {
            continue;
        }
        let may_be_copied = author != actor && last_run >= Some(applied.revision);

        let from = replaced.map_or(view.applied.since(), |replaced| replaced.revision);
        let before = view.config_at(from).map_err(|_| UnknownHistory)?;
        let after = view.config_at(applied.revision).map_err(|_| UnknownHistory)?;
        for later in diff(&before, &after) {
            let Some(change) = by_path.get(later.path.as_str()) else { continue };
            let is_lost =
                if may_be_copied { restores(change, &later) } else { reverts(change, &later) };
            if upload.has_made(applied) {
                reverted.remove(&later.path);
            } else if is_lost {
                reverted.insert(later.path.clone(), taken_back(later.path, applied));
            }
        }
    }
    Ok(reverted.into_values().collect())
}

fn taken_back(path: String, applied: &AppliedConfig) -> TakenBack {
    TakenBack {
        path,
        actor: applied.actor.clone(),
        revision: applied.revision,
        at_ms: applied.at_ms,
        reason: applied.reason.clone(),
    }
}

/// Returns whether the history has every change that a file may revert.
fn reaches_back(view: &State, actor: &str, exported: Revision) -> bool {
    let history = &view.applied;
    if exported >= history.since() || history.iter().next().is_none() {
        return true;
    }
    // An earlier apply of this export has been checked against the changes before it.
    if history.iter().any(|applied| applied.exported == Some(exported)) {
        return true;
    }
    if !view.has(Feature::RecordedExports) && history.iter().all(|applied| applied.actor == actor) {
        return true;
    }
    // The first apply of an app can be newer than the export from which its file was cut.
    view.config_at(history.since()).is_ok_and(|oldest| oldest == Config::default())
}

/// Returns whether the `change` of a file reverts a part of the `later` change of the same object.
fn reverts(change: &ObjectChange, later: &ObjectChange) -> bool {
    match (&later.change, &change.change) {
        (ChangeKind::Changed, ChangeKind::Changed) => {}
        (ChangeKind::Removed, kind) => return *kind == ChangeKind::Added,
        (_, kind) => return *kind != ChangeKind::Added,
    }
    let (Some(own), Some(other)) = (ChangedLines::of(change), ChangedLines::of(later)) else {
        return true;
    };
    !(own.removed.is_disjoint(&other.added) && own.added.is_disjoint(&other.removed))
}

/// Returns whether the `change` of a file restores a value that the `later` change of the same object replaced.
///
/// Unlike [`reverts`], this allows a new value that differs from both the exported one and the later one.
fn restores(change: &ObjectChange, later: &ObjectChange) -> bool {
    match (&later.change, &change.change) {
        (ChangeKind::Changed, ChangeKind::Changed) => {}
        (ChangeKind::Added, ChangeKind::Changed) => return false,
        _ => return reverts(change, later),
    }
    let (Some(own), Some(other)) = (ChangedLines::of(change), ChangedLines::of(later)) else {
        return true;
    };
    // The first word of a line is the key of a field, or the name of a record.
    let is_replaced = |line: &&str| {
        let key = line.split_whitespace().next();
        own.added.iter().any(|added| added.split_whitespace().next() == key)
    };
    !(own.added.is_disjoint(&other.removed)
        && own.removed.intersection(&other.added).all(is_replaced))
}

/// The lines that a change adds to an object, and removes from it.
#[derive(Default)]
struct ChangedLines<'c> {
    added: BTreeSet<&'c str>,
    removed: BTreeSet<&'c str>,
}

impl<'c> ChangedLines<'c> {
    /// Returns `None` if the lines do not show the whole change, because they are truncated or it concerns a secret.
    fn of(change: &'c ObjectChange) -> Option<Self> {
        if change.lines.is_empty() {
            return None;
        }
        let mut lines = Self::default();
        for line in &change.lines {
            match line.split_at_checked(1)? {
                ("+", text) => lines.added.insert(text),
                ("-", text) => lines.removed.insert(text),
                _ => return None,
            };
        }
        Some(lines)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, traffic_file};
    use gslb_model::limits::APPLIED_MAX;
    use gslb_state::Generation;
    use gslb_state::command::PutConfig;
    use gslb_state::{Command, Proposal};

    /// Returns a configuration whose records `mail` and `ftp` have these last bytes.
    fn config(mail: usize, ftp: usize) -> Arc<Config> {
        let records = format!("mail 300 A 198.51.100.{mail}\nftp 300 A 203.0.113.{ftp}\nns1 300");
        declared(&traffic_file().replacen("ns1 300", &records, 1)).config
    }

    fn apply(state: &State, actor: &str, next: Arc<Config>, exported: Option<Revision>) -> State {
        let mut proposal = Proposal::from(Command::PutConfig(PutConfig::new(next)));
        proposal.details.exported = exported;
        state.dry_run_as(actor, proposal).unwrap()
    }

    fn first_apply() -> (State, Revision) {
        let empty = State { generation: Generation::NEWEST, ..State::default() };
        let state = apply(&empty, "ann", config(1, 1), None);
        let exported = state.config_revision();
        (state, exported)
    }

    /// Returns the authors of the changes that the user `ci` would revert.
    fn authors(
        state: &State,
        exported: Revision,
        next: &Config,
    ) -> Result<Vec<String>, UnknownHistory> {
        let upload = Upload { actor: "ci", exported, is_one_zone: false };
        let reverted = reverted_changes(state, &upload, &diff(&state.config, next))?;
        Ok(reverted.into_iter().map(|change| change.actor).collect())
    }

    #[test]
    fn file_is_stale_only_if_it_lacks_a_line_of_another_user() {
        let (state, exported) = first_apply();
        let state = apply(&state, "bo", config(2, 1), None);
        assert_eq!(authors(&state, exported, &config(1, 2)).unwrap(), ["bo"]);
        assert_eq!(authors(&state, exported, &config(3, 1)).unwrap(), ["bo"]);
        assert_eq!(authors(&state, exported, &config(2, 2)), Ok(Vec::new()));

        // The caller's own change of the same zone does not hide the other one.
        let state = apply(&state, "ci", config(2, 3), None);
        assert_eq!(authors(&state, exported, &config(1, 3)).unwrap(), ["bo"]);
    }

    #[test]
    fn export_that_is_applied_again_and_again_outlives_the_history() {
        let (first, exported) = first_apply();
        let after_runs = |recorded| {
            let mut state = apply(&first, "bo", config(2, 1), None);
            for run in 2..=APPLIED_MAX + 1 {
                state = apply(&state, "ci", config(2, run), recorded);
            }
            state
        };
        assert_eq!(authors(&after_runs(None), exported, &config(1, 1)), Err(UnknownHistory));

        let state = after_runs(Some(exported));
        assert_eq!(authors(&state, exported, &config(3, 1)), Ok(Vec::new()));
        let state = apply(&state, "bo", config(4, APPLIED_MAX + 1), None);
        assert_eq!(authors(&state, exported, &config(2, 1)).unwrap(), ["bo"]);

        // Once the file has the other change, it may also replace it.
        let state = apply(&state, "ci", config(4, 1), Some(exported));
        assert_eq!(authors(&state, exported, &config(5, 1)), Ok(Vec::new()));
    }

    #[test]
    fn jobs_that_share_a_token_differ_in_their_exports() {
        let (state, older) = first_apply();
        let state = apply(&state, "ci", config(1, 2), Some(older));
        let newer = state.config_revision();
        assert_eq!(authors(&state, older, &config(1, 1)), Ok(Vec::new()));

        let state = apply(&state, "ci", config(2, 2), Some(newer));
        assert_eq!(authors(&state, older, &config(1, 3)).unwrap(), ["ci"]);
        assert_eq!(authors(&state, older, &config(2, 3)), Ok(Vec::new()));
        assert_eq!(authors(&state, newer, &config(1, 3)), Ok(Vec::new()));
    }

    #[test]
    fn file_of_one_zone_is_stale_until_it_changes_that_zone() {
        let (state, exported) = first_apply();
        let upload = Upload { actor: "ci", exported, is_one_zone: true };
        let count = |state: &State, next: &Config| {
            reverted_changes(state, &upload, &diff(&state.config, next)).unwrap().len()
        };
        let state = apply(&state, "bo", config(2, 1), None);
        assert_eq!(count(&state, &config(1, 1)), 1);

        let mut elsewhere = Config::clone(&state.config);
        elsewhere.names.clear();
        let state = apply(&state, "ci", Arc::new(elsewhere), Some(exported));
        assert_eq!(count(&state, &config(1, 1)), 1);

        let state = apply(&state, "ci", config(2, 2), Some(exported));
        assert_eq!(count(&state, &config(1, 1)), 0);
    }
}
