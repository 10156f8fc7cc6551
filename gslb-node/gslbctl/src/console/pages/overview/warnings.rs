//! Merges the warnings that differ only in their node and in figures.

use crate::console::widgets::mark::Mark;
use crate::show::events::stable_text;
use crate::show::status_check::has_quorum;
use gslb_api::{FindingSeverity, StatusFinding, StatusReply, WarningCode};
use std::collections::{BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};

/// Number of bytes of a warning that are visible until the user expands it.
const LEAD_BYTES: usize = 200;

pub(super) struct Warning {
    /// A unique identifier that does not change with the figures in the text.
    pub(super) key: String,
    pub(super) text: String,
    pub(super) nodes: Vec<String>,
    /// The text for each node, if the texts differ in figures or addresses.
    pub(super) variants: Vec<String>,
    /// The commands that resolve the warning.
    pub(super) commands: Vec<String>,
    /// Whether the warning makes `status --check` critical.
    pub(super) is_critical: bool,
}

impl Warning {
    pub(super) fn mark(&self) -> Mark {
        if self.is_critical { Mark::Failing } else { Mark::Warn }
    }

    /// Returns the start of a long text, up to the end of a word.
    pub(super) fn lead(&self) -> &str {
        let end = self.text.match_indices(' ').find(|(index, _)| *index >= LEAD_BYTES);
        end.and_then(|(index, _)| self.text.get(..index)).unwrap_or(&self.text)
    }

    pub(super) fn rest(&self) -> &str {
        self.text.get(self.lead().len()..).unwrap_or_default()
    }
}

/// Warnings that are equal except for their nodes and figures.
#[derive(Default)]
struct Group<'s> {
    texts: Vec<&'s str>,
    nodes: Vec<NodeWarning<'s>>,
    commands: Vec<String>,
}

impl Group<'_> {
    fn first_text(&self) -> &str {
        self.texts.first().copied().unwrap_or_default()
    }

    fn into_warning(self, key: String) -> Warning {
        let names = BTreeSet::from_iter(self.nodes.iter().map(|warning| warning.node.to_owned()));
        let nodes = Vec::from_iter(names);
        let (mut text, mut variants) = (self.first_text().to_owned(), Vec::new());
        if let [NodeWarning { before, after, .. }, _, ..] = self.nodes.as_slice() {
            if self.nodes.iter().all(|other| other.before == *before && other.after == *after) {
                text =
                    format!("{before}each of {} nodes ({}){after}", nodes.len(), nodes.join(", "));
            } else {
                variants.extend(self.texts.into_iter().map(str::to_owned));
            }
        }
        Warning { key, text, nodes, variants, commands: self.commands, is_critical: false }
    }
}

/// Returns the warning that reports the loss of the quorum, which is the first warning about nodes.
fn quorum_warning(status: &StatusReply) -> Option<&String> {
    let mut coded = status.codes.iter().zip(&status.warnings);
    coded.find(|(code, _)| **code == WarningCode::Node && !has_quorum(status)).map(|(_, text)| text)
}

/// Returns whether a warning is about one of the named nodes. The loss of the quorum is a problem of its own.
pub(super) fn is_about_nodes(
    status: &StatusReply,
    warning: &StatusFinding,
    names: &[&str],
) -> bool {
    matches!(warning.code, WarningCode::Node | WarningCode::NameServer | WarningCode::Observer)
        && Some(&warning.text) != quorum_warning(status)
        && warning.nodes.iter().any(|it| names.contains(&it.as_str()))
}

/// A warning about one node, split around the words "node NAME" or "observer NAME".
struct NodeWarning<'w> {
    before: &'w str,
    node: &'w str,
    after: &'w str,
}

impl<'w> NodeWarning<'w> {
    fn new(warning: &'w StatusFinding) -> Option<Self> {
        let [node] = warning.nodes.as_slice() else { return None };
        let split = |noun| warning.problem().split_once(&format!("{noun} {node}"));
        let (before, after) = split("node").or_else(|| split("observer"))?;
        Some(Self { before, node, after })
    }
}

/// Merges the warnings of one incident, or those of no incident, and keeps their order.
pub(super) fn merged(status: &StatusReply, findings: &[StatusFinding]) -> Vec<Warning> {
    let mut warnings = merge(findings);
    let is_critical = |it: &&StatusFinding| {
        it.severity == FindingSeverity::Critical || Some(&it.text) == quorum_warning(status)
    };
    let critical =
        BTreeSet::from_iter(findings.iter().filter(is_critical).map(StatusFinding::problem));
    for warning in &mut warnings {
        warning.key.extend(findings.first().and_then(|it| it.incident.as_deref()));
        warning.is_critical = critical.contains(warning.text.as_str());
    }
    warnings
}

fn merge(warnings: &[StatusFinding]) -> Vec<Warning> {
    let (mut groups, mut indexes) = (Vec::new(), HashMap::new());
    for warning in warnings {
        let (text, command) = (warning.problem(), warning.command.clone());
        let node = NodeWarning::new(warning);
        let key = match &node {
            Some(node) => [node.before, node.after].map(stable_text),
            None => [text.to_owned(), String::new()],
        };
        let index = *indexes.entry(key).or_insert_with(|| {
            groups.push(Group::default());
            groups.len() - 1
        });
        let Some(group) = groups.get_mut(index) else { continue };
        if !group.texts.contains(&text) {
            group.texts.push(text);
            group.nodes.extend(node);
        }
        group.commands.extend(command.filter(|command| !group.commands.contains(command)));
    }
    let mut repeats: HashMap<u64, usize> = HashMap::new();
    let warning = |group: Group<'_>| {
        let mut hasher = DefaultHasher::new();
        stable_text(group.first_text()).hash(&mut hasher);
        let repeat = repeats.entry(hasher.finish()).or_default();
        *repeat += 1;
        group.into_warning(format!("{:x}-{repeat}", hasher.finish()))
    };
    groups.into_iter().map(warning).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn merge<const N: usize>(texts: [&str; N], names: &[&str]) -> Vec<Warning> {
        super::merge(&texts.map(|text| {
            StatusFinding {
                code: WarningCode::Node,
                severity: FindingSeverity::Warning,
                text: text.to_owned(),
                nodes: Vec::from_iter(
                    text.split(' ')
                        .find(|word| names.contains(&word.trim_end_matches(':')))
                        .map(|name| name.replace(':', "")),
                ),
                command: text.find("gslbctl").map(|start| text[start..].to_owned()),
                incident: None,
            }
        }))
    }

    #[test]
    fn equal_warnings_are_one_entry_with_the_command_for_each_node() {
        let warnings = [
            "node n1 is drained: gslbctl node drain n1 --clear",
            "the certificate of node n1 has expired",
            "node n10 is drained: gslbctl node drain n10 --clear",
            "the certificate of node n10 has expired",
        ];
        let [drained, expired] = &merge(warnings, &["n1", "n10"])[..] else { panic!("not merged") };
        assert_eq!(drained.text, "each of 2 nodes (n1, n10) is drained");
        assert_eq!(
            drained.commands,
            ["n1", "n10"].map(|n| format!("gslbctl node drain {n} --clear"))
        );
        assert_eq!(expired.text, "the certificate of each of 2 nodes (n1, n10) has expired");
    }

    #[test]
    fn different_figures_are_kept_and_regions_named_like_nodes_are_not_merged() {
        let warnings = [
            "node n1: 3 MiB free",
            "node n2: 9 MiB free",
            "region n1 is full",
            "region n2 is full",
        ];
        let entries = merge(warnings, &["n1", "n2"]);
        assert_eq!(entries[0].variants, warnings[..2]);
        assert_eq!([entries[1].text.as_str(), entries[2].text.as_str()], warnings[2..]);
        assert_ne!(entries[1].key, entries[2].key);
    }

    #[test]
    fn long_warning_is_folded_between_words() {
        for (length, rest) in [(LEAD_BYTES - 1, ""), (LEAD_BYTES, " end")] {
            let text = "x".repeat(length) + " end";
            assert_eq!(merge([text.as_str()], &[])[0].rest(), rest);
        }
    }
}
