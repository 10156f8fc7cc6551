//! The `gslbctl cluster take-over` command.

use super::Confirmation;
use crate::client::Client;
use crate::client::LARGE_CHANGE_TIMEOUT;
use crate::print::{Output, Table, Tone};
use crate::{CtlError, Result, Session};
use clap::Args;
use futures::future::join_all;
use gslb_api::operations::{ListNodes, TakeOverCluster};
use gslb_api::{Consistency, ErrorBody, ErrorCode, ReadParams, TakeOverReply, TakeOverRequest};
use std::time::Duration;

/// How long each server of the context has to prove that it has a quorum.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);
/// The HTTP status with which a node refuses a takeover while it reaches a quorum.
const STATUS_CONFLICT: u16 = 409;

/// Turn the surviving members into a working cluster after the quorum is lost.
#[derive(Debug, Args)]
#[command(
    visible_alias = "takeover",
    after_help = "\
The members that reach each other continue from the newest state that any of them has. They keep answering DNS \
queries, and need no backup, restart or new certificate. The command needs the role admin. It is refused while the \
contacted node, or any server of the context file, reaches a quorum.

The other members become lost nodes. They rejoin by themselves when they return, unless they hold changes that the \
survivors lack. In that case, see `gslbctl cluster choose`. DNSSEC key rollovers are paused until every lost node has \
rejoined or been removed.

To move traffic, you do not need a takeover: drain, force, set-weight and clear take --emergency.

Examples:
  gslbctl cluster take-over --plan
  gslbctl cluster take-over --reason INC-45
  gslbctl cluster take-over --reason INC-45 --confirm prod"
)]
pub struct TakeOver {
    #[command(flatten)]
    confirmation: Confirmation,
}

impl TakeOver {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (client, output, confirmation) = (session.client()?, session.output, self.confirmation);
        let request = TakeOverRequest { plan: true, ..TakeOverRequest::default() };
        let plan: TakeOverReply =
            client.submit_within(TakeOverCluster, &request, LARGE_CHANGE_TIMEOUT).await?;
        refuse_if_any_server_has_quorum(&client).await?;
        if confirmation.plan {
            return output.show(&plan, |o| print(o, &plan));
        }
        confirmation.require(&plan.cluster, output, |o| print(o, &plan))?;
        let reason = confirmation.reason.unwrap_or_default();
        let request = TakeOverRequest { confirm: plan.cluster, reason, plan: false };
        // A retry at another server could reach the other side of a partition, and start a rival takeover.
        let reply: TakeOverReply = client
            .without_failover()
            .submit_within(TakeOverCluster, &request, LARGE_CHANGE_TIMEOUT)
            .await?;
        output.show(&reply, |o| print(o, &reply))
    }
}

/// Returns an error if a server of the context has a quorum. The operator may reach a majority that the contacted node
/// cannot reach, or nodes that have already taken over.
async fn refuse_if_any_server_has_quorum(client: &Client) -> Result<()> {
    let params = ReadParams { consistency: Consistency::Linearizable };
    let reads = client.servers().iter().map(|server| async move {
        let client = client.for_server(server);
        let read = client.call_within(ListNodes, &params, QUORUM_TIMEOUT);
        read.await.is_ok().then_some(server)
    });
    let Some(server) = join_all(reads).await.into_iter().flatten().next() else { return Ok(()) };
    let message = format!(
        "{server} has a quorum and accepts changes, so a takeover is not needed. Repair the network \
         of the nodes that are cut off"
    );
    let body = ErrorBody::new(ErrorCode::QuorumReachable, message);
    Err(CtlError::Refused { status: STATUS_CONFLICT, body })
}

fn print(output: Output, reply: &TakeOverReply) {
    let TakeOverReply { cluster, revision, .. } = reply;
    let mut table = Table::new(&["NODE", "AFTER THE TAKEOVER", "LAST LOG INDEX"]);
    for survivor in &reply.survivors {
        let part = match (survivor.is_pending, survivor.is_source) {
            (true, _) => "member, still joining",
            (false, true) => "member, has the newest state",
            (false, false) => "member",
        };
        table.row(&[&survivor.name, &part, &survivor.last_log_index]);
    }
    for name in &reply.lost {
        table.row(&[name, &"lost", &"-"]);
    }
    output.table(&table);
    reply.active_sites.iter().for_each(|site| output.line(&format!("active site {site}")));
    for name in &reply.outdated {
        let warning = format!(
            "The state of {name} may be older than what it has served: the node restarted before its disk could \
             store the last changes. Check the active sites, and start a lost node if you can."
        );
        output.paragraph(Tone::Warn, &warning);
    }
    for change in &reply.unconfirmed {
        output.styled_line(
            Tone::Warn,
            &format!("the takeover commits an unconfirmed change: {change}"),
        );
    }
    if !reply.unconfirmed.is_empty() {
        output.line("A later emergency change to the same target takes precedence.");
    }
    if !reply.stalled.is_empty() {
        let (nodes, when) = (reply.stalled.join(", "), if reply.done { "now" } else { "first" });
        let advice = format!(
            "Stop {nodes} {when}, or power them off. Their disks hang, but they still answer queries, and would \
             form a quorum of their own when the disks return."
        );
        output.paragraph(Tone::Warn, &advice);
    }
    if reply.done {
        output.line(&format!("took over: cluster {cluster} continues at revision {revision}"));
        let next = "Lost nodes rejoin by themselves when they return. Remove a node that will not \
                    return with gslbctl node remove.";
        output.paragraph(Tone::Faint, next);
    } else {
        output.line(&format!("plan: cluster {cluster} would continue at revision {revision}"));
        let risk = "If the lost nodes still run and accept changes, an admin must later choose one \
                    side, and the changes of the other side are discarded.";
        output.paragraph(Tone::Warn, risk);
    }
}
