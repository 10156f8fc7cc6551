//! Prints the result or the preview of a configuration change.

use super::rollback::print_pending;
use super::verdict;
use crate::change::{print_answers, print_plan};
use crate::print::{Output, Tone, format_timestamps, utc};
use gslb_api::{ChangeKind, ConfigApplied, ObjectChange, Removal, TakenBack};
use gslb_model::text::sanitize;

/// Maximum number of entries in the list of other users' changes that a traffic file would revert.
const REVERTED_LISTED_MAX: usize = 10;

/// Describes the changes by other users that applying the file would revert. These changes were made after the file was
/// exported. Returns `None` if there are no such changes.
pub(super) fn describe_reverted(changes: &[TakenBack]) -> Option<String> {
    let line = |change: &TakenBack| {
        let reason = sanitize(&change.reason, &[]);
        let reason = if reason.is_empty() { String::new() } else { format!(": {reason}") };
        format!(
            "  {} by {} at {}, {}{reason}",
            change.path,
            change.actor,
            change.revision,
            utc(change.at_ms)
        )
    };
    let lines: Vec<String> = changes.iter().take(REVERTED_LISTED_MAX).map(line).collect();
    let more = changes.len().saturating_sub(REVERTED_LISTED_MAX);
    let more = if more > 0 { format!("\n  and {more} more") } else { String::new() };
    (!lines.is_empty()).then(|| {
        format!(
            "applying the file reverts these changes, which were made after it was exported:\n{}{more}",
            lines.join("\n")
        )
    })
}

pub(super) fn print_result(applied: &ConfigApplied, output: Output) {
    let notes = crate::change::print_harm(applied.harm.as_ref(), &applied.notes, output);
    print_changes(&applied.changes, output);
    if let Some(movement) = &applied.movement {
        output.line(movement);
    }
    if !applied.dry_run {
        output.line(&verdict::of_commit(applied));
    }
    if let Some(answers) = &applied.answers {
        print_answers(answers, output);
    }
    if let Some(mut removal) = applied.removal.clone().filter(Removal::is_significant) {
        let shown = applied.answers.as_ref().map(|answers| answers.shown().0).unwrap_or_default();
        removal.queried.retain(|line| {
            !shown.iter().any(|change| change.is_removal && change.name == line.name)
        });
        removal.to_string().lines().for_each(|line| output.styled_line(Tone::Warn, line));
    }
    if let Some(reverted) = describe_reverted(&applied.takes_back) {
        reverted.lines().for_each(|line| output.styled_line(Tone::Warn, line));
    }
    if let Some(headline) = applied.probes.as_ref().and_then(|probes| probes.headline()) {
        output.line(&headline);
    }
    // The node repeats the listed losses in a note.
    let repeated =
        applied.answers.as_ref().map(|answers| answers.losses_in_use().summarize_losses());
    for note in notes.iter().filter(|note| repeated.as_ref() != Some(*note)) {
        output.line(&format!("note: {note}"));
    }
    if let Some(rollback) = &applied.rollback {
        print_pending(rollback, rollback.since_ms, output);
    }
    if let Some(mut plan) = applied.plan.clone() {
        // The changed objects are listed above. The node's description of the change has only the new totals.
        if applied.compared.is_some() {
            plan.change = "the effect on current traffic".to_owned();
        }
        output.line("");
        print_plan(&plan, applied.answers.as_ref(), output);
        output.line("");
    }
    if applied.dry_run {
        let (tone, line) = verdict::of_preview(applied);
        output.styled_line(tone, &line);
    }
}

pub(super) fn print_changes(changes: &[ObjectChange], output: Output) {
    for change in changes {
        let (mark, tone) = match change.change {
            ChangeKind::Added => ("+", Tone::Good),
            ChangeKind::Changed => ("~", Tone::Warn),
            ChangeKind::Removed => ("-", Tone::Bad),
        };
        output.styled_line(tone, &format!("{mark} {}", change.path));
        for line in &change.lines {
            let tone = if line.starts_with('+') { Tone::Good } else { Tone::Bad };
            output.styled_line(tone, &format!("    {}", format_timestamps(line)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::PlanReply;
    use serde_json::json;

    #[test]
    fn preview_ends_with_its_verdict_and_a_commit_states_the_movement() {
        let applied = r#"{"dry_run":true,"revision":"1.42","notes":["a note"],
            "changes":[{"change":"changed","path":"regions[fra]","lines":[]}]}"#;
        let mut applied: ConfigApplied = serde_json::from_str(applied).unwrap();
        let (output, page) = Output::on_page(None);
        for plan in [Some(PlanReply::default()), None] {
            applied.plan = plan;
            print_result(&applied, output);
            assert!(page.take().ends_with("; would be accepted\n"));
        }

        applied.dry_run = false;
        applied.movement = Some("no traffic moves between regions".to_owned());
        print_result(&applied, output);
        let expected = "\
~ regions[fra]
no traffic moves between regions
0 added, 1 changed, 0 removed: committed at revision 1.42
note: a note
";
        assert_eq!(page.take(), expected);
    }

    #[test]
    fn plan_states_each_loss_once_and_has_no_totals() {
        let applied = json!({ "dry_run": true, "revision": "1.42", "compared": "1.40", "changes": [],
            "notes": ["this breaks answers in use: MX of a.example becomes empty (2.0 queries/s)", "another note"],
            "removal": { "names": 1, "of": 9, "queries": 1.0, "zones": [],
                "queried": [{ "name": "old.a.example.", "queries": 1.0 }] },
            "answers": { "total": 2, "lost_in_use": 1, "removed_in_use": 1, "lost_queries": 3.0, "worst": [
                { "name": "a.example.", "types": ["MX"], "effect": "empty", "is_removal": false, "queries": 2.0 },
                { "name": "old.a.example.", "types": [], "effect": "removed", "is_removal": true, "queries": 1.0 }] } });
        let mut applied: ConfigApplied = serde_json::from_value(applied).unwrap();
        let change = "apply: now 1 zone".to_owned();
        applied.plan = Some(PlanReply { change, ..PlanReply::default() });
        let (output, page) = Output::on_page(None);
        print_result(&applied, output);
        let text = page.take();
        let parts = ["MX of", "old.a.example", "1 of 9 names", "another note", "1 zone"];
        assert_eq!(parts.map(|part| text.matches(part).count()), [1, 1, 1, 1, 0], "{text}");
    }
}
