//! Zones whose records come from a primary server by zone transfer.
//!
//! ```text
//! traffic file: primaries --+--> no records --PutTransfer--> records --NoteRefresh: expired--> no records
//! catalog zone: members ----+    (SERVFAIL)                  |  ^
//!                                                            +--+ PutTransfer, NoteRefresh
//! ```
//!
//! The leader asks the primaries, and only what differs goes through the log. Steered names of the traffic file are laid
//! over the records when they are served.

mod catalog;
mod follow;
mod note_refresh;
mod put_transfer;
mod retransfer;
mod served;
mod zone_map;

#[cfg(test)]
mod tests;

pub use note_refresh::NoteRefresh;
pub use put_transfer::PutTransfer;
pub use retransfer::Retransfer;
pub use zone_map::{SecondaryZones, Size};

use crate::State;
use gslb_model::zone::Primaries;
use gslb_model::{DnsName, Zone};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondaryZone {
    /// As the primary has it; none: it was not transferred yet, or has expired.
    pub zone: Option<Arc<Zone>>,
    /// Whether the next transfer is to be of the whole zone, whatever serial the primary has.
    pub wants_all: bool,
    /// Log index at which either last changed.
    pub index: u64,
    /// When it was last transferred, ms; 0: never.
    pub transferred_ms: u64,
    /// When a primary last confirmed it, ms, as far as the log was told: see [`NoteRefresh`].
    pub confirmed_ms: u64,
    /// Why the last refresh failed.
    pub failure: Option<String>,
    /// The catalog zone that lists it; none: the traffic file declares it.
    pub member_of: Option<Member>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub catalog: DnsName,
    /// The name in the catalog that lists it (RFC 9432 4.1).
    pub node: DnsName,
}

impl SecondaryZone {
    /// When it expires unless a primary confirms it, ms (RFC 1034 4.3.5).
    pub fn expires_ms(&self) -> Option<u64> {
        let soa = self.zone.as_ref()?.soa()?;
        Some(self.confirmed_ms.saturating_add(u64::from(soa.expire) * 1_000))
    }
}

impl State {
    /// The records of a zone, from the traffic file or from its primary; none: it has none, or is not served.
    pub fn zone(&self, apex: &DnsName) -> Option<&Arc<Zone>> {
        match self.secondary_zones.get(apex) {
            Some(secondary) => secondary.zone.as_ref().filter(|_| !self.is_catalog(apex)),
            None => self.config.zones.get(apex),
        }
    }

    pub fn has_zone(&self, apex: &DnsName) -> bool {
        self.config.zones.contains_key(apex) || self.secondary_zones.contains_key(apex)
    }

    /// The apexes of all zones: those of the traffic file, and those of its catalogs.
    pub fn apexes(&self) -> impl Iterator<Item = &DnsName> {
        let members = self.secondary_zones.iter().filter(|(_, of)| of.member_of.is_some());
        self.config.zones.keys().chain(members.map(|(apex, _)| apex))
    }

    /// Where a secondary zone comes from.
    pub fn primaries(&self, apex: &DnsName) -> Option<Primaries> {
        let declared = |apex| self.config.zones.get(apex)?.primaries();
        match &self.secondary_zones.get(apex)?.member_of {
            Some(member) => Some(Primaries { is_catalog: false, ..declared(&member.catalog)? }),
            None => declared(apex),
        }
    }

    pub fn is_catalog(&self, apex: &DnsName) -> bool {
        self.config.zones.get(apex).is_some_and(|zone| zone.is_catalog())
    }
}
