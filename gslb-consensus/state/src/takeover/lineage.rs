//! The sequence of takeovers that identifies a side.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::num::ParseIntError;
use std::str::FromStr;

/// A random number that identifies a takeover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TakeoverId(pub u64);

/// The takeovers that led to a state, oldest first. Nodes with different lineages have different Raft logs.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lineage(pub Vec<TakeoverId>);

impl Lineage {
    /// Returns whether `other` arose from this lineage by at least one more takeover.
    pub fn is_ancestor_of(&self, other: &Self) -> bool {
        self.0.len() < other.0.len() && other.0.starts_with(&self.0)
    }

    /// Returns the number of takeovers that both lineages have in common.
    pub(super) fn common_len(&self, other: &Self) -> usize {
        self.0.iter().zip(&other.0).take_while(|(own, other)| own == other).count()
    }
}

impl fmt::Display for TakeoverId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// Formats the IDs, separated by commas. The text is empty if there was no takeover.
impl fmt::Display for Lineage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        f.write_str(&ids.join(","))
    }
}

impl FromStr for Lineage {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let ids = text.split_terminator(',').map(|id| u64::from_str_radix(id, 16).map(TakeoverId));
        ids.collect::<Result<_, _>>().map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lineage(ids: &[u64]) -> Lineage {
        Lineage(ids.iter().copied().map(TakeoverId).collect())
    }

    #[test]
    fn text_form_round_trips() {
        for ids in [&[][..], &[10], &[1, u64::MAX]] {
            assert_eq!(lineage(ids).to_string().parse(), Ok(lineage(ids)));
        }
        assert_eq!(lineage(&[10]).to_string(), "000000000000000a");
        assert!("1,,2".parse::<Lineage>().is_err() && "x".parse::<Lineage>().is_err());
    }

    #[test]
    fn only_a_proper_prefix_is_an_ancestor() {
        assert!(lineage(&[]).is_ancestor_of(&lineage(&[1])));
        assert!(lineage(&[1]).is_ancestor_of(&lineage(&[1, 2, 3])));
        for other in [&[][..], &[1], &[2, 1]] {
            assert!(!lineage(&[1]).is_ancestor_of(&lineage(other)));
        }
    }
}
