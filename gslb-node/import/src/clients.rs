//! The clients that a rule matches.

use geo::prefix::PrefixError;
use geo::{Continent, Country, OverlayError, Place, Prefix, Selector};
use std::collections::HashMap;
use std::sync::LazyLock;

static CONTINENTS: LazyLock<HashMap<Country, Continent>> = LazyLock::new(|| {
    geo::country::all().iter().filter_map(|info| info.country.zip(info.continent)).collect()
});

/// A group of clients that a rule matches. If several rules match a client, a network rule takes precedence over an AS
/// number rule, which takes precedence over a location rule.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Clients {
    Location(Selector),
    Asn(u32),
    Network(Prefix),
}

impl Clients {
    pub(crate) const ALL: Self = Self::Location(Selector::Anywhere);

    /// Parses an address or a prefix, ignoring bits beyond the prefix length. A /0 prefix is treated like any other
    /// network.
    pub(crate) fn network(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let prefix = match (text.parse::<Prefix>(), text.parse()) {
            (Ok(prefix) | Err(PrefixError::HostBits(prefix)), _) => prefix,
            (_, Ok(address)) => Prefix::host(address),
            (Err(error), _) => return Err(format!("{text}: {error}")),
        };
        match OverlayError::of(prefix).filter(|_| prefix.length() > 0) {
            Some(error) => Err(error.to_string()),
            None => Ok(Self::Network(prefix)),
        }
    }

    /// Like `network`, but maps a /0 prefix to all clients. This is for source formats in which /0 is the default rule
    /// and must not take precedence over locations.
    pub(crate) fn network_or_all(text: &str) -> Result<Self, String> {
        Ok(match Self::network(text)? {
            Self::Network(prefix) if prefix.length() == 0 => Self::ALL,
            network => network,
        })
    }

    /// Returns the location data that all clients in this group have in common.
    pub(crate) fn common_location(&self) -> Place {
        let for_country = |country: &Country| Place {
            continent: CONTINENTS.get(country).copied(),
            country: Some(*country),
            ..Place::default()
        };
        match self {
            Self::Location(Selector::Anywhere) | Self::Network(_) => Place::default(),
            Self::Location(Selector::Continent(continent)) => {
                Place { continent: Some(*continent), ..Place::default() }
            }
            Self::Location(Selector::Country(country)) => for_country(country),
            Self::Location(Selector::Subdivision(country, subdivision)) => {
                Place { subdivision: Some(*subdivision), ..for_country(country) }
            }
            Self::Location(Selector::City(country, city)) => {
                Place { city: Some(city.as_str().into()), ..for_country(country) }
            }
            Self::Asn(asn) => Place { asn: Some(*asn), ..Place::default() },
        }
    }

    /// Returns the location that encloses this location. Returns `None` for a network or an AS number. Also returns
    /// `None` for a city, because its subdivision (such as a state) is not known here.
    pub(crate) fn enclosing_location(&self) -> Option<Self> {
        match self {
            Self::Location(Selector::City(..)) | Self::Asn(_) | Self::Network(_) => None,
            Self::Location(_) => self.ancestors().nth(1),
        }
    }

    /// Returns this group of clients followed by every group that is known to contain it, narrowest first.
    pub(crate) fn ancestors(&self) -> impl Iterator<Item = Self> {
        std::iter::successors(Some(self.clone()), |clients| match clients {
            Self::Network(prefix) if prefix.length() > 1 => {
                Prefix::containing(prefix.address(), prefix.length() - 1).map(Self::Network)
            }
            Self::Location(Selector::Subdivision(country, _) | Selector::City(country, _)) => {
                Some(Self::Location(Selector::Country(*country)))
            }
            Self::Location(Selector::Country(country)) => {
                let continent = CONTINENTS.get(country).copied();
                Some(Self::Location(continent.map_or(Selector::Anywhere, Selector::Continent)))
            }
            Self::Location(Selector::Anywhere) => None,
            Self::Location(Selector::Continent(_)) | Self::Asn(_) | Self::Network(_) => {
                Some(Self::ALL)
            }
        })
    }

    /// Returns a name for the region that serves these clients.
    pub(crate) fn label(&self) -> String {
        match self {
            Self::Location(Selector::Anywhere) => "default".to_owned(),
            Self::Location(Selector::Continent(continent)) => {
                format!("{continent:?}").replace("hAmerica", "h-America")
            }
            Self::Location(Selector::Country(country)) => country.to_string(),
            Self::Location(Selector::Subdivision(country, part)) => format!("{country}-{part}"),
            Self::Location(Selector::City(country, city)) => format!("{country}-{city}"),
            Self::Asn(asn) => format!("as{asn}"),
            Self::Network(_) => "network".to_owned(),
        }
    }
}
