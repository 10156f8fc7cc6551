//! Geographic coordinates, stored as integers so that all nodes compute identical results.

use serde::{Deserialize, Serialize};

/// Geographic coordinates in units of 1/10,000 degree (11 m). Integers ensure that equal input gives equal bytes on
/// every node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Point {
    /// Latitude north, -900,000 to 900,000.
    pub lat_e4: i32,
    /// Longitude east, -1,800,000 to 1,800,000.
    pub lon_e4: i32,
}

impl Point {
    /// Converts degrees to a point, with rounding. Returns `None` if a value is NaN, the latitude is outside -90..=90,
    /// or the longitude is outside -180..=180.
    #[must_use]
    pub fn from_degrees(lat: f64, lon: f64) -> Option<Self> {
        if !((-90.0..=90.0).contains(&lat) && (-180.0..=180.0).contains(&lon)) {
            return None;
        }
        Some(Self {
            lat_e4: (lat * 10_000.0).round() as i32,
            lon_e4: (lon * 10_000.0).round() as i32,
        })
    }

    /// Returns the latitude in degrees.
    #[must_use]
    pub fn lat(self) -> f64 {
        f64::from(self.lat_e4) / 10_000.0
    }

    /// Returns the longitude in degrees.
    #[must_use]
    pub fn lon(self) -> f64 {
        f64::from(self.lon_e4) / 10_000.0
    }
}
