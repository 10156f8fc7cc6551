//! The `gslbctl audit verify` command.

use crate::client::Client;
use crate::context::Context;
use crate::print::{Cell, Table, Tone};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::{ListNodes, VerifyAudit};
use gslb_api::{AuditVerdict, MemberKind, NodesReply, TrailVerification};
use std::time::Duration;

/// The request timeout. Verifying years of records can take a while.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(120);

/// Verify the hash chain of the audit trail on every node.
#[derive(Debug, Args)]
#[command(after_help = "\
Each node in the context file checks the hash chain in its own audit files, and compares it with the committed \
state. The command reports the first invalid record. The exit code is 1 if a record is invalid, the nodes have \
different histories, or a node is unreachable.

Examples:
  gslbctl audit verify
  gslbctl audit verify --json | jq '.[] | select(.broken != null)'")]
pub(super) struct Verify;

impl Verify {
    /// Requests every node to verify its audit trail: first the nodes in the context file, then the other members.
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (context, output) = (session.context()?, session.output);
        let verify = async |server: &str| {
            let client = Client::new(&context.with_only_server(server))?.with_progress(output);
            client.call_within(VerifyAudit, &(), VERIFY_TIMEOUT).await
        };
        let (mut verdicts, mut errors): (Vec<AuditVerdict>, Vec<(String, CtlError)>) =
            (Vec::new(), Vec::new());
        for server in context.servers() {
            match verify(server).await {
                Ok(verdict) => verdicts.push(verdict),
                Err(error) => errors.push((server.clone(), error)),
            }
        }
        let members = members(&context).await;
        for (server, name) in &members {
            let is_verified = verdicts.iter().any(|verdict| verdict.node == *name);
            if !is_verified && !context.servers().contains(server) {
                match verify(server).await {
                    Ok(verdict) => verdicts.push(verdict),
                    Err(error) => errors.push((server.clone(), error)),
                }
            }
        }
        // If the request failed on every node, for example because the user lacks the role, return the last error
        // instead of an empty report.
        if verdicts.is_empty()
            && let Some((_, error)) = errors.pop()
        {
            return Err(error);
        }
        let name_node = |(server, error): (String, CtlError)| {
            let member = members.iter().find(|(url, _)| *url == server);
            error.for_node(member.map_or("the node", |(_, name)| name), &server)
        };
        let errors: Vec<CtlError> = errors.into_iter().map(name_node).collect();
        let broken =
            verdicts.iter().any(|it| it.verdict.broken.is_some() || !it.differs_from.is_empty());
        output.show(&verdicts, |o| {
            o.table(&verdict_table(&verdicts));
            for verdict in &verdicts {
                if let Some(broken) = &verdict.verdict.broken {
                    let (node, number) = (&verdict.node, broken.number);
                    let message =
                        format!("{node}: record {number} in {}: {}", broken.place, broken.why);
                    o.styled_line(Tone::Bad, &message);
                }
                if !verdict.differs_from.is_empty() {
                    let (node, others) = (&verdict.node, verdict.differs_from.join(", "));
                    let message = format!(
                        "{node}: its history differs from that of {others} (gslbctl status)"
                    );
                    o.styled_line(Tone::Bad, &message);
                }
                if verdict.verdict.expired > 0 {
                    let (node, expired) = (&verdict.node, verdict.verdict.expired);
                    o.line(&format!(
                        "{node}: records 1 to {expired} have expired and were deleted"
                    ));
                }
                if let Some(missing) = &verdict.missing {
                    o.styled_line(Tone::Warn, &format!("{}: {missing}", verdict.node));
                }
            }
            errors.iter().for_each(|error| o.styled_line(Tone::Bad, &error.to_string()));
        })?;
        if output.json {
            errors.iter().for_each(|error| output.error(error));
        }
        if broken || !errors.is_empty() { Err(CtlError::AlreadyReported) } else { Ok(()) }
    }
}

/// Returns the URL and name of each member. The context file may lack some, such as nodes that joined with a token.
async fn members(context: &Context) -> Vec<(String, String)> {
    let Ok(client) = Client::new(context) else { return Vec::new() };
    let reply: Result<NodesReply> = client.get(ListNodes).await;
    let nodes = reply.map_or_else(|_| Vec::new(), |reply| reply.nodes);
    // Observers have no audit trail.
    let members = nodes.into_iter().filter(|node| node.member != MemberKind::Observer);
    members.map(|node| (format!("https://{}", node.api), node.name)).collect()
}

fn verdict_table(verdicts: &[AuditVerdict]) -> Table {
    let mut table = Table::new(&["NODE", "RECORDS", "FROM", "TO", "FILES", "HEAD", "VERDICT"])
        .optional(&["HEAD", "FILES"]);
    for AuditVerdict { node, verdict, .. } in verdicts {
        let result = match &verdict.broken {
            None if verdict.records == 0 && verdict.in_state > 0 => Cell::new(
                Tone::Good,
                format!("all links are intact ({} records, not yet in files)", verdict.in_state),
            ),
            None => Cell::new(Tone::Good, "all links are intact"),
            Some(broken) => Cell::new(Tone::Bad, format!("broken at {}", broken.number)),
        };
        let TrailVerification { records, first, last, files, head, .. } = verdict;
        let head: String = head.chars().take(16).collect();
        table.row(&[node, records, first, last, files, &head, &result]);
    }
    table
}
