//! The `gslbctl audit` command.

use super::audit_retention::Retention;
use super::audit_verify::Verify;
use crate::print::{Cell, Table, Tone, format_timestamps, plural, utc};
use crate::read::{Read, print_staleness};
use crate::values::duration;
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::ListAudit;
use gslb_api::{AuditLine, AuditParams, AuditReply};
use gslb_model::AppId;

/// Maximum length of the BEFORE and AFTER columns on a terminal, in characters.
const TEXT_MAX: usize = 32;

/// Show the audit trail: who changed what, from where and why.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
The audit trail records every accepted change by a user or a node, and every expiry. Each record contains the hash \
of the previous record, so `audit verify` detects tampering.

The newest 1,000 records are replicated. Each node keeps older records in its data directory, within the limits of \
`audit retention`. Health check results are not recorded; see `gslbctl events --since`.

Examples:
  gslbctl audit
  gslbctl audit --since 7d --limit 200 --json
  gslbctl audit verify"
)]
pub struct Audit {
    /// Show only changes within this period, such as 2h or 7d.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    since: Option<String>,
    /// Show only the changes to this app's objects.
    #[arg(long)]
    app: Option<AppId>,
    /// Show only the changes of this user, token, identity, email address or repository.
    #[arg(long)]
    actor: Option<String>,
    /// Show the newest N changes; at most 10000.
    #[arg(long, alias = "last", value_name = "N", default_value_t = 20)]
    limit: usize,
    #[command(flatten)]
    read: Read,
    #[command(subcommand)]
    command: Option<AuditCommand>,
}

commands! {
    enum AuditCommand {
        Verify(Verify),
        Retention(Retention),
    }
}

impl Audit {
    /// Prints the newest changes, in chronological order.
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        if let Some(command) = self.command {
            return command.run(session).await;
        }
        let consistency = self.read.params().consistency;
        let params = AuditParams {
            since: self.since,
            limit: Some(self.limit),
            consistency,
            app: self.app,
            actor: self.actor,
        };
        let reply: AuditReply = session.client()?.get_with(ListAudit, &params).await?;
        session.output.show(&reply, |o| {
            o.table(&table(&reply.entries));
            if let Some(missing) = &reply.missing {
                o.styled_line(Tone::Warn, missing);
            }
            print_staleness(o, reply.revision, &reply.read);
        })?;
        if reply.is_cut {
            let shown = plural(reply.entries.len(), "change");
            session.output.cut_note(&format!(
                "only the newest {shown} of more: raise --limit, to at most 10000"
            ));
        }
        Ok(())
    }
}

fn table(entries: &[AuditLine]) -> Table {
    let headings = ["WHEN", "REVISION", "WHO", "BY", "FROM", "WHAT", "BEFORE", "AFTER", "WHY"];
    // Never truncate the table: the user chose the number of rows, and the newest are at the bottom.
    let mut table = Table::new(&headings)
        .optional(&["REVISION", "BY", "FROM", "BEFORE", "AFTER"])
        .at_most(usize::MAX)
        .if_empty("no changes in that time");
    for entry in entries {
        let (when, at, change) =
            (utc(entry.at_ms), &entry.revision, format_timestamps(&entry.change));
        let [before, after] =
            [&entry.before, &entry.after].map(|text| truncated_cell(&format_timestamps(text)));
        let reason = &entry.reason;
        table.row(&[
            &when,
            at,
            &entry.actor,
            &entry.proof,
            &entry.from,
            &change,
            &before,
            &after,
            reason,
        ]);
    }
    table
}

/// Returns a cell whose text is truncated to `TEXT_MAX` characters on a terminal.
fn truncated_cell(text: &str) -> Cell {
    if text.chars().count() <= TEXT_MAX {
        return text.into();
    }
    let kept: String = text.chars().take(TEXT_MAX - 3).collect();
    Cell::from(text).or_short(format!("{kept}..."))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::print::Output;

    #[test]
    fn long_texts_are_truncated_only_on_terminals() {
        let line = AuditLine {
            app: None,
            number: 7,
            revision: "1.42".parse().unwrap(),
            at_ms: 0,
            actor: "ann".into(),
            role: "operator".into(),
            proof: "token".into(),
            from: "192.0.2.9".into(),
            change: "freeze 1798243200000/1798416000000".into(),
            reason: "CHG-1".into(),
            before: "x".repeat(41),
            after: "drain until 1000000000000 ms, by ann".into(),
            hash: String::new(),
            emergency: None,
        };
        let (whole, cut) = ("x".repeat(41), format!("{}...", "x".repeat(29)));
        let (o, page) = Output::on_page(Some((240, 24)));
        o.table(&table(std::slice::from_ref(&line)));
        assert!(page.take().contains(&cut));
        let text = table(&[line]).render(false);
        let row = text.lines().nth(1).unwrap();
        let expected = format!(
            "1970-01-01 00:00:00Z  1.42      ann  token  192.0.2.9  freeze 2026-12-26 00:00:00Z/2026-12-28 00:00:00Z  {whole}  drain until 2001-09-09 01:46:40Z, by ann  CHG-1"
        );
        assert_eq!(row, expected);
    }
}
