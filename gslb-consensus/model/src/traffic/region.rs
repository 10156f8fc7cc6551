//! A place that takes traffic.

use super::load_limits::LoadLimits;
use crate::id::RegionId;
use geo::Point;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// One value for each region. Holds up to [`REGIONS_MAX`](crate::limits::REGIONS_MAX) values without allocating.
pub type PerRegion<T> = SmallVec<[T; 256]>;

const _: () = assert!(crate::limits::REGIONS_MAX <= 256);

/// What an operator moves traffic between.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Region {
    pub id: RegionId,
    /// Where it is, for `proximity`.
    pub location: Option<Point>,
    /// Declared share among regions that tie, 0 to 1000; 0: only if nothing else is left.
    pub weight: u16,
    /// Percent by which `proximity` draws it nearer (positive) or pushes it away, -99 to 99.
    pub bias: i8,
    /// Load that it can take, clients a second; none: not known, and never found too much.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<u32>,
    /// Clients that one answer of this cluster brings there, for resolvers give it to many.
    #[serde(default = "one", skip_serializing_if = "is_one")]
    pub clients_per_answer: u32,
    /// Above these, what its load balancers report moves traffic away.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<LoadLimits>,
}

impl Region {
    /// A region with what is not declared at its default.
    pub fn new(id: RegionId, location: Option<Point>) -> Self {
        Self {
            id,
            location,
            weight: WEIGHT,
            bias: 0,
            capacity: None,
            clients_per_answer: one(),
            limits: None,
        }
    }

    /// How many answers a second bring it as much as it can take.
    pub fn answers_max(&self) -> Option<f64> {
        self.capacity.map(|most| f64::from(most) / f64::from(self.clients_per_answer.max(1)))
    }
}

/// The weight of a region that declares none.
const WEIGHT: u16 = 100;

fn one() -> u32 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for it")]
fn is_one(factor: &u32) -> bool {
    *factor == 1
}
