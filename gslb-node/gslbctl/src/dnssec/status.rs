//! The `gslbctl dnssec status` command.

use crate::print::{Cell, Table, Tone, ago, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{DnssecReply, RolloverStage, SignedZoneLine, ZoneKeyLine};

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
        let reply: DnssecReply = session.client()?.get("/v1/dnssec", &self.read.params()).await?;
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
            if reply.rollovers_paused {
                let paused =
                    "key rollovers are paused since a takeover: see gslbctl cluster takeovers";
                o.styled_line(Tone::Warn, paused);
            }
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

/// Lists the tags of all keys of a zone, starting with the KSK that the parent's DS record refers to.
fn tags(key: &ZoneKeyLine) -> String {
    let zsk_tags = key.zone_key.iter().flat_map(|zsk| [zsk.tag, zsk.next, zsk.previous]);
    let others = key.rollover.iter().map(|rollover| rollover.tag).chain(zsk_tags.flatten());
    let others = others.chain(key.kept_tags.iter().copied()).map(|tag| format!(" and {tag}"));
    format!("{}{}", key.tag, others.collect::<String>())
}

/// Builds the table cell that shows the DS record that the parent has or should have.
fn parent_cell(line: &SignedZoneLine) -> Cell {
    let seen =
        line.parent.as_ref().filter(|parent| parent.seen_ms > 0).map(|parent| &parent.keys[..]);
    let Some(key) = &line.key else {
        return match seen {
            None => "must have none".into(),
            Some([]) => Cell::new(Tone::Good, "none, which is correct"),
            Some(keys) => {
                Cell::new(Tone::Bad, format!("remove key {}, or enable --import", join_tags(keys)))
            }
        };
    };
    if let Some(disabling) = &key.disabling {
        let text = match (disabling.until_ms, seen) {
            (Some(until_ms), _) => format!("must have none; signed until {}", utc(until_ms)),
            (None, Some([])) => "none; signed until the DS record expires from caches".to_owned(),
            (None, _) => format!("remove key {}: the zone is being disabled", key.tag),
        };
        return Cell::new(Tone::Warn, text);
    }
    if let Some(rollover) = &key.rollover {
        let until = utc(rollover.until_ms.unwrap_or(0));
        let text = match rollover.stage {
            RolloverStage::Next => {
                Some(format!("keep it; key {} signs after {until}", rollover.tag))
            }
            RolloverStage::Signing => {
                Some(format!("keep it; key {} is published after {until}", rollover.tag))
            }
            RolloverStage::Previous => Some(format!(
                "replace key {}: gslbctl dnssec ds {}",
                rollover.tag,
                owner_name(&key.ds)
            )),
            _ => None,
        };
        if let Some(text) = text {
            return Cell::new(Tone::Warn, text);
        }
    }
    if !line.is_served {
        Cell::new(Tone::Bad, "must have none: the zone is not in the traffic file")
    } else if seen.is_some_and(|keys| keys.contains(&key.tag)) {
        Cell::new(Tone::Good, format!("that of key {}", key.tag))
    } else if key.ds_allowed {
        let ds = format!("gslbctl dnssec ds {}", owner_name(&key.ds));
        match seen {
            None => Cell::new(Tone::Good, ds),
            Some([]) => Cell::new(Tone::Warn, format!("missing: {ds}")),
            Some(keys) => Cell::new(Tone::Bad, format!("replace key {}: {ds}", join_tags(keys))),
        }
    } else {
        Cell::new(Tone::Warn, format!("not before {}", utc(key.ds_from_ms)))
    }
}

/// Returns the dates of the next automatic KSK and ZSK rollovers, or `None` if neither is scheduled.
fn next_key(key: &ZoneKeyLine) -> Option<String> {
    let zone_key = key.zone_key.as_ref().and_then(|zsk| zsk.next_ms);
    let ksk = key.next_rollover_ms.map(day);
    let parts: Vec<String> =
        ksk.into_iter().chain(zone_key.map(|at| format!("ZSK {}", day(at)))).collect();
    (!parts.is_empty()).then(|| parts.join(", "))
}

fn day(ms: u64) -> String {
    utc(ms).split(' ').next().unwrap_or_default().to_owned()
}

fn join_tags(tags: &[u16]) -> String {
    tags.iter().map(u16::to_string).collect::<Vec<_>>().join(" and ")
}

/// Returns the owner name of a record in presentation format, without the trailing dot.
fn owner_name(record: &str) -> &str {
    record.split(' ').next().unwrap_or_default().trim_end_matches('.')
}
