//! The `gslbctl cluster takeovers` command.

use super::discarded::print_changes;
use crate::print::{Output, Table, Tone, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::TakeoversReply;
use gslb_api::operations::ListTakeovers;

/// List past takeovers, lost nodes, conflicts and discarded changes.
#[derive(Debug, Args)]
#[command(after_help = "\
A choice between two sides also starts a new history, so it is listed as a takeover. A saved file is a backup of the \
discarded state, with its secrets encrypted. It is on the machine of the listed node.

Examples:
  gslbctl cluster takeovers
  gslbctl cluster takeovers --json | jq '.discarded[].changes'")]
pub struct Takeovers {
    #[command(flatten)]
    read: Read,
}

impl Takeovers {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: TakeoversReply =
            session.client()?.get_with(ListTakeovers, &self.read.params()).await?;
        session.output.show(&reply, |o| print(o, &reply))
    }
}

fn print(output: Output, reply: &TakeoversReply) {
    let mut table = Table::new(&["HISTORY", "TIME", "FROM", "USER", "SURVIVORS", "REASON"])
        .if_empty("no takeovers");
    for line in &reply.takeovers {
        let (history, from) = (line.history.to_string(), line.from.to_string());
        let (time, survivors) = (utc(line.at_ms), line.survivors.join(", "));
        table.row(&[&history, &time, &from, &line.actor, &survivors, &line.reason]);
    }
    output.table(&table);
    for conflict in &reply.conflicts {
        let text = format!("in conflict with {}: {}", conflict.nodes.join(", "), conflict.reason);
        output.paragraph(Tone::Bad, &text);
    }
    if !reply.lost.is_empty() {
        output.styled_line(Tone::Warn, &format!("lost nodes: {}", reply.lost.join(", ")));
    }
    if reply.rollovers_paused {
        output.styled_line(Tone::Warn, "DNSSEC key rollovers are paused");
    }
    if !reply.discarded.is_empty() {
        output.line("");
        print_changes(output, &reply.discarded);
    }
    for list in &reply.discarded {
        if let Some(file) = &list.file {
            output.line(&format!("saved on {}: {file}", list.node));
        }
    }
    print_staleness(output, reply.revision, &reply.read);
}
