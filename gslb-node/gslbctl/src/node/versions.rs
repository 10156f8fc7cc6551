//! The versions of nodes, as `status` and `node list` show them.

use crate::print::{Cell, Tone};
use gslb_api::NodeLine;
use gslb_api::version::{describe, sort_key};

/// Returns the version cell of `node`. It is marked if a node in `all` runs a newer version.
pub(crate) fn version_cell(node: &NodeLine, all: &[NodeLine]) -> Cell {
    let Some(version) = &node.version else { return "-".into() };
    let text = describe(version, node.commit.as_deref());
    if node.too_old {
        return Cell::new(Tone::Bad, format!("{text}, too old"));
    }
    let mut others = all.iter().filter_map(|other| other.version.as_deref());
    if others.any(|other| sort_key(other) > sort_key(version)) {
        return Cell::new(Tone::Warn, format!("{text}, not upgraded"));
    }
    text.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::print::Table;

    #[test]
    fn only_older_versions_are_marked() {
        let nodes = [
            (Some("0.3"), None),
            (Some("0.4.0"), Some("1a2b3c4")),
            (Some("0.4.0"), None),
            (None, None),
        ];
        let nodes = nodes.map(|(version, commit): (Option<&str>, Option<&str>)| NodeLine {
            version: version.map(str::to_owned),
            commit: commit.map(str::to_owned),
            ..NodeLine::default()
        });
        let mut table = Table::new(&["VERSION"]);
        for node in &nodes {
            table.cells([version_cell(node, &nodes)]);
        }
        assert_eq!(table.render(false), "VERSION\n0.3, not upgraded\n0.4.0 (1a2b3c4)\n0.4.0\n-\n");
    }
}
