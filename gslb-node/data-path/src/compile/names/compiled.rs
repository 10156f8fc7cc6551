//! The information in a name table that incremental compilation needs in order to leave most names unchanged.

use super::denial_order::DenialOrder;
use super::lookup::{Names, Negative};
use crate::wire::name;

/// Minimum value of `overlay_limit`, the number of recompiled names at which a full compilation becomes worthwhile.
const SMALLEST_OVERLAY: usize = 1_024;

impl Names {
    /// Maximum value of `overlay_limit`, the number of recompiled names at which a full compilation becomes worthwhile.
    ///
    /// That limit is a quarter of all names. This maximum is high enough that the limit keeps growing up to the largest
    /// allowed number of names with dynamic records. With a lower maximum, full compilations would run at fixed
    /// intervals, and adding all those names would take quadratic time.
    pub const LARGEST_OVERLAY: usize = 65_536;

    /// Returns the amount of change since the last full compilation, counted in recompiled names. SOA serial updates
    /// and the size of the encoded answers add to the count.
    pub fn overlay_size(&self) -> usize {
        self.overlay.as_ref().map_or(0, |overlay| overlay.size())
    }

    /// Returns the number of recompiled names in the overlay at which a full compilation becomes worthwhile. A large
    /// overlay is slow to update, because each change copies its hash table.
    pub fn overlay_limit(&self) -> usize {
        (self.base.names / 4).clamp(SMALLEST_OVERLAY, Self::LARGEST_OVERLAY)
    }

    /// Returns the number and the negative answers of the zone with this apex.
    pub(in crate::compile) fn zone_at(&self, apex: &[u8]) -> Option<(u32, Negative)> {
        let number = self.record(self.offset_of(apex)?)?.zone;
        Some((number, self.negative(number)?))
    }

    /// Returns the denial records of a zone. They are empty if the zone is unsigned.
    pub(in crate::compile) fn denials_of(&self, apex: &[u8]) -> Option<DenialOrder> {
        Some(self.denials.get(self.zone_at(apex)?.0 as usize).cloned().unwrap_or_default())
    }

    /// Returns the names whose answers depend on the records or the absence of `name`. The result may include false
    /// positives.
    pub(in crate::compile) fn dependents(
        &self,
        name: &[u8],
    ) -> impl Iterator<Item = &[u8]> + use<'_> {
        let hash = name::hash(name, self.seed) as u32;
        let first = self.base.dependents.partition_point(|(read, _)| *read < hash);
        let base =
            self.base.dependents.iter().skip(first).take_while(move |(read, _)| *read == hash);
        let later = self.overlay.iter().flat_map(move |overlay| {
            let rest = overlay.dependents.skipping(move |(read, _)| *read < hash);
            rest.take_while(move |((read, _), ())| *read == hash)
        });
        let later = later.map(|((_, reader), ())| reader.wire());
        base.filter_map(|(_, record)| self.name_at(*record)).chain(later)
    }

    pub(super) fn name_at(&self, record: u32) -> Option<&[u8]> {
        self.record(record)?.name()
    }
}
