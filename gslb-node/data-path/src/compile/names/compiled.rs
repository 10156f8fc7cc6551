//! What the next compilation has to know of these names, so that it can leave most of them as they are.

use super::denial_order::DenialOrder;
use super::lookup::{Names, Negative};
use crate::wire::name;

/// The lowest limit of an overlay, in names.
const SMALLEST_OVERLAY: usize = 1_024;

impl Names {
    /// The highest limit of an overlay, in names.
    ///
    /// It exceeds a quarter of the most names with dynamic records. With a lower limit, adding them would compile all names
    /// at fixed intervals, which takes quadratic time.
    pub const LARGEST_OVERLAY: usize = 65_536;

    /// How many names and serials were compiled again since all names were.
    pub fn overlay_size(&self) -> usize {
        self.overlay.as_ref().map_or(0, |overlay| overlay.size())
    }

    /// From which size on it pays to compile all names again: each change copies the slots of the overlay.
    pub fn overlay_limit(&self) -> usize {
        (self.base.names / 4).clamp(SMALLEST_OVERLAY, Self::LARGEST_OVERLAY)
    }

    /// The number of the zone with this apex, and its negative answers.
    pub(in crate::compile) fn zone_at(&self, apex: &[u8]) -> Option<(u32, Negative)> {
        let number = self.record(self.place_of(apex)?)?.zone;
        Some((number, self.negative(number)?))
    }

    /// Returns the NSEC records of a zone, which are empty if it is not signed.
    pub(in crate::compile) fn denials_of(&self, apex: &[u8]) -> Option<DenialOrder> {
        Some(self.denials.get(self.zone_at(apex)?.0 as usize).cloned().unwrap_or_default())
    }

    /// The names whose answers follow from what this one has, or from its absence; perhaps some others, too.
    pub(in crate::compile) fn readers(&self, name: &[u8]) -> impl Iterator<Item = &[u8]> + use<'_> {
        let hash = name::hash(name, self.seed) as u32;
        let first = self.base.readers.partition_point(|(read, _)| *read < hash);
        let base = self.base.readers.iter().skip(first).take_while(move |(read, _)| *read == hash);
        let later = self.overlay.iter().flat_map(move |overlay| {
            let rest = overlay.readers.skipping(move |(read, _)| *read < hash);
            rest.take_while(move |((read, _), ())| *read == hash)
        });
        let later = later.map(|((_, reader), ())| reader.wire());
        base.filter_map(|(_, record)| self.name_at(*record)).chain(later)
    }

    pub(super) fn name_at(&self, record: u32) -> Option<&[u8]> {
        self.record(record)?.name()
    }
}
