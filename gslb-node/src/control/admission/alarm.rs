//! Reports the applies and the changes of dynamic records that broke answers in use without confirmation, until the
//! answers are back or the time is up.

use crate::capacity::broken_aliases::BrokenAlias;
use crate::context::finding::Finding;
use crate::context::text::{format_list, format_span, without_dot};
use crate::telemetry::{Exposition, by};
use gslb_api::WarningCode;
use gslb_data_path::compare::still_lost;
use gslb_model::limits::LOSS_REPORTED_MS;
use gslb_state::safety::{LostAnswer, UnconfirmedLoss};
use gslb_state::{Revision, State};
use std::fmt;

/// An unconfirmed apply whose answers are still lost.
struct Alarm<'s> {
    loss: &'s UnconfirmedLoss,
    /// The most queried answer that is still lost.
    worst: &'s LostAnswer,
    /// The number of answers that are still lost. Unlisted answers count until all listed answers are back.
    count: u64,
}

impl Alarm<'_> {
    fn warning(&self, now_ms: u64) -> Finding {
        let UnconfirmedLoss { revision, at_ms, actor, .. } = self.loss;
        let ago = format_span(now_ms.saturating_sub(*at_ms) / 1_000);
        let worst = &self.worst.description;
        let more = match self.count.saturating_sub(1) {
            0 => String::new(),
            others => format!(", and {others} more"),
        };

        let problem = format!(
            "apply {revision} by {actor} broke answers in use {ago} ago, without confirmation: {worst}{more}"
        );
        Finding::warning(WarningCode::UnconfirmedLoss, "answers_lost", problem)
            .object(revision)
            .change("To go back", format!("gslbctl undo {revision}"))
    }
}

/// Returns the current alarms, newest first.
fn alarms(state: &State, now_ms: u64) -> impl Iterator<Item = Alarm<'_>> {
    let recent = state.unconfirmed_losses.iter().rev().filter(move |loss| loss.is_recent(now_ms));
    recent.filter_map(move |loss| {
        let lost = still_lost(state, &loss.answers.listed);
        let count = lost.len() as u64 + loss.answers.unlisted;
        Some(Alarm { loss, worst: lost.first().copied()?, count })
    })
}

/// Returns the unconfirmed applies whose answers are all back.
pub(super) fn repaired(state: &State) -> Vec<Revision> {
    let losses = state.unconfirmed_losses.iter();
    let repaired = losses.filter(|loss| still_lost(state, &loss.answers.listed).is_empty());
    repaired.map(|loss| loss.revision).collect()
}

/// Returns the note for the caller whose apply raises the alarm.
pub(super) fn note() -> Finding {
    let duration = format_span(LOSS_REPORTED_MS / 1_000);
    let problem = format!("status is CRITICAL for {duration}, or until the answers are back");
    Finding::reply(problem).bare_command("gslbctl undo")
}

/// Returns a warning for each current alarm.
pub(crate) fn findings(state: &State, now_ms: u64) -> Vec<Finding> {
    alarms(state, now_ms).map(|alarm| alarm.warning(now_ms)).collect()
}

/// Returns the warning about the names in use whose CNAME targets a change of dynamic records has removed.
pub(crate) fn alias_finding(broken: &[BrokenAlias]) -> Option<Finding> {
    let (BrokenAlias { answer, target, since, .. }, others) = broken.split_first()?;
    let ago = format_span(since.elapsed().as_secs());
    let name = without_dot(&answer.name);
    let target = without_dot(target);
    let mut problem = format!(
        "a change of dynamic records broke names in use {ago} ago: {name} is a CNAME to {target}, which has no address"
    );
    if !others.is_empty() {
        let names = Vec::from_iter(others.iter().map(|alias| without_dot(&alias.answer.name)));
        problem += &format!("; also {}", format_list(&names, "and", "names"));
    }

    let finding = Finding::warning(WarningCode::UnconfirmedLoss, "alias_broken", problem);
    Some(finding.object(name).command("Restore the records. To find the change", "gslbctl audit"))
}

pub(crate) fn write_metrics(
    state: &State,
    broken: &[BrokenAlias],
    now_ms: u64,
    out: &mut Exposition<'_>,
) -> fmt::Result {
    let series =
        alarms(state, now_ms).map(|alarm| (alarm.loss.revision.to_string(), alarm.count as f64));
    let mut series: Vec<(String, f64)> = series.collect();
    if series.is_empty() || !broken.is_empty() {
        series.push((String::new(), broken.len() as f64));
    }
    let help = "Answers in use that an unconfirmed change of the last 15 minutes broke and that are still lost, by the \
                revision of the apply. It is empty for dynamic records";
    out.gauges("unconfirmed_losses", help, by("revision", series))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::finding::texts;
    use crate::control::live::test_node::{declared, traffic_file};
    use gslb_state::safety::{LossCause, LostAnswers};
    use std::sync::Arc;

    #[test]
    fn warning_counts_what_is_still_lost_for_15_minutes() {
        let answer = |record_type: u16, description: &str| LostAnswer {
            name: "www.g.example".parse().unwrap(),
            types: vec![record_type],
            cause: LossCause::Unanswered,
            description: description.to_owned(),
        };
        let listed =
            vec![answer(1, "A is lost"), answer(28, "AAAA is lost"), answer(15, "MX is lost")];
        let loss = UnconfirmedLoss {
            revision: Revision { history: 0, index: 42 },
            at_ms: 1_000,
            actor: "ci".to_owned(),
            answers: LostAnswers { listed, unlisted: 0 },
        };
        let state = State {
            unconfirmed_losses: Arc::new(vec![Arc::new(loss)]),
            ..declared(&traffic_file())
        };
        let expected = "apply 0.42 by ci broke answers in use 5 minutes ago, without confirmation: AAAA is lost, \
                        and 1 more. To go back: gslbctl undo 0.42";
        assert_eq!(texts(&findings(&state, 301_000)), [expected]);
        assert_eq!(findings(&state, LOSS_REPORTED_MS + 999).len(), 1);
        assert!(findings(&state, LOSS_REPORTED_MS + 1_000).is_empty());
    }
}
