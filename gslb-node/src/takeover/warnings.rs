//! The warnings of `status` about a split cluster, lost nodes and discarded changes.

use super::overview::Overview;
use crate::context::finding::Finding;
use gslb_api::{ConflictLine, DiscardedLine};
use std::collections::BTreeSet;

/// How long `status` warns about discarded changes, in ms. `gslbctl cluster takeovers` lists them for longer.
const DISCARDED_WARNING_MS: u64 = 24 * 3_600_000;

impl Overview {
    pub(crate) fn split_warnings(&self) -> Vec<Finding> {
        let warning = |ConflictLine { nodes, reason, .. }: &ConflictLine| {
            Finding::with_command(
                format!(
                    "the cluster is split, and its sides may give different answers. The other side ({}) \
                 cannot be merged with this side: {reason}. An admin must choose the side that stays:",
                    nodes.join(", ")
                ),
                "cluster choose NODE --plan",
            )
        };
        self.conflicts.iter().map(warning).collect()
    }

    /// Returns a warning about the lost nodes, except those of a conflict, which have already returned.
    pub(crate) fn lost_warnings(&self, has_signed_zones: bool) -> Vec<Finding> {
        let has_returned = |name: &str| {
            self.conflicts.iter().flat_map(|side| &side.nodes).any(|node| node == name)
        };
        let lost: Vec<&str> =
            self.lost.iter().map(String::as_str).filter(|name| !has_returned(name)).collect();
        let Some(first) = lost.first() else { return Vec::new() };
        let paused = match self.rollovers_paused && has_signed_zones {
            true => {
                " DNSSEC key rollovers are paused until every lost node has rejoined or been removed."
            }
            false => "",
        };
        vec![Finding::with_change(
            format!(
                "lost since a takeover: {}. A lost node rejoins by itself when it returns.{paused} If a node \
             will not return:",
                lost.join(", ")
            ),
            format!("node remove {first}"),
        )]
    }

    pub(crate) fn discarded_warnings(&self, now_ms: u64) -> Vec<Finding> {
        let is_due = |line: &&DiscardedLine| {
            now_ms.saturating_sub(line.at_ms) < DISCARDED_WARNING_MS
                && (!line.changes.is_empty() || line.omitted > 0)
        };
        let nodes: BTreeSet<&str> =
            self.discarded.iter().filter(is_due).map(|line| line.node.as_str()).collect();
        if nodes.is_empty() {
            return Vec::new();
        }
        vec![Finding::with_command(
            format!(
                "changes that were made on {} have been discarded, because the other side of the cluster \
             stayed. Repeat the changes that you still need:",
                Vec::from_iter(nodes).join(", ")
            ),
            "cluster takeovers",
        )]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn returned_node_is_reported_as_a_conflict_instead_of_lost() {
        let mut overview =
            Overview { lost: names(&["n1", "n2"]), rollovers_paused: true, ..Overview::default() };
        let [signed, unsigned] =
            [true, false].map(|signed| overview.lost_warnings(signed).concat());
        assert!(signed.contains("n1, n2") && signed.contains("rollovers are paused"), "{signed}");
        assert!(unsigned.ends_with("node remove n1") && !unsigned.contains("DNSSEC"), "{unsigned}");
        assert!(overview.split_warnings().is_empty());

        let (code, reason) = (String::new(), "both took over".to_owned());
        overview.conflicts.push(ConflictLine { nodes: names(&["n1"]), code, reason });
        let (lost, split) =
            (overview.lost_warnings(true).concat(), overview.split_warnings().concat());
        assert!(lost.starts_with("lost since a takeover: n2."), "{lost}");
        assert!(split.contains("(n1)") && split.contains("both took over"), "{split}");
    }

    #[test]
    fn discarded_changes_are_a_warning_for_one_day() {
        let line = |node: &str, omitted| DiscardedLine {
            node: node.to_owned(),
            file: None,
            at_ms: 5,
            changes: Vec::new(),
            omitted,
        };
        let overview = Overview {
            discarded: vec![line("n1", 1), line("n2", 0), line("n1", 2)],
            ..Overview::default()
        };
        let warning = overview.discarded_warnings(4 + DISCARDED_WARNING_MS).concat();
        assert!(warning.contains("made on n1 have"), "{warning}");
        assert!(overview.discarded_warnings(5 + DISCARDED_WARNING_MS).is_empty());
    }
}
