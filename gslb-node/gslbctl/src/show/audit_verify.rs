//! The `gslbctl audit verify` command.

use crate::client::Client;
use crate::context::Context;
use crate::print::{Cell, Table, Tone};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::{AuditVerdict, MemberKind, NodeLine, NodesReply, Verdict};
use std::time::Duration;

/// The request timeout. Verifying years of records can take a while.
const VERIFY_WITHIN: Duration = Duration::from_secs(120);

/// Verify every record and hash link on every node.
#[derive(Debug, Args)]
#[command(after_help = "\
Every node in the context file checks its own audit files link by link, and against the committed \
state. Reports the first bad record. Exit code 1 if there is one, or if a node could not be reached.

Examples:
  gslbctl audit verify
  gslbctl audit verify --json | jq '.[] | select(.broken != null)'")]
pub(super) struct Verify;

impl Verify {
    /// Requests every node to verify its audit trail: first the nodes in the context file, then the other members.
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (context, output) = (session.context()?, session.output);
        let ask = async |server: &str| {
            let client = Client::new(&context.only(server))?.telling(output);
            client.get_within("/v1/audit/verify", &(), VERIFY_WITHIN).await
        };
        let (mut verdicts, mut silent): (Vec<AuditVerdict>, Vec<CtlError>) =
            (Vec::new(), Vec::new());
        for server in context.servers() {
            ask(server)
                .await
                .map_or_else(|error| silent.push(error), |verdict| verdicts.push(verdict));
        }
        for server in unasked(&context, &verdicts).await {
            ask(&server)
                .await
                .map_or_else(|error| silent.push(error), |verdict| verdicts.push(verdict));
        }
        // If every node failed, as with a missing role, return the error itself.
        if verdicts.is_empty()
            && let Some(error) = silent.pop()
        {
            return Err(error);
        }
        let broken = verdicts.iter().any(|verdict| verdict.verdict.broken.is_some());
        output.show(&verdicts, |o| {
            o.table(&verdict_table(&verdicts));
            for verdict in &verdicts {
                if let Some(broken) = &verdict.verdict.broken {
                    let (node, number) = (&verdict.node, broken.number);
                    let what =
                        format!("{node}: record {number} in {}: {}", broken.place, broken.why);
                    o.line_in(Tone::Bad, &what);
                }
                if verdict.verdict.expired > 0 {
                    let (node, expired) = (&verdict.node, verdict.verdict.expired);
                    o.line(&format!(
                        "{node}: records 1 to {expired} have expired and were deleted"
                    ));
                }
                if let Some(missing) = &verdict.missing {
                    o.line_in(Tone::Warn, &format!("{}: {missing}", verdict.node));
                }
            }
            silent.iter().for_each(|error| o.line_in(Tone::Bad, &error.to_string()));
        })?;
        if output.json {
            silent.iter().for_each(|error| output.error(error));
        }
        if broken || !silent.is_empty() { Err(CtlError::Told) } else { Ok(()) }
    }
}

/// Returns the URLs of the members that the context file does not list, such as nodes that joined with a token.
async fn unasked(context: &Context, verdicts: &[AuditVerdict]) -> Vec<String> {
    let Ok(client) = Client::new(context) else { return Vec::new() };
    let reply: Result<NodesReply> = client.get("/v1/nodes", &()).await;
    let nodes = reply.map_or_else(|_| Vec::new(), |reply| reply.nodes);
    let is_asked = |node: &NodeLine| verdicts.iter().any(|verdict| verdict.node == node.name);
    // Observers have no audit trail.
    let unasked =
        nodes.into_iter().filter(|node| node.member != MemberKind::Observer && !is_asked(node));
    let servers = unasked.map(|node| format!("https://{}", node.api));
    servers.filter(|server| !context.servers().contains(server)).collect()
}

fn verdict_table(verdicts: &[AuditVerdict]) -> Table {
    let mut table = Table::new(&["NODE", "RECORDS", "FROM", "TO", "FILES", "HEAD", "VERDICT"])
        .spare(&["HEAD", "FILES"]);
    for AuditVerdict { node, verdict, .. } in verdicts {
        let holds = match &verdict.broken {
            None => Cell::new(Tone::Good, "all links are intact"),
            Some(broken) => Cell::new(Tone::Bad, format!("broken at {}", broken.number)),
        };
        let Verdict { records, first, last, files, head, .. } = verdict;
        let head: String = head.chars().take(16).collect();
        table.row(&[node, records, first, last, files, &head, &holds]);
    }
    table
}
