//! The common path for all changes that an operator requests.
//!
//! With `--plan`, a change is only previewed. Otherwise it is sent to the cluster, and `--wait` then waits until the
//! nodes serve it.
//!
//! ```text
//! arguments --> ChangeRequest --+-- --plan: preview the effect (plan)
//!                               +-- sent to the cluster
//!                                     +-- --wait: until the nodes serve it (wait)
//!                                     +-- no quorum, with --emergency: the nodes that serve it (emergency)
//! ```

mod emergency;
mod form;
pub(crate) mod plan;
mod wait;

pub(crate) use form::{ACTIONS, ChangeForm, RAMPS, TIMES};
pub(crate) use gslb_api::shell::quoted;
pub(crate) use plan::{print as print_plan, print_answers};
pub(crate) use wait::{Wait, check_served, print as print_wait, retry_until};

use crate::print::Tone;
use crate::print::{Output, format_timestamps};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::StayingNames;
use gslb_api::{Applied, ChangeRequest, PlanReply, WaitReply};
use serde::Serialize;

/// Options for a change that affects DNS answers: preview the change, or wait until it is served.
#[derive(Debug, Args)]
#[group(skip)]
pub struct PlanOrWait {
    /// Preview the effect on current traffic, without changing anything.
    #[arg(long, visible_alias = "dry-run", conflicts_with = "wait")]
    pub plan: bool,
    #[command(flatten)]
    pub wait: Wait,
}

/// The option to preview a change of settings.
#[derive(Clone, Copy, Debug, Args)]
#[group(skip)]
pub(crate) struct Preview {
    /// Preview the change, without changing anything.
    #[arg(long, visible_alias = "dry-run")]
    pub plan: bool,
}

/// Options shared by all changes of settings.
#[derive(Debug, Args)]
#[group(skip)]
pub(crate) struct SettingArgs {
    /// The reason, for the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    pub reason: String,
    #[command(flatten)]
    pub preview: Preview,
}

/// The `--expect` option, which applies a change only if the value was last changed at a given revision.
#[derive(Debug, Args)]
#[group(skip)]
pub struct Expect {
    /// Fail unless the value was last set at this revision, or is not set if REV is `none`. The revision is the
    /// `changed` field in the JSON list.
    #[arg(long, value_name = "REV")]
    pub expect: Option<String>,
}

/// The JSON output of a change.
#[derive(Serialize)]
struct ChangeOutput<'a, T> {
    #[serde(flatten)]
    applied: &'a T,
    wait: Option<&'a WaitReply>,
}

impl Session {
    /// Applies a change, with optional waiting. With `--plan`, only previews the change.
    pub(crate) async fn change(&self, change: &ChangeRequest, how: &PlanOrWait) -> Result<()> {
        if how.plan {
            return self.plan(change).await;
        }
        self.apply_change(change, &how.wait).await
    }

    /// Changes a setting and prints the hint `next`. With `--plan`, only previews the change.
    pub(crate) async fn set(
        &self,
        change: &ChangeRequest,
        preview: Preview,
        next: &str,
    ) -> Result<()> {
        if preview.plan {
            return self.plan(change).await;
        }
        self.apply_change(change, &Wait::default()).await?;
        if !(self.output.json || next.is_empty()) {
            self.output.line(next);
        }
        Ok(())
    }

    /// Applies a change. With `--wait`, also waits until the nodes serve it.
    pub(crate) async fn apply_change(&self, change: &ChangeRequest, wait: &Wait) -> Result<()> {
        let client = self.client()?;
        let applied: Applied = client.change(change).await?;
        if let Some(delivery) = applied.emergency.clone() {
            return self.finish_emergency(&client, applied, delivery, wait).await;
        }
        if !self.output.json {
            print_outcome(&applied, &outcome(change, &applied), self.output);
        }
        let waited = wait.until_served(&client, applied.revision).await?;
        self.finish_change(&applied, waited.as_ref())
    }

    /// Prints the result of waiting for a change. JSON output also includes `applied`, the cluster's response to the
    /// change. Returns an error if the wait timed out.
    pub(crate) fn finish_change(
        &self,
        applied: &impl Serialize,
        wait: Option<&WaitReply>,
    ) -> Result<()> {
        self.output.show(&ChangeOutput { applied, wait }, |o| print_wait(wait, o))?;
        check_served(wait)
    }

    pub(crate) async fn plan(&self, change: &ChangeRequest) -> Result<()> {
        let mut reply: PlanReply = self.client()?.plan(change).await?;
        if !self.output.json {
            reply.change = describe(change, &reply.change);
        }
        self.output.show(&reply, |o| print_plan(&reply, None, o))?;
        if reply.refused.is_some() { Err(CtlError::AlreadyReported) } else { Ok(()) }
    }
}

/// Returns the cluster's description of a change, with the name that the command has in `gslbctl`.
fn describe(change: &ChangeRequest, description: &str) -> String {
    match change {
        ChangeRequest::Resume(_) => description.replacen("resume", "failback", 1),
        _ => description.to_owned(),
    }
}

/// Returns the line that reports the result of `change`.
fn outcome(change: &ChangeRequest, applied: &Applied) -> String {
    // If there was nothing to clear, the response has no effect and nothing was committed.
    if matches!(change, ChangeRequest::Clear(_)) && applied.effect.is_none() {
        return format!("{} (at revision {})", applied.change, applied.revision);
    }
    committed(&describe(change, &applied.change), applied)
}

fn committed(description: &str, applied: &Applied) -> String {
    format!("{}: committed at revision {}", format_timestamps(description), applied.revision)
}

pub(crate) fn print_applied(applied: &Applied, o: Output) {
    print_outcome(applied, &committed(&applied.change, applied), o);
}

fn print_outcome(applied: &Applied, outcome: &str, o: Output) {
    let notes = print_harm(applied.harm.as_ref(), &applied.notes, o);
    let notes = print_split(applied.split.as_ref(), notes, o);
    if let Some(effect) = &applied.effect {
        o.line(&effect.summary);
    }
    o.line(outcome);
    print_notes(notes, &applied.stays, o);
}

/// Prints the warning that starts a preview or a reply, and returns the other notes.
pub(crate) fn print_harm<'n>(
    harm: Option<&String>,
    notes: &'n [String],
    o: Output,
) -> &'n [String] {
    let Some(harm) = harm else { return notes };
    o.styled_line(Tone::Bad, &format!("warning: {harm}"));
    notes.strip_prefix(std::slice::from_ref(harm)).unwrap_or(notes)
}

/// Prints the split that a change results in, and returns the other notes.
fn print_split<'n>(split: Option<&String>, notes: &'n [String], o: Output) -> &'n [String] {
    let Some(split) = split else { return notes };
    o.line(split);
    notes.strip_prefix(std::slice::from_ref(split)).unwrap_or(notes)
}

/// Prints notes. Those about clients that lose their answer are warnings.
pub(crate) fn print_notes(notes: &[String], stays: &[StayingNames], o: Output) {
    labelled(notes, stays).for_each(|(tone, line)| o.styled_line(tone, &line));
}

fn labelled(notes: &[String], stays: &[StayingNames]) -> impl Iterator<Item = (Tone, String)> {
    let warnings = StayingNames::warnings(stays);
    notes.iter().map(move |note| match warnings.contains(note) {
        true => (Tone::Bad, format!("warning: {note}")),
        false => (Tone::Plain, format!("note: {note}")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{ClearRequest, ResumeRequest};

    #[test]
    fn outcome_names_failback_and_reports_no_commit_for_an_empty_clear() {
        let applied = |change: &str| Applied::new("1.42".parse().unwrap(), change.to_owned());
        let failback = ChangeRequest::Resume(ResumeRequest {
            standby: false,
            app: None,
            region: "dub".parse().unwrap(),
            pool: None,
            reason: String::new(),
            override_safety: false,
        });
        assert_eq!(
            outcome(&failback, &applied("resume dub")),
            "failback dub: committed at revision 1.42"
        );
        let clear = ChangeRequest::Clear(ClearRequest {
            target: "dub".to_owned(),
            ..ClearRequest::default()
        });
        assert_eq!(outcome(&clear, &applied("no changes")), "no changes (at revision 1.42)");
    }

    #[test]
    fn reply_and_plan_show_a_freeze_with_dates() {
        let change = "rule add fr: freeze 1798243200000/1798416000000".to_owned();
        let (o, page) = Output::on_page(None);
        print_applied(&Applied::new("1.42".parse().unwrap(), change.clone()), o);
        print_plan(&PlanReply { change, ..PlanReply::default() }, None, o);
        let text = page.take();
        let dates = "freeze 2026-12-26 00:00:00Z/2026-12-28 00:00:00Z";
        assert_eq!(text.matches(dates).count(), 2, "{text}");
    }
}
