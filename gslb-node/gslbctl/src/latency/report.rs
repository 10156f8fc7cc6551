//! The `gslbctl latency report` command, which aggregates a load balancer's log and sends the RTTs to the cluster.

use super::follow::Input;
use super::log::Skipped;
use super::networks::Networks;
use crate::client::Client;
use crate::values::duration;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::ReportRtts;
use gslb_api::{LatencyReport, LatencyTaken, MeasuredNetwork};
use gslb_model::RegionId;
use gslb_model::document::units::parse_ms;
use std::path::PathBuf;
use std::time::Duration;

/// Number of networks per request, which keeps a request within its size limit.
const BATCH_SIZE: usize = 500;

/// Send the RTTs from a load balancer's log to the cluster, for the `latency` filter.
#[derive(Debug, Args)]
#[command(after_help = "\
Run this command on each load balancer. It reads log lines that start with the peer address, the client address and \
the RTT in microseconds:

  HAProxy  log-format 'rtt=\"%[fc_src] %[src] %[fc_rtt(us)]\" ...'
  NGINX    log_format rtt 'rtt=\"$realip_remote_addr $remote_addr $tcpinfo_rtt\"';

A line is ignored if the two addresses differ, because the client is then behind a proxy or CDN. The three fields \
may also be at the end of a line, without rtt= and the quotes. Such a line is ignored if it could be truncated, or \
could end with text that a client sent.

The command sends the median RTT of each /24 and /48, and never a client address. It follows a file from its end, \
also across log rotation. It reads standard input until the input ends.

The exit code is 1 if the log is unreadable at the start, or if a node refuses the token or the region. \
If the log becomes unreadable later or no node is reachable, the command prints \
warnings and keeps running.

Examples:
  gslbctl token add lb-fra --role reporter --region fra --out lb-fra
  gslbctl --context lb-fra/ctl.toml latency report --region fra /var/log/rtt.log
  journalctl -fu haproxy -o cat | gslbctl latency report --region fra")]
pub struct Report {
    /// The region of the load balancer.
    #[arg(long)]
    region: RegionId,
    /// The name of the load balancer, if several load balancers share a token.
    #[arg(long, default_value = "", hide_default_value = true)]
    name: String,
    /// The interval between reports.
    #[arg(long, value_name = "TIME", value_parser = duration, default_value = "1m")]
    every: String,
    /// The log to follow [default: standard input].
    file: Option<PathBuf>,
}

impl Report {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let (client, output) = (session.client()?, session.output);
        let every = Duration::from_millis(parse_ms(&self.every).unwrap_or(60_000));
        // With a file, send the first report at once, to reveal a wrong token, region or server at the start.
        let (mut input, mut interval) = match &self.file {
            Some(path) => (Input::file(path.clone(), every, output)?, Duration::ZERO),
            None => (Input::stdin(), every),
        };
        let (mut networks, mut is_failing) = (Networks::default(), false);
        loop {
            let (log, end) = input.read_for(interval).await;
            if log.networks.is_empty() && log.skipped != Skipped::default() {
                let skipped = log.skipped.describe().join(", ");
                let hint = "gslbctl latency report --help describes the log format";
                output.diagnostic(&format!("warning: no new line counts: {skipped}; {hint}"));
            }
            networks.add(&log.networks);
            let due = networks.due();
            match self.send(&client, &due).await {
                Ok(taken) => {
                    if std::mem::take(&mut is_failing) {
                        output.diagnostic("the cluster accepts reports again");
                    }
                    output.progress(&describe_report(due.len(), taken, log.skipped));
                    networks.mark_reported(interval);
                }
                Err(error) if end.is_some() || is_permanent(&error) => return Err(error),
                Err(error) => {
                    let error = error.summary();
                    output.diagnostic(&format!("warning: cannot report: {error}; trying again"));
                    is_failing = true;
                }
            }
            if let Some(result) = end {
                return result;
            }
            interval = every;
        }
    }

    /// Sends the measurements in batches. Sends an empty report if there are none, so that an unreachable cluster is
    /// noticed even without traffic.
    async fn send(&self, client: &Client, networks: &[MeasuredNetwork]) -> Result<LatencyTaken> {
        let mut batches: Vec<&[MeasuredNetwork]> = networks.chunks(BATCH_SIZE).collect();
        if batches.is_empty() {
            batches.push(&[]);
        }
        let mut sum = LatencyTaken::default();
        for batch in batches {
            let (region, reporter) = (self.region.clone(), self.name.clone());
            let report = LatencyReport { region, reporter, networks: batch.to_vec() };
            let taken: LatencyTaken = client.submit(ReportRtts, &report).await?;
            sum.taken += taken.taken;
            sum.impossible += taken.impossible;
        }
        Ok(sum)
    }
}

/// Returns whether `error` would recur on every retry: any HTTP 4xx status except a timeout and a rate limit.
fn is_permanent(error: &CtlError) -> bool {
    matches!(error, CtlError::Refused { status: 400..=407 | 409..=428 | 430..=499, .. })
}

fn describe_report(sent: usize, taken: LatencyTaken, skipped: Skipped) -> String {
    let mut left_out = skipped.describe();
    if taken.impossible > 0 {
        let count = taken.impossible;
        left_out.push(format!("{count} networks with RTTs faster than the speed of light allows"));
    }
    match left_out.is_empty() {
        true => format!("reported {sent} networks"),
        false => format!("reported {sent} networks; does not count: {}", left_out.join(", ")),
    }
}
