//! The secondary zones of a state. A change to one zone does not copy or visit the others.

use super::SecondaryZone;
use crate::SharedMap;
use gslb_model::{DnsName, Zone};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub struct SecondaryZones {
    by_apex: SharedMap<DnsName, SecondaryZone>,
    total: Size,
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
}

impl SecondaryZones {
    /// Returns the size of all zones together.
    pub fn total(&self) -> Size {
        self.total
    }

    pub(crate) fn insert(&mut self, apex: DnsName, zone: SecondaryZone) {
        self.total = self.total_with(&apex, zone.zone.as_deref());
        self.by_apex.insert(apex, zone);
    }

    pub(crate) fn remove(&mut self, apex: &DnsName) {
        self.total = self.total_with(apex, None);
        self.by_apex.remove(apex);
    }

    /// Returns the size that all zones would have if `apex` had the records of `zone`.
    pub(super) fn total_with(&self, apex: &DnsName, zone: Option<&Zone>) -> Size {
        let old = Size::from_zone(self.get(apex).and_then(|known| known.zone.as_deref()));
        let new = Size::from_zone(zone);
        Size {
            records: self.total.records - old.records + new.records,
            bytes: self.total.bytes - old.bytes + new.bytes,
        }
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
