//! Zones whose records come from a primary server by zone transfer.
//!
//! The traffic file or a catalog zone declares each zone. Queries for it get SERVFAIL before its first transfer and
//! after it expires.
//!
//! ```text
//! traffic file: primaries --+--> no records --PutTransfer--> records --NoteRefresh: expired--> no records
//! catalog zone: members ----+    (SERVFAIL)                  |  ^
//!                                                            +--+ PutTransfer, NoteRefresh
//! ```
//!
//! The leader queries the primaries, and only the differences go through the log. Steered names of the traffic file
//! override the transferred records when the zone is served. A harmful transfer is `held` instead of served. A
//! transferred delegation or DNAME record can hide steered names and other records (`hidden`).

mod catalog;
mod dnames;
mod follow;
mod held;
mod hidden;
mod note_refresh;
mod put_transfer;
mod retransfer;
mod served;
mod zone_map;

#[cfg(test)]
mod tests;

pub use dnames::Dnames;
pub use held::{
    AcceptTransfer, HeldTransfer, HoldTransfer, NoteTransferLoss, ServedLoss, TransferLoss,
    accept_command, zone_command,
};
pub use hidden::{HiddenNames, Occluder, OccluderKind};
pub use note_refresh::NoteRefresh;
pub use put_transfer::PutTransfer;
pub use retransfer::Retransfer;
pub use zone_map::{SecondaryZones, Size};

use crate::State;
use crate::formats::optional;
use gslb_model::zone::Primaries;
use gslb_model::{DnsName, Zone};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondaryZone {
    /// The zone as transferred from the primary. `None` before the first transfer and after expiry.
    pub zone: Option<Arc<Zone>>,
    /// Whether the next transfer must be a full transfer (AXFR), even if the primary's serial is not newer.
    pub needs_full_transfer: bool,
    /// Log index at which the served or held records, or the need for a full transfer, last changed.
    pub index: u64,
    /// Time of the last transfer, in ms of cluster time. 0 before the first transfer.
    pub transferred_ms: u64,
    /// Last logged time at which a primary confirmed that the zone is current, in ms of cluster time. See
    /// [`NoteRefresh`].
    pub confirmed_ms: u64,
    /// The error of the last refresh, if it failed.
    pub failure: Option<String>,
    /// The catalog that lists this zone. `None` if the traffic file defines the zone.
    pub member_of: Option<Member>,
    /// A newer version that is not served until an operator accepts it.
    #[serde(with = "optional")]
    pub held: Option<Arc<HeldTransfer>>,
    /// The last harmful transfer that was served without being held.
    #[serde(with = "optional")]
    pub served_loss: Option<Arc<ServedLoss>>,
    /// Whether the pending full transfer must not lower the serial, because only the zone's settings have changed.
    #[serde(with = "optional")]
    pub refuses_older_serial: bool,
    /// The version that was served until the zone expired. It is kept for export until the next transfer.
    #[serde(with = "optional")]
    pub expired: Option<Arc<Zone>>,
    /// The DNAME records of the served version.
    #[serde(with = "optional")]
    pub dnames: Dnames,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub catalog: DnsName,
    /// The owner name of the member's PTR record in the catalog (RFC 9432 4.1).
    pub node: DnsName,
}

impl SecondaryZone {
    /// Returns whether both entries serve the same records and hide the same names.
    pub fn serves_same_as(&self, other: &Self) -> bool {
        self.zone == other.zone && self.dnames.hide_names == other.dnames.hide_names
    }

    /// Returns the served version, or the version that was served until the zone expired.
    pub fn last_copy(&self) -> Option<&Arc<Zone>> {
        self.zone.as_ref().or(self.expired.as_ref())
    }

    /// Returns whether the next transfer may have an older serial than the served version.
    pub fn accepts_older_serial(&self) -> bool {
        self.needs_full_transfer && !self.refuses_older_serial
    }

    /// Returns when the zone expires unless a primary confirms it, in ms of cluster time (RFC 1034 4.3.5).
    pub fn expires_ms(&self) -> Option<u64> {
        let soa = self.zone.as_ref()?.soa()?;
        Some(self.confirmed_ms.saturating_add(u64::from(soa.expire) * 1_000))
    }
}

impl State {
    /// Returns the records of a zone, from the traffic file or from its primary. Returns `None` if the zone has no
    /// records or is not served.
    pub fn zone(&self, apex: &DnsName) -> Option<&Arc<Zone>> {
        match self.secondary_zones.get(apex) {
            Some(secondary) => secondary.zone.as_ref().filter(|_| !self.is_catalog(apex)),
            None => self.config.zones.get(apex),
        }
    }

    pub fn has_zone(&self, apex: &DnsName) -> bool {
        self.config.zones.contains_key(apex) || self.secondary_zones.contains_key(apex)
    }

    /// Returns the apexes of all zones, both from the traffic file and from catalogs.
    pub fn apexes(&self) -> impl Iterator<Item = &DnsName> {
        let members =
            self.secondary_zones.iter().filter(|(_, secondary)| secondary.member_of.is_some());
        self.config.zones.keys().chain(members.map(|(apex, _)| apex))
    }

    /// Returns the primaries of a secondary zone.
    pub fn primaries(&self, apex: &DnsName) -> Option<Primaries> {
        let declared = |apex| self.config.zones.get(apex)?.primaries.as_deref().cloned();
        match &self.secondary_zones.get(apex)?.member_of {
            Some(member) => Some(Primaries { is_catalog: false, ..declared(&member.catalog)? }),
            None => declared(apex),
        }
    }

    pub fn is_catalog(&self, apex: &DnsName) -> bool {
        self.config.zones.get(apex).is_some_and(|zone| zone.is_catalog())
    }
}
