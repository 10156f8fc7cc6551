//! The source of a traffic share: a measurement, a forecast or an assumption.

use gslb_model::percent::format_per_mille;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

/// The source of a traffic share.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Basis {
    /// The nodes have counted their answers.
    Measured,
    /// The share is computed for the clients of recent, sampled queries.
    #[default]
    Forecast,
    /// There were too few queries, so the share is computed for equal traffic from every country.
    Assumed,
}

impl Basis {
    /// Returns the basis of a computed share.
    pub fn of_prediction(has_queries: bool) -> Self {
        if has_queries { Self::Forecast } else { Self::Assumed }
    }

    /// Appends this basis to a text that has shares.
    pub fn label(self, text: &str) -> String {
        format!("{text} ({self})")
    }
}

impl fmt::Display for Basis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Measured => "measured",
            Self::Forecast => "forecast from sampled queries",
            Self::Assumed => "too few queries: assumes equal traffic from every country",
        })
    }
}

/// Writes the basis of a prediction as a Boolean that is true unless the share is assumed.
pub(crate) mod as_measured {
    use super::Basis;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(
        basis: &Basis,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_bool(*basis != Basis::Assumed)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Basis, D::Error> {
        bool::deserialize(input).map(Basis::of_prediction)
    }
}

/// Writes the basis of a prediction as a Boolean that is true if the share is assumed.
pub(crate) mod as_assumed {
    use super::Basis;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(
        basis: &Basis,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_bool(*basis == Basis::Assumed)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Basis, D::Error> {
        bool::deserialize(input).map(|is_assumed| Basis::of_prediction(!is_assumed))
    }
}

/// The share of each region in some answers. The shares can be read only together with their basis.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TrafficShares {
    /// The source of `shares`.
    #[serde(default)]
    basis: Basis,
    /// Each region's share of the answers, per mille. Empty if it is unknown.
    shares: BTreeMap<String, u16>,
}

impl TrafficShares {
    /// Labels the shares of regions, which are in per mille.
    pub fn new(basis: Basis, shares: BTreeMap<String, u16>) -> Self {
        Self { basis, shares }
    }

    /// Returns the basis, and each region's share in per mille.
    pub fn parts(&self) -> (Basis, &BTreeMap<String, u16>) {
        (self.basis, &self.shares)
    }

    /// Returns whether the shares are unknown.
    pub fn is_empty(&self) -> bool {
        self.shares.is_empty()
    }
}

/// Lists the shares on one line, largest first, followed by their basis.
impl fmt::Display for TrafficShares {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut sorted = Vec::from_iter(&self.shares);
        sorted.sort_by_key(|(_, share)| Reverse(**share));

        let describe =
            |(region, share): (&String, &u16)| format!("{region} {}", format_per_mille(*share));
        let listed: Vec<String> = sorted.into_iter().map(describe).collect();
        f.write_str(&self.basis.label(&listed.join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_of_an_older_node_are_a_forecast() {
        let shares: TrafficShares =
            serde_json::from_str(r#"{ "shares": { "fra": 0, "iad": 667 } }"#).unwrap();
        assert_eq!(shares.to_string(), "iad 66.7 %, fra 0.0 % (forecast from sampled queries)");
    }
}
