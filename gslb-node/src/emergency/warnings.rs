//! The sentence that starts `status` while emergency changes are served, and the warnings about these changes.

use super::caveats;
use crate::context::Context;
use crate::context::finding::Finding;
use gslb_api::{EmergencyLine, WarningCode};
use gslb_model::moment::utc;

/// Puts the number of active changes in front of the summary line of `status`.
pub(crate) fn lead_summary(lines: &[EmergencyLine], summary: String) -> String {
    match lines.iter().filter(|line| line.is_active()).count() {
        0 => summary,
        1 => format!("1 emergency change is in effect, so the nodes may differ. {summary}"),
        count => {
            format!("{count} emergency changes are in effect, so the nodes may differ. {summary}")
        }
    }
}

pub(crate) fn findings(context: &Context, lines: &[EmergencyLine]) -> Vec<Finding> {
    let mut findings = uncommitted(lines, context.cluster.emergency_file_error());
    findings.extend(dropped(lines));
    findings.extend(caveats::warnings(context, lines));
    findings
}

/// Returns a warning for each change that awaits its commit, and one for `file_error`, which is a failure to read or
/// write the stored changes.
fn uncommitted(lines: &[EmergencyLine], file_error: Option<String>) -> Vec<Finding> {
    let warnings = lines.iter().filter(|line| !line.is_dropped()).map(|line| {
        let condition = match (&line.conflict, line.expires_ms) {
            (Some(conflict), _) => format!("is not served, because {conflict}"),
            (None, Some(at_ms)) => format!("is not committed, and expires at {}", utc(at_ms)),
            (None, None) => "is not committed".to_owned(),
        };
        let problem = format!("the emergency change {} {condition}", line.describe());
        Finding::warning(WarningCode::Emergency, "uncommitted", problem).object(&line.id)
    });
    let file = file_error.map(|error| {
        let problem =
            format!("this node may lack emergency changes, or lose them in a restart: {error}");
        Finding::warning(WarningCode::Emergency, "file_error", problem)
    });
    warnings.chain(file).collect()
}

/// Returns a warning for each dropped change that is not acknowledged.
fn dropped(lines: &[EmergencyLine]) -> Vec<Finding> {
    let warnings = lines.iter().filter(|line| line.is_dropped()).map(|line| {
        let cause = line.conflict.as_deref().unwrap_or_default();
        let problem =
            format!("the emergency change {} was dropped, because {cause}", line.describe());
        let command = format!("gslbctl emergency acknowledge {}", line.id);
        Finding::warning(WarningCode::EmergencyDropped, "dropped", problem)
            .object(&line.id)
            .change("To end this warning", command)
    });
    warnings.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::EmergencyState;

    fn line(state: EmergencyState, conflict: Option<&str>) -> EmergencyLine {
        EmergencyLine {
            id: "1000-3".to_owned(),
            state,
            change: "drain region fra".to_owned(),
            actor: "ann".to_owned(),
            reason: "INC-1".to_owned(),
            node: "n3".to_owned(),
            at_ms: 1_000,
            expires_ms: Some(61_000),
            conflict: conflict.map(str::to_owned),
        }
    }

    #[test]
    fn only_active_changes_lead_the_summary() {
        let active = line(EmergencyState::Active, None);
        let lost = line(EmergencyState::Dropped, Some("bob changed fra"));
        let summary = |lines: &[EmergencyLine]| lead_summary(lines, "No quorum.".to_owned());
        assert_eq!(summary(std::slice::from_ref(&lost)), "No quorum.");
        assert_eq!(
            summary(&[active.clone(), lost, active]),
            "2 emergency changes are in effect, so the nodes may differ. No quorum."
        );
    }

    #[test]
    fn only_a_dropped_change_can_be_acknowledged() {
        let lines = [
            line(EmergencyState::Active, None),
            line(EmergencyState::Conflicting, Some("pool web would have no region")),
            line(EmergencyState::Dropped, Some("bob changed fra")),
        ];
        let waiting = uncommitted(&lines, Some("the disk is full".to_owned()));
        let endings = ["expires at 1970-01-01 00:01:01Z", "would have no region", "disk is full"];
        assert_eq!(waiting.len(), endings.len());
        for (warning, ending) in waiting.iter().zip(endings) {
            assert!(warning.problem.ends_with(ending), "{warning:?}");
        }
        let lost = dropped(&lines);
        let commands: Vec<_> =
            lost.iter().map(|warning| warning.advice.clone().unwrap().command).collect();
        assert_eq!(commands, [Some("gslbctl emergency acknowledge 1000-3".to_owned())]);
    }
}
