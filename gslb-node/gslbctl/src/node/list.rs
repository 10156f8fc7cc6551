//! The `gslbctl node list` command.

use super::versions::version_cell;
use crate::print::{Cell, Table, Tone, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::ListNodes;
use gslb_api::{MemberKind, NodeLine, NodesReply, SeatLine};

/// List the nodes, with their roles and versions.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gslbctl node list\n  gslbctl node list --json | jq '.nodes[].name'"
)]
pub struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (context, client) = session.connect()?;
        let reply: NodesReply = client.get_with(ListNodes, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            o.table(&table(&reply.nodes));
            let voters = reply.nodes.iter().filter(|node| node.member == MemberKind::Voter);
            let voters = voters.filter(|node| node.serves());
            let voters: Vec<String> = voters.map(|node| format!("https://{}", node.api)).collect();
            let missing = voters.iter().filter(|server| !context.servers().contains(server));
            let missing: Vec<&str> = missing.map(String::as_str).collect();
            // Suggest adding the missing voters to the context file only if the file lists fewer servers than there are
            // voters. Otherwise the file may list the same nodes under other host names.
            if !missing.is_empty() && context.servers().len() < voters.len() {
                let (missing, path) = (missing.join(", "), context.path().display());
                let hint = format!(
                    "{path} does not list {missing}: add it to `servers`, for when other nodes fail"
                );
                o.paragraph(Tone::Faint, &hint);
            }
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

fn table(nodes: &[NodeLine]) -> Table {
    let mut table = Table::new(&["ID", "NODE", "MEMBER", "RAFT", "API", "CERTIFICATE", "VERSION"])
        .optional(&["CERTIFICATE", "RAFT"])
        .worst_first();
    for node in nodes {
        let role = node.seat;
        let is_special = role != SeatLine::default();
        let words = [
            (node.witness, "witness"),
            (node.leads, "leader"),
            (role.standby, "standby"),
            (role.drained, "drained"),
        ];
        let words = words.iter().filter(|(holds, _)| *holds).map(|(_, word)| format!(", {word}"));
        let replaced = role.replaced_by.map(|by| format!(", replaced by {by}"));
        let member = node.member.to_string() + &words.chain(replaced).collect::<String>();
        let is_absent = matches!(node.member, MemberKind::Added | MemberKind::Lost);
        let tone = if is_absent || is_special { Tone::Warn } else { Tone::Plain };
        let (member, until) = (Cell::new(tone, member), until(node.certificate_ends_s));
        let version = version_cell(node, nodes);
        table.row(&[&node.id, &node.name, &member, &node.raft, &node.api, &until, &version]);
    }
    table
}

/// Formats a certificate's expiry time, or returns an empty string if the time is unknown.
fn until(ends_s: Option<i64>) -> String {
    let ends_ms = ends_s.and_then(|s| u64::try_from(s).ok()).map(|s| s.saturating_mul(1_000));
    ends_ms.map_or_else(String::new, |ms| format!("until {}", utc(ms)))
}
