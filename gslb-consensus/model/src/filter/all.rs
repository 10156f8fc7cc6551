//! The `all` filter: answers with endpoints from every region that is up, as many as fit in an answer.

use super::client::Client;
use super::{Kind, KindInfo};
use crate::id::RegionId;
use crate::traffic::region::{PerRegion, Region};

/// The `all` filter, which has no settings.
pub(super) struct All;

impl Kind for All {
    fn info(&self) -> KindInfo {
        KindInfo { keyword: "all", depends_on_location: false, needs_locations: false }
    }

    fn write(&self, _: &mut String) {}

    fn regions(&self) -> Vec<&RegionId> {
        Vec::new()
    }

    fn ranks(&self, _: &[&Region], _: &Client<'_>) -> Option<PerRegion<u8>> {
        None
    }

    fn reason(&self, _: &Region, _: &Client<'_>) -> Option<String> {
        Some("its endpoints are in every answer".to_owned())
    }
}
