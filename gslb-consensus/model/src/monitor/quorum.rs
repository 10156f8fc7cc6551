//! Combines the verdicts of the probing nodes.

use crate::document::input::choice;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Quorum {
    /// How many probing nodes must report an endpoint as down.
    pub rule: QuorumRule,
    /// Minimum number of verdicts. With fewer, the committed health stays unchanged.
    pub min_vantages: u16,
    /// Minimum number of sites that the verdicts must come from. With fewer, the committed health stays unchanged.
    pub min_regions: u16,
}

/// How many probing nodes must report an endpoint as down. With fewer down verdicts, the endpoint is up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum QuorumRule {
    /// More than half of the sites, or of the nodes before generation 16. A tie leaves the health unchanged.
    Majority,
    All,
    Any,
    /// At least this many nodes.
    Count(u16),
}

impl Default for Quorum {
    fn default() -> Self {
        Self { rule: QuorumRule::Majority, min_vantages: 1, min_regions: 1 }
    }
}

impl Quorum {
    /// Returns whether this many verdicts from this many sites may change the committed health.
    pub fn has_enough(self, verdicts: usize, sites: usize) -> bool {
        verdicts >= usize::from(self.min_vantages).max(1) && sites >= usize::from(self.min_regions)
    }

    /// Returns whether an endpoint is up, given the verdict counts and the number of sites. `None` leaves the committed
    /// health unchanged.
    pub fn decides(self, ups: usize, downs: usize, sites: usize) -> Option<bool> {
        let total = ups + downs;
        if !self.has_enough(total, sites) {
            return None;
        }
        let need = match self.rule {
            QuorumRule::Majority if ups == downs => return None,
            QuorumRule::Majority => total / 2 + 1,
            QuorumRule::All => total,
            QuorumRule::Any => 1,
            // If fewer than `count` nodes have a verdict, require all of them to report the endpoint as down. If only
            // one node has a verdict, that verdict decides.
            QuorumRule::Count(count) => usize::from(count).clamp(1, total),
        };
        Some(downs < need)
    }
}

impl fmt::Display for QuorumRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Majority => f.write_str("majority"),
            Self::All => f.write_str("all"),
            Self::Any => f.write_str("any"),
            Self::Count(count) => write!(f, "{count}"),
        }
    }
}

impl FromStr for QuorumRule {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let known = [("majority", Self::Majority), ("all", Self::All), ("any", Self::Any)];
        match (choice(text, &known), text.parse()) {
            (Ok(rule), _) => Ok(rule),
            (_, Ok(count)) if (1..=1_000).contains(&count) => Ok(Self::Count(count)),
            _ => Err("expected \"majority\", \"all\", \"any\" or a number of nodes, such as \"2\""),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Test cases: the rule, the up and down verdicts, and the expected result, where `None` means unchanged.
    const TABLE: &[(QuorumRule, usize, usize, Option<bool>)] = &[
        (QuorumRule::Majority, 0, 0, None),
        (QuorumRule::Majority, 1, 0, Some(true)),
        (QuorumRule::Majority, 0, 1, Some(false)),
        (QuorumRule::Majority, 1, 1, None),
        (QuorumRule::Majority, 2, 1, Some(true)),
        (QuorumRule::Majority, 1, 2, Some(false)),
        (QuorumRule::Majority, 2, 2, None),
        (QuorumRule::Majority, 10, 11, Some(false)),
        (QuorumRule::All, 1, 0, Some(true)),
        (QuorumRule::All, 0, 1, Some(false)),
        (QuorumRule::All, 1, 2, Some(true)),
        (QuorumRule::All, 0, 3, Some(false)),
        (QuorumRule::Any, 2, 0, Some(true)),
        (QuorumRule::Any, 2, 1, Some(false)),
        (QuorumRule::Count(2), 3, 1, Some(true)),
        (QuorumRule::Count(2), 2, 2, Some(false)),
        (QuorumRule::Count(2), 0, 1, Some(false)),
        (QuorumRule::Count(2), 1, 0, Some(true)),
    ];

    #[test]
    fn quorum_rules_decide_health() {
        for (rule, ups, downs, up) in TABLE {
            let quorum = Quorum { rule: *rule, ..Quorum::default() };
            assert_eq!(quorum.decides(*ups, *downs, 1), *up, "{rule} {ups} {downs}");
        }
    }

    #[test]
    fn too_few_nodes_or_sites_leave_health_unchanged() {
        let quorum = Quorum { min_vantages: 3, min_regions: 2, ..Quorum::default() };
        assert_eq!(quorum.decides(0, 2, 2), None);
        assert_eq!(quorum.decides(0, 3, 1), None);
        assert_eq!(quorum.decides(0, 3, 2), Some(false));
    }
}
