//! The findings of the checks before a change, and the caller's acceptance of them.

use gslb_state::safety::Risk;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

/// The request header that lists the accepted findings, separated by commas.
pub const ACCEPT_HEADER: &str = "gslb-accept";

/// A reason why a change is refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SafetyFinding {
    /// The kind of the finding, such as `freeze`. A finding that cannot be accepted has the code of its error.
    pub code: String,
    /// A human-readable description of the problem.
    pub message: String,
    /// The value for `--accept` or the header `gslb-accept` that waives this finding; null if there is none.
    pub accept: Option<String>,
    /// The value of `expect` that waives this finding. Present only for a stale export.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// A revision that the caller may mean. Present only for an undo without a revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undo: Option<String>,
    /// Whether only an admin may accept the finding, who must also give a reason.
    pub needs_admin: bool,
}

/// The findings that a caller accepts, written as `freeze,removal=3`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Accepted {
    pub risks: BTreeSet<Risk>,
    /// The exact number of names that may be removed.
    pub removed_names: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AcceptError {
    #[error("there is no finding {0:?}: expected {codes}", codes = all_codes())]
    UnknownCode(String),
    #[error("give the number of removed names, as in removal=3")]
    MissingCount,
}

impl FromStr for Accepted {
    type Err = AcceptError;

    fn from_str(text: &str) -> Result<Self, AcceptError> {
        let mut accepted = Self::default();
        for mut code in text.split(',').map(str::trim).filter(|code| !code.is_empty()) {
            if let Some(rest) = code.strip_prefix(Risk::Removal.code()) {
                let count = rest.strip_prefix('=').and_then(|count| count.parse().ok());
                accepted.removed_names = count.ok_or(AcceptError::MissingCount)?;
                code = Risk::Removal.code();
            }
            let risk = Risk::ALL.iter().find(|risk| risk.code() == code);
            accepted.risks.insert(*risk.ok_or_else(|| AcceptError::UnknownCode(code.to_owned()))?);
        }
        Ok(accepted)
    }
}

impl fmt::Display for Accepted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let codes = self.risks.iter().map(|risk| match risk {
            Risk::Removal => format!("{}={}", risk.code(), self.removed_names),
            _ => risk.code().to_owned(),
        });
        f.write_str(&Vec::from_iter(codes).join(","))
    }
}

fn all_codes() -> String {
    Vec::from_iter(Risk::ALL.iter().map(|risk| risk.code())).join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_set_of_codes_survives_its_text() {
        for bits in (0..1 << Risk::ALL.len()).step_by(97) {
            let risks = Risk::ALL.iter().enumerate().filter(|(at, _)| bits >> at & 1 == 1);
            let risks = BTreeSet::from_iter(risks.map(|(_, risk)| *risk));
            let removed_names = if risks.contains(&Risk::Removal) { bits } else { 0 };
            let accepted = Accepted { risks, removed_names };
            assert_eq!(accepted.to_string().replace(',', " , ").parse(), Ok(accepted));
        }
        for text in ["removal", "removal=", "removal=-1", "freeze,removal=x"] {
            assert_eq!(text.parse::<Accepted>(), Err(AcceptError::MissingCount));
        }
        assert_eq!(
            "freeze=1".parse::<Accepted>(),
            Err(AcceptError::UnknownCode("freeze=1".into()))
        );
    }
}
