//! The `gslbctl dnssec status` command.

use super::next_step::{NextStep, join_tags};
use crate::client::invalid_signatures;
use crate::print::{Cell, Table, Tone, ago, now_ms, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::GetDnssec;
use gslb_api::{DnssecReply, SignedZoneLine, ZoneKeyLine};

/// Show which zones are signed, and which DS records their parents should have.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl dnssec status
  gslbctl dnssec status --json | jq '.zones[].key.tag'")]
pub struct Status {
    #[command(flatten)]
    read: Read,
}

impl Status {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: DnssecReply = session.client()?.get_with(GetDnssec, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let has_plans = reply
                .zones
                .iter()
                .filter_map(|line| line.key.as_ref())
                .any(|key| next_key(key).is_some());
            let mut columns = vec!["ZONE", "SIGNED", "KEY", "ALGORITHM", "DS AT THE PARENT"];
            columns.extend(has_plans.then_some("NEXT KEY"));
            let mut table = Table::new(&columns);
            for line in &reply.zones {
                let mut row = vec![line.zone.as_str().into()];
                row.extend(match &line.key {
                    None => ["no".into(), "".into(), "".into()],
                    Some(key) => [
                        ago(key.since_ms, reply.now_ms).into(),
                        tags(key).into(),
                        key.algorithm.as_str().into(),
                    ],
                });
                row.push(parent_cell(line));
                let next = line.key.as_ref().and_then(next_key);
                row.extend(has_plans.then(|| next.unwrap_or_default().into()));
                table.cells(row);
            }
            o.table(&table);
            let by_own_clock = invalid_signatures(reply.signatures.iter()).map(|it| it.text);
            if let Some(warning) = reply.invalid_signatures.clone().or(by_own_clock) {
                o.styled_line(Tone::Bad, &warning);
            }
            if reply.rollovers_paused {
                let paused =
                    "key rollovers are paused since a takeover: see gslbctl cluster takeovers";
                o.styled_line(Tone::Warn, paused);
            }
            if reply.now_ms.saturating_sub(now_ms()) > 60_000 {
                o.styled_line(Tone::Warn, &cluster_time_note(reply.now_ms));
            }
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

/// Returns the note for a cluster time that is ahead of the local clock.
fn cluster_time_note(cluster_ms: u64) -> String {
    format!(
        "these times are in cluster time, which is {} now and ahead of this machine's clock: see gslbctl status",
        utc(cluster_ms)
    )
}

/// Lists the tags of all keys of a zone, starting with the KSK that the parent's DS record refers to.
pub(crate) fn tags(key: &ZoneKeyLine) -> String {
    let zsk_tags = key.zone_key.iter().flat_map(|zsk| [zsk.tag, zsk.next, zsk.previous]);
    let others = key.rollover.iter().map(|rollover| rollover.tag).chain(zsk_tags.flatten());
    let others = others.chain(key.kept_tags.iter().copied()).map(|tag| format!(" and {tag}"));
    format!("{}{}", key.tag, others.collect::<String>())
}

/// Builds the table cell that shows the DS record that the parent has or should have.
fn parent_cell(line: &SignedZoneLine) -> Cell {
    let step = NextStep::of(line);
    let ds = format!("gslbctl dnssec ds {}", line.zone.trim_end_matches('.'));
    let text = match step {
        NextStep::Unsigned { is_checked: false } => "must have none".to_owned(),
        NextStep::Unsigned { is_checked: true } => "none, which is correct".to_owned(),
        NextStep::RemoveStrayDs(keys) => {
            format!("remove key {}, or enable --import", join_tags(keys))
        }
        NextStep::AwaitUnsigning { until_ms } => {
            format!("must have none; signed until {}", utc(until_ms))
        }
        NextStep::AwaitDsExpiry => {
            "none; signed until the DS record expires from caches".to_owned()
        }
        NextStep::RemoveDs { tag } => format!("remove key {tag}: the zone is being disabled"),
        NextStep::AwaitSigning { tag, until_ms } => {
            format!("keep it; key {tag} signs after {}", utc(until_ms))
        }
        NextStep::AwaitPublication { tag, until_ms } => {
            format!("keep it; key {tag} is published after {}", utc(until_ms))
        }
        NextStep::ReplacePreviousDs { tag } => format!("replace key {tag}: {ds}"),
        NextStep::NotServed => "must have none: the zone is not in the traffic file".to_owned(),
        NextStep::Secure { tag } => format!("that of key {tag}"),
        NextStep::CheckDs => ds,
        NextStep::AddDs => format!("missing: {ds}"),
        NextStep::ReplaceWrongDs(keys) => format!("replace key {}: {ds} --early", join_tags(keys)),
        NextStep::RemoveIgnoredDs(keys) => {
            format!("remove key {}: resolvers ignore its digest type or algorithm", join_tags(keys))
        }
        NextStep::RemoveWrongDs(keys) => {
            format!("remove key {}: resolvers reject the zone", join_tags(keys))
        }
        NextStep::AwaitCaches { until_ms } => format!("not before {}", utc(until_ms)),
    };
    Cell::new(step.tone(), text)
}

/// Returns the dates of the next automatic KSK and ZSK rollovers, or `None` if neither is scheduled.
pub(crate) fn next_key(key: &ZoneKeyLine) -> Option<String> {
    let zone_key = key.zone_key.as_ref().and_then(|zsk| zsk.next_ms);
    let ksk = key.next_rollover_ms.map(day);
    let parts: Vec<String> =
        ksk.into_iter().chain(zone_key.map(|at| format!("ZSK {}", day(at)))).collect();
    (!parts.is_empty()).then(|| parts.join(", "))
}

fn day(ms: u64) -> String {
    utc(ms).split(' ').next().unwrap_or_default().to_owned()
}
