//! The warnings of `status` about a split cluster, lost nodes and discarded changes.

use super::overview::Overview;
use crate::context::Context;
use crate::context::finding::Finding;
use gslb_api::{ConflictLine, DiscardedLine, WarningCode};
use gslb_state::State;
use std::collections::BTreeSet;

/// How long `status` warns about discarded changes, in ms. `gslbctl cluster takeovers` lists them for longer.
const DISCARDED_WARNING_MS: u64 = 24 * 3_600_000;

pub(crate) fn findings(context: &Context, state: &State, now_ms: u64) -> Vec<Finding> {
    let overview = Overview::new(context, state);

    let mut findings = overview.split_warnings();
    findings.extend(overview.lost_warning(!state.dnssec.is_empty()));
    findings.extend(overview.discarded_warning(now_ms));
    findings
}

impl Overview {
    fn split_warnings(&self) -> Vec<Finding> {
        let warning = |ConflictLine { nodes, reason, .. }: &ConflictLine| {
            let problem = format!(
                "the cluster is split, and its sides may give different answers. The other side ({}) \
                 cannot be merged with this side: {reason}",
                nodes.join(", ")
            );
            let advice = "An admin must choose the side that stays";
            Finding::warning(WarningCode::ClusterSplit, "conflict", problem)
                .object(nodes.join(","))
                .command(advice, "gslbctl cluster choose NODE --plan")
        };
        self.conflicts.iter().map(warning).collect()
    }

    /// Returns a warning about the lost nodes, except those of a conflict, which have already returned.
    fn lost_warning(&self, has_signed_zones: bool) -> Option<Finding> {
        let has_returned = |name: &str| {
            self.conflicts.iter().flat_map(|side| &side.nodes).any(|node| node == name)
        };
        let lost: Vec<&str> =
            self.lost.iter().map(String::as_str).filter(|name| !has_returned(name)).collect();
        let command = format!("gslbctl node remove {}", lost.first()?);

        let paused = if self.rollovers_paused && has_signed_zones {
            ". DNSSEC key rollovers are paused until every lost node has rejoined or been removed"
        } else {
            ""
        };
        let problem = format!("lost since a takeover: {}{paused}", lost.join(", "));
        let advice = "A lost node rejoins by itself when it returns. If a node will not return";
        let warning = Finding::warning(WarningCode::LostNodes, "lost", problem);
        Some(warning.nodes(lost).change(advice, command))
    }

    fn discarded_warning(&self, now_ms: u64) -> Option<Finding> {
        let is_due = |line: &&DiscardedLine| {
            now_ms.saturating_sub(line.at_ms) < DISCARDED_WARNING_MS
                && (!line.changes.is_empty() || line.omitted > 0)
        };
        let nodes: BTreeSet<&str> =
            self.discarded.iter().filter(is_due).map(|line| line.node.as_str()).collect();
        if nodes.is_empty() {
            return None;
        }

        let problem = format!(
            "changes that were made on {} have been discarded, because the other side of the cluster stayed",
            Vec::from_iter(nodes).join(", ")
        );
        let warning = Finding::warning(WarningCode::DiscardedChanges, "discarded", problem);
        Some(warning.command("Repeat the changes that you still need", "gslbctl cluster takeovers"))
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
            [true, false].map(|signed| overview.lost_warning(signed).unwrap().text());
        assert!(signed.contains("n1, n2") && signed.contains("rollovers are paused"), "{signed}");
        assert!(unsigned.ends_with("node remove n1") && !unsigned.contains("DNSSEC"), "{unsigned}");
        assert!(overview.split_warnings().is_empty());

        let (code, reason) = (String::new(), "both took over".to_owned());
        overview.conflicts.push(ConflictLine { nodes: names(&["n1"]), code, reason });
        let (lost, split) =
            (overview.lost_warning(true).unwrap().text(), overview.split_warnings()[0].text());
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
        let warning = overview.discarded_warning(4 + DISCARDED_WARNING_MS).unwrap().text();
        assert!(warning.contains("made on n1 have"), "{warning}");
        assert!(overview.discarded_warning(5 + DISCARDED_WARNING_MS).is_none());
    }
}
