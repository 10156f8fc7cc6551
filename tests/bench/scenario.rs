//! The query scenarios of the load benchmark.

use crate::world::{STEERED, ZONE};
use gslb_tests::load::template::Template;
use gslb_tests::load::verdict::Expected;
use std::net::Ipv4Addr;

/// The EDNS option code of DNS cookies (RFC 7873).
const COOKIE: u16 = 10;

/// A kind of query. Each scenario exercises a different part of the node's answer path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Scenario {
    /// Names with static records, without EDNS. This is the simplest query.
    Static,
    /// Names with static records, with EDNS.
    Edns,
    /// Nonexistent names, with a new random label in each query.
    Nxdomain,
    /// Names below a wildcard, with a new random label in each query.
    Wildcard,
    /// Names steered by location, with a new random ECS subnet in each query.
    Ecs,
    /// Names steered by location, without ECS, so that the source address decides.
    Source,
    /// Names whose answer is chosen at random by weight.
    Weighted,
    /// Names steered by a failover order of regions.
    Failover,
    /// Names with static records, with twelve EDNS options in each query.
    Options,
    /// Names with static records, with a DNS cookie in each query.
    Cookie,
    /// Names with static records, with DNSSEC signatures.
    Signed,
    /// Names whose answer is chosen by weight, with DNSSEC signatures.
    SignedWeighted,
}

impl Scenario {
    pub(crate) fn is_signed(self) -> bool {
        matches!(self, Self::Signed | Self::SignedWeighted)
    }

    /// Returns the scenario's name in lower case, for reports.
    pub(crate) fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    pub(crate) fn templates(self, names: u64) -> Vec<Template> {
        let fixed = || (0..names).map(|n| Template::new(&format!("s{n}.{ZONE}")));
        let steered = |kind: &str| {
            let name = |n| Template::new(&format!("{kind}-{n}.{ZONE}"));
            (0..STEERED).map(name).collect::<Vec<_>>().into_iter()
        };
        match self {
            Self::Static => fixed().collect(),
            Self::Edns => fixed().map(Template::edns).collect(),
            Self::Nxdomain => vec![Template::below(ZONE)],
            Self::Wildcard => vec![Template::below(&format!("wild.{ZONE}"))],
            Self::Ecs => steered("near").map(Template::subnet).collect(),
            Self::Source => steered("near").map(Template::edns).collect(),
            Self::Weighted => steered("fair").map(Template::edns).collect(),
            Self::Failover => steered("first").map(Template::edns).collect(),
            Self::Options => fixed().map(with_many_options).collect(),
            Self::Cookie => fixed().map(|template| template.option(COOKIE, b"a client")).collect(),
            Self::Signed => fixed().map(Template::dnssec).collect(),
            Self::SignedWeighted => steered("fair").map(Template::dnssec).collect(),
        }
    }

    pub(crate) fn expected(self) -> Expected {
        if self == Self::Nxdomain { Expected::NoSuchName } else { Expected::Records }
    }

    /// Returns the source addresses for the queries: eight addresses in different locations for `Source`, otherwise one
    /// address without a location.
    pub(crate) fn sources(self) -> Vec<Ipv4Addr> {
        match self {
            Self::Source => {
                [1, 2, 5, 11, 15, 19, 27, 32].map(|n| Ipv4Addr::new(127, n, 0, 1)).into()
            }
            _ => vec![Ipv4Addr::LOCALHOST],
        }
    }
}

/// Adds twelve EDNS options from the private-use range (RFC 6891 section 9), which the server must skip one by one.
fn with_many_options(template: Template) -> Template {
    (65_001..65_013).fold(template, |with, code| with.option(code, b"12345678"))
}
