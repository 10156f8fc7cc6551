//! The `gslbctl history` command.

use super::result::print_changes;
use crate::print::{Cell, Output, Table, Tone, ago, format_timestamps};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::HistoryParams;
use gslb_api::operations::{CompareRevisions, ListHistory};
use gslb_api::{AppliedLine, ChangeLine, HistoryDiff, HistoryDiffParams, HistoryReply};
use gslb_model::AppId;
use std::cmp::Reverse;

/// List the changes that can be rolled back, and compare revisions.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
The cluster keeps the newest 50 configurations, or fewer if they are very large. It also keeps the newest 20 of each \
app, and the newest 200 other changes.

Examples:
  gslbctl history
  gslbctl history diff 0.40 0.42
  gslbctl apply --from-revision 0.40 --plan  # preview a rollback to 0.40"
)]
pub struct History {
    #[command(subcommand)]
    command: Option<HistoryCommand>,
    /// List the changes of this app instead of those of the main file.
    #[arg(long)]
    app: Option<AppId>,
    #[command(flatten)]
    read: Read,
}

commands! {
    enum HistoryCommand {
        Diff(Diff),
    }
}

/// Compare the configurations of two revisions.
#[derive(Debug, Args)]
#[command(after_help = "\
You can use any revision from the oldest one in `gslbctl history` onwards.

Examples:
  gslbctl history diff 1.40 1.42")]
pub(super) struct Diff {
    /// The older revision.
    from: String,
    /// The newer revision.
    to: String,
    /// Compare the files of this app.
    #[arg(long)]
    app: Option<AppId>,
}

impl History {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        if let Some(command) = self.command {
            return command.run(session).await;
        }
        let params = HistoryParams { consistency: self.read.params().consistency, app: self.app };
        let reply: HistoryReply = session.client()?.get_with(ListHistory, &params).await?;
        session.output.show(&reply, |o| print_history(&reply, o))
    }
}

impl Diff {
    async fn run(self, session: &Session) -> Result<()> {
        let params = HistoryDiffParams { from: self.from, to: self.to, app: self.app };
        let diff: HistoryDiff = session.client()?.get_with(CompareRevisions, &params).await?;
        session.output.show(&diff, |o| {
            print_changes(&diff.changes, o);
            if diff.changes.is_empty() {
                o.line(&format!("{} and {} are the same", diff.from, diff.to));
            }
        })
    }
}

fn print_history(reply: &HistoryReply, output: Output) {
    if reply.applied.is_empty() && reply.changes.is_empty() {
        output.line("no changes to undo");
    } else {
        output.table(&table(&reply.applied, &reply.changes, reply.now_ms));
        output.line("to undo a change: gslbctl undo REVISION");
    }
    print_staleness(output, reply.revision, &reply.read);
}

/// Describes a configuration change: its command, its undo if any, and the changed objects.
pub(super) fn describe(line: &AppliedLine) -> String {
    let undone = line.undone.as_ref().map_or_else(String::new, |by| format!(", undone at {by}"));
    let colon = if line.summary.is_empty() { "" } else { ": " };
    format!("{}{undone}{colon}{}", line.command, line.summary)
}

fn table(applied: &[AppliedLine], changes: &[ChangeLine], now_ms: u64) -> Table {
    let mut table =
        Table::new(&["REVISION", "WHEN", "WHO", "WHAT", "CHANGED", "WHY"]).always_aligned();
    let applied = applied.iter().map(|line| {
        let tone = if line.undone.is_some() { Tone::Faint } else { Tone::Plain };
        let description = Cell::new(tone, describe(line));
        let changed = format!("+{} ~{} -{}", line.added, line.changed, line.removed);
        (line.revision, line.at_ms, &line.actor, description, changed, &line.reason)
    });
    let changes = changes.iter().map(|line| {
        (
            line.revision,
            line.at_ms,
            &line.actor,
            Cell::new(Tone::Plain, format_timestamps(&line.change)),
            String::new(),
            &line.reason,
        )
    });
    let mut rows: Vec<_> = applied.chain(changes).collect();
    rows.sort_by_key(|(revision, ..)| Reverse(*revision));
    for (revision, at_ms, actor, description, changed, reason) in rows {
        table.row(&[&revision, &ago(at_ms, now_ms), actor, &description, &changed, reason]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn history_table_lists_applies_and_changes() {
        let line = AppliedLine {
            revision: "1.42".parse().unwrap(),
            at_ms: 60_000,
            actor: "ann".into(),
            reason: "CHG-7".into(),
            command: "apply".into(),
            summary: "removed pool web".into(),
            added: 2,
            changed: 0,
            removed: 16,
            undone: Some("1.43".into()),
        };
        let undo = AppliedLine {
            revision: "1.43".parse().unwrap(),
            at_ms: 120_000,
            command: "undo 1.42".into(),
            reason: String::new(),
            summary: String::new(),
            added: 16,
            removed: 2,
            undone: None,
            ..line.clone()
        };
        let weight = ChangeLine {
            has_ended: false,
            revision: "1.41".parse().unwrap(),
            at_ms: 0,
            actor: "bob".into(),
            change: "set-weight fra 20".into(),
            reason: "CHG-6".into(),
        };
        let expected = "\
REVISION  WHEN      WHO  WHAT                                     CHANGED    WHY
1.43      just now  ann  undo 1.42                                +16 ~0 -2
1.42      1m ago    ann  apply, undone at 1.43: removed pool web  +2 ~0 -16  CHG-7
1.41      2m ago    bob  set-weight fra 20                                   CHG-6
";
        assert_eq!(table(&[undo, line], &[weight], 120_000).render(false), expected);
    }

    #[test]
    fn history_table_shows_a_freeze_with_dates() {
        let freeze = ChangeLine {
            has_ended: false,
            revision: "1.41".parse().unwrap(),
            at_ms: 0,
            actor: "bob".into(),
            change: "rule add fr: freeze 1798243200000/1798416000000".into(),
            reason: String::new(),
        };
        let text = table(&[], &[freeze], 0).render(false);
        assert!(text.contains("freeze 2026-12-26 00:00:00Z/2026-12-28 00:00:00Z"), "{text}");
    }

    #[test]
    fn long_change_keeps_the_columns_aligned() {
        let line = |change: String| ChangeLine {
            has_ended: false,
            revision: "1.41".parse().unwrap(),
            at_ms: 0,
            actor: "bob".into(),
            change,
            reason: "CHG-6".into(),
        };
        let text = table(&[], &[line("x".repeat(90)), line("drain fra".into())], 0).render(false);
        let starts: Vec<_> = text.lines().map(|row| row.rfind(' ').unwrap()).collect();
        assert_eq!(starts, [starts[0]; 3], "{text}");
    }
}
