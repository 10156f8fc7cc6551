//! The arguments of `gslbctl doctor`, the order of its checks, and its report.

use super::{api, checklist, dns, reports, zones};
use crate::delegation::{Finding, Findings, Level, Served, server_address, table};
use crate::print::{Output, Tone, plural};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_model::DnsName;
use serde::Serialize;
use std::net::SocketAddr;

/// Check ports, clocks, certificates, disks, delegations and the production checklist.
#[derive(Debug, Args)]
#[command(after_help = "\
Runs the checks from this machine, and suggests a fix for each problem. Run the command outside the \
nodes' network too, because resolvers connect from there. If no node responds, the command still \
checks the ports of the servers in the context file.

The findings named checklist/ITEM are the items of docs/production-checklist.md. A missed item is a \
warning.

Exit codes: 0 if all findings are ok or warnings, 1 if there is a fault or a check was not possible.

Examples:
  gslbctl doctor
  gslbctl doctor --zone gslb.example.com --parent 192.0.2.53
  gslbctl doctor --no-delegation  # before the zones are delegated
  gslbctl doctor --dns 192.0.2.80  # behind a load balancer
  gslbctl doctor --json | jq '.findings[] | select(.level != \"ok\")'")]
pub struct Doctor {
    /// Check the delegation of this zone; repeatable [default: the first 20 zones].
    #[arg(long = "zone", value_name = "ZONE")]
    pub(super) zones: Vec<DnsName>,
    /// A name server of the parent zone, as ADDRESS or ADDRESS:PORT; repeatable [default: found through the system's
    /// resolver].
    #[arg(long, value_name = "ADDRESS", value_parser = server_address)]
    pub(super) parent: Vec<SocketAddr>,
    /// Skip the delegation checks, and contact only the nodes.
    #[arg(long, conflicts_with_all = ["zones", "parent"])]
    no_delegation: bool,
    /// Check DNS at this ADDRESS or ADDRESS:PORT instead of at each node, such as at a load balancer; repeatable.
    #[arg(long, value_name = "ADDRESS", value_parser = server_address)]
    pub(super) dns: Vec<SocketAddr>,
    /// The DNS port of the zones' name servers, and of nodes that do not report their port.
    #[arg(long, default_value_t = 53)]
    pub(super) port: u16,
}

#[derive(Serialize)]
struct Report {
    verdict: Level,
    findings: Vec<Finding>,
}

impl Doctor {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (context, _) = session.connect()?;
        session.output.progress("checking; servers that do not answer take a few seconds");
        let mut findings = Findings::default();
        let validity = context.validity()?;
        let served = match api::check(&context, &mut findings).await? {
            Some(client) => Served::read(&client).await,
            None => Err(CtlError::Response("no node is reachable".to_owned())),
        };
        match &served {
            Ok(served) => {
                reports::check_reports(served, &mut findings);
                let (config, nodes) = (&served.config, &served.status.nodes);
                checklist::check(&checklist::Cluster { config, nodes }, &mut findings);
            }
            Err(error) => findings.check("cluster").unknown(
                format!("quorum, disks, GeoIP data and certificates: {}", error.summary()),
                "on each node: journalctl -u gslb-node, and gslb-node check --config node.toml",
            ),
        }
        let served = served.ok();
        let status = served.as_ref().map(|served| &served.status);
        reports::check_own_certificate(&validity, status, findings.check("certificate"));
        let delegations = async {
            if self.no_delegation { Vec::new() } else { zones::check(&self, served.as_ref()).await }
        };
        let (ports, delegations) =
            tokio::join!(dns::check(&self, &context, served.as_ref()), delegations);
        let mut findings = [findings.0, ports, delegations].concat();
        // Print the most severe findings last, where the user looks when the command ends.
        findings.sort_by_key(|finding| (finding.level, finding.what));
        let verdict = findings.last().map_or(Level::Ok, |finding| finding.level);
        let report = Report { verdict, findings };
        session.output.show(&report, |o| print_report(&report, o))?;
        if verdict > Level::Warn { Err(CtlError::AlreadyReported) } else { Ok(()) }
    }
}

fn print_report(report: &Report, output: Output) {
    output.table(&table(&report.findings));
    let count = |level| report.findings.iter().filter(|finding| finding.level == level).count();
    let counts = format!(
        "{}, {}, {} not checked, {} ok",
        plural(count(Level::Fault), "fault"),
        plural(count(Level::Warn), "warning"),
        count(Level::Unknown),
        count(Level::Ok)
    );
    let tone = match report.verdict {
        Level::Ok => Tone::Good,
        Level::Warn => Tone::Warn,
        Level::Unknown | Level::Fault => Tone::Bad,
    };
    output.styled_line(tone, &counts);
}
