//! The kinds of safety rules and their text syntax, such as `at-least 2 of fra,iad,sin`.

use super::week::{Offset, WeekSpan};
use crate::Revision;
use gslb_model::RegionId;
use gslb_model::limits::{RULE_REGIONS_MAX, WEIGHT_MAX};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

/// A constraint that no command may violate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rule {
    /// At least this many of these regions must be enabled.
    AtLeast(u16, BTreeSet<RegionId>),
    /// At most one of these regions may be disabled.
    NeverTogether(BTreeSet<RegionId>),
    /// One command may change the weight of these regions by at most this amount. An empty set means all regions.
    WeightStep(u16, BTreeSet<RegionId>),
    /// No manual or scheduled traffic changes are allowed during this time.
    Freeze(Freeze),
    // The following variants require format generation 13.
    /// A configuration needs confirmation if it removes names that receive queries, or a large share of all names.
    MaxRemoval,
    /// At least this many of these anycast sites must be announced.
    SitesAtLeast(u16, BTreeSet<String>),
    /// At most one of these anycast sites may be unannounced.
    SitesNeverTogether(BTreeSet<String>),
    // The following variants require format generation 15.
    /// A configuration needs confirmation if it breaks answers in use. A zone transfer or catalog that would remove most
    /// answers in use or most zones is held.
    ProtectAnswers,
    /// A configuration is refused if it leaves a working name with only endpoints that fail their probes.
    ProbeFirst,
    // The following variant requires format generation 19.
    /// A configuration is refused if it leaves a working region with only endpoints that fail their probes, and a
    /// `force down` if it switches a working name with `single_site`.
    ProtectRegions,
}

/// A period in which changes are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Freeze {
    Weekly(WeekSpan, Offset),
    /// A single period with start and end in cluster time (ms since 1970).
    Once(u64, u64),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SafetyRule {
    pub rule: Rule,
    pub owner: String,
    pub reason: String,
    pub changed: Revision,
}

/// Syntax hint for parse errors.
const EXPECTED: &str = "expected `at-least N of REGION,REGION`, `never-together REGION,REGION`, \
     `at-least N of sites SITE,SITE`, `never-together sites SITE,SITE`, `max-weight-step N`, `max-weight-step N of REGION,REGION`, `max-removal`, \
     `protect-answers`, `probe-first`, `protect-regions`, `freeze fri 16:00-mon 06:00 [+01:00]` or `freeze FROM/UNTIL`";

impl Freeze {
    pub fn is_active_at(self, at_ms: u64) -> bool {
        match self {
            Self::Weekly(span, offset) => span.contains(at_ms, 0, offset),
            Self::Once(from, until) => (from..until).contains(&at_ms),
        }
    }
}

impl Rule {
    pub fn regions(&self) -> impl Iterator<Item = &RegionId> {
        let none = const { &BTreeSet::new() };
        match self {
            Self::AtLeast(_, regions)
            | Self::NeverTogether(regions)
            | Self::WeightStep(_, regions) => regions.iter(),
            Self::Freeze(_)
            | Self::MaxRemoval
            | Self::ProtectAnswers
            | Self::ProbeFirst
            | Self::ProtectRegions
            | Self::SitesAtLeast(..)
            | Self::SitesNeverTogether(_) => none.iter(),
        }
    }

    pub fn sites(&self) -> impl Iterator<Item = &String> {
        let none = const { &BTreeSet::new() };
        match self {
            Self::SitesAtLeast(_, sites) | Self::SitesNeverTogether(sites) => sites.iter(),
            _ => none.iter(),
        }
    }
}

fn list(regions: &BTreeSet<RegionId>) -> String {
    regions.iter().map(RegionId::as_str).collect::<Vec<_>>().join(",")
}

fn list_sites(sites: &BTreeSet<String>) -> String {
    sites.iter().map(String::as_str).collect::<Vec<_>>().join(",")
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AtLeast(count, regions) => write!(f, "at-least {count} of {}", list(regions)),
            Self::NeverTogether(regions) => write!(f, "never-together {}", list(regions)),
            Self::WeightStep(max_step, regions) if regions.is_empty() => {
                write!(f, "max-weight-step {max_step}")
            }
            Self::WeightStep(max_step, regions) => {
                write!(f, "max-weight-step {max_step} of {}", list(regions))
            }
            Self::MaxRemoval => f.write_str("max-removal"),
            Self::ProtectAnswers => f.write_str("protect-answers"),
            Self::ProbeFirst => f.write_str("probe-first"),
            Self::ProtectRegions => f.write_str("protect-regions"),
            Self::SitesAtLeast(count, sites) => {
                write!(f, "at-least {count} of sites {}", list_sites(sites))
            }
            Self::SitesNeverTogether(sites) => {
                write!(f, "never-together sites {}", list_sites(sites))
            }
            Self::Freeze(Freeze::Weekly(span, offset)) => write!(f, "freeze {span} {offset}"),
            Self::Freeze(Freeze::Once(from, until)) => write!(f, "freeze {from}/{until}"),
        }
    }
}

impl FromStr for Rule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(rule) = parse_site_rule(text.trim()) {
            return rule;
        }
        // Keywords, day names and region IDs are all lower-case.
        let text = text.trim().to_ascii_lowercase();
        let (keyword, rest) = text.split_once(' ').unwrap_or((&text, ""));
        let rest = rest.trim();
        let number = |text: &str| {
            text.trim().parse::<u16>().map_err(|_| format!("{text:?} is not a number: {EXPECTED}"))
        };
        match keyword {
            "at-least" => {
                let (count, regions) = rest.split_once(" of ").ok_or(EXPECTED)?;
                let (count, regions) = (number(count)?, parse_regions(regions)?);
                if count == 0 || usize::from(count) > regions.len() {
                    return Err(format!(
                        "N is 1 to {} for these regions, not {count}",
                        regions.len()
                    ));
                }
                Ok(Self::AtLeast(count, regions))
            }
            "never-together" => match parse_regions(rest)? {
                regions if regions.len() < 2 => {
                    Err("never-together needs two regions or more".to_owned())
                }
                regions => Ok(Self::NeverTogether(regions)),
            },
            "max-weight-step" => {
                let (max_step, regions) = match rest.split_once(" of ") {
                    Some((max_step, regions)) => (number(max_step)?, parse_regions(regions)?),
                    None => (number(rest)?, BTreeSet::new()),
                };
                if max_step == 0 || max_step > WEIGHT_MAX {
                    return Err(format!("a step of weights is 1 to {WEIGHT_MAX}"));
                }
                Ok(Self::WeightStep(max_step, regions))
            }
            "freeze" => parse_freeze(rest).map(Self::Freeze),
            "max-removal" if rest.is_empty() => Ok(Self::MaxRemoval),
            "protect-answers" if rest.is_empty() => Ok(Self::ProtectAnswers),
            "probe-first" if rest.is_empty() => Ok(Self::ProbeFirst),
            "protect-regions" if rest.is_empty() => Ok(Self::ProtectRegions),
            _ => Err(EXPECTED.to_owned()),
        }
    }
}

/// Parses a rule about anycast sites, preserving the case of site names. Returns `None` if the text is another kind of
/// rule.
fn parse_site_rule(text: &str) -> Option<Result<Rule, String>> {
    let at = text.to_ascii_lowercase().find(" sites ")?;
    let head = text.get(..at)?.to_ascii_lowercase();
    let sites = text.get(at + " sites ".len()..)?;
    let sites: BTreeSet<String> = sites
        .split(',')
        .map(|site| site.trim().to_owned())
        .filter(|site| !site.is_empty())
        .collect();
    let count = sites.len();
    if count > RULE_REGIONS_MAX {
        return Some(Err(format!("a rule names at most {RULE_REGIONS_MAX} sites")));
    }
    let words: Vec<&str> = head.split_whitespace().collect();
    Some(match words.as_slice() {
        ["at-least", least, "of"] => match least.parse::<u16>() {
            Ok(least) if (1..=count).contains(&usize::from(least)) => {
                Ok(Rule::SitesAtLeast(least, sites))
            }
            _ => Err(format!("N is 1 to {count} for these sites, not {least}")),
        },
        ["never-together"] if count < 2 => Err("never-together needs two sites or more".to_owned()),
        ["never-together"] => Ok(Rule::SitesNeverTogether(sites)),
        _ => Err(EXPECTED.to_owned()),
    })
}

fn parse_regions(text: &str) -> Result<BTreeSet<RegionId>, String> {
    let region = |text: &str| text.trim().parse().map_err(|reason| format!("{text:?}: {reason}"));
    let regions: BTreeSet<RegionId> = text.split(',').map(region).collect::<Result<_, _>>()?;
    if regions.len() > RULE_REGIONS_MAX {
        return Err(format!("a rule names at most {RULE_REGIONS_MAX} regions"));
    }
    Ok(regions)
}

fn parse_freeze(text: &str) -> Result<Freeze, String> {
    if let Some((from, until)) = text.split_once('/') {
        let ms = |text: &str| text.trim().parse::<u64>().map_err(|_| EXPECTED.to_owned());
        let (from, until) = (ms(from)?, ms(until)?);
        if from >= until {
            return Err("a freeze ends after it begins".to_owned());
        }
        return Ok(Freeze::Once(from, until));
    }
    let (span, offset) = match text.rsplit_once([' ']) {
        Some((span, offset)) if offset.starts_with(['+', '-']) => {
            let offset = offset.parse().map_err(|reason| format!("{offset:?}: {reason}"))?;
            (span, offset)
        }
        _ => (text, Offset::default()),
    };
    Ok(Freeze::Weekly(span.parse()?, offset))
}
