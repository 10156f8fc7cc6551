//! The `gslbctl cluster choose` command.

use super::Confirmation;
use super::discarded::print_changes;
use crate::client::LARGE_CHANGE_TIMEOUT;
use crate::print::{Output, Tone};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::ChooseSplitSide;
use gslb_api::{ChooseSideReply, ChooseSideRequest};

/// Choose the side of a split cluster that stays.
#[derive(Debug, Args)]
#[command(after_help = "\
The cluster is split if lost nodes return with changes that the survivors of a takeover lack, or if both sides took \
over. Both sides keep answering DNS queries until an admin chooses one.

The nodes of the other side save their state to a backup file and rejoin. Their changes are discarded, except that \
removed nodes and revoked credentials remain so. `gslbctl cluster takeovers` lists the files and the changes.

Examples:
  gslbctl cluster choose iad-1 --plan
  gslbctl cluster choose iad-1 --reason INC-45 --confirm prod")]
pub struct Choose {
    /// The name or number of a member of the side that stays.
    node: String,
    #[command(flatten)]
    confirmation: Confirmation,
}

impl Choose {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (Self { node, confirmation }, output) = (self, session.output);
        let client = session.client()?;
        let request = ChooseSideRequest { node, plan: true, ..ChooseSideRequest::default() };
        let plan: ChooseSideReply =
            client.submit_within(ChooseSplitSide, &request, LARGE_CHANGE_TIMEOUT).await?;
        if confirmation.plan {
            return output.show(&plan, |o| print(o, &plan));
        }
        confirmation.require(&plan.cluster, output, |o| print(o, &plan))?;
        let reason = confirmation.reason.unwrap_or_default();
        let request = ChooseSideRequest { confirm: plan.cluster, reason, plan: false, ..request };
        let reply: ChooseSideReply = client
            .without_failover()
            .submit_within(ChooseSplitSide, &request, LARGE_CHANGE_TIMEOUT)
            .await?;
        output.show(&reply, |o| print(o, &reply))
    }
}

fn print(output: Output, reply: &ChooseSideReply) {
    let ChooseSideReply { cluster, revision, .. } = reply;
    output.line(&format!("stays: {}", reply.stays.join(", ")));
    output.line(&format!("gives way: {}", reply.gives_way.join(", ")));
    if !reply.removed.is_empty() {
        let removed = reply.removed.join(", ");
        output.styled_line(Tone::Warn, &format!("removed by the other side: {removed}"));
    }
    print_changes(output, &reply.discarded);
    reply.active_sites.iter().for_each(|site| output.line(&format!("active site {site}")));
    if reply.done {
        output.line(&format!("chosen: cluster {cluster} continues at revision {revision}"));
        let next = "The other nodes now save their state, and rejoin unless they were removed. \
                    gslbctl cluster takeovers lists their files.";
        output.paragraph(Tone::Faint, next);
    } else {
        output.line(&format!("plan: cluster {cluster} would continue at revision {revision}"));
    }
}
