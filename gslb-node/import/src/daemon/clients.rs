//! Who a rule is about.

use geo::{Continent, Country, OverlayError, Place, Prefix, Selector};
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::LazyLock;

/// The later kinds go before the earlier ones.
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
        let (address, length) = text.trim().split_once('/').unwrap_or((text.trim(), ""));
        let prefix = address.parse::<IpAddr>().ok().and_then(|address| match length {
            "" => Some(Prefix::host(address)),
            _ => Prefix::containing(address, length.parse().ok()?),
        });
        let prefix =
            prefix.ok_or_else(|| format!("{text:?} is no network such as 192.0.2.0/24"))?;
        OverlayError::of(prefix).map_or(Ok(Self::Network(prefix)), |error| Err(error.to_string()))
    }

    /// What is known of all of them.
    pub(crate) fn place(&self) -> Place {
        let of = |country: &Country| Place {
            continent: continent_of(*country),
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

    /// The one place around them; a city lies in a subdivision that is not known here.
    pub(crate) fn wider(&self) -> Option<Self> {
        Some(Self::Place(match self {
            Self::Place(Selector::Continent(_)) => Selector::Anywhere,
            Self::Place(Selector::Country(country)) => Selector::Continent(continent_of(*country)?),
            Self::Place(Selector::Subdivision(country, _)) => Selector::Country(*country),
            _ => return None,
        }))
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

fn continent_of(country: Country) -> Option<Continent> {
    static ALL: LazyLock<HashMap<Country, Continent>> = LazyLock::new(|| {
        geo::country::all().iter().filter_map(|of| of.country.zip(of.continent)).collect()
    });
    ALL.get(&country).copied()
}
