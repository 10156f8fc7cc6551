//! The arguments of `gslbctl compare`, and the loop that compares all questions.

use super::clients::{self, ClientSpec};
use super::judge::Comparer;
use super::questions::{self, Question};
use super::report::{Finding, Kind, Report};
use super::servers::Servers;
use crate::client::Client;
use crate::config::apply::fetch_config;
use crate::delegation::{dns_addresses, server_address};
use crate::geo::place_table;
use crate::print::{Output, count};
use crate::{CtlError, Result, Session};
use clap::Args;
use futures::{StreamExt, stream};
use gslb_api::RecordsReply;
use gslb_api::operations::ListRecords;
use gslb_model::{DnsName, Share};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use tokio::net::lookup_host;
use tokio::time::{Instant, interval_at};

/// Number of questions that are compared concurrently.
const CONCURRENCY: usize = 64;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Send the same queries to the old name servers and to the cluster, and show every difference.
#[derive(Debug, Args)]
#[command(after_help = "\
The command queries every name that the cluster serves. It queries steered names from many locations, using IPv4 and \
IPv6 client subnets (ECS). If the answers for a name vary, it compares the share of each answer. SOA records and the \
NS records of a zone are allowed to differ.

The exit code is 1 if an answer differs or could not be compared.

Examples:
  gslbctl compare --with 192.0.2.1
  gslbctl compare --with ns1.example.net --names old-names.txt --ignore-ttl
  gslbctl compare --with 192.0.2.1 www.example.com --from DE,203.0.113.0/24")]
pub struct Compare {
    /// Compare only these names and their subdomains [default: all zones].
    #[arg(value_name = "NAME")]
    only: Vec<DnsName>,
    /// An old name server, as a host name, ADDRESS or ADDRESS:PORT. Several servers are queried in turn.
    #[arg(long, required = true, value_name = "SERVER", value_delimiter = ',')]
    with: Vec<String>,
    /// The DNS addresses of the cluster [default: the addresses that its nodes listen on].
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', value_parser = server_address)]
    nodes: Vec<SocketAddr>,
    /// A file with more names to query, to find names that the cluster lacks. It contains NAME [TYPE] on each line, or
    /// the output of `dig axfr`.
    #[arg(long, value_name = "FILE")]
    names: Option<PathBuf>,
    /// The client locations: DE, US-CA, AS3320, a prefix, `all` for all countries, or `here` for this machine [default:
    /// 40 countries, and the locations that policies refer to].
    #[arg(long, value_name = "CLIENTS", value_delimiter = ',')]
    from: Vec<ClientSpec>,
    /// A GeoIP database for finding the subnets of each location; repeatable [default: the built-in countries].
    #[arg(long, value_name = "FILE")]
    places: Vec<PathBuf>,
    /// The maximum queries per second. The limit applies once to all old servers together, and once to the cluster.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// The smallest difference in shares to detect. Halving it takes four times as many queries.
    #[arg(long, value_name = "SHARE", default_value = "10%")]
    tolerance: Share,
    /// A resolver for looking up CNAME targets. It is used when one side returns a CNAME and the other side returns
    /// addresses.
    #[arg(long, value_name = "ADDRESS", value_parser = server_address)]
    resolver: Option<SocketAddr>,
    /// Do not compare TTLs.
    #[arg(long)]
    ignore_ttl: bool,
}

impl Compare {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let client = session.client()?;
        let (config, _) = fetch_config(&client).await?;
        let dynamic: RecordsReply = client.get(ListRecords).await?;
        let mut names = questions::declared(&config, &dynamic.records);
        if let Some(file) = &self.names {
            names.add_file(file, &config)?;
        }
        let mut questions = names.questions(&config, &self.only)?;
        let table = place_table(&self.places)?;
        let clients = clients::find(&self.from, &config, &table)?;

        let nodes = if self.nodes.is_empty() { nodes(&client).await? } else { self.nodes };
        let mut servers = Servers::new(old_servers(&self.with).await?, nodes, self.rate)?;
        servers.resolver = self.resolver;
        let mut findings = servers.keep_served(&mut questions).await?;
        let is_queried = |zone: &DnsName| questions.iter().any(|question| question.name == *zone);
        for zone in config.zones.values().filter(|zone| zone.is_secondary()) {
            if self.names.is_none() && is_queried(&zone.name) {
                let message = "a secondary zone: list its names with --names";
                findings.push(Finding::for_name(&zone.name, Kind::NotCompared, message));
            }
        }
        let by_location = questions
            .iter()
            .find(|question| question.steering.is_some_and(|steering| steering.is_by_location));
        // If policies refer to locations that the built-in GeoIP table lacks, report that they were not compared. Skip
        // this report with `--places`: the nodes are then assumed to use the same databases, so no client can be in a
        // missing location.
        if let Some(question) = by_location
            && self.places.is_empty()
            && !clients.missing.is_empty()
        {
            let message = "policies name places that the built-in table lacks: give GeoIP files with --places";
            findings.push(Finding::for_name(&question.zone, Kind::NotCompared, message));
        }
        let comparer = Comparer {
            servers: &servers,
            clients: &clients.found,
            config: &config,
            tolerance: f64::from(self.tolerance.percent()) / 100.0,
            ignores_ttl: self.ignore_ttl,
        };
        findings.extend(compare_all(&comparer, &questions, session.output).await);
        let report = Report::new(findings, &questions, &clients, servers.sent_to_old());
        session.output.show(&report, |o| report.print(o))?;
        if report.same { Ok(()) } else { Err(CtlError::AlreadyReported) }
    }
}

async fn compare_all(
    comparer: &Comparer<'_>,
    questions: &[Question],
    output: Output,
) -> Vec<Finding> {
    let mut results = stream::iter(questions)
        .map(|question| comparer.compare(question))
        .buffer_unordered(CONCURRENCY);
    let mut ticks = interval_at(Instant::now() + PROGRESS_INTERVAL, PROGRESS_INTERVAL);
    let (mut findings, mut done) = (Vec::new(), 0);
    loop {
        tokio::select! {
            next = results.next() => {
                let Some(found) = next else { return findings };
                findings.extend(found);
                done += 1;
            }
            _ = ticks.tick() => output.progress(&format!(
                "{} of {} questions, {} queries to the old servers, {} findings",
                count(done),
                count(questions.len()),
                count(comparer.servers.sent_to_old()),
                count(findings.len()),
            )),
        }
    }
}

async fn nodes(client: &Client) -> Result<Vec<SocketAddr>> {
    let status = client.status().await?;
    Ok(status.nodes.iter().filter(|node| node.heard).flat_map(dns_addresses).collect())
}

async fn old_servers(specs: &[String]) -> Result<Vec<SocketAddr>> {
    let mut servers = Vec::new();
    for text in specs {
        servers.push(match server_address(text) {
            Ok(address) => address,
            Err(expected) => {
                let found = lookup_host((text.trim(), 53)).await.ok();
                // Prefer IPv4, because many machines have an IPv6 address but no IPv6 route.
                let first = found.and_then(|found| found.min_by_key(SocketAddr::is_ipv6));
                let message = format!("--with {text}: no such host; {expected}, or a host name");
                first.ok_or(CtlError::Usage(message))?
            }
        });
    }
    Ok(servers)
}
