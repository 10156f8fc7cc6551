//! The line that sums up a configuration change, and says whether a previewed change would be accepted.

use crate::print::Tone;
use gslb_api::{Accepted, ChangeKind, ConfigApplied, SafetyFinding};

/// Returns the line that reports a committed change.
pub(super) fn of_commit(applied: &ConfigApplied) -> String {
    let revision = applied.revision;
    if applied.changes.is_empty() {
        return format!("no changes: committed at revision {revision}");
    }
    let [added, changed, removed] = counts(applied);
    format!("{added} added, {changed} changed, {removed} removed: committed at revision {revision}")
}

/// Returns the last line of a preview.
pub(super) fn of_preview(preview: &ConfigApplied) -> (Tone, String) {
    let basis = format!("compared with revision {}", preview.revision);
    let changes = if preview.changes.is_empty() {
        format!("no changes ({basis})")
    } else {
        let [added, changed, removed] = counts(preview);
        format!("preview: {added} to add, {changed} to change, {removed} to remove ({basis})")
    };
    let lacks_probes =
        preview.probes.as_ref().is_some_and(|probes| probes.changed > 0 && probes.probed == 0);
    // On a terminal, the node takes these losses as confirmed, because the real command would ask.
    let removal = preview.removal.as_ref().filter(|removal| removal.is_significant());
    let breaks_answers =
        preview.answers.as_ref().is_some_and(|answers| !answers.losses_in_use().is_empty());

    if let Some(reason) = refusal(preview) {
        (Tone::Bad, format!("{changes}; would be refused {reason}"))
    } else if preview.changes.is_empty() {
        (Tone::Strong, changes)
    } else if let Some(removal) = removal {
        let flag = format!("--accept removal={}", removal.names);
        (Tone::Warn, format!("{changes}; would be accepted once you confirm it ({flag})"))
    } else if breaks_answers {
        (Tone::Warn, format!("{changes}; would be accepted, but breaks answers in use"))
    } else if lacks_probes {
        (Tone::Strong, format!("{changes}; would be accepted if the probes pass"))
    } else {
        (Tone::Strong, format!("{changes}; would be accepted"))
    }
}

/// Returns the numbers of added, changed and removed objects.
fn counts(applied: &ConfigApplied) -> [usize; 3] {
    [ChangeKind::Added, ChangeKind::Changed, ChangeKind::Removed]
        .map(|kind| applied.changes.iter().filter(|object| object.change == kind).count())
}

/// Returns the clause that completes "would be refused", or `None` if the change would be accepted.
fn refusal(preview: &ConfigApplied) -> Option<String> {
    if preview.forbidden.is_some() {
        return Some("because you lack the rights".to_owned());
    }
    // A change freeze is a finding, although it does not fail the preview.
    if preview.refused.is_none() && preview.findings.is_empty() {
        return None;
    }

    let needs_admin = preview.findings.iter().any(|finding| finding.needs_admin);
    Some(match acceptance(&preview.findings) {
        Some(codes) if needs_admin => format!("unless an admin adds --accept {codes} and --reason"),
        Some(codes) => format!("without --accept {codes}"),
        None => "for the reason above".to_owned(),
    })
}

/// Returns the value of `--accept` that waives all findings. Returns `None` if there are no findings, or if one of them
/// cannot be accepted.
fn acceptance(findings: &[SafetyFinding]) -> Option<Accepted> {
    let codes: Vec<&str> =
        findings.iter().map(|finding| finding.accept.as_deref()).collect::<Option<_>>()?;
    let accepted: Accepted = codes.join(",").parse().ok()?;
    if accepted.risks.is_empty() { None } else { Some(accepted) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::ProbeSummary;
    use serde_json::json;

    fn one_change() -> ConfigApplied {
        let change = json!({ "change": "changed", "path": "regions[fra]", "lines": [] });
        let reply =
            json!({ "dry_run": true, "revision": "1.42", "notes": [], "changes": [change] });
        serde_json::from_value(reply).unwrap()
    }

    fn finding(accept: Option<&str>, needs_admin: bool) -> SafetyFinding {
        let accept = accept.map(str::to_owned);
        SafetyFinding {
            code: String::new(),
            message: String::new(),
            accept,
            expect: None,
            undo: None,
            needs_admin,
        }
    }

    #[test]
    fn commit_and_preview_count_the_changes() {
        let mut applied = one_change();
        let preview = "preview: 0 to add, 1 to change, 0 to remove (compared with revision 1.42); would be accepted";
        assert_eq!(of_preview(&applied).1, preview);
        let commit = "0 added, 1 changed, 0 removed: committed at revision 1.42";
        assert_eq!(of_commit(&applied), commit);

        applied.changes.clear();
        assert_eq!(of_preview(&applied).1, "no changes (compared with revision 1.42)");
        assert_eq!(of_commit(&applied), "no changes: committed at revision 1.42");
    }

    #[test]
    fn preview_without_probes_promises_less() {
        let mut preview = one_change();
        preview.probes = Some(ProbeSummary { changed: 2, ..ProbeSummary::default() });
        assert!(of_preview(&preview).1.ends_with("; would be accepted if the probes pass"));
    }

    #[test]
    fn preview_names_the_confirmation_that_it_assumes() {
        let mut preview = one_change();
        let removal = json!({ "names": 1, "of": 9, "queries": 1.0, "zones": [],
            "queried": [{ "name": "old.a.example.", "queries": 1.0 }] });
        preview.removal = serde_json::from_value(removal).unwrap();
        let (_, line) = of_preview(&preview);
        assert!(line.ends_with("accepted once you confirm it (--accept removal=1)"), "{line}");
    }

    #[test]
    fn refused_preview_states_what_it_needs() {
        let mut preview = one_change();
        preview.findings = vec![finding(Some("freeze"), true)];
        let by_admin = "unless an admin adds --accept freeze and --reason";
        assert_eq!(refusal(&preview).unwrap(), by_admin);

        preview.refused = Some("a reason".to_owned());
        preview.findings = vec![finding(Some("removal=12"), false)];
        assert!(of_preview(&preview).1.ends_with("; would be refused without --accept removal=12"));

        preview.findings.push(finding(None, false));
        assert_eq!(refusal(&preview).unwrap(), "for the reason above");
        preview.findings.clear();
        assert_eq!(refusal(&preview).unwrap(), "for the reason above");

        preview.forbidden = Some("you cannot make this change".to_owned());
        assert_eq!(refusal(&preview).unwrap(), "because you lack the rights");
    }
}
