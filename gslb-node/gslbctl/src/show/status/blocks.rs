//! Groups findings by their subject and kind, never by their text.

use crate::print::{count, plural};
use gslb_api::{FindingSeverity, StatusFinding};
use gslb_model::RegionId;
use std::collections::BTreeMap;

/// The findings about one subject, with one entry for each kind.
pub(super) type Block<'r> = Vec<Similar<'r>>;

/// Findings of one kind, for which the first one stands.
pub(super) struct Similar<'r> {
    pub(super) first: &'r StatusFinding,
    /// The number of further findings.
    pub(super) others: usize,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Subject<'r> {
    Nodes(&'r [String]),
    Kind(&'r str, Option<&'r RegionId>),
    /// A finding that is never grouped, identified by its position.
    Alone(usize),
}

impl Similar<'_> {
    /// Returns the first finding's problem, followed by the number of the others.
    pub(super) fn problem(&self) -> String {
        let StatusFinding { problem, pool, .. } = self.first;
        match (self.others, pool) {
            (0, _) => problem.clone(),
            (others, Some(_)) => format!("{problem} (and {})", plural(others, "more pool")),
            (others, None) => format!("{problem} (and {} more like it)", count(others)),
        }
    }
}

/// Returns the blocks of `findings`. Critical findings come first; otherwise the node's order is kept. With `is_wide`,
/// each finding is its own block.
pub(super) fn group(findings: &[StatusFinding], is_wide: bool) -> Vec<Block<'_>> {
    let mut ordered: Vec<&StatusFinding> = findings.iter().collect();
    ordered.sort_by_key(|finding| finding.severity != FindingSeverity::Critical);

    let mut blocks: BTreeMap<Subject<'_>, (usize, Block<'_>)> = BTreeMap::new();
    for (position, finding) in ordered.into_iter().enumerate() {
        let subject = if is_wide {
            Subject::Alone(position)
        } else if finding.nodes.is_empty() {
            Subject::Kind(&finding.kind, finding.region.as_ref())
        } else {
            Subject::Nodes(&finding.nodes)
        };

        let (_, block) = blocks.entry(subject).or_insert((position, Vec::new()));
        match block.iter_mut().find(|similar| similar.first.kind == finding.kind) {
            Some(similar) => similar.others += 1,
            None => block.push(Similar { first: finding, others: 0 }),
        }
    }

    let mut blocks: Vec<(usize, Block<'_>)> = blocks.into_values().collect();
    blocks.sort_by_key(|(position, _)| *position);
    blocks.into_iter().map(|(_, block)| block).collect()
}
