//! The clients that a rule matches.

use crate::ranks;
use geo::{Country, Place, Prefix, Selector};

/// A network takes precedence over an AS, and an AS over a place.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Clients {
    Place(Selector),
    Asn(u32),
    Network(Prefix),
}

impl Clients {
    pub(crate) const ALL: Self = Self::Place(Selector::Anywhere);

    /// An address or a prefix. As in the daemons, bits past the length do not count.
    pub(crate) fn network(text: &str) -> Result<Self, String> {
        match ranks::Clients::subnet(text.trim())? {
            ranks::Clients::Subnet(prefix) => Ok(Self::Network(prefix)),
            // In the daemons, a /0 is a network like any other.
            ranks::Clients::Place(_) => {
                text.trim().parse().map(Self::Network).map_err(|why| format!("{text}: {why}"))
            }
        }
    }

    /// The location data that all of them share.
    pub(crate) fn place(&self) -> Place {
        let of = |country: &Country| Place {
            continent: match enclosing(Selector::Country(*country)) {
                Some(Selector::Continent(continent)) => Some(continent),
                _ => None,
            },
            country: Some(*country),
            ..Place::default()
        };
        match self {
            Self::Place(Selector::Anywhere) | Self::Network(_) => Place::default(),
            Self::Place(Selector::Continent(continent)) => {
                Place { continent: Some(*continent), ..Place::default() }
            }
            Self::Place(Selector::Country(country)) => of(country),
            Self::Place(Selector::Subdivision(country, part)) => {
                Place { subdivision: Some(*part), ..of(country) }
            }
            Self::Place(Selector::City(country, city)) => {
                Place { city: Some(city.as_str().into()), ..of(country) }
            }
            Self::Asn(asn) => Place { asn: Some(*asn), ..Place::default() },
        }
    }

    /// The enclosing place. A city has none: its subdivision is not known here.
    pub(crate) fn wider(&self) -> Option<Self> {
        match self {
            Self::Place(Selector::City(..)) | Self::Asn(_) | Self::Network(_) => None,
            Self::Place(place) => enclosing(place.clone()).map(Self::Place),
        }
    }

    /// A name for the region that serves them.
    pub(crate) fn label(&self) -> String {
        match self {
            Self::Place(Selector::Anywhere) => "default".to_owned(),
            Self::Place(Selector::Continent(continent)) => {
                format!("{continent:?}").replace("hAmerica", "h-America")
            }
            Self::Place(Selector::Country(country)) => country.to_string(),
            Self::Place(Selector::Subdivision(country, part)) => format!("{country}-{part}"),
            Self::Place(Selector::City(country, city)) => format!("{country}-{city}"),
            Self::Asn(asn) => format!("as{asn}"),
            Self::Network(_) => "network".to_owned(),
        }
    }
}

fn enclosing(place: Selector) -> Option<Selector> {
    match ranks::Clients::Place(place).and_wider().nth(1)? {
        ranks::Clients::Place(wider) => Some(wider),
        ranks::Clients::Subnet(_) => None,
    }
}
