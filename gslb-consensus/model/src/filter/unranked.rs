//! The filters that have no settings, and rank no region above another.

use super::client::Client;
use super::{Kind, KindInfo};
use crate::id::RegionId;
use crate::traffic::region::{PerRegion, Region};

/// Answers with endpoints from every region that is up, as many as fit in an answer.
pub(super) const ALL: Unranked =
    Unranked { keyword: "all", reason: Some("its endpoints are in every answer") };
/// Selects among tied regions by weight, for each query.
pub(super) const WEIGHTED: Unranked = Unranked { keyword: "weighted", reason: None };
/// Like [`WEIGHTED`], but keeps a client in one region.
pub(super) const STICKY: Unranked = Unranked { keyword: "sticky", reason: None };

pub(super) struct Unranked {
    keyword: &'static str,
    reason: Option<&'static str>,
}

impl Kind for Unranked {
    fn info(&self) -> KindInfo {
        KindInfo { keyword: self.keyword, depends_on_location: false, needs_locations: false }
    }

    fn write(&self, _: &mut String) {}

    fn regions(&self) -> Vec<&RegionId> {
        Vec::new()
    }

    fn ranks(&self, _: &[&Region], _: &Client<'_>) -> Option<PerRegion<u8>> {
        None
    }

    fn reason(&self, _: &Region, _: &Client<'_>) -> Option<String> {
        self.reason.map(str::to_owned)
    }
}
