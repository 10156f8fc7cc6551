//! The operator's location for a prefix, which overrides the place data.

use geo::{Continent, Country, Point, Prefix, Subdivision};
use serde::{Deserialize, Serialize};

/// Fields of the place of a prefix; those not given are taken from the place data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlacePatch {
    pub prefix: Prefix,
    pub continent: Option<Continent>,
    pub country: Option<Country>,
    pub subdivision: Option<Subdivision>,
    pub city: Option<String>,
    pub location: Option<Point>,
}
