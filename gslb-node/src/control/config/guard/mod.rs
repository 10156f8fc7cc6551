//! Protects names and answers in use from a new configuration.
//!
//! ```text
//! old and new state -> impact --+-- removed names: rule max-removal, confirmed by --confirm-removal N --+
//!        query rates ---^       +-- other losses: rule protect-answers, confirmed by --confirm-losses --+
//!                                                                                                       |
//!     refusal <-- the rule is set -- not confirmed -- the rule is not set --> note, alarm <-------------+
//! ```
//!
//! Query rates are not in the replicated state, so the node that receives the request enforces both rules.

pub(crate) mod alarm;
mod impact;
mod removal;

pub(super) use impact::has_new_addresses;

use super::replace::Candidate;
use crate::context::{ApiError, Result, now_ms};
use crate::control::changes::Changes;
use gslb_api::{AnswerChanges, ConfigApplied, ConfigParams, Removal, ServingPart};
use gslb_data_path::compare::Comparison;
use gslb_state::history::RevertTarget;
use gslb_state::safety::{LossDetails, Rule};
use gslb_state::{Feature, RefusalCode, SafetyRule, State};
use impact::{Impact, NOT_COMPARED};

/// The kinds of loss that the caller has accepted.
#[derive(Clone, Copy)]
struct Confirmed {
    removal: bool,
    losses: bool,
}

impl Confirmed {
    fn new(changes: &Changes, candidate: &Candidate, params: &ConfigParams) -> Self {
        // The node never served a configuration that crashed it, so removing the names of that configuration is
        // harmless.
        let ends_fallback = candidate.is_revert()
            && changes.context.pending.borrow().failed.contains(&ServingPart::Configuration);
        // A revert causes no warning or alarm. Only the rule `max-removal` applies to it.
        let is_free = candidate.is_revert() && candidate.before.rule(&Rule::MaxRemoval).is_none();
        // The command that the alarm prints must work, even if the apply also added a name that is in use by now.
        let ends_alarm = candidate.before.unconfirmed_losses.iter().any(|loss| {
            candidate.put.past == Some(RevertTarget::Undo(loss.revision))
                && loss.is_recent(now_ms(&candidate.before))
        });
        let is_exempt = ends_fallback || is_free || ends_alarm;
        Self {
            removal: params.confirmed || params.override_safety || is_exempt,
            losses: params.confirm_losses || params.override_safety || candidate.is_revert(),
        }
    }
}

/// A loss that needs confirmation and does not have it.
#[derive(Clone, Copy)]
enum Violation<'i> {
    Removal(&'i Removal),
    Losses(&'i AnswerChanges),
}

impl<'i> Violation<'i> {
    fn find(impact: &'i Impact, confirmed: Confirmed) -> impl Iterator<Item = Self> {
        let removal = impact.removal.as_ref();
        let removal = removal.filter(|removal| removal.is_significant() && !confirmed.removal);
        let losses = Some(&impact.losses).filter(|losses| !(losses.is_empty() || confirmed.losses));
        removal.map(Self::Removal).into_iter().chain(losses.map(Self::Losses))
    }

    fn kind(self) -> Rule {
        match self {
            Self::Removal(_) => Rule::MaxRemoval,
            Self::Losses(_) => Rule::ProtectAnswers,
        }
    }

    fn rule(self, state: &State) -> Option<(&String, &SafetyRule)> {
        state.rule(&self.kind())
    }

    fn flag(self) -> String {
        match self {
            Self::Removal(removal) => format!("--confirm-removal {}", removal.names),
            Self::Losses(_) => "--confirm-losses".to_owned(),
        }
    }

    /// Describes the loss in several lines.
    fn details(self) -> String {
        match self {
            Self::Removal(removal) => removal.to_string(),
            Self::Losses(losses) => losses.describe_losses(),
        }
    }

    /// Describes the loss in one line.
    fn summary(self) -> String {
        match self {
            Self::Removal(Removal { names, of, queried, .. }) => {
                let example = queried.first().map(|line| line.name.trim_end_matches('.'));
                let example = example.map(|name| format!(", including {name}, which is in use"));
                format!("this removes {names} of {of} names{}", example.unwrap_or_default())
            }
            Self::Losses(losses) => losses.summarize_losses(),
        }
    }

    /// Returns the note for a cluster that lacks the safety rule.
    fn warning(self) -> String {
        format!("{}. The {}", self.summary(), self.advice())
    }

    /// Names the missing safety rule and the command that adds it.
    fn advice(self) -> String {
        format!("safety rule {} would refuse this: gslbctl rule add-defaults", self.kind())
    }
}

/// Appends the number of further items to the description of the first of `total` items.
fn and_more(first: &str, total: u64) -> String {
    match total {
        0 | 1 => first.to_owned(),
        _ => format!("{first}, and {} more", total - 1),
    }
}

/// Refuses a change that breaks names or answers in use without confirmation. If the cluster lacks the safety rule,
/// adds the losses to the proposal instead, and returns notes about them.
pub(super) async fn check(
    changes: &Changes,
    candidate: &mut Candidate,
    params: &ConfigParams,
) -> Result<Vec<String>> {
    let confirmed = Confirmed::new(changes, candidate, params);
    let impact = match confirmed.removal && confirmed.losses {
        true => Some(Impact::default()),
        false => Impact::assess(changes, candidate, confirmed).await,
    };
    let Some(impact) = impact else { return Ok(vec![NOT_COMPARED.to_owned()]) };
    let violations: Vec<Violation<'_>> = Violation::find(&impact, confirmed).collect();
    refuse(&violations, &candidate.before)?;
    let mut notes: Vec<String> = violations.iter().map(|violation| violation.warning()).collect();
    notes.extend(impact.note);
    if candidate.before.has(Feature::ApplyDetails) && !candidate.is_revert() {
        notes.extend((!impact.unconfirmed.listed.is_empty()).then(alarm::note));
        candidate.proposal.details.losses = LossDetails {
            is_confirmed: params.confirm_losses,
            unconfirmed: impact.unconfirmed,
            repaired: alarm::repaired(&candidate.before),
        };
    }
    Ok(notes)
}

/// Returns one refusal for all violations whose safety rule is set, so that a single retry can confirm them all.
fn refuse(violations: &[Violation<'_>], state: &State) -> Result<()> {
    let describe = |violation: &Violation<'_>| {
        let (name, SafetyRule { owner, reason, .. }) = violation.rule(state)?;
        let details = violation.details();
        Some((format!("safety rule {name} (by {owner}: {reason}): {details}"), violation.flag()))
    };
    let (reasons, flags): (Vec<String>, Vec<String>) =
        violations.iter().filter_map(describe).unzip();
    if reasons.is_empty() {
        return Ok(());
    }
    let (reasons, flags) = (reasons.join("\n"), flags.join(" "));
    let message = format!(
        "{reasons}\nIf this is intended, add {flags}, or run gslbctl on a terminal and confirm"
    );
    Err(ApiError::refused(RefusalCode::SafetyRule, message))
}

/// Adds the removed names to a preview, and predicts the refusal of these and other losses. Reuses
/// `comparison` if the preview has made one.
pub(super) async fn preview(
    changes: &Changes,
    candidate: &Candidate,
    params: &ConfigParams,
    comparison: Option<Comparison>,
    reply: &mut ConfigApplied,
) {
    let confirmed = Confirmed::new(changes, candidate, params);
    // A revert has its own definition of a removed name, so the preview's comparison does not apply to it.
    let impact = match comparison.filter(|_| !candidate.is_revert()) {
        Some(comparison) => Impact::new(changes, candidate, comparison, confirmed).await,
        None => Impact::assess(changes, candidate, confirmed).await,
    };
    let Some(impact) = impact else {
        reply.notes.push(NOT_COMPARED.to_owned());
        return;
    };
    for violation in Violation::find(&impact, confirmed) {
        // Older clients print the removed names themselves, but only the notes about other losses. Newer clients omit
        // a note that repeats `reply.answers`, so use the query rates from there.
        if let Violation::Losses(losses) = violation {
            let listed = reply.answers.as_ref().map(AnswerChanges::losses_in_use);
            let listed = listed.filter(|listed| listed.total == losses.total);
            reply.notes.push(listed.as_ref().unwrap_or(losses).summarize_losses());
        }
        let Some((name, _)) = violation.rule(&candidate.before) else {
            reply.notes.push(format!("the {}", violation.advice()));
            continue;
        };
        let flag = violation.flag();
        let reason =
            format!("safety rule {name} refuses this in scripts, unless they confirm it: {flag}");
        reply.notes.push(reason.clone());
        reply.refused.get_or_insert(reason);
    }
    reply.notes.extend(impact.note);
    reply.removal = impact.removal;
}
