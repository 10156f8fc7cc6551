//! The replicated table of RTTs measured by the regions' load balancers.

use super::by_clients::{ByClients, Clients, Row};
use crate::filter::Client;
use crate::id::RegionId;
use crate::traffic::region::{PerRegion, Region};
use geo::Country;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measured {
    /// For each client group and region, the amount by which the measured RTT exceeds the typical RTT for the distance.
    pub extra: ByClients<ExtraRtt>,
    /// Regions whose load balancers currently report RTTs. The `latency` filter sends extra answers for measurement
    /// only to these regions.
    pub reporting: BTreeSet<RegionId>,
    /// Regions whose reports are physically implausible and therefore ignored.
    pub doubted: BTreeSet<RegionId>,
    /// Cases in which the fastest region is not the nearest, sorted by the RTT saved, largest first.
    pub detours: Vec<Detour>,
    /// Number of client networks that the table is based on.
    pub networks: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ExtraRtt {
    /// The RTT in excess of the typical RTT for the distance, in tenths of a ms. It is negative if the path is faster
    /// than typical.
    pub tenths: i16,
    /// Number of connections that the value is based on, covering about one day.
    pub connections: u32,
    /// Time of the latest report, in hours since the Unix epoch.
    pub hour: u32,
}

/// Clients in one country for which another region is faster than the nearest region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Detour {
    pub country: Option<Country>,
    pub nearest: RegionId,
    pub fastest: RegionId,
    /// The average RTT saved by using the fastest region, in tenths of a ms.
    pub gain_tenths: u16,
    /// The share of all measured connections that are affected, in thousandths.
    pub per_mille: u16,
}

/// Penalty that is added to the estimated RTT to a region that has no measurements for the client. The penalty is
/// `PENALTY_TENTHS` tenths of a ms, plus the typical RTT for the distance divided by `PENALTY_DIVISOR`.
const PENALTY_TENTHS: u32 = 100;
const PENALTY_DIVISOR: u32 = 4;

/// Age at which a row is refreshed from newer measurements even if its value is unchanged, in hours.
const REFRESH_AFTER_H: u32 = 6;

/// An RTT estimated from measurements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Estimate {
    pub(crate) tenths: u32,
    pub(crate) clients: Clients,
    /// Number of connections measured to the region. 0 if the estimate is derived from other regions.
    pub(crate) connections: u32,
}

/// The measurements that apply to one client.
#[derive(Debug)]
pub(crate) struct ClientRtts<'m> {
    measured: &'m Measured,
    extra: PerRegion<Option<&'m Row<ExtraRtt>>>,
    /// The excess RTT (measured minus typical) to assume for a region that has no measurements for this client. It is
    /// the client's lowest excess to any measured region, but at least 0, because the delay of the client's access link
    /// is part of every path.
    elsewhere: Option<(ExtraRtt, Clients)>,
}

impl Measured {
    pub fn is_empty(&self) -> bool {
        self.extra.is_empty() && self.networks == 0 && self.doubted.is_empty()
    }

    /// Returns the client prefixes that have their own rows in the RTT table.
    pub fn networks(&self) -> impl Iterator<Item = geo::Prefix> {
        self.extra.prefixes()
    }

    pub(crate) fn for_client(&self, client: &Client<'_>) -> ClientRtts<'_> {
        let extra = self.extra.matching_rows(client);
        let least = extra.iter().flatten().min_by_key(|row| row.value.tenths);
        let elsewhere = least
            .map(|row| (ExtraRtt { tenths: row.value.tenths.max(0), ..row.value }, row.clients));
        ClientRtts { measured: self, extra, elsewhere }
    }

    /// Returns whether this table differs enough from `previous` to be committed.
    ///
    /// Newer timestamps or connection counts alone do not count, unless a committed row would otherwise expire soon.
    pub fn differs(&self, previous: &Self) -> bool {
        let key = |row: &Row<ExtraRtt>| (row.clients, row.region, row.value.tenths);
        let (now, previous_rows) = (self.extra.rows().iter(), previous.extra.rows().iter());
        (&self.reporting, &self.doubted) != (&previous.reporting, &previous.doubted)
            || self.extra.regions() != previous.extra.regions()
            || !now.clone().map(key).eq(previous_rows.clone().map(key))
            || now
                .zip(previous_rows)
                .any(|(new, old)| new.value.hour >= old.value.hour + REFRESH_AFTER_H)
    }
}

impl ClientRtts<'_> {
    /// Estimates the RTT to a region, given the `typical` RTT for the distance. Returns `None` if no measurement
    /// applies to the client.
    pub(crate) fn round_trip(&self, region: &Region, typical: Option<u32>) -> Option<Estimate> {
        let number = self.measured.extra.region_index(&region.id);
        let own = number.and_then(|at| self.extra.get(at).copied().flatten());
        let own = own.map(|row| (row.value, row.clients));
        let (extra, clients) = own.or(self.elsewhere)?;
        // Without a location, there is no typical RTT for the distance. In that case, return an estimate only if this
        // region has measured the client's own prefix.
        if typical.is_none() && !(own.is_some() && matches!(clients, Clients::Prefix(_))) {
            return None;
        }
        let typical = typical.unwrap_or(0);
        let tenths = typical.saturating_add_signed(extra.tenths.into()).max(1);
        let connections = own.map_or(0, |(extra, _)| extra.connections);
        // Penalize unmeasured regions, so that an uncertain guess does not draw clients away from a measured region.
        let penalty = if own.is_none() { PENALTY_TENTHS + typical / PENALTY_DIVISOR } else { 0 };
        Some(Estimate { tenths: tenths + penalty, clients, connections })
    }
}
