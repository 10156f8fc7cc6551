//! The `gslbctl queries` command.

use crate::client::Client;
use crate::print::{Output, Table, Tone, ago, count, now_ms, utc};
use crate::values::duration;
use crate::{CtlError, Result, Session};
use clap::Args;
use futures::{StreamExt, stream};
use gslb_api::operations::{ListNodes, SearchQueries};
use gslb_api::{
    Asker, Askers, ErrorCode, LoggedQueries, NodeLine, NodesReply, QueriesParams, QueriesReply,
};
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// The request timeout. A node searches for at most 10 s, and then finishes the current file.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(30);
/// Number of nodes that are contacted concurrently. A cluster may have hundreds of observers.
const CONCURRENT_NODES: usize = 64;

/// Show which resolvers and client subnets queried a name.
#[derive(Debug, Args)]
#[command(after_help = "\
The command searches the query log of every node and adds up the results. A node logs queries only if its node.toml \
has a [query_log] section. The output lists the nodes whose log is off, sampled or incomplete.

You need the operator role for the zone of the name. The exit code is 1 if no log could be read.

Examples:
  gslbctl queries www.shop.example
  gslbctl queries shop.example --below --since 10m --limit 100
  gslbctl queries www.shop.example --json | jq '.resolvers.listed[].address'")]
pub struct Queries {
    /// The queried name.
    name: String,
    /// Also count queries for subdomains of the name.
    #[arg(long)]
    below: bool,
    /// How far to look back, such as 10m or 2d.
    #[arg(long, value_name = "TIME", value_parser = duration, default_value = "1h")]
    since: String,
    /// Show the N resolvers and subnets with the most queries.
    #[arg(long, value_name = "N", default_value_t = 20)]
    limit: usize,
}

/// The combined results of all nodes.
#[derive(Debug, Serialize)]
struct Summary {
    queries: u64,
    resolvers: Askers,
    subnets: Askers,
    /// Whether every query in the period was counted.
    complete: bool,
    /// The reasons why the counts are incomplete, by node.
    warnings: BTreeMap<String, Vec<String>>,
}

impl Queries {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (context, client) = session.connect()?;
        let nodes: NodesReply = client.get(ListNodes).await?;
        let since = Some(self.since.clone());
        let params = QueriesParams { name: self.name.clone(), below: self.below, since };
        let search = async |node: &NodeLine| -> Result<QueriesReply> {
            let client = Client::new(&context.with_only_server(&format!("https://{}", node.api)))?;
            client.call_within(SearchQueries, &params, SEARCH_TIMEOUT).await
        };
        let serving = nodes.nodes.iter().filter(|node| node.serves());
        let searches = serving.map(async |node| (node.name.clone(), search(node).await));
        let mut replies: Vec<_> = stream::iter(searches).buffered(CONCURRENT_NODES).collect().await;
        // An invalid or forbidden request fails at every node, so report the error once.
        let is_wrong =
            |reply: &Result<_>| matches!(reply, Err(CtlError::Refused { status: 400 | 403, .. }));
        if replies.iter().all(|(_, reply)| reply.is_err())
            && let Some(first) = replies.iter().position(|(_, reply)| is_wrong(reply))
        {
            return replies.swap_remove(first).1.map(drop);
        }
        let read = logs(&replies).count();
        let summary = Summary::from_replies(&replies, self.limit);
        session.output.show(&summary, |o| {
            if read > 0 {
                let (queries, nodes) = (count(summary.queries as usize), replies.len());
                let (name, since) = (&self.name, &self.since);
                o.line(&format!(
                    "queries for {name} in the last {since}, at {read} of {nodes} nodes: {queries}"
                ));
            }
            summary.print(o);
        })?;
        if read > 0 { Ok(()) } else { Err(CtlError::AlreadyReported) }
    }
}

fn logs(replies: &[(String, Result<QueriesReply>)]) -> impl Iterator<Item = &LoggedQueries> {
    replies.iter().filter_map(|(_, reply)| reply.as_ref().ok()?.logged.as_ref())
}

impl Summary {
    fn from_replies(replies: &[(String, Result<QueriesReply>)], limit: usize) -> Self {
        let warnings = replies.iter().map(|(node, reply)| (node.clone(), warnings(reply)));
        let warnings: BTreeMap<_, _> =
            warnings.filter(|(_, messages)| !messages.is_empty()).collect();
        Self {
            queries: logs(replies).map(|log| log.queries).sum(),
            resolvers: merge(logs(replies).map(|log| &log.resolvers), limit),
            subnets: merge(logs(replies).map(|log| &log.subnets), limit),
            complete: warnings.is_empty(),
            warnings,
        }
    }

    fn print(&self, o: Output) {
        for (heading, askers) in [("RESOLVER", &self.resolvers), ("CLIENT SUBNET", &self.subnets)] {
            let mut table = Table::new(&[heading, "QUERIES", "LAST"]).at_most(usize::MAX);
            for client in &askers.listed {
                table.row(&[
                    &client.address,
                    &count(client.queries as usize),
                    &ago(client.last_ms, now_ms()),
                ]);
            }
            if askers.others > 0 {
                table.row(&[&"others", &count(askers.others as usize), &""]);
            }
            if *askers != Askers::default() {
                o.table_below(&table);
            }
        }
        let mut nodes_of: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (node, warnings) in &self.warnings {
            warnings.iter().for_each(|warning| nodes_of.entry(warning).or_default().push(node));
        }
        for (warning, nodes) in nodes_of {
            o.paragraph(Tone::Warn, &format!("! {}: {warning}", nodes.join(", ")));
        }
    }
}

fn merge<'a>(lists: impl Iterator<Item = &'a Askers>, limit: usize) -> Askers {
    let (mut all, mut others) = (BTreeMap::new(), 0);
    for list in lists {
        others += list.others;
        for client in &list.listed {
            let sum = all
                .entry(&client.address)
                .or_insert_with(|| Asker { queries: 0, ..client.clone() });
            (sum.queries, sum.last_ms) =
                (sum.queries + client.queries, sum.last_ms.max(client.last_ms));
        }
    }
    Askers::top(all.into_values().collect(), others, limit)
}

fn warnings(reply: &Result<QueriesReply>) -> Vec<String> {
    let log = match reply.as_ref().map(|reply| &reply.logged) {
        Ok(Some(log)) => log,
        Ok(None) => return vec!["the query log is off: add [query_log] to node.toml".to_owned()],
        Err(CtlError::Refused { body, .. }) if body.code == ErrorCode::Observer => {
            return vec![
                "not counted: an observer answers only the certificate of an admin".to_owned(),
            ];
        }
        Err(error) => return vec![format!("not counted: {}", error.summary())],
    };
    let sampled = (log.sample > 1).then(|| {
        format!(
            "1 query in {} is logged: counts are estimates, and rare clients may be missing",
            log.sample
        )
    });
    let dropped = (log.dropped > 0).then(|| {
        let dropped = count(log.dropped as usize);
        format!(
            "the log was too slow or could not be written; queries dropped, of all names: {dropped}"
        )
    });
    let gap = log
        .gap
        .as_ref()
        .map(|gap| format!("complete only since {}: {}", utc(gap.until_ms), gap.why));
    [sampled, dropped, gap].into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::LogGap;

    fn node_reply(
        node: &str,
        rows: &[(&str, u64)],
        log: LoggedQueries,
    ) -> (String, Result<QueriesReply>) {
        let asker = |&(address, queries): &(&str, u64)| Asker {
            address: address.into(),
            queries,
            last_ms: queries,
        };
        let resolvers = Askers { listed: rows.iter().map(asker).collect(), others: 1 };
        let queries = rows.iter().map(|(_, queries)| queries).sum::<u64>() + 1;
        let logged = Some(LoggedQueries { queries, resolvers, ..log });
        (node.to_owned(), Ok(QueriesReply { node: node.to_owned(), logged }))
    }

    #[test]
    fn counts_are_summed_and_gaps_reported() {
        let whole = || LoggedQueries { sample: 1, ..LoggedQueries::default() };
        let mut replies = vec![
            node_reply("n1", &[("192.0.2.1", 5), ("192.0.2.2", 4)], whole()),
            node_reply("n2", &[("192.0.2.2", 3)], whole()),
        ];
        let summary = Summary::from_replies(&replies, 1);
        let most = Asker { address: "192.0.2.2".into(), queries: 7, last_ms: 4 };
        assert_eq!(summary.resolvers, Askers { listed: vec![most], others: 7 });
        assert_eq!((summary.queries, summary.complete), (14, true));

        let gap = Some(LogGap { until_ms: 0, why: "the node started then".into() });
        replies.push(node_reply(
            "n3",
            &[],
            LoggedQueries { sample: 10, dropped: 1_200, gap, ..whole() },
        ));
        replies.push((
            "n4".into(),
            Err(CtlError::Unreachable(vec![(
                "n4".into(),
                crate::ConnectError::Other("refused".into()),
            )])),
        ));
        replies.extend(
            ["n5", "n6"]
                .map(|node| (node.into(), Ok(QueriesReply { node: node.into(), logged: None }))),
        );
        let (summary, (o, page)) = (Summary::from_replies(&replies, 1), Output::on_page(None));
        summary.print(o);
        let text = page.take();
        for part in [
            "! n3: 1 query in 10 is logged",
            "of all names: 1,200",
            "! n3: complete only since 1970-01-01 00:00:00Z: the node started then",
            "! n4: not counted: no node answers (refused)",
            "! n5, n6: the query log is off",
        ] {
            assert!(text.contains(part) && !summary.complete, "{part}: {text}");
        }
    }
}
