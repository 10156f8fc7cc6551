//! The abort condition of a drill, such as `share(us-east)>60% or healthy(iad)<50%`.

use gslb_model::RegionId;
use gslb_model::limits::DRILL_TESTS_MAX;
use gslb_model::share::percent;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// A list of tests. The drill is aborted if any of them is true.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition(Vec<Test>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Test {
    /// The region receives more than this percentage of answers. The leader evaluates this test.
    Share(RegionId, u8),
    /// Less than this percentage of the region's endpoints are healthy. Endpoints without a monitor count as healthy.
    /// Every node evaluates this test when it applies a command.
    Healthy(RegionId, u8),
}

/// Syntax hint for parse errors.
const EXPECTED: &str = "expected share(REGION)>N% or healthy(REGION)<N%, several joined with `or`";

impl Condition {
    /// Returns the tests. The list is never empty.
    pub fn tests(&self) -> &[Test] {
        &self.0
    }

    pub fn regions(&self) -> impl Iterator<Item = &RegionId> {
        self.0.iter().map(|test| match test {
            Test::Share(region, _) | Test::Healthy(region, _) => region,
        })
    }
}

impl fmt::Display for Test {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Share(region, percent) => write!(f, "share({region})>{percent}%"),
            Self::Healthy(region, percent) => write!(f, "healthy({region})<{percent}%"),
        }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, test) in self.0.iter().enumerate() {
            write!(f, "{}{test}", if position == 0 { "" } else { " or " })?;
        }
        Ok(())
    }
}

impl FromStr for Test {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let packed: String = text.chars().filter(|c| !c.is_whitespace()).collect();
        let expected = || format!("{text:?}: {EXPECTED}");
        let (metric, rest) = packed.split_once('(').ok_or_else(expected)?;
        let metric = metric.to_ascii_lowercase();
        let (region, rest) = rest.split_once(')').ok_or_else(expected)?;
        let region = region.parse().map_err(|error| format!("{text:?}: {error}"))?;
        let sign = match metric.as_str() {
            "share" => '>',
            "healthy" => '<',
            _ => return Err(expected()),
        };
        let percent = percent(rest.strip_prefix(sign).ok_or_else(expected)?);
        let percent = percent.map_err(|error| format!("{text:?}: {error}; {EXPECTED}"))?;
        match (metric.as_str(), percent) {
            ("share", 0..=99) => Ok(Self::Share(region, percent)),
            ("healthy", 1..=100) => Ok(Self::Healthy(region, percent)),
            ("share", _) => Err(format!("{text:?}: no share is more than 100 %, so 0 to 99")),
            _ => Err(format!("{text:?}: never less than 0 %, so 1 to 100")),
        }
    }
}

impl FromStr for Condition {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let tests: Vec<Test> = text.split(" or ").map(str::parse).collect::<Result<_, _>>()?;
        if tests.len() > DRILL_TESTS_MAX {
            return Err(format!("at most {DRILL_TESTS_MAX} conditions are joined"));
        }
        Ok(Self(tests))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conditions_round_trip_and_errors_explain_syntax() {
        for text in ["share(us-east)>60%", "healthy(iad)<50%", "share(a)>0% or healthy(b)<100%"] {
            assert_eq!(text.parse::<Condition>().unwrap().to_string(), text);
        }
        let spaced: Condition = " share( fra ) > 60 %  or  healthy(iad) < 1 %".parse().unwrap();
        assert_eq!(spaced.to_string(), "share(fra)>60% or healthy(iad)<1%");
        for text in ["share(fra)>60", "Share(FRA) > 0.6", "SHARE(fra)>60 %"] {
            assert_eq!(text.parse::<Condition>().unwrap().to_string(), "share(fra)>60%");
        }
        for (text, reason) in [
            ("", "expected share(REGION)>N%"),
            ("share(fra)<60%", "expected share(REGION)>N%"),
            ("share(fra)>1", "1 could mean 1% or all of it"),
            ("share(fra)>", "expected a share"),
            ("load(fra)>60%", "expected share(REGION)>N%"),
            ("share(fra)>100%", "0 to 99"),
            ("healthy(fra)<0%", "1 to 100"),
            ("healthy(f ä)<5%", "an identifier is"),
            ("share(fra)>60% or", "expected share(REGION)>N%"),
            ("share(fra)>60% and share(iad)>60%", "expected share(REGION)>N%"),
        ] {
            let error = text.parse::<Condition>().unwrap_err();
            assert!(error.contains(reason), "{text:?}: {error}");
        }
        let many = |count| vec!["share(fra)>60%"; count].join(" or ").parse::<Condition>();
        assert!(many(DRILL_TESTS_MAX).is_ok() && many(DRILL_TESTS_MAX + 1).is_err());
    }
}
