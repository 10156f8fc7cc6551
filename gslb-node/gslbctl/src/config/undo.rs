//! The `gslbctl undo` command.

use super::history::describe;
use super::send::{SendArgs, Source};
use crate::cli::accept::undo_line;
use crate::print::{ago, format_timestamps};
use crate::{Result, Session, confirm};
use clap::Args;
use gslb_api::operations::{GetIdentity, ListAudit, ListHistory};
use gslb_api::{
    AppliedLine, AuditLine, AuditParams, Consistency, HistoryParams, HistoryReply, WhoReply,
};
use gslb_model::AppId;
use gslb_model::text::sanitize;
use gslb_state::Revision;
use std::collections::BTreeMap;
use std::ffi::OsString;

/// Maximum number of newer changes that the prompt lists.
const NEWER_LISTED_MAX: usize = 5;
/// Number of audit records that are searched for newer changes that cannot be undone.
const AUDIT_SEARCHED: usize = 100;

/// Roll back the newest apply, or the change with a given revision.
#[derive(Debug, Args)]
#[command(after_help = "\
You can undo an apply, a DNS update, or a change to a weight, split, shift, override, safety rule, drill schedule, autopilot \
setting, record, key, or the role of a user or node. Undoing an apply also restores the runtime \
settings that the apply ended.

Later changes are kept. The undo is refused if a later change affects the same objects. To redo a change, undo the \
undo.

Without a revision, the command prompts on a terminal if other changes followed the newest apply, or if it is \
another user's. A script must give the revision of another user's apply, and after a later change of traffic, such \
as a drain or another undo.

Examples:
  gslbctl undo --plan  # preview the rollback
  gslbctl undo --wait
  gslbctl undo --app shop
  gslbctl undo 0.57    # the change made at revision 0.57
  gslbctl undo 0.42 --reason \"INC-7: wrong file\"")]
pub struct Undo {
    /// The revision of the change (see `gslbctl history`) [default: the newest apply that has not been undone].
    revision: Option<String>,
    /// Roll back the newest apply of this app.
    #[arg(long)]
    app: Option<AppId>,
    /// Fail unless the configuration was last changed at this revision.
    #[arg(long, value_name = "REV")]
    expect: Option<String>,
    #[command(flatten)]
    sending: SendArgs,
}

impl Undo {
    pub(crate) async fn run(mut self, session: &Session) -> Result<()> {
        let revision = match self.revision {
            None if self.sending.is_attended() => confirm_older(session, self.app.clone()).await?,
            given => given,
        };
        self.sending.app = self.app;
        self.sending.send(session, &Source::Undo(revision), self.expect).await
    }
}

/// Prompts for confirmation if other changes followed the newest apply, or if it is another user's. Returns the
/// revision that the user agreed to undo, or `None` if there was no prompt.
async fn confirm_older(session: &Session, app: Option<AppId>) -> Result<Option<String>> {
    let client = session.client()?;
    // A node that lags behind could miss the change that the user has just made.
    let consistency = Consistency::Linearizable;
    let history: HistoryReply =
        client.get_with(ListHistory, &HistoryParams { consistency, app: app.clone() }).await?;
    let newest =
        AuditParams { limit: Some(AUDIT_SEARCHED), consistency, since: None, app, actor: None };
    // The audit trail only adds the changes that cannot be undone, so continue if it is unavailable.
    let audit = client.get_with(ListAudit, &newest).await;
    let records = audit.map(|audit| audit.entries).unwrap_or_default();
    let Some(target) = history.newest_in_effect() else { return Ok(None) };
    let text = match prompt(target, &history, &records, &session.args) {
        Some(text) => text,
        None => {
            let caller: WhoReply = client.get(GetIdentity).await?;
            if caller.name == target.actor {
                return Ok(None);
            }
            let AppliedLine { actor, revision, .. } = target;
            format!("this reverts what {actor} applied at {revision}: {}", describe(target))
        }
    };
    confirm::confirm(&text)?;
    Ok(Some(target.revision.to_string()))
}

/// Describes `target` and the changes that followed it. Returns `None` if `target` is the newest change.
fn prompt(
    target: &AppliedLine,
    history: &HistoryReply,
    records: &[AuditLine],
    args: &[OsString],
) -> Option<String> {
    let line = |revision: Revision, at_ms, actor: &str, change: &str, reason: &str| {
        let (when, change) = (ago(at_ms, history.now_ms), format_timestamps(change));
        let reason =
            if reason.is_empty() { String::new() } else { format!(" ({})", sanitize(reason, &[])) };
        (revision, format!("  {revision}, {when} by {actor}: {change}{reason}"))
    };
    let apply = |a: &AppliedLine| line(a.revision, a.at_ms, &a.actor, &describe(a), &a.reason);
    // Skip the cluster's own actions, and commands that changed nothing.
    let by_users = records.iter().filter(|r| !r.role.is_empty() && r.before != r.after);
    let mut newer: BTreeMap<Revision, String> =
        by_users.map(|r| line(r.revision, r.at_ms, &r.actor, &r.change, &r.reason)).collect();
    let changes = history.changes.iter();
    newer.extend(changes.map(|c| line(c.revision, c.at_ms, &c.actor, &c.change, &c.reason)));
    newer.extend(history.applied.iter().map(apply));
    newer.retain(|revision, _| *revision > target.revision);
    let newest = *newer.last_key_value()?.0;

    let mut lines = vec!["this reverts the newest apply that is in effect:".to_owned()];
    lines.push(apply(target).1);
    lines.push("that is not the newest change; these later changes stay:".to_owned());
    lines.extend(newer.values().rev().take(NEWER_LISTED_MAX).cloned());
    if newer.len() > NEWER_LISTED_MAX {
        lines.push("  and more: see gslbctl history".to_owned());
    }
    if history.changes.iter().any(|change| change.revision == newest) {
        let command = undo_line(args, &newest.to_string());
        lines.push(format!("to undo the newest change instead: {command}"));
    }
    Some(lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn applied(revision: &str, command: &str, undone: Option<&str>) -> Value {
        json!({ "revision": revision, "at_ms": 0, "actor": "ann", "reason": "CHG-7", "command": command,
            "summary": "changed pool web", "added": 0, "changed": 1, "removed": 0, "undone": undone })
    }

    fn drain(revision: &str) -> Value {
        json!({ "revision": revision, "at_ms": 55_000, "actor": "bob", "change": "drain region ord" })
    }

    fn record(role: &str, after: &str) -> Value {
        json!({ "number": 1, "revision": "0.9", "at_ms": 0, "actor": "bob", "role": role, "proof": "", "from": "",
            "change": "drill of fra", "reason": "", "before": "none", "after": after, "hash": "" })
    }

    fn prompt_for(applied: &[Value], changes: &[Value], records: &[Value]) -> Option<String> {
        let history = json!({ "revision": "0.99", "consistency": "local", "age_ms": 0, "now_ms": 60_000,
            "since": "0.0", "applied": applied, "changes": changes });
        let history: HistoryReply = serde_json::from_value(history).unwrap();
        let records: Vec<AuditLine> = serde_json::from_value(json!(records)).unwrap();
        let args = ["gslbctl", "undo", "--wait"].map(OsString::from);
        prompt(history.newest_in_effect().unwrap(), &history, &records, &args)
    }

    #[test]
    fn prompt_names_the_apply_and_the_newer_change() {
        let expected = "\
this reverts the newest apply that is in effect:
  0.5, 1m ago by ann: apply: changed pool web (CHG-7)
that is not the newest change; these later changes stay:
  0.6, 5s ago by bob: drain region ord
to undo the newest change instead: gslbctl undo --wait 0.6";
        let apply = [applied("0.5", "apply", None)];
        assert_eq!(prompt_for(&apply, &[drain("0.6"), drain("0.4")], &[]).unwrap(), expected);
        for count in [NEWER_LISTED_MAX, NEWER_LISTED_MAX + 1] {
            let drains: Vec<Value> = (0..count).map(|n| drain(&format!("0.1{n}"))).collect();
            let text = prompt_for(&apply, &drains, &[]).unwrap();
            assert_eq!(text.contains("and more"), count > NEWER_LISTED_MAX, "{text}");
        }
    }

    #[test]
    fn only_a_newer_change_by_a_user_or_an_undo_causes_a_prompt() {
        let apply = [applied("0.5", "apply", None)];
        let harmless = [record("", "expired"), record("admin", "none")];
        assert_eq!(prompt_for(&apply, &[drain("0.4")], &harmless), None);
        let text = prompt_for(&apply, &[], &[record("admin", "running")]).unwrap();
        assert!(text.ends_with("by bob: drill of fra"), "{text}");
        let rolled_back = [
            applied("0.7", "undo 0.6", None),
            applied("0.6", "apply", Some("0.7")),
            applied("0.5", "apply", None),
        ];
        assert!(prompt_for(&rolled_back, &[], &[]).unwrap().contains("effect:\n  0.5,"));
    }
}
