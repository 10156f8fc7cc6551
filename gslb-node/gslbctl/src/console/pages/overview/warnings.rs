//! Merges the warnings that differ only in their node and in figures.

use crate::console::widgets::mark::Mark;
use crate::show::events::stable_text;
use crate::show::status_check::has_quorum;
use gslb_api::released_text::{NodeWarning, split_command, split_node};
use gslb_api::{FindingSeverity, StatusReply, WarningCode};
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

/// Returns the warnings about nodes that contain one of `names`. The loss of the quorum is a problem of its own.
pub(super) fn about_nodes<'s>(status: &'s StatusReply, names: &[&str]) -> Vec<&'s str> {
    let quorum = quorum_warning(status);
    let coded = status.codes.iter().zip(&status.warnings).filter(|(code, text)| {
        matches!(code, WarningCode::Node | WarningCode::NameServer | WarningCode::Observer)
            && Some(*text) != quorum
            && contains_name(text, names)
    });
    coded.map(|(_, text)| text.as_str()).collect()
}

fn contains_name(text: &str, names: &[&str]) -> bool {
    text.split(' ').any(|word| names.contains(&word.trim_matches(['.', ',', ':', ';', '(', ')'])))
}

/// Merges the warnings `texts` of an incident, or for `None` of no incident, and keeps their order.
pub(super) fn merged(
    status: &StatusReply,
    texts: Vec<&str>,
    incident: Option<&str>,
) -> Vec<Warning> {
    let names = Vec::from_iter(status.nodes.iter().map(|status| status.node.name.as_str()));
    let mut warnings = merge(texts, &names);
    let critical =
        status.texts(&FindingSeverity::Critical).into_iter().chain(quorum_warning(status));
    let critical: BTreeSet<&str> = critical.map(|text| split_command(text).0).collect();
    for warning in &mut warnings {
        warning.key.push_str(incident.unwrap_or_default());
        warning.is_critical = critical.contains(warning.text.as_str());
    }
    warnings
}

fn merge<'s>(warnings: impl IntoIterator<Item = &'s str>, names: &[&str]) -> Vec<Warning> {
    let (mut groups, mut indexes) = (Vec::new(), HashMap::new());
    for warning in warnings {
        let (text, command) = split_command(warning);
        let node = split_node(text, names);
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
    fn only_a_whole_name_identifies_a_node() {
        assert!(contains_name("voters: n2, n1. Start them", &["n1"]));
        assert!(!contains_name("n10 and n1.example. and n1-b", &["n1"]));
    }

    #[test]
    fn long_warning_is_folded_between_words() {
        for (length, rest) in [(LEAD_BYTES - 1, ""), (LEAD_BYTES, " end")] {
            let text = "x".repeat(length) + " end";
            assert_eq!(merge([text.as_str()], &[])[0].rest(), rest);
        }
    }
}
