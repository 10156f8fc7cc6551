//! Selectors, which describe the set of locations that a routing rule matches.

use crate::database::contents::Field;
use crate::location::place::{Continent, Country, Place, Subdivision};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A set of locations that an operator's rule matches. The variants are ordered from least to most specific.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Selector {
    /// Every location, including the unknown location.
    Anywhere,
    /// A continent.
    Continent(Continent),
    /// A country.
    Country(Country),
    /// A subdivision of a country (ISO 3166-2).
    Subdivision(Country, Subdivision),
    /// A city in a country, matched case-insensitively by its English name.
    City(Country, String),
}

impl Selector {
    /// Returns whether the selector matches the location.
    #[must_use]
    #[inline]
    pub fn matches(&self, place: &Place) -> bool {
        match self {
            Self::Anywhere => true,
            Self::Continent(continent) => place.continent == Some(*continent),
            Self::Country(country) => place.country == Some(*country),
            Self::Subdivision(country, subdivision) => {
                place.country == Some(*country) && place.subdivision == Some(*subdivision)
            }
            Self::City(country, city) => {
                place.country == Some(*country)
                    && place.city.as_deref().is_some_and(|c| c.eq_ignore_ascii_case(city))
            }
        }
    }

    /// Returns the most specific kind of data that a match needs, or `None` if every location matches.
    #[must_use]
    pub fn field(&self) -> Option<Field> {
        match self {
            Self::Anywhere => None,
            Self::Continent(_) | Self::Country(_) => Some(Field::Country),
            Self::Subdivision(..) => Some(Field::Subdivision),
            Self::City(..) => Some(Field::City),
        }
    }

    /// Returns how specific the selector is: 0 for anywhere, 1 for a continent, 2 for a country, 3 for a subdivision
    /// and 4 for a city.
    #[must_use]
    pub fn narrowness(&self) -> u8 {
        match self {
            Self::Anywhere => 0,
            Self::Continent(_) => 1,
            Self::Country(_) => 2,
            Self::Subdivision(..) => 3,
            Self::City(..) => 4,
        }
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Anywhere => f.write_str("anywhere"),
            Self::Continent(continent) => write!(f, "continent {continent}"),
            Self::Country(country) => write!(f, "country {country}"),
            Self::Subdivision(country, subdivision) => {
                write!(f, "subdivision {country}-{subdivision}")
            }
            Self::City(country, city) => write!(f, "city {country}/{city}"),
        }
    }
}
