//! The `gslbctl weights` command.

use crate::print::{Table, ago, span};
use crate::read::{ReadSettings, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::ListWeights;
use gslb_api::{RuntimeWeightLine, ShiftLine, SplitLine, WeightLine, WeightsReply};
use gslb_model::percent::format_per_mille;
use gslb_state::{format_shares, format_weights};

/// List the runtime weights, splits and shifts, with their expiry and the revision that set them.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gslbctl weights\n  gslbctl weights --json | jq '.weights[] | .region, .changed'"
)]
pub struct Weights {
    #[command(flatten)]
    read: ReadSettings,
}

impl Weights {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: WeightsReply =
            session.client()?.get_with(ListWeights, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let headings = ["REGION", "POOL", "WEIGHT", "FILE", "ENDS", "SET AT", "SINCE", "WHO"];
            let mut table = Table::new(&headings).optional(&["SET AT"]).if_empty(
                match reply.shifts.is_empty() && reply.splits.is_empty() {
                    true => "no runtime weights; the declared weights apply",
                    false => "no region has a runtime weight",
                },
            );
            for WeightLine { region, pool, declared, runtime } in &reply.weights {
                let RuntimeWeightLine { weight, actor, at_ms, changed, .. } = runtime;
                let (pool, since) = (pool.as_deref().unwrap_or("all"), ago(*at_ms, reply.now_ms));
                let ends = ends(runtime, reply.now_ms);
                table.row(&[region, &pool, weight, declared, &ends, changed, &since, actor]);
            }
            o.table(&table);
            if !reply.splits.is_empty() {
                o.line("");
                o.table(&splits(&reply.splits, reply.now_ms));
            }
            if !reply.shifts.is_empty() {
                o.line("");
                o.table(&shifts(&reply));
            }
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

fn shifts(reply: &WeightsReply) -> Table {
    let headings = ["NAME", "POOL", "SHIFTED TO", "ENDS", "SET AT", "SINCE", "WHO"];
    let mut table = Table::new(&headings).optional(&["SET AT"]);
    for ShiftLine { name, pool, per_mille, actor, at_ms, changed, expires_ms } in &reply.shifts {
        let (ends, since) = ends_and_since(actor, *at_ms, *expires_ms, reply.now_ms);
        table.row(&[name, pool, &format_per_mille(*per_mille), &ends, changed, &since, actor]);
    }
    table
}

/// Builds the table of splits, which `status` shows too.
pub(crate) fn splits(splits: &[SplitLine], now_ms: u64) -> Table {
    // Runtime weights and failures can give clients other shares.
    let headings = ["POOL", "SPLIT", "INTENDED SHARES", "ENDS", "SET AT", "SINCE", "WHO"];
    let mut table = Table::new(&headings).optional(&["SET AT"]);
    for SplitLine { pool, weights, actor, at_ms, changed, expires_ms, .. } in splits {
        let (ends, since) = ends_and_since(actor, *at_ms, *expires_ms, now_ms);
        let shares = format_shares(weights);
        table.row(&[pool, &format_weights(weights), &shares, &ends, changed, &since, actor]);
    }
    table
}

/// Describes the end and the start of a split or shift. An observer receives neither, and no author.
fn ends_and_since(
    actor: &str,
    at_ms: u64,
    expires_ms: Option<u64>,
    now_ms: u64,
) -> (String, String) {
    match expires_ms {
        _ if actor.is_empty() => ("unknown".to_owned(), String::new()),
        // Only a quorum can end it.
        Some(end) if end < now_ms => ("overdue".to_owned(), ago(at_ms, now_ms)),
        Some(end) => (format!("in {}", span(end.saturating_sub(now_ms))), ago(at_ms, now_ms)),
        None => ("when cleared".to_owned(), ago(at_ms, now_ms)),
    }
}

/// Describes when a runtime weight ends, and which weight follows it.
fn ends(runtime: &RuntimeWeightLine, now_ms: u64) -> String {
    match runtime.expires_ms.zip(runtime.returns_to) {
        Some((at_ms, next)) => format!("in {}, then {next}", span(at_ms.saturating_sub(now_ms))),
        // An observer receives neither the author nor the expiry of a weight.
        None if runtime.actor.is_empty() => "unknown".to_owned(),
        None => "when cleared".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_of_a_split_are_marked_as_intended() {
        let line = r#"{"pool":"web","weights":{"fra":3,"iad":1},"actor":"ann","at_ms":0,"changed":"1.40"}"#;
        let table = splits(&[serde_json::from_str(line).unwrap()], 0).render(false);
        assert!(
            table.contains("INTENDED SHARES") && table.contains("fra 75 %, iad 25 %"),
            "{table}"
        );
    }
}
