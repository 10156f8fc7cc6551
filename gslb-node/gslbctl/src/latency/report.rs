//! The `gslbctl latency report` command, which aggregates a load balancer's log and sends the RTTs to the cluster.

use super::follow::follow;
use super::log::Log;
use crate::client::Client;
use crate::values::duration;
use crate::{CtlError, Result, Session};
use clap::Args;
use geo::Prefix;
use gslb_api::{LatencyReport, LatencyTaken, MeasuredNetwork, REPORTS_PATH};
use gslb_model::RegionId;
use gslb_model::document::units::parse_ms;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::mpsc::{Receiver, channel};
use tokio::time::{Instant, timeout_at};

/// After each report, the RTT samples of a network are scaled down to the weight of this many connections. The median
/// RTT therefore follows the newest connections.
const RETAINED_CONNECTIONS: u32 = 10;
/// Number of networks per request, which keeps a request within its size limit.
const BATCH_SIZE: usize = 500;
/// Capacity of the queue of log lines that wait to be processed.
const QUEUE_CAPACITY: usize = 10_000;
const DAY_S: f64 = 86_400.0;

/// Report the RTTs that a load balancer logs, for the `latency` filter.
#[derive(Debug, Args)]
#[command(after_help = "\
Run it on each load balancer. Reads lines that end with a client's address and its RTT in \
microseconds, such as

  HAProxy  log-format \"... %[fc_src] %[src] %[fc_rtt(us)]\"
  NGINX    log_format rtt '$realip_remote_addr $remote_addr $tcpinfo_rtt';

The address in front of the client's is optional: if the two differ, the client is behind a proxy or \
CDN, and the line does not count. Sends the median of each /24 and /48, never an address. Follows a \
file from its end, through rotation; standard input until it ends.

Examples:
  gslbctl token add lb-fra --role reporter --region fra --out lb-fra
  gslbctl --context lb-fra/ctl.toml latency report --region fra /var/log/rtt.log
  journalctl -fu haproxy -o cat | gslbctl latency report --region fra")]
pub struct Report {
    /// The region of the load balancer.
    #[arg(long)]
    region: RegionId,
    /// The name of the load balancer, if several share a token.
    #[arg(long, default_value = "", hide_default_value = true)]
    name: String,
    /// How often to report.
    #[arg(long, value_name = "TIME", value_parser = duration, default_value = "1m")]
    every: String,
    /// The log to follow [default: standard input].
    file: Option<PathBuf>,
}

/// A network's connection count over about the last day, and whether it had connections since the last report.
#[derive(Default)]
struct Activity {
    day: f64,
    is_new: bool,
}

impl Report {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let client = session.client()?;
        let every = Duration::from_millis(parse_ms(&self.every).unwrap_or(60_000));
        if let Some(path) = self.file.as_ref().filter(|path| !path.exists()) {
            return Err(CtlError::File(format!("{}: no such file", path.display())));
        }
        let (sender, mut lines) = channel(QUEUE_CAPACITY);
        follow(self.file, sender);
        let (mut log, mut counted) = (Log::default(), BTreeMap::new());
        loop {
            let is_open = read_for(every, &mut lines, &mut log, &mut counted).await;
            let report = |networks| LatencyReport {
                region: self.region.clone(),
                reporter: self.name.clone(),
                networks,
            };
            match send(&client, due(&log, &counted), report).await {
                Ok((sent, taken)) => {
                    session.output.progress(&describe_report(sent, taken, &log));
                    decay(&mut log, &mut counted, every);
                }
                // Give up on an HTTP 4xx error, because it would recur on every retry.
                Err(error @ CtlError::Refused { status: 400..=499, .. }) => return Err(error),
                Err(error) if !is_open => return Err(error),
                Err(error) => session.output.progress(&format!("{error}; trying again")),
            }
            if !is_open {
                return Ok(());
            }
        }
    }
}

/// Processes log lines for the duration `time`. Returns `false` if the input has ended.
async fn read_for(
    time: Duration,
    lines: &mut Receiver<Vec<u8>>,
    log: &mut Log,
    counted: &mut BTreeMap<Prefix, Activity>,
) -> bool {
    let end = Instant::now() + time;
    let before: BTreeMap<Prefix, u32> =
        log.networks.iter().map(|(network, connections)| (*network, connections.count())).collect();
    let is_open = loop {
        match timeout_at(end, lines.recv()).await {
            Ok(Some(line)) => log.add(&line),
            Ok(None) => break false,
            Err(_) => break true,
        }
    };
    for (network, connections) in &log.networks {
        let new = connections.count() - before.get(network).copied().unwrap_or(0);
        if new > 0 {
            let counted = counted.entry(*network).or_default();
            counted.day += f64::from(new);
            counted.is_new = true;
        }
    }
    is_open
}

/// Returns the measurements of the networks that had new connections since the last report.
fn due(log: &Log, counted: &BTreeMap<Prefix, Activity>) -> Vec<MeasuredNetwork> {
    let new = counted.iter().filter(|(_, activity)| activity.is_new);
    let network = |(clients, counted): (&Prefix, &Activity)| {
        let ms = f64::from(log.networks.get(clients)?.median_tenths()) / 10.0;
        let connections = counted.day.round() as u32;
        Some(MeasuredNetwork { clients: *clients, ms, connections })
    };
    new.filter_map(network).collect()
}

async fn send(
    client: &Client,
    networks: Vec<MeasuredNetwork>,
    report: impl Fn(Vec<MeasuredNetwork>) -> LatencyReport,
) -> Result<(usize, LatencyTaken)> {
    let mut sum = LatencyTaken::default();
    for batch in networks.chunks(BATCH_SIZE) {
        let taken: LatencyTaken = client.post(REPORTS_PATH, &report(batch.to_vec())).await?;
        sum.taken += taken.taken;
        sum.impossible += taken.impossible;
    }
    Ok((networks.len(), sum))
}

fn describe_report(sent: usize, taken: LatencyTaken, log: &Log) -> String {
    let mut left_out = Vec::new();
    let mut add = |count: u64, label: &str| {
        if count > 0 {
            left_out.push(format!("{count} {label}"));
        }
    };
    add(taken.impossible.into(), "networks with RTTs faster than the speed of light allows");
    add(log.forwarded, "lines of clients behind a proxy");
    add(log.unparsed, "lines without an RTT");
    match left_out.is_empty() {
        true => format!("reported {sent} networks"),
        false => format!("reported {sent} networks; does not count: {}", left_out.join(", ")),
    }
}

/// Decays the weight of old connections, and drops networks that have had no connections for days.
fn decay(log: &mut Log, counted: &mut BTreeMap<Prefix, Activity>, elapsed: Duration) {
    (log.unparsed, log.forwarded) = (0, 0);
    let factor = (-elapsed.as_secs_f64() / DAY_S).exp();
    counted.retain(|network, activity| {
        activity.day *= factor;
        activity.is_new = false;
        if activity.day < 0.1 {
            log.networks.remove(network);
        }
        activity.day >= 0.1
    });
    log.networks.values_mut().for_each(|connections| connections.fade(RETAINED_CONNECTIONS));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_active_networks_are_reported_with_daily_counts() {
        let (mut log, mut counted) = (Log::default(), BTreeMap::new());
        let mut read = async |all: &[(&str, usize)]| {
            let (sender, mut lines) = channel(1_000);
            for (line, times) in all {
                (0..*times).for_each(|_| sender.try_send(line.as_bytes().to_vec()).unwrap());
            }
            drop(sender);
            assert!(!read_for(Duration::from_secs(5), &mut lines, &mut log, &mut counted).await);
            let due = due(&log, &counted);
            decay(&mut log, &mut counted, Duration::from_secs(60));
            assert!(
                log.networks
                    .values()
                    .all(|connections| connections.count() <= RETAINED_CONNECTIONS)
            );
            due.iter()
                .map(|network| (network.clients.to_string(), network.connections))
                .collect::<Vec<_>>()
        };
        let first = [("203.0.113.9 12000", 300), ("198.51.100.1 9000", 2)];
        let expected = [("198.51.100.0/24".to_owned(), 2), ("203.0.113.0/24".to_owned(), 300)];
        assert_eq!(read(&first).await, expected);
        let again = read(&[("203.0.113.77 80000", 200)]).await;
        assert_eq!(again, [("203.0.113.0/24".to_owned(), 500)]);
        assert!(read(&[]).await.is_empty());
    }
}
