//! Sends a configuration to the cluster, from a traffic file or from the history.

use super::traffic_file::TrafficFile;
use crate::change::{Wait, tell_plan};
use crate::client::Client;
use crate::confirm;
use crate::print::{Output, Tone, dated, utc};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::{ChangeKind, ConfigApplied, ConfigParams, ObjectChange, Removal, TakenBack};

/// Maximum number of reverted changes by other users that are listed.
const TAKEN_BACK: usize = 10;

pub(super) enum Source {
    File(TrafficFile),
    /// The whole configuration as of this revision.
    At(String),
    /// The current configuration with one apply reverted: the apply at this revision, or the newest apply if `None`.
    Undo(Option<String>),
}

impl Source {
    /// Sends the configuration, or previews it if `params` requests a dry run.
    async fn send(&self, client: &Client, params: &ConfigParams) -> Result<ConfigApplied> {
        let path = match self {
            Self::File(file) => return file.send(client, params).await,
            Self::At(revision) => format!("/v1/history/{revision}/restore"),
            Self::Undo(revision) => {
                format!("/v1/history/{}/undo", revision.as_deref().unwrap_or("newest"))
            }
        };
        client.post_params(&path, params).await
    }
}

/// Options shared by all commands that send a configuration.
#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct Sending {
    /// Preview what would change; change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Preview the effect on current traffic; change nothing.
    #[arg(long, conflicts_with = "wait")]
    plan: bool,
    /// Do not ask before removing names or zones; the safety rule `max-removal` still applies.
    #[arg(long, short)]
    yes: bool,
    /// Confirm that exactly this many names are removed, as shown in the preview; satisfies `max-removal`.
    #[arg(long, value_name = "NAMES", default_value_t = 0, hide_default_value = true)]
    confirm_removal: usize,
    /// Ignore safety rules, capacity limits and the budget (admins only; needs --reason).
    #[arg(long, requires = "reason")]
    override_safety: bool,
    /// Reason, for the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    reason: String,
    #[command(flatten)]
    wait: Wait,
}

impl Sending {
    /// Sends a configuration and prints the result. On a terminal, first prompts for confirmation of large removals and
    /// reverted changes.
    pub(super) async fn send(
        self,
        session: &Session,
        source: &Source,
        expect: Option<String>,
        one_zone: bool,
    ) -> Result<()> {
        let (client, output) = (session.client()?, session.output);
        let Self { dry_run, plan, yes, confirm_removal, override_safety, reason, wait } = self;
        let dry_run = dry_run || plan;
        let mut params = ConfigParams {
            expect,
            dry_run,
            plan,
            reason,
            override_safety,
            one_zone,
            ..ConfigParams::default()
        };
        // On a terminal, the real run would prompt for confirmation, so the preview assumes it.
        params.confirmed = dry_run && confirm::somebody_is_there();
        let asks = !(dry_run || yes || override_safety) && confirm::somebody_is_there();
        if asks || confirm_removal > 0 {
            let trial = ConfigParams { dry_run: true, plan: false, ..params.clone() };
            let tried = source.send(&client, &trial).await?;
            let removal = tried.removal.filter(Removal::is_grave);
            let is_confirmed = removal.as_ref().is_some_and(|of| of.names == confirm_removal);
            params.confirmed |= is_confirmed || asks && removal.is_some();
            let losses: Vec<String> = taken_back(&tried.takes_back)
                .into_iter()
                .chain(removal.filter(|_| !is_confirmed).map(|removal| removal.to_string()))
                .collect();
            let is_asked = asks && !losses.is_empty();
            if is_asked {
                confirm::confirm(&losses.join("\n"))?;
            }
            if is_asked || is_confirmed {
                // Pin the previewed revision, so that exactly the confirmed removals happen.
                params.expect = params.expect.or(tried.compared);
            }
        }
        let applied = source.send(&client, &params).await?;
        if !output.json {
            tell(&applied, output);
        }
        let waited =
            if applied.dry_run { None } else { wait.served(&client, applied.revision).await? };
        session.ended(&applied, waited.as_ref())?;
        let by_plan = applied.plan.as_ref().and_then(|plan| plan.refused.as_ref());
        if applied.refused.as_ref().or(by_plan).is_some() { Err(CtlError::Told) } else { Ok(()) }
    }
}

/// Describes the changes that other users made since the file was exported and that the file reverts. Returns `None` if
/// there are no such changes.
fn taken_back(changes: &[TakenBack]) -> Option<String> {
    let line = |of: &TakenBack| {
        let why = if of.reason.is_empty() { String::new() } else { format!(": {}", of.reason) };
        format!("  {} by {} at {}, {}{why}", of.path, of.actor, of.revision, utc(of.at_ms))
    };
    let lines: Vec<String> = changes.iter().take(TAKEN_BACK).map(line).collect();
    let more = changes.len().saturating_sub(TAKEN_BACK);
    let more = if more > 0 { format!("\n  and {more} more") } else { String::new() };
    (!lines.is_empty()).then(|| {
        format!(
            "applying the file reverts these changes, which were made after it was exported:\n{}{more}",
            lines.join("\n")
        )
    })
}

fn tell(applied: &ConfigApplied, output: Output) {
    tell_changes(&applied.changes, output);
    output.line(&summary(applied));
    if let Some(removal) = applied.removal.as_ref().filter(|of| of.is_grave()) {
        output.line_in(Tone::Warn, &removal.to_string());
    }
    if let Some(taken_back) = taken_back(&applied.takes_back) {
        output.line_in(Tone::Warn, &taken_back);
    }
    applied.notes.iter().for_each(|note| output.line(&format!("note: {note}")));
    if let Some(plan) = &applied.plan {
        output.line("");
        tell_plan(plan, output);
    }
}

pub(super) fn tell_changes(changes: &[ObjectChange], output: Output) {
    for change in changes {
        let (mark, tone) = match change.change {
            ChangeKind::Added => ("+", Tone::Good),
            ChangeKind::Changed => ("~", Tone::Warn),
            ChangeKind::Removed => ("-", Tone::Bad),
        };
        output.line_in(tone, &format!("{mark} {}", change.path));
        for line in &change.lines {
            let tone = if line.starts_with('+') { Tone::Good } else { Tone::Bad };
            output.line_in(tone, &format!("    {}", dated(line)));
        }
    }
}

fn summary(applied: &ConfigApplied) -> String {
    let count = |kind| applied.changes.iter().filter(|c: &&ObjectChange| c.change == kind).count();
    let [added, changed, removed] =
        [ChangeKind::Added, ChangeKind::Changed, ChangeKind::Removed].map(count);
    let what = format!("{added} added, {changed} changed, {removed} removed");
    let at = applied.revision;
    match (applied.dry_run, applied.changes.is_empty()) {
        (true, true) => format!("no changes (compared with revision {at})"),
        (true, false) => {
            format!("preview: {what} (compared with revision {at}); nothing was changed")
        }
        (false, true) => format!("no changes: committed at revision {at}"),
        (false, false) => format!("{what}: committed at revision {at}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_says_whether_anything_was_sent() {
        let applied = r#"{"dry_run":true,"revision":"1.42","notes":[],
            "changes":[{"change":"changed","path":"regions[fra]","lines":[]}]}"#;
        let mut applied: ConfigApplied = serde_json::from_str(applied).unwrap();
        let text = "preview: 0 added, 1 changed, 0 removed (compared with revision 1.42); nothing was changed";
        assert_eq!(summary(&applied), text);
        applied.dry_run = false;
        assert_eq!(summary(&applied), "0 added, 1 changed, 0 removed: committed at revision 1.42");
        applied.changes.clear();
        assert_eq!(summary(&applied), "no changes: committed at revision 1.42");
    }
}
