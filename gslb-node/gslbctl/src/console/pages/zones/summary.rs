//! Joins the serial, DNSSEC state, secondaries and dynamic records of each zone, and lists the zone's problems.

use super::signing::Signing;
use crate::client::Client;
use crate::console::failure::Failure;
use crate::console::filter::Filter;
use crate::print::{Cell, Tone, plural};
use crate::secondary::lag::{ZoneCopies, ZoneCopy};
use crate::zone::list::{source, transfer_state};
use gslb_api::operations::{GetDnssec, ListRecords, ListSecondaries, ListZones};
use gslb_api::{DnssecReply, RecordLine, RecordsReply, SecondariesReply, ZoneLine, ZonesReply};
use std::collections::HashMap;

pub(super) struct Replies {
    pub(super) zones: ZonesReply,
    pub(super) dnssec: DnssecReply,
    secondaries: SecondariesReply,
    records: RecordsReply,
}

pub(super) struct ZoneSummary<'r> {
    pub(super) line: &'r ZoneLine,
    /// The state of the transfers from the primary. `None` unless the zone is a secondary zone.
    pub(super) transfer: Option<String>,
    pub(super) signing: Signing<'r>,
    pub(super) copies: Vec<ZoneCopy<'r>>,
    pub(super) records: Vec<&'r RecordLine>,
    /// The problems, errors first.
    pub(super) problems: Vec<Cell>,
}

impl Replies {
    pub(super) async fn fetch(client: &Client) -> Result<Self, Failure> {
        let (zones, dnssec, secondaries, records) = tokio::try_join!(
            client.get(ListZones),
            client.get(GetDnssec),
            client.get(ListSecondaries),
            client.get(ListRecords),
        )?;
        Ok(Self { zones, dnssec, secondaries, records })
    }

    /// Returns the zones in alphabetical order.
    pub(super) fn summaries(&self) -> Vec<ZoneSummary<'_>> {
        let signed: HashMap<_, _> =
            self.dnssec.zones.iter().map(|line| (&line.zone, line)).collect();
        let mut records: HashMap<_, Vec<_>> = HashMap::new();
        for record in &self.records.records {
            records.entry(&record.zone).or_default().push(record);
        }
        let (copies, mut all) = (ZoneCopies::new(&self.secondaries), Vec::new());
        for line in &self.zones.zones {
            let zone = ZoneSummary {
                line,
                transfer: line
                    .primary
                    .as_ref()
                    .map(|from| transfer_state(from, self.dnssec.now_ms)),
                signing: Signing::new(line, signed.get(&line.zone).copied()),
                copies: if line.serial.is_some() { copies.of(&line.zone) } else { Vec::new() },
                records: records.remove(&line.zone).unwrap_or_default(),
                problems: Vec::new(),
            };
            all.push(ZoneSummary { problems: zone.find_problems(), ..zone });
        }
        all.sort_by_key(|zone| &zone.line.zone);
        all
    }
}

impl ZoneSummary<'_> {
    pub(super) fn tone(&self) -> Tone {
        self.problems.first().map_or(Tone::Good, Cell::tone)
    }

    pub(super) fn state(&self) -> &'static str {
        match self.tone() {
            Tone::Bad => "error",
            Tone::Warn => "warning",
            _ => "ok",
        }
    }

    pub(super) fn matches(&self, filter: &Filter) -> bool {
        filter.matches([&*self.line.zone, &source(self.line), self.state()])
            || filter.names_state(self.signing.state)
            || filter.matches(self.copies.iter().flat_map(|copy| [copy.secondary, copy.lag.text()]))
            || self.records.iter().any(|record| record_matches(record, filter))
    }

    /// Describes the secondaries by the worst of them.
    pub(super) fn short_copies(&self) -> String {
        let lagging = self.copies.iter().filter(|copy| copy.lag.tone() != Tone::Good);
        let others = lagging.clone().count().saturating_sub(1);
        match lagging.min_by_key(|copy| copy.lag.rank()) {
            Some(copy) if others == 0 => format!("{}: {}", copy.secondary, copy.lag.text()),
            Some(copy) => format!("{}: {}, and {others} more", copy.secondary, copy.lag.text()),
            None if self.copies.is_empty() => String::new(),
            None => format!("{} up to date", self.copies.len()),
        }
    }

    fn find_problems(&self) -> Vec<Cell> {
        let mut problems = Vec::new();
        if let Some((primary, state)) = self.line.primary.as_ref().zip(self.transfer.as_ref()) {
            if primary.serial.is_none() {
                problems.push(Cell::new(Tone::Bad, format!("No usable copy: {state}")));
            } else if primary.failure.is_some() {
                problems.push(Cell::new(Tone::Warn, format!("Refreshes fail: {state}")));
            }
            if let Some(held) = &primary.held {
                let text = format!(
                    "Serial {} is held, because it would remove {}",
                    held.serial, held.removes
                );
                problems.push(Cell::new(Tone::Bad, text));
            }
        }
        problems.push(Cell::new(self.signing.tone, format!("DNSSEC: {}", self.signing.next_step)));
        for ZoneCopy { secondary, lag, .. } in &self.copies {
            problems.push(Cell::new(lag.tone(), format!("Secondary {secondary}: {}", lag.text())));
        }
        let hidden = self.records.iter().filter(|record| record.hidden.is_some()).count();
        if hidden > 0 {
            problems.push(Cell::new(
                Tone::Warn,
                format!("Not served: {}", plural(hidden, "dynamic record")),
            ));
        }
        problems.retain(|problem| matches!(problem.tone(), Tone::Bad | Tone::Warn));
        problems.sort_by_key(Cell::rank);
        problems
    }
}

pub(super) fn record_matches(record: &RecordLine, filter: &Filter) -> bool {
    filter.matches([&record.name, &record.rtype, &record.data].into_iter().chain(&record.hidden))
}
