//! The `gslbctl latency status` command.

use crate::print::{Table, Tone, ago, now_ms, plural};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::GetLatency;
use gslb_api::{LatencyReply, MeasuredLatency, RegionReports};

/// Show which regions report RTTs, and where the fastest region is not the nearest.
#[derive(Debug, Args)]
#[command(after_help = "\
The output does not depend on the policies. With the `latency` filter, clients already get the faster region. With \
`proximity` or `geo`, the table shows how much they would gain.

Examples:
  gslbctl latency status
  gslbctl latency status --json | jq '.measured.detours'")]
pub struct Status {
    #[command(flatten)]
    read: Read,
}

impl Status {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let reply: LatencyReply =
            session.client()?.get_with(GetLatency, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let measured = &reply.measured;
            o.line(&headline(&reply));
            for reports in reply.reports.iter().flatten().filter(|reports| reports.impossible > 0) {
                o.line(&describe_impossible(reports));
            }
            for region in &measured.doubted {
                let problem =
                    "reports RTTs faster than the speed of light allows, so they are ignored";
                let hint = "is its load balancer behind a proxy?";
                o.paragraph(Tone::Warn, &format!("! {region} {problem}: {hint}"));
            }
            if let Some(rollback) = &reply.rolled_back {
                let (by, reason) = (&rollback.by, &rollback.reason);
                let effect = "no new measurements are taken (gslbctl latency resume)";
                o.paragraph(Tone::Warn, &format!("! rolled back by {by}: {reason}; {effect}"));
            }
            if let Some(gain) = gain(measured) {
                o.line(&gain);
                o.line("");
                let mut table =
                    Table::new(&["CLIENTS", "NEAREST", "FASTEST", "GAIN", "CONNECTIONS"]);
                for detour in &measured.detours {
                    let country = detour.country.as_deref().unwrap_or("unknown");
                    let (ms, percent) =
                        (format!("{:.0} ms", detour.gain_ms), format!("{:.1} %", detour.percent));
                    table.row(&[&country, &detour.nearest, &detour.fastest, &ms, &percent]);
                }
                o.table(&table);
            }
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

/// Describes how many measurements of a region were ignored as impossible.
fn describe_impossible(reports: &RegionReports) -> String {
    let RegionReports { region, measurements, impossible } = reports;
    format!(
        "{region}: {impossible} of {measurements} measurements ignored as faster than the speed of light allows"
    )
}

/// Describes the active table, and lists the regions that report RTTs.
fn headline(reply: &LatencyReply) -> String {
    let regions: Vec<&str> = match &reply.reports {
        Some(reports) => reports.iter().map(|reports| reports.region.as_str()).collect(),
        None => reply.measured.reporting.iter().map(String::as_str).collect(),
    };
    let reporting = if regions.is_empty() { "no region".to_owned() } else { regions.join(", ") };
    match reply.at_ms {
        None if regions.is_empty() => {
            "no RTTs are measured: see gslbctl latency report --help".to_owned()
        }
        None => format!("no latency table yet; reporting now: {reporting}"),
        Some(at_ms) => format!(
            "{} measured, {}; reporting now: {reporting}",
            plural(reply.measured.networks as usize, "client network"),
            ago(at_ms, now_ms())
        ),
    }
}

/// Describes how much RTT clients save by using the fastest region instead of the nearest region. Returns `None` if the
/// nearest region is always the fastest.
pub(crate) fn gain(measured: &MeasuredLatency) -> Option<String> {
    let MeasuredLatency { detour_percent: percent, gain_ms, .. } = measured;
    if *percent > 0.0 {
        return Some(format!(
            "for {percent:.1} % of connections another region than the nearest is faster, by {gain_ms:.0} ms on average"
        ));
    }
    None
}
