//! Operator-defined locations for prefixes, which override the GeoIP database.

use geo::{Continent, Country, Point, Prefix, Subdivision};
use serde::{Deserialize, Serialize};

/// An operator-defined location for a prefix. Fields that are `None` are taken from the GeoIP database.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LocationOverride {
    pub prefix: Prefix,
    pub continent: Option<Continent>,
    pub country: Option<Country>,
    pub subdivision: Option<Subdivision>,
    pub city: Option<String>,
    pub location: Option<Point>,
}
