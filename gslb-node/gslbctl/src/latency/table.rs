//! The `gslbctl latency table` command, which converts logs to a table for the `latency` filter.

use super::log::Log;
use crate::{CtlError, Result, Session};
use clap::Args;
use geo::Prefix;
use gslb_model::RegionId;
use gslb_model::latency::Connections;
use serde::Serialize;
use std::fs::File;
use std::io::{BufRead, BufReader, stdin};
use std::path::PathBuf;

/// Convert a load balancer's log into a latency table that you can edit.
#[derive(Debug, Args)]
#[command(after_help = "\
Use such a table for networks that no load balancer reports on, or to test a policy. The command prints the median \
RTT of each /24 and /48, in the format that `file` of the `latency` filter expects. It works offline. `gslbctl \
latency report --help` describes the log format.

Examples:
  gslbctl latency table --region fra /var/log/rtt.log > fra.csv
  zcat rtt.log.*.gz | gslbctl latency table --region fra > fra.csv
  cat fra.csv iad.csv > latency.csv   # the `file` of the filter")]
pub struct Table {
    /// The region of the load balancer.
    #[arg(long)]
    region: RegionId,
    /// Skip networks with fewer connections than this.
    #[arg(long, value_name = "COUNT", default_value_t = 10)]
    least: u32,
    /// The logs [default: standard input].
    files: Vec<PathBuf>,
}

/// The median RTT between one client network and a region.
#[derive(Debug, PartialEq, Serialize)]
struct Row {
    clients: Prefix,
    region: RegionId,
    ms: f64,
    connections: u32,
}

impl Table {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let mut log = Log::default();
        if self.files.is_empty() {
            add_all(stdin().lock(), &mut log)?;
        }
        for path in &self.files {
            let in_file = |error| CtlError::File(format!("{}: {error}", path.display()));
            add_all(BufReader::new(File::open(path).map_err(in_file)?), &mut log)?;
        }
        let all = log.networks.len();
        let rows: Vec<Row> = log.networks.iter().filter_map(|entry| self.row(entry)).collect();
        session.output.show(&rows, |o| {
            o.line("clients,region,ms");
            for Row { clients, region, ms, .. } in &rows {
                o.line(&format!("{clients},{region},{ms:.1}"));
            }
        })?;
        let mut left_out = log.skipped.describe();
        left_out
            .insert(0, format!("{} with fewer than {} connections", all - rows.len(), self.least));
        let summary = format!("{} networks; left out: {}", rows.len(), left_out.join(", "));
        session.output.logged_progress(&summary);
        Ok(())
    }

    fn row(&self, (clients, samples): (&Prefix, &Connections)) -> Option<Row> {
        let connections = samples.count();
        let ms = f64::from(samples.median_tenths()) / 10.0;
        let row = Row { clients: *clients, region: self.region.clone(), ms, connections };
        (connections >= self.least).then_some(row)
    }
}

fn add_all(lines: impl BufRead, log: &mut Log) -> Result<()> {
    for line in lines.split(b'\n') {
        log.add(&line.map_err(|error| CtlError::File(format!("a log: {error}")))?);
    }
    Ok(())
}
