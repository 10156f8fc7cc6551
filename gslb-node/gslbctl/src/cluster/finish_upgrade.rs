//! The `gslbctl cluster finish-upgrade` command.

use crate::change::{PlanOrWait, print_answers};
use crate::print::{Output, Tone};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::FinishClusterUpgrade;
use gslb_api::{FinishUpgradeReply, FinishUpgradeRequest};

/// Switch an upgraded cluster to the formats and steering rules of the new version.
#[derive(Debug, Args)]
#[command(after_help = "\
Until you run this command, any node can return to the previous version with all changes kept. Afterwards, the only \
way back is to restore a backup. Every voter and learner must be running the new version. The command needs the role \
admin, and does nothing if the upgrade is already finished. It has the same safety checks as `apply`.

Examples:
  gslbctl cluster finish-upgrade --plan
  gslbctl cluster finish-upgrade --reason CHG-7 --wait")]
pub struct FinishUpgrade {
    /// Finish although observers, lost nodes or added nodes are older or unreachable. An older node receives no changes
    /// until you upgrade it.
    #[arg(long)]
    leave_behind: bool,
    /// The reason, for the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    reason: String,
    #[command(flatten)]
    how: PlanOrWait,
}

impl FinishUpgrade {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { leave_behind, reason, how: PlanOrWait { plan, wait } } = self;
        let (client, request) =
            (session.client()?, FinishUpgradeRequest { plan, leave_behind, reason });
        let reply: FinishUpgradeReply = client.submit(FinishClusterUpgrade, &request).await?;
        if !session.output.json {
            print(&reply, session.output);
        }
        let waited = wait.until_served(&client, reply.revision).await?;
        session.finish_change(&reply, waited.as_ref())?;
        if reply.refused.is_some() { Err(CtlError::AlreadyReported) } else { Ok(()) }
    }
}

fn print(reply: &FinishUpgradeReply, o: Output) {
    let FinishUpgradeReply { release, revision, .. } = reply;
    if reply.from == reply.to {
        return o.line(&format!("the upgrade to {release} is already finished"));
    }
    o.line(&match reply.done {
        true => format!("the upgrade to {release} is finished: committed at revision {revision}"),
        false => format!("plan: finish the upgrade to {release}. Nothing was changed."),
    });
    o.paragraph(
        Tone::Plain,
        "- No node can return to an older version, except by restoring a backup. Older observers receive no changes.",
    );
    reply.changes.iter().for_each(|change| o.paragraph(Tone::Plain, &format!("- {change}")));
    match &reply.answers {
        Some(answers) => print_answers(answers, o),
        None => o.line("answers: no name gains or loses records"),
    }
    if reply.left_behind.is_empty() {
        o.line("left behind: no node");
    }
    for node in &reply.left_behind {
        let label = if reply.refused.is_some() { "not ready" } else { "left behind" };
        o.styled_line(Tone::Warn, &format!("{label}: {}", node.describe()));
    }
    for note in &reply.notes {
        o.paragraph(Tone::Warn, &format!("note: {note}"));
    }
    if let Some(reason) = &reply.refused {
        format!("! this would be refused: {reason}")
            .lines()
            .for_each(|line| o.paragraph(Tone::Bad, line));
    }
}
