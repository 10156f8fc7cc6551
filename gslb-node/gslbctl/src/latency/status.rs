//! The `gslbctl latency status` command.

use crate::print::{Table, Tone, ago, many, now_ms};
use crate::read::{Read, tell_age};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{LatencyReply, MeasuredLatency};

/// Show which regions report RTTs, and where a region other than the nearest is faster.
#[derive(Debug, Args)]
#[command(after_help = "\
This is independent of the policies: with `latency` clients get the faster region already; with `proximity` or \
`geo` the table shows what they would gain.

Examples:
  gslbctl latency status
  gslbctl latency status --json | jq '.measured.detours'")]
pub struct Status {
    #[command(flatten)]
    read: Read,
}

impl Status {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let reply: LatencyReply = session.client()?.get("/v1/latency", &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let measured = &reply.measured;
            match reply.at_ms {
                None => o.line("no RTTs are measured: see gslbctl latency report --help"),
                Some(at_ms) => o.line(&format!(
                    "{} measured, {}; reporting now: {}",
                    many(measured.networks as usize, "client network"),
                    ago(at_ms, now_ms()),
                    if measured.reporting.is_empty() {
                        "no region".to_owned()
                    } else {
                        measured.reporting.join(", ")
                    }
                )),
            }
            for region in &measured.doubted {
                let what = "reports RTTs faster than the speed of light allows, so they are ignored";
                let why = "is its load balancer behind a proxy?";
                o.say(Tone::Warn, &format!("! {region} {what}: {why}"));
            }
            if let Some(held) = &reply.rolled_back {
                let (by, reason) = (&held.by, &held.reason);
                let what = "no new measurements are taken (gslbctl latency resume)";
                o.say(Tone::Warn, &format!("! rolled back by {by}: {reason}; {what}"));
            }
            if let Some(gain) = gain(measured) {
                o.line(&gain);
                o.line("");
                let mut table =
                    Table::new(&["CLIENTS", "NEAREST", "FASTEST", "GAIN", "CONNECTIONS"]);
                for of in &measured.detours {
                    let country = of.country.as_deref().unwrap_or("unknown");
                    let (ms, percent) =
                        (format!("{:.0} ms", of.gain_ms), format!("{:.1} %", of.percent));
                    table.row(&[&country, &of.nearest, &of.fastest, &ms, &percent]);
                }
                o.table(&table);
            }
            tell_age(o, reply.revision, &reply.read);
        })
    }
}

/// Describes how much clients would gain from a faster region than their nearest. Returns `None` if the nearest region
/// is always the fastest.
pub(crate) fn gain(measured: &MeasuredLatency) -> Option<String> {
    let MeasuredLatency { detour_percent: percent, gain_ms, .. } = measured;
    (*percent > 0.0).then(|| {
        format!(
            "for {percent:.1} % of connections another region than the nearest is faster, by {gain_ms:.0} ms on average"
        )
    })
}
