//! What the load balancers of the regions measured, as the nodes agree on it.

use super::by_clients::{ByClients, Clients, Row};
use crate::filter::Client;
use crate::id::RegionId;
use crate::traffic::region::{PerRegion, Region};
use geo::Country;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measured {
    /// What clients need to regions beyond the usual time for the distance.
    pub extra: ByClients<Extra>,
    /// Regions whose load balancers report: a second choice among these can be measured.
    pub reporting: BTreeSet<RegionId>,
    /// Regions that report what cannot be, so that nothing of it counts.
    pub doubted: BTreeSet<RegionId>,
    /// Where another region than the nearest is the fastest, the largest gain first.
    pub detours: Vec<Detour>,
    /// How many client networks it rests on.
    pub networks: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Extra {
    /// Tenths of a ms; below 0: it is faster than usual.
    pub tenths: i16,
    /// How many connections it was measured on, about a day's.
    pub connections: u32,
    /// When the last of them was reported, hours since 1970.
    pub hour: u32,
}

/// Clients of a country for whom another region is faster than the nearest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Detour {
    pub country: Option<Country>,
    pub nearest: RegionId,
    pub fastest: RegionId,
    /// What they gain on average, tenths of a ms.
    pub gain_tenths: u16,
    /// Of how many connections, per mille of all that were measured.
    pub per_mille: u16,
}

/// What is added to the usual time of a region that has not measured such clients: tenths of a ms, and a part of it.
const DOUBT_TENTHS: u32 = 100;
const DOUBT_PART: u32 = 4;

/// How much newer measurements are taken down though they say the same, hours.
const AGED_H: u32 = 6;

/// A round trip that follows from measurements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Estimate {
    pub(crate) tenths: u32,
    pub(crate) clients: Clients,
    /// 0: none to that region.
    pub(crate) connections: u32,
}

/// What is known of one client.
#[derive(Debug)]
pub(crate) struct Known<'m> {
    of: &'m Measured,
    extra: PerRegion<Option<&'m Row<Extra>>>,
    /// What is taken for regions that have not measured such clients: the least of any region, for their own access line is
    /// part of every round trip.
    elsewhere: Option<(Extra, Clients)>,
}

impl Measured {
    pub fn is_empty(&self) -> bool {
        self.extra.is_empty() && self.networks == 0 && self.doubted.is_empty()
    }

    /// The client networks that it tells apart.
    pub fn networks(&self) -> impl Iterator<Item = geo::Prefix> {
        self.extra.prefixes()
    }

    pub(crate) fn known(&self, client: &Client<'_>) -> Known<'_> {
        let extra = self.extra.known(client);
        let least = extra.iter().flatten().min_by_key(|row| row.value.tenths);
        let elsewhere =
            least.map(|row| (Extra { tenths: row.value.tenths.max(0), ..row.value }, row.clients));
        Known { of: self, extra, elsewhere }
    }

    /// What is worth a change of the agreed table: when, and on how many connections, is not alone, unless it would soon be
    /// too old to stand without new measurements.
    pub fn differs(&self, before: &Self) -> bool {
        let of = |row: &Row<Extra>| (row.clients, row.region, row.value.tenths);
        let (now, before_rows) = (self.extra.rows().iter(), before.extra.rows().iter());
        (&self.reporting, &self.doubted) != (&before.reporting, &before.doubted)
            || self.extra.regions() != before.extra.regions()
            || !now.clone().map(of).eq(before_rows.clone().map(of))
            || now.zip(before_rows).any(|(new, old)| new.value.hour >= old.value.hour + AGED_H)
    }
}

impl Known<'_> {
    /// The round trip to a region, where its distance usually takes so long; none: nothing was measured of such clients.
    pub(crate) fn round_trip(&self, region: &Region, usual: Option<u32>) -> Option<Estimate> {
        let number = self.of.extra.number(&region.id);
        let own = number.and_then(|at| self.extra.get(at).copied().flatten());
        let own = own.map(|row| (row.value, row.clients));
        let (extra, clients) = own.or(self.elsewhere)?;
        // Without a place nothing but their own measurements says anything of them.
        if usual.is_none() && !(own.is_some() && matches!(clients, Clients::Prefix(_))) {
            return None;
        }
        let usual = usual.unwrap_or(0);
        let tenths = usual.saturating_add_signed(extra.tenths.into()).max(1);
        let connections = own.map_or(0, |(of, _)| of.connections);
        // Nobody is led away from what is measured by a guess that may be as far off.
        let doubt = if own.is_none() { DOUBT_TENTHS + usual / DOUBT_PART } else { 0 };
        Some(Estimate { tenths: tenths + doubt, clients, connections })
    }
}
