//! What a new configuration takes from clients.

use serde::{Deserialize, Serialize};
use std::fmt;

/// More than so many percent of the names, and more than [`MANY`], are a whole site.
const SHARE: usize = 30;
/// So many names may go at once, whatever share of all they are.
const MANY: usize = 10;

/// Names that would be answered no more.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Removal {
    /// How many, static ones among them.
    pub names: usize,
    /// How many are answered now.
    pub of: usize,
    /// What they are asked for, queries a second by those of the last ten minutes.
    pub queries: f64,
    /// The zones that would be served no more, the most queried first.
    pub zones: Vec<RemovedName>,
    /// The most queried of the names.
    pub queried: Vec<RemovedName>,
}

/// A zone or name that would be answered no more.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RemovedName {
    /// Its name.
    pub name: String,
    /// Queries a second.
    pub queries: f64,
}

impl Removal {
    /// Whether clients would notice, or so much goes that it may be another file than was meant.
    pub fn is_grave(&self) -> bool {
        self.queries > 0.0 || (self.names > MANY && self.names * 100 > self.of * SHARE)
    }
}

impl fmt::Display for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "this removes {} of {} names", self.names, self.of)?;
        if self.queries > 0.0 {
            write!(f, ", which receive {} queries a second", rate(self.queries))?;
        }
        for (what, lines) in [("zone", &self.zones), ("name", &self.queried)] {
            for line in lines.iter().take(SHOWN) {
                write!(f, "\n  {what} {}", line.name)?;
                if line.queries > 0.0 {
                    write!(f, ": {} queries a second", rate(line.queries))?;
                }
            }
            if lines.len() > SHOWN {
                write!(f, "\n  and {} more {what}s", lines.len() - SHOWN)?;
            }
        }
        Ok(())
    }
}

/// Zones and names that are shown, of each.
const SHOWN: usize = 5;

/// A rate with as many digits as it needs.
fn rate(queries: f64) -> String {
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
    fn what_is_asked_for_or_much_of_all_is_grave() {
        for (names, of, queries, expected) in [
            (1, 1_000, 0.01, true),
            (10, 10, 0.0, false),
            (11, 11, 0.0, true),
            (30, 100, 0.0, false),
            (31, 100, 0.0, true),
        ] {
            let removal = Removal { names, of, queries, ..Removal::default() };
            assert_eq!(removal.is_grave(), expected, "{names} of {of}, {queries}");
        }
    }

    #[test]
    fn what_is_lost_is_told_with_the_most_queried_first_and_a_limit() {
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
        removal.queried = vec![line(("a.", 1.0)); SHOWN + 2];
        assert!(removal.to_string().ends_with("\n  and 2 more names"), "{removal}");
    }
}
