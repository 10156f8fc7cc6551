//! The `gslbctl geo diff` command.

use super::rollout::{check, file_sizes, read};
use crate::change::plan;
use crate::client::Client;
use crate::print::{Output, Table, Tone, count, span};
use crate::{CtlError, Result, Session};
use clap::Args;
use geo::load::MAX_FILE_BYTES;
use gslb_api::operations::{CompareGeoIp, GetNode, ListNodes};
use gslb_api::{ErrorCode, MemberKind, NodeLine, NodesReply, PlaceDiff, PlaceDiffParams};
use gslb_model::share::per_mille;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Number of country pairs that are printed without `--wide`.
const COUNTRY_PAIRS_SHOWN: usize = 10;

/// Preview how many clients would move to another region with new GeoIP databases.
#[derive(Debug, Args)]
#[command(after_help = "\
Each member loads the new files in addition to its current ones. It then looks up the clients of its last ten \
minutes of queries in both. Give all files, as for `geo rollout`. Nothing is changed.

Examples:
  gslbctl geo diff GeoLite2-City.mmdb GeoLite2-ASN.mmdb
  gslbctl geo diff new.mmdb --max-moved 5% && gslbctl geo rollout new.mmdb")]
pub struct Diff {
    /// MaxMind DB files, highest priority first.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Use this node or observer instead of all members; repeatable. An observer accepts only an admin certificate.
    #[arg(long, value_name = "NAME")]
    node: Vec<String>,
    /// Exit with code 1 if more than this share of the queries would move to another region, or more than this share of
    /// all IPv4 addresses would change country.
    #[arg(long, value_name = "SHARE", value_parser = per_mille)]
    max_moved: Option<u16>,
}

#[derive(Default, Serialize)]
struct Summary {
    #[serde(flatten)]
    diff: PlaceDiff,
    /// The nodes whose queries are counted.
    nodes: Vec<String>,
    /// The nodes that did not respond, each with its error.
    missing: BTreeMap<String, String>,
    /// Number of observers that were skipped.
    observers: usize,
}

impl Diff {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let (context, client) = session.connect()?;
        check_total_size(&self.files)?;
        check(&self.files)?;
        let files = self.files.iter().map(|path| read(path)).collect::<Result<Vec<_>>>()?;
        let lengths: Vec<String> = files.iter().map(|file| file.len().to_string()).collect();
        let params = PlaceDiffParams { lengths: lengths.join(",") };
        let NodesReply { mut nodes, .. } = client.get(ListNodes).await?;
        nodes.retain(NodeLine::serves);
        if let Some(name) =
            self.node.iter().find(|name| nodes.iter().all(|node| node.name != **name))
        {
            return Err(CtlError::Usage(format!(
                "there is no node {name} that answers queries: see gslbctl node list"
            )));
        }
        let (mut summary, mut failure) = (Summary::default(), None);
        if self.node.is_empty() {
            summary.observers =
                nodes.extract_if(.., |node| node.member == MemberKind::Observer).count();
        } else {
            nodes.retain(|node| self.node.contains(&node.name));
        }
        // Contact one node at a time, because loading the files occupies a CPU core on that node.
        for node in nodes {
            session.output.progress(&format!("{} loads the files", node.name));
            let client = Client::new(&context.with_only_server(&format!("https://{}", node.api)))?;
            match compare_at(&client, &node, &params, files.concat()).await {
                Ok(diff) => summary.add(node.name, diff),
                Err(error) => {
                    summary.missing.insert(node.name, error.summary());
                    failure = Some(error);
                }
            }
        }
        if let Some(error) = failure.filter(|_| summary.nodes.is_empty()) {
            return Err(error);
        }
        summary.diff.moves.sort_by(|a, b| b.queries.total_cmp(&a.queries));
        session.output.show(&summary, |o| summary.print(o))?;
        let moved = summary.queries_moved().max(summary.addresses_moved());
        match self.max_moved.map(|limit| f64::from(limit) / 10.0) {
            Some(limit) if moved > limit => Err(CtlError::Response(format!(
                "{moved:.1} % would move, more than --max-moved {limit}%"
            ))),
            _ => Ok(()),
        }
    }
}

/// Sends the files to one node, and returns its comparison.
async fn compare_at(
    client: &Client,
    node: &NodeLine,
    params: &PlaceDiffParams,
    files: Vec<u8>,
) -> Result<PlaceDiff> {
    if node.member == MemberKind::Observer {
        // Check the credentials first, because a refusal during a large upload arrives as a closed connection.
        match client.get(GetNode).await {
            Err(CtlError::Refused { status, mut body }) if body.code == ErrorCode::Observer => {
                body.message = format!(
                    "observer {} needs an admin certificate (from cluster init or cluster add-admin) to compare \
                     GeoIP files",
                    node.name
                );
                return Err(CtlError::Refused { status, body });
            }
            reply => drop(reply?),
        }
    }
    client.upload(CompareGeoIp, params, files).await
}

/// Returns an error if the files exceed the size limit of the nodes, alone or together. Does not read the files.
fn check_total_size(files: &[PathBuf]) -> Result<()> {
    if file_sizes(files)?.iter().sum::<u64>() <= MAX_FILE_BYTES {
        return Ok(());
    }
    Err(CtlError::File(format!("the files are larger than {} MiB together", MAX_FILE_BYTES >> 20)))
}

impl Summary {
    /// Adds a node's result to the summary. Query counts are summed; address counts are taken from the first node.
    fn add(&mut self, node: String, diff: PlaceDiff) {
        self.nodes.push(node);
        if self.nodes.len() == 1 {
            self.diff = diff;
            return;
        }
        let (sum, more) = (&mut self.diff.forecast, diff.forecast);
        sum.covers_s = sum.covers_s.max(more.covers_s);
        sum.samples += more.samples;
        sum.seen += more.seen;
        sum.queries += more.queries;
        for (region, load) in more.regions {
            let total = sum.regions.entry(region).or_default();
            (total.now, total.after) = (total.now + load.now, total.after + load.after);
        }
        for (country, queries) in more.moved {
            *sum.moved.entry(country).or_default() += queries;
        }
        for more in diff.moves {
            match self
                .diff
                .moves
                .iter_mut()
                .find(|existing| existing.from == more.from && existing.to == more.to)
            {
                Some(known) => known.queries += more.queries,
                None => self.diff.moves.push(more),
            }
        }
    }

    /// Returns the percentage of queries that would move to another region.
    fn queries_moved(&self) -> f64 {
        let forecast = &self.diff.forecast;
        100.0 * forecast.moved.values().sum::<f64>() / forecast.queries.max(f64::MIN_POSITIVE)
    }

    /// Returns the percentage of IPv4 addresses that would change their country.
    fn addresses_moved(&self) -> f64 {
        let moved: u64 = self.diff.countries.iter().map(|change| change.addresses).sum();
        100.0 * moved as f64 / self.diff.addresses.max(1) as f64
    }

    fn print(&self, o: Output) {
        let PlaceDiff { data, forecast, moves, countries, lost, .. } = &self.diff;
        o.paragraph(Tone::Strong, &format!("compared with {data}; nothing was changed"));
        for loss in lost {
            o.paragraph(Tone::Bad, &format!("! the new files lack {loss}"));
        }
        if forecast.queries > 0.0 {
            o.table_below(&plan::regions(forecast, &BTreeMap::new()));
            o.line("");
            o.paragraph(Tone::Plain, &plan::moved(forecast));
            for shift in moves {
                let share = 100.0 * shift.queries / forecast.queries;
                o.line(&format!("  {} -> {}: {share:.1} %", shift.from, shift.to));
            }
        } else {
            o.line("cannot predict the traffic: there were no recent queries for steered names");
        }
        o.line("");
        o.line(&format!(
            "{:.1} % of the IPv4 addresses would change their country",
            self.addresses_moved()
        ));
        let mut table = Table::new(&["FROM", "TO", "ADDRESSES", "SUCH AS"]).at_most(usize::MAX);
        for change in countries.iter().take(if o.wide() { usize::MAX } else { COUNTRY_PAIRS_SHOWN })
        {
            let [from, to] = [&change.from, &change.to].map(|code| code.replace("--", "unknown"));
            table.row(&[&from, &to, &count(change.addresses as usize), &change.example]);
        }
        if !countries.is_empty() {
            o.table(&table);
        }
        for (node, reason) in &self.missing {
            o.paragraph(Tone::Warn, &format!("! the queries of {node} are not counted: {reason}"));
        }
        if self.observers > 0 {
            o.paragraph(
                Tone::Warn,
                "! the queries of observers are not counted: name some with --node",
            );
        }
        let (seen, time) = (count(forecast.seen as usize), span(forecast.covers_s * 1_000));
        let basis = format!(
            "forecast based on {seen} queries to {} in the last {time}",
            self.nodes.join(", ")
        );
        o.paragraph(Tone::Faint, &basis);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn size_and_metadata_are_checked_before_reading() {
        let directory = tempfile::tempdir().unwrap();
        let sparse = |bytes: u64| {
            let path = directory.path().join(format!("{bytes}.mmdb"));
            std::fs::File::create(&path).unwrap().set_len(bytes).unwrap();
            path
        };
        let error = |result: Result<()>| result.unwrap_err().to_string();
        check_total_size(&[sparse(MAX_FILE_BYTES - 1), sparse(1)]).unwrap();
        let together = error(check_total_size(&[sparse(MAX_FILE_BYTES), sparse(1)]));
        assert!(together.contains("1024 MiB together"), "{together}");
        assert!(error(check(&[sparse(1), sparse(MAX_FILE_BYTES + 1)])).contains("larger than"));
        assert!(error(check(&[sparse(MAX_FILE_BYTES)])).contains("no metadata at its end"));
        assert!(error(check(&[directory.path().into()])).contains("not a regular file"));
    }
}
