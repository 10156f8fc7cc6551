//! Collects the findings that the caller has not accepted, and words the refusal.

use super::Case;
use crate::context::finding::Finding;
use crate::context::{ApiError, Result};
use gslb_api::{ACCEPT_HEADER, Accepted, ErrorCode, SafetyFinding};
use gslb_state::safety::{Risk, Rule};
use gslb_state::{Role, SafetyRule};
use std::collections::BTreeSet;

/// Maximum number of listed findings with one code. A drain can have the same finding for thousands of pools.
const PER_CODE_MAX: usize = 5;

/// A finding of a check that refuses the change.
pub(crate) struct Objection {
    pub(super) error: ApiError,
    /// `None` if `--accept` cannot waive the finding.
    risk: Option<Risk>,
    /// The value of `expect` that waives the finding, if any.
    expect: Option<String>,
    /// Whether `State::apply` refuses the change for this finding.
    pub(crate) is_replicated: bool,
}

impl Objection {
    /// Returns whether a plan fails with this finding, instead of listing it. A freeze ends, so previews look past it.
    pub(crate) fn fails_plan(&self) -> bool {
        self.is_replicated && self.risk != Some(Risk::Freeze)
    }
}

impl Case {
    /// Returns whether `--accept` or a parameter of the request waives a risk.
    pub(super) fn accepts(&self, risk: Risk) -> bool {
        let counted = self.operator.accepted.as_ref().map(|accepted| accepted.removed_names);
        match risk {
            _ if self.proposal.overrides_safety() => true,
            Risk::Removal => {
                self.params.confirmed
                    || (self.report.removal.is_some() && counted == Some(self.removed_names()))
            }
            Risk::EndsDrain if self.is_limited_to_apps() && self.put().is_some() => false,
            Risk::LostAnswers | Risk::EndsDrain | Risk::SwitchesSite
                if self.params.confirm_losses =>
            {
                true
            }
            _ => self.proposal.accepts(risk),
        }
    }

    pub(super) fn has_finding(&self, risk: Risk) -> bool {
        self.findings.iter().any(|finding| finding.risk == Some(risk))
    }

    fn is_limited_to_apps(&self) -> bool {
        self.operator.principal.grant.is_limited_to_apps()
    }

    fn removed_names(&self) -> usize {
        self.report.removal.as_ref().map_or(0, |removal| removal.names)
    }

    /// Adds a note to the reply.
    pub(crate) fn add_note(&mut self, note: Finding) {
        self.report.notes.push(note.text());
    }

    pub(crate) fn add_notes(&mut self, notes: impl IntoIterator<Item = Finding>) {
        for note in notes {
            self.add_note(note);
        }
    }

    /// Adds a finding that cannot be accepted.
    pub(super) fn block(&mut self, error: ApiError) {
        self.findings.push(Objection { error, risk: None, expect: None, is_replicated: false });
    }

    /// Adds the finding that a file is out of date. The caller waives it by naming the revision that the file replaces,
    /// so a flag that remains in a pipeline cannot revert later changes.
    pub(crate) fn flag_stale_export(&mut self, problem: String) {
        let error = ApiError::conflict(problem);
        let expect = Some(self.before.config_revision().to_string());
        self.findings.push(Objection { error, risk: None, expect, is_replicated: false });
    }

    /// Adds a finding, unless the caller accepts it.
    pub(super) fn flag(&mut self, risk: Risk, problem: String) {
        if !self.accepts(risk) {
            let error = ApiError::refused(risk.refusal_code(), problem);
            self.findings.push(Objection {
                error,
                risk: Some(risk),
                expect: None,
                is_replicated: false,
            });
        }
    }

    /// Adds the finding of a safety rule. Without the rule, or if the caller accepts the finding, adds a note instead.
    /// A refused commit shows `details`, because it has no other report.
    pub(super) fn flag_by_rule(&mut self, rule: &Rule, risk: Risk, summary: String, details: &str) {
        let text = if self.is_preview() || details.is_empty() { &summary } else { details };
        match self.before.rule(rule) {
            _ if self.accepts(risk) => self.add_note(Finding::reply(summary)),
            Some((name, SafetyRule { owner, reason, .. })) => {
                self.flag(risk, format!("safety rule {name} (by {owner}: {reason}): {text}"))
            }
            None => {
                let advice = format!("The safety rule {rule} would refuse this");
                self.add_note(Finding::reply(summary).change(advice, "gslbctl rule add-defaults"));
            }
        }
    }

    pub(crate) fn findings(&self) -> Vec<SafetyFinding> {
        let line = |Objection { error, risk, expect, .. }: &Objection| SafetyFinding {
            code: risk.map_or(error.body.code.as_str(), |risk| risk.code()).to_owned(),
            message: error.message().to_owned(),
            accept: risk.map(|risk| self.acceptance([risk].into())),
            expect: expect.clone(),
            undo: None,
            needs_admin: risk.is_some_and(|risk| risk.role() == Role::Admin),
        };
        let mut listed: Vec<SafetyFinding> = Vec::new();
        for same in self.findings.chunk_by(|one, next| one.risk == next.risk) {
            listed.extend(same.iter().take(PER_CODE_MAX).map(line));
            if let Some(last) = listed.last_mut().filter(|_| same.len() > PER_CODE_MAX) {
                last.message += &format!(" (and {} more like this)", same.len() - PER_CODE_MAX);
            }
        }
        listed
    }

    /// Refuses the change with all its findings, if one of them `is_decisive`.
    pub(crate) fn refuse_if(&self, is_decisive: fn(&Objection) -> bool) -> Result<()> {
        let Some(first) = self.findings.iter().find(|finding| is_decisive(finding)) else {
            return Ok(());
        };
        let mut findings = self.findings();
        // The reply to a file has the missing rights among its notes.
        if let Some(message) = &self.forbidden
            && self.put().is_none()
        {
            findings.push(SafetyFinding {
                code: ErrorCode::Forbidden.as_str().to_owned(),
                message: message.clone(),
                accept: None,
                expect: None,
                undo: None,
                needs_admin: false,
            });
        }

        let lines = findings.iter().map(|finding| finding.message.clone());
        let mut error = first.error.clone();
        error.body.message = Vec::from_iter(lines.chain(self.advice())).join("\n");
        error.body.findings = findings;
        Err(error)
    }

    /// Returns the reason why a previewed change would be refused. A freeze alone is no such reason.
    pub(crate) fn refused(&self) -> Option<String> {
        Some(self.refuse_if(|finding| finding.risk != Some(Risk::Freeze)).err()?.body.message)
    }

    /// Returns one note for each line of [`Self::refused`].
    pub(crate) fn refusal_notes(&self) -> Vec<String> {
        let text = self.refused().map(|reason| format!("this would be refused: {reason}"));
        text.unwrap_or_default().lines().map(str::to_owned).collect()
    }

    fn acceptance(&self, risks: BTreeSet<Risk>) -> String {
        Accepted { risks, removed_names: self.removed_names() }.to_string()
    }

    /// Names the flags that waive all findings. Returns `None` if a finding cannot be accepted.
    fn advice(&self) -> Option<String> {
        let others = self.findings.iter().filter(|finding| finding.expect.is_none());
        let risks: BTreeSet<Risk> = others.map(|finding| finding.risk).collect::<Option<_>>()?;
        if risks.contains(&Risk::EndsDrain) && self.is_limited_to_apps() && self.put().is_some() {
            let advice = "Keep the IDs and regions of these endpoints: only an operator without limits can accept this";
            return Some(advice.to_owned());
        }
        let needs_admin = risks.iter().any(|risk| risk.role() == Role::Admin);
        let mut flags = Vec::new();
        if !risks.is_empty() {
            let codes = self.acceptance(risks);
            // gslbctl always sends the header, even if it is empty.
            flags.push(match self.operator.accepted {
                Some(_) => format!("--accept {codes}"),
                None => {
                    format!("the header `{ACCEPT_HEADER}: {codes}`, or in gslbctl --accept {codes}")
                }
            });
        }
        if let Some(revision) = self.findings.iter().find_map(|finding| finding.expect.as_ref()) {
            flags.push(format!("--expect {revision}"));
        }

        let flags = flags.join(" ");
        if needs_admin {
            Some(format!("If this is intended, an admin can add {flags} and --reason"))
        } else {
            Some(format!("If this is intended, add {flags}"))
        }
    }
}
