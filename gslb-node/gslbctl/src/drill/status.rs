//! The `gslbctl drill status` command.

use super::report::describe_target;
use crate::print::{Cell, Output, Table, Tone, ago, span};
use crate::read::{ReadSettings, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::DrillsReply;
use gslb_api::operations::ListDrills;
use gslb_model::percent::format_per_mille;
use gslb_state::drill::End;

/// Show running drills and their progress.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gslbctl drill status\n  gslbctl drill status --json | jq '.running[].phase'"
)]
pub struct Status {
    #[command(flatten)]
    read: ReadSettings,
}

impl Status {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: DrillsReply =
            session.client()?.get_with(ListDrills, &self.read.params()).await?;
        session.output.show(&reply, |o| print_status(&reply, o))
    }
}

fn print_status(reply: &DrillsReply, o: Output) {
    if reply.running.is_empty() {
        o.line("no drill is running");
        if let Some((last, end)) =
            reply.ended.last().and_then(|drill| Some((drill, drill.ended.as_ref()?)))
        {
            let (id, when) = (last.id, ago(end.at_ms, reply.now_ms));
            let reason = match (end.how, &last.result) {
                (End::Completed, Some(result)) => &result.summary,
                _ => &end.why,
            };
            let summary = format!("{} on {} {when}: {reason}", end.how, describe_target(last));
            o.line(&format!("last drill: {id}, {summary} (see gslbctl drill report {id})"));
        }
    }
    let mut table =
        Table::new(&["DRILL", "TARGET", "PHASE", "TRAFFIC", "ENDS IN", "ABORT IF", "WHO", "WHY"])
            .optional(&["ABORT IF", "WHO"]);
    for drill in &reply.running {
        let (target, phase) = (describe_target(drill), Cell::new(Tone::Warn, drill.phase.as_str()));
        let traffic = format_per_mille(drill.kept_per_mille);
        let back = span(drill.ends_ms.map_or(0, |at| at.saturating_sub(reply.now_ms)));
        let (abort, owner) = (drill.abort_if.as_deref().unwrap_or("-"), &drill.owner);
        table.row(&[&drill.id, &target, &phase, &traffic, &back, &abort, owner, &drill.reason]);
    }
    o.table(&table);
    print_staleness(o, reply.revision, &reply.read);
}
