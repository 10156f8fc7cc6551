//! A resource record set of Route 53, however it was exported.

use crate::Origin;
use crate::draft::Site;
use geo::{Country, Selector};
use gslb_model::DnsName;

/// Route 53 answers aliases of its load balancers and distributions with this TTL.
pub(super) const ALIAS_TTL: u32 = 60;

#[derive(Clone, Debug)]
pub(super) struct RecordSet {
    pub(super) origin: Origin,
    /// The zone whose export it stands in, if that is known.
    pub(super) zone: Option<DnsName>,
    pub(super) name: DnsName,
    pub(super) rtype: String,
    pub(super) ttl: Option<u32>,
    /// The set identifier; empty with simple routing.
    pub(super) id: String,
    pub(super) routing: Routing,
    pub(super) check: Option<String>,
    pub(super) data: Data,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Data {
    /// As in a zone file.
    Values(Vec<String>),
    Alias {
        target: DnsName,
        evaluates_health: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Routing {
    Simple,
    Multivalue,
    Weighted(u64),
    Failover {
        is_primary: bool,
    },
    Geolocation(Selector),
    /// The name of a location in a CIDR collection; `*` is the default.
    Cidr(String),
    /// An AWS region.
    Latency(String),
    Geoproximity {
        region: Option<String>,
        site: Site,
    },
}

impl Routing {
    pub(super) fn failover(role: &str) -> Result<Self, String> {
        match role.to_uppercase().as_str() {
            role @ ("PRIMARY" | "SECONDARY") => {
                Ok(Self::Failover { is_primary: role == "PRIMARY" })
            }
            _ => Err(format!("the failover role {role:?} is neither PRIMARY nor SECONDARY")),
        }
    }

    /// `code` gives the value of `ContinentCode`, `CountryCode` or `SubdivisionCode`.
    pub(super) fn geolocation(code: &dyn Fn(&str) -> Option<String>) -> Result<Self, String> {
        let [continent, country, part] = ["ContinentCode", "CountryCode", "SubdivisionCode"]
            .map(|key| code(key).map(|of| of.to_uppercase()));
        let places = match (continent.as_deref(), country.as_deref(), part.as_deref()) {
            (Some("*"), ..) | (_, Some("*"), _) => Some(Selector::Anywhere),
            (_, Some(country), None) => Country::named(country).map(Selector::Country),
            (_, Some(country), Some(part)) => Country::named(country)
                .zip(part.parse().ok())
                .map(|(of, part)| Selector::Subdivision(of, part)),
            (continent, None, _) => {
                continent.and_then(|of| of.parse().ok()).map(Selector::Continent)
            }
        };
        let shown = || {
            [continent.clone(), country.clone(), part.clone()]
                .into_iter()
                .flatten()
                .collect::<Vec<_>>()
                .join("-")
        };
        places
            .map(Self::Geolocation)
            .ok_or_else(|| format!("the location {:?} is not known", shown()))
    }

    /// Largest for the set that most clients get.
    pub(super) fn preference(&self) -> u64 {
        match self {
            Self::Weighted(weight) => *weight,
            Self::Failover { is_primary: true } | Self::Geolocation(Selector::Anywhere) => 1,
            Self::Cidr(location) => u64::from(location == "*"),
            _ => 0,
        }
    }
}
