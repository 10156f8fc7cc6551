//! The secondary zones of a state. A change to one zone does not copy or visit the others.

use super::SecondaryZone;
use crate::SharedMap;
use gslb_model::limits::{RECORDS_MAX, TRANSFER_BYTES_MAX};
use gslb_model::{DnsName, Zone};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub struct SecondaryZones {
    by_apex: SharedMap<DnsName, SecondaryZone>,
    total: Size,
    /// The size of all held versions together.
    held: Size,
    /// Cached result of the last catalog evaluation. It is neither stored nor compared, and `apply` gives the same
    /// result without it.
    pub(super) catalogs: Catalogs,
}

/// The size of one or more zones.
#[derive(Clone, Copy, Debug, Default)]
pub struct Size {
    pub records: usize,
    pub bytes: usize,
}

/// The result of the last evaluation of the catalogs.
#[derive(Clone, Debug, Default)]
pub(super) enum Catalogs {
    /// The catalogs must be evaluated again, because their members may change.
    #[default]
    Unsettled,
    /// The configuration declares no catalog.
    Absent,
    /// The last evaluation of the catalogs changed nothing. The set holds the zones that a catalog lists and the
    /// current member zones.
    Settled(Arc<BTreeSet<DnsName>>),
}

impl Size {
    fn from_zone(zone: Option<&Zone>) -> Self {
        zone.map_or_else(Self::default, |zone| Self {
            records: zone.records.len(),
            bytes: zone.records.packed().len(),
        })
    }

    /// Returns this total after `new` has replaced `old`.
    fn replacing(self, old: Option<&Zone>, new: Option<&Zone>) -> Self {
        let (old, new) = (Self::from_zone(old), Self::from_zone(new));
        Self {
            records: self.records - old.records + new.records,
            bytes: self.bytes - old.bytes + new.bytes,
        }
    }

    pub(super) fn exceeds_limits(self) -> bool {
        self.records > RECORDS_MAX || self.bytes > TRANSFER_BYTES_MAX
    }
}

impl SecondaryZones {
    /// Returns the size of all zones together, including the last copies of expired zones.
    pub fn total(&self) -> Size {
        self.total
    }

    pub(crate) fn insert(&mut self, apex: DnsName, zone: SecondaryZone) {
        self.total = self.total_with(&apex, zone.last_copy().map(Arc::as_ref));
        self.held = self.held_with(&apex, zone.held.as_ref().map(|held| &*held.zone));
        self.by_apex.insert(apex, zone);
    }

    pub(crate) fn remove(&mut self, apex: &DnsName) {
        self.total = self.total_with(apex, None);
        self.held = self.held_with(apex, None);
        self.by_apex.remove(apex);
    }

    /// Returns the size that all zones would have if `apex` had the records of `zone`.
    pub(super) fn total_with(&self, apex: &DnsName, zone: Option<&Zone>) -> Size {
        let old = self.get(apex).and_then(SecondaryZone::last_copy);
        self.total.replacing(old.map(Arc::as_ref), zone)
    }

    /// Returns the size that all held versions would have if `zone` were the held version of `apex`.
    pub(super) fn held_with(&self, apex: &DnsName, zone: Option<&Zone>) -> Size {
        let old = self.get(apex).and_then(|known| known.held.as_ref());
        self.held.replacing(old.map(|held| &*held.zone), zone)
    }
}

impl Deref for SecondaryZones {
    type Target = SharedMap<DnsName, SecondaryZone>;

    fn deref(&self) -> &Self::Target {
        &self.by_apex
    }
}

impl PartialEq for SecondaryZones {
    fn eq(&self, other: &Self) -> bool {
        self.by_apex == other.by_apex
    }
}

impl Eq for SecondaryZones {}

impl FromIterator<(DnsName, SecondaryZone)> for SecondaryZones {
    fn from_iter<I: IntoIterator<Item = (DnsName, SecondaryZone)>>(entries: I) -> Self {
        let mut zones = Self::default();
        entries.into_iter().for_each(|(apex, zone)| zones.insert(apex, zone));
        zones
    }
}

impl Serialize for SecondaryZones {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_apex.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for SecondaryZones {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(SharedMap::deserialize(deserializer)?.iter().cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::State;
    use crate::secondary_zones::tests::version;

    #[test]
    fn held_versions_have_their_own_size_limit() {
        let zone = version("a.example.", 1, "");
        let (records, bytes) = (zone.records.len(), zone.records.packed().len());
        let has_room = |records, bytes| {
            let zones = SecondaryZones { held: Size { records, bytes }, ..Default::default() };
            let state = State { secondary_zones: Arc::new(zones), ..State::default() };
            assert!(state.check_transfer(&zone).is_ok());
            state.check_room_to_hold(&zone).is_ok()
        };
        assert!(has_room(RECORDS_MAX - records, TRANSFER_BYTES_MAX - bytes));
        assert!(!has_room(RECORDS_MAX - records + 1, 0));
        assert!(!has_room(0, TRANSFER_BYTES_MAX - bytes + 1));
    }
}
