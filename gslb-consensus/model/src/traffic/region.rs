//! Regions: the sites that receive traffic.

use super::load_limits::LoadLimits;
use crate::id::RegionId;
use geo::Point;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// One value for each region. Holds up to [`REGIONS_MAX`](crate::limits::REGIONS_MAX) values without allocating.
pub type PerRegion<T> = SmallVec<T, 256>;

const _: () = assert!(crate::limits::REGIONS_MAX <= 256);

/// A region: the unit between which operators move traffic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Region {
    pub id: RegionId,
    /// The region's coordinates, used by the `proximity` filter.
    pub location: Option<Point>,
    /// Relative weight among tied regions, 0 to 1000. A region with weight 0 is used only if no other region is left.
    pub weight: u16,
    /// Percentage by which the `proximity` filter treats the region as nearer (positive) or farther (negative), -99 to
    /// 99.
    pub bias: i8,
    /// The region's capacity, in clients per second. If `None`, the region is never considered overloaded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<u32>,
    /// Number of clients that one DNS answer brings to the region, because resolvers share cached answers.
    #[serde(default = "one", skip_serializing_if = "is_one")]
    pub clients_per_answer: u32,
    /// Limits on the load reported by the region's load balancers. Above a limit, traffic is moved away.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<LoadLimits>,
    /// The `site` of the nodes that share the region's Internet uplink. The region fails with that uplink.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uplink: Option<String>,
}

impl Region {
    /// Creates a region with default settings.
    pub fn new(id: RegionId, location: Option<Point>) -> Self {
        Self {
            id,
            location,
            weight: DEFAULT_WEIGHT,
            bias: 0,
            capacity: None,
            clients_per_answer: one(),
            limits: None,
            uplink: None,
        }
    }

    /// Returns the number of answers per second at which the region reaches its capacity.
    pub fn answers_max(&self) -> Option<f64> {
        self.capacity
            .map(|capacity| f64::from(capacity) / f64::from(self.clients_per_answer.max(1)))
    }
}

/// The default weight of a region.
const DEFAULT_WEIGHT: u16 = 100;

fn one() -> u32 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_one(factor: &u32) -> bool {
    *factor == 1
}
