//! Determines whether each secondary has the current serial of a zone.

use crate::print::{Cell, Tone, span};
use gslb_api::{LagLine, LagState, SecondariesReply, TransferLine};
use std::collections::HashMap;

/// The state of one zone at one secondary.
pub(crate) struct ZoneCopy<'r> {
    pub(crate) secondary: &'r str,
    /// The serial of the secondary's worst server, if known.
    pub(crate) serial: Option<u32>,
    pub(crate) last_transfer: Option<&'r TransferLine>,
    pub(crate) lag: Cell,
}

/// The transfers and lags of a reply, indexed by zone.
pub(crate) struct ZoneCopies<'r> {
    reply: &'r SecondariesReply,
    by_zone: HashMap<&'r str, Evidence<'r>>,
}

#[derive(Default)]
struct Evidence<'r> {
    /// The secondaries that list the zone explicitly.
    listed_by: Vec<&'r str>,
    transfers: Vec<&'r TransferLine>,
    lags: Vec<&'r LagLine>,
}

impl<'r> ZoneCopies<'r> {
    pub(crate) fn new(reply: &'r SecondariesReply) -> Self {
        let mut by_zone: HashMap<&str, Evidence<'_>> = HashMap::new();
        for secondary in &reply.secondaries {
            for zone in &secondary.zones {
                by_zone.entry(zone).or_default().listed_by.push(&secondary.name);
            }
        }
        for transfer in &reply.transfers {
            by_zone.entry(&transfer.zone).or_default().transfers.push(transfer);
        }
        for lag in &reply.lags {
            by_zone.entry(&lag.zone).or_default().lags.push(lag);
        }
        Self { reply, by_zone }
    }

    /// Returns one entry for each secondary that may transfer `zone`.
    pub(crate) fn of(&self, zone: &str) -> Vec<ZoneCopy<'r>> {
        let none = Evidence::default();
        let evidence = self.by_zone.get(zone).unwrap_or(&none);
        (self.reply.secondaries.iter())
            .filter(|line| line.zones.is_empty() || evidence.listed_by.contains(&&*line.name))
            .map(|line| self.copy(&line.name, evidence))
            .collect()
    }

    fn copy(&self, secondary: &'r str, evidence: &Evidence<'r>) -> ZoneCopy<'r> {
        let transfers = evidence.transfers.iter().filter(|line| line.secondary == secondary);
        let last_transfer = transfers.max_by_key(|line| line.at_ms).copied();
        let is_current = last_transfer.is_some_and(|line| newer_serial(self.reply, line).is_none());
        // The check of a secondary without a NOTIFY address only reads the transfers, so a later transfer outdates it.
        let worst = (evidence.lags.iter())
            .filter(|line| line.secondary == secondary && (line.address.is_some() || !is_current))
            .max_by_key(|line| (line.state != LagState::Pending, line.lag_ms));
        let lag = match (worst, last_transfer) {
            (Some(line), _) => describe_lag(line),
            (None, Some(_)) if is_current => Cell::new(Tone::Good, "up to date"),
            (None, Some(_)) => Cell::new(Tone::Plain, "transfer pending"),
            (None, None) => Cell::new(Tone::Faint, "no transfer recorded"),
        };
        let queried = worst.filter(|line| line.address.is_some());
        let serial = queried.map_or(last_transfer.map(|line| line.serial), |line| line.serial);
        ZoneCopy { secondary, serial, last_transfer, lag }
    }
}

pub(super) fn describe_lag(lag: &LagLine) -> Cell {
    let at = lag.address.map_or_else(String::new, |address| format!(" at {address}"));
    let time = span(lag.lag_ms);
    match &lag.state {
        LagState::Pending => Cell::new(Tone::Plain, format!("transfer pending for {time}{at}")),
        LagState::Key => Cell::new(Tone::Bad, format!("rejects the TSIG key{at}")),
        state => Cell::new(Tone::Warn, format!("{state} for {time}{at}")),
    }
}

/// Returns the current serial of the zone, or `None` if `transfer` had that serial.
pub(super) fn newer_serial(reply: &SecondariesReply, transfer: &TransferLine) -> Option<u32> {
    reply.serials.get(&transfer.zone).copied().filter(|now| *now != transfer.serial)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn secondary_is_up_to_date_only_if_no_server_lags() {
        let behind = |address: Option<&str>| {
            json!([{ "secondary": "ns2", "zone": "a.", "address": address, "serial": 6, "lag_ms": 90_000,
                "state": "behind" }])
        };
        for (transferred, lags, expected) in [
            (None, json!([]), "no transfer recorded"),
            (Some(7), json!([]), "up to date"),
            (Some(6), json!([]), "transfer pending"),
            (Some(6), behind(None), "behind for 1m 30s"),
            (Some(7), behind(None), "up to date"),
            (Some(7), behind(Some("192.0.2.2:53")), "behind for 1m 30s at 192.0.2.2:53"),
        ] {
            let transfers = Vec::from_iter(transferred.map(|serial| {
                json!({ "secondary": "ns2", "zone": "a.", "address": "192.0.2.1", "serial": serial, "node": "n1",
                    "at_ms": 1 })
            }));
            let reply = json!({ "revision": "1.2", "consistency": "local", "serials": { "a.": 7, "b.": 1 },
                "transfers": transfers, "lags": lags, "secondaries": [{ "name": "ns2", "zones": ["a."], "from": [],
                "notify": [], "without_steered": false, "tls_only": false, "follow_health": false }] });
            let reply = serde_json::from_value(reply).unwrap();
            let copies = ZoneCopies::new(&reply);
            assert_eq!(copies.of("a.")[0].lag.text(), expected);
            assert!(copies.of("b.").is_empty());
        }
    }
}
