//! Prints the changes that the other side of a split cluster loses.

use crate::print::{Output, Table, Tone, plural, utc};
use gslb_api::{DiscardedChangeLine, DiscardedLine};
use std::collections::BTreeMap;

pub(super) fn print_changes(output: Output, lists: &[DiscardedLine]) {
    output.table(&table(lists));
    if lists.iter().any(|list| !list.changes.is_empty()) {
        let kept =
            "Removals of nodes and revocations of credentials stay in effect, even if listed.";
        output.paragraph(Tone::Faint, kept);
    }
    for list in lists.iter().filter(|list| list.omitted > 0) {
        let omitted = plural(usize::try_from(list.omitted).unwrap_or(usize::MAX), "more change");
        let text = format!("not listed: {omitted} in the audit trail of {}", list.node);
        output.styled_line(Tone::Warn, &text);
    }
}

/// Builds one row for each change, even if several nodes list the change.
fn table(lists: &[DiscardedLine]) -> Table {
    let changes = lists.iter().flat_map(|list| &list.changes);
    let distinct: BTreeMap<_, &DiscardedChangeLine> =
        changes.map(|line| ((line.at_ms, line.revision, &line.change), line)).collect();
    let mut table = Table::new(&["TIME", "REVISION", "USER", "DISCARDED CHANGE", "REASON"])
        .if_empty("no change is discarded");
    for line in distinct.values() {
        let (time, revision) = (utc(line.at_ms), line.revision.to_string());
        table.row(&[&time, &revision, &line.actor, &line.change, &line.reason]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn change_that_several_nodes_hold_is_listed_once() {
        let change = |at_ms: u64, change: &str| json!({ "revision": format!("0.{at_ms}"), "at_ms": at_ms, "actor": "ann", "change": change, "reason": "" });
        let lists: Vec<DiscardedLine> = serde_json::from_value(json!([
            { "node": "n1", "at_ms": 9, "omitted": 0, "changes": [change(7, "drain fra")] },
            { "node": "n2", "at_ms": 9, "omitted": 0, "changes": [change(7, "drain fra"), change(8, "clear iad")] },
        ]))
        .unwrap();
        let text = table(&lists).render(false);
        assert_eq!(["drain fra", "clear iad"].map(|change| text.matches(change).count()), [1, 1]);
    }
}
