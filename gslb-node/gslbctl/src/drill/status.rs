//! The `gslbctl drill status` command.

use super::report::about;
use crate::print::{Cell, Output, Table, Tone, ago, span};
use crate::read::{Read, tell_age};
use crate::{Result, Session};
use clap::Args;
use gslb_api::DrillsReply;
use gslb_model::percent::format_per_mille;

/// Show running drills and their progress.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gslbctl drill status\n  gslbctl drill status --json | jq '.running[].phase'"
)]
pub struct Status {
    #[command(flatten)]
    read: Read,
}

impl Status {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: DrillsReply = session.client()?.get("/v1/drills", &self.read.params()).await?;
        session.output.show(&reply, |o| tell(&reply, o))
    }
}

fn tell(reply: &DrillsReply, o: Output) {
    if reply.running.is_empty() {
        o.line("no drill is running");
        if let Some((last, end)) = reply.ended.last().and_then(|of| Some((of, of.ended.as_ref()?)))
        {
            let (id, when) = (last.id, ago(end.at_ms, reply.now_ms));
            let what = format!("{} on {} {when}: {}", end.how, about(last), end.why);
            o.line(&format!("last drill: {id}, {what} (see gslbctl drill report {id})"));
        }
    }
    let mut table =
        Table::new(&["DRILL", "TARGET", "PHASE", "TRAFFIC", "ENDS IN", "ABORT IF", "WHO", "WHY"])
            .spare(&["ABORT IF", "WHO"]);
    for drill in &reply.running {
        let (about, phase) = (about(drill), Cell::new(Tone::Warn, drill.phase.as_str()));
        let traffic = format_per_mille(drill.kept_per_mille);
        let back = span(drill.ends_ms.map_or(0, |at| at.saturating_sub(reply.now_ms)));
        let (abort, who) = (drill.abort_if.as_deref().unwrap_or("-"), &drill.owner);
        table.row(&[&drill.id, &about, &phase, &traffic, &back, &abort, who, &drill.reason]);
    }
    o.table(&table);
    tell_age(o, reply.revision, &reply.read);
}
