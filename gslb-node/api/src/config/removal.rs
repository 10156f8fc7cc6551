//! The names that a new configuration would stop answering.

use serde::{Deserialize, Serialize};
use std::fmt;

/// Percentage of all names above which a removal is significant. The number of removed names must also exceed
/// [`SIGNIFICANT_NAMES`].
const SIGNIFICANT_PERCENT: usize = 30;
/// Number of names without queries that one change can remove without being significant, regardless of their share of
/// all names.
const SIGNIFICANT_NAMES: usize = 10;

/// The names that would no longer be answered after a configuration change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Removal {
    /// The number of removed names, including static names.
    pub names: usize,
    /// The total number of names that are currently answered.
    pub of: usize,
    /// The queries per second for the removed names, averaged over the last ten minutes.
    pub queries: f64,
    /// The zones that would no longer be served, most queried first.
    pub zones: Vec<RemovedName>,
    /// The removed names that receive the most queries.
    pub queried: Vec<RemovedName>,
}

/// A zone or name that would no longer be answered.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RemovedName {
    /// The domain name.
    pub name: String,
    /// The queries per second that the zone or name receives.
    pub queries: f64,
}

impl Removal {
    /// Returns whether the removal is significant. It is significant if the removed names receive queries, or if they
    /// are so many that the wrong file may have been applied.
    pub fn is_significant(&self) -> bool {
        self.queries > 0.0
            || (self.names > SIGNIFICANT_NAMES && self.names * 100 > self.of * SIGNIFICANT_PERCENT)
    }
}

impl fmt::Display for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "this removes {} of {} names", self.names, self.of)?;
        if self.queries > 0.0 {
            write!(f, ", which receive {} queries a second", format_rate(self.queries))?;
        }
        for (kind, lines) in [("zone", &self.zones), ("name", &self.queried)] {
            for line in lines.iter().take(LISTED_MAX) {
                write!(f, "\n  {kind} {}", line.name)?;
                if line.queries > 0.0 {
                    write!(f, ": {} queries a second", format_rate(line.queries))?;
                }
            }
            if lines.len() > LISTED_MAX {
                write!(f, "\n  and {} more {kind}s", lines.len() - LISTED_MAX)?;
            }
        }
        Ok(())
    }
}

/// Maximum number of zones, and of names, listed in the message.
const LISTED_MAX: usize = 5;

/// Formats a query rate with a precision that suits its size.
pub(super) fn format_rate(queries: f64) -> String {
    match queries {
        10.0.. => format!("{queries:.0}"),
        0.1.. => format!("{queries:.1}"),
        _ => "less than 0.1".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queried_or_large_removal_is_significant() {
        for (names, of, queries, expected) in [
            (1, 1_000, 0.01, true),
            (10, 10, 0.0, false),
            (11, 11, 0.0, true),
            (30, 100, 0.0, false),
            (31, 100, 0.0, true),
        ] {
            let removal = Removal { names, of, queries, ..Removal::default() };
            assert_eq!(removal.is_significant(), expected, "{names} of {of}, {queries}");
        }
    }

    #[test]
    fn display_lists_most_queried_names_up_to_limit() {
        let line = |(name, queries): (&str, f64)| RemovedName { name: name.to_owned(), queries };
        let mut removal = Removal {
            names: 12,
            of: 15,
            queries: 35.24,
            zones: [("shop.example.", 35.24), ("old.example.", 0.0)].map(line).into(),
            queried: [("www.shop.example.", 35.2), ("api.shop.example.", 0.04)].map(line).into(),
        };
        let text = "\
this removes 12 of 15 names, which receive 35 queries a second
  zone shop.example.: 35 queries a second
  zone old.example.
  name www.shop.example.: 35 queries a second
  name api.shop.example.: less than 0.1 queries a second";
        assert_eq!(removal.to_string(), text);
        removal.queried = vec![line(("a.", 1.0)); LISTED_MAX + 2];
        assert!(removal.to_string().ends_with("\n  and 2 more names"), "{removal}");
    }
}
