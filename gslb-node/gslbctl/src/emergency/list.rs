//! The `gslbctl emergency list` command.

use crate::print::{Cell, Output, Table, Tone, ago, format_timestamps, span};
use crate::read::{ReadSettings, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::ListEmergencyChanges;
use gslb_api::{EmergencyLine, EmergencyReply, EmergencyState};

/// List the emergency changes that are not committed yet, and those that were dropped.
#[derive(Debug, Args)]
#[command(after_help = "\
To make an emergency change, add --emergency to `drain`, `force`, `set-weight` or `clear`. The list is that of the \
contacted node; a node that it cannot reach may have other changes. Committed changes are in `gslbctl audit`.

Examples:
  gslbctl emergency list
  gslbctl emergency list --json | jq '.changes[] | select(.state == \"dropped\")'")]
pub struct List {
    #[command(flatten)]
    read: ReadSettings,
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: EmergencyReply =
            session.client()?.get_with(ListEmergencyChanges, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            print(&reply.changes, reply.now_ms, o);
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

fn print(changes: &[EmergencyLine], now_ms: u64, o: Output) {
    let headings = ["ID", "STATE", "CHANGE", "LEFT", "MADE", "NODE", "WHO", "WHY"];
    let mut table =
        Table::new(&headings).optional(&["NODE", "MADE"]).if_empty("no emergency changes");
    for line in changes {
        let (tone, expires_ms) = match line.state {
            EmergencyState::Active => (Tone::Warn, line.expires_ms),
            EmergencyState::Conflicting | EmergencyState::Dropped => (Tone::Bad, None),
            _ => (Tone::Faint, None),
        };
        let left = expires_ms.map_or_else(|| "-".to_owned(), |at| span(at.saturating_sub(now_ms)));
        table.row(&[
            &line.id,
            &Cell::new(tone, line.state.as_str()),
            &format_timestamps(&line.change),
            &left,
            &ago(line.at_ms, now_ms),
            &line.node,
            &line.actor,
            &line.reason,
        ]);
    }
    o.table(&table);
    for line in changes {
        if let Some(conflict) = &line.conflict {
            o.paragraph(Tone::Warn, &format!("! {} is not served: {conflict}", line.id));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_active_change_has_time_left() {
        let active = EmergencyLine {
            id: "1000-3".to_owned(),
            state: EmergencyState::Active,
            change: "drain region fra".to_owned(),
            actor: "ann".to_owned(),
            reason: "INC-1".to_owned(),
            node: "n3".to_owned(),
            at_ms: 1_000,
            expires_ms: Some(3_661_000),
            conflict: None,
        };
        let dropped = EmergencyLine {
            id: "2000-3".to_owned(),
            state: EmergencyState::Dropped,
            conflict: Some("bob changed fra".to_owned()),
            ..active.clone()
        };
        let (output, page) = Output::on_page(None);
        print(&[active, dropped], 61_000, output);
        let text = page.take();
        let row = |id: &str| text.lines().find(|line| line.starts_with(id)).unwrap();
        assert!(row("1000-3").contains(" 1h ") && !row("2000-3").contains(" 1h "), "{text}");
        assert!(text.contains("! 2000-3 is not served: bob changed fra"), "{text}");
    }
}
