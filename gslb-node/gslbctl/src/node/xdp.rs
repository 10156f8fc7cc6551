//! The `gslbctl node xdp` command, and the table of AF_XDP interfaces.

use crate::client::Client;
use crate::print::{Table, Tone, count};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::{ListNodes, SwitchXdp};
use gslb_api::{NodesReply, XdpLine, XdpReply, XdpRequest, XdpState};

/// Switch a running node between AF_XDP and sockets.
#[derive(Debug, Args)]
#[command(after_help = "\
The command contacts the node directly and needs no quorum. It applies to all interfaces that `xdp` lists in the \
node's node.toml, and lasts until the node restarts. `gslbctl status --wide` shows the path of each interface.

`on` also retries interfaces that have failed. The exit code is 1 if an interface fails again.

Examples:
  gslbctl node xdp off fra-1 --reason \"packet capture\"
  gslbctl node xdp on fra-1")]
pub struct Xdp {
    /// Whether the node uses AF_XDP.
    #[arg(ignore_case = true)]
    state: Switch,
    /// The node's name or number.
    node: String,
    /// The reason for the change, which the node writes to its log.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Switch {
    /// Answer UDP queries with AF_XDP.
    On,
    /// Detach the XDP program, and answer with sockets.
    Off,
}

impl Xdp {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (context, client) = session.connect()?;
        let NodesReply { nodes, .. } = client.get(ListNodes).await?;
        let named = nodes.iter().find(|node| node.name.eq_ignore_ascii_case(&self.node));
        let node = named.or_else(|| nodes.iter().find(|node| self.node.parse() == Ok(node.id)));
        let node = node.filter(|node| !node.witness).ok_or_else(|| {
            CtlError::Usage(format!(
                "no node {:?} answers queries: see gslbctl node list",
                self.node
            ))
        })?;
        let client = Client::new(&context.with_only_server(&format!("https://{}", node.api)))?;
        let request =
            XdpRequest { on: self.state == Switch::On, reason: self.reason.unwrap_or_default() };
        let reply = client.submit(SwitchXdp, &request).await;
        let reply = reply.map_err(|error| error.for_node(&node.name, &node.api))?;
        let XdpReply { node, interfaces } = &reply;
        session.output.show(&reply, |o| {
            let Some(table) = table(interfaces.iter().map(|line| (node.as_str(), line))) else {
                return o
                    .line(&format!("{node} has no AF_XDP interfaces, and already uses sockets."));
            };
            o.table(&table);
            for XdpLine { interface, reason, .. } in interfaces {
                if let Some(reason) = reason {
                    o.paragraph(Tone::Warn, &format!("! {interface}: {reason}"));
                }
            }
            if !request.on {
                let note =
                    "A restart switches AF_XDP on again, unless you remove xdp from node.toml.";
                o.paragraph(Tone::Plain, note);
            }
        })?;
        let has_failed = interfaces.iter().any(|line| line.state == XdpState::Failed);
        if has_failed { Err(CtlError::AlreadyReported) } else { Ok(()) }
    }
}

/// Returns a table of interfaces with the names of their nodes, or `None` if there is no interface.
pub(crate) fn table<'r>(lines: impl Iterator<Item = (&'r str, &'r XdpLine)>) -> Option<Table> {
    let mut lines: Vec<_> = lines.collect();
    // A long table is cut short, so list the interfaces that use sockets first.
    lines.sort_by_key(|(node, line)| (line.queues > 0, *node));
    let mut table = Table::new(&["NODE", "INTERFACE", "UDP PATH", "QUEUES", "XDP PACKETS"]);
    for (node, line) in &lines {
        let path = match &line.state {
            XdpState::ZeroCopy => "AF_XDP, zero copy",
            XdpState::Copy => "AF_XDP, copy mode",
            XdpState::Starting => "sockets (starting)",
            XdpState::Off => "sockets (switched by an operator)",
            XdpState::Failed => "sockets (AF_XDP failed)",
            XdpState::Other(state) => state,
        };
        table.row(&[node, &line.interface, &path, &line.queues, &count(line.packets as usize)]);
    }
    (!lines.is_empty()).then_some(table)
}
