//! Merges the warnings that differ only in the node that they are about.

use crate::show::events::stable_text;
use gslb_api::released_text::{NodeWarning, split_command, split_node};
use gslb_api::{StatusReply, WarningCode};
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

/// Number of bytes of a warning that are visible until the user expands it.
const LEAD_BYTES: usize = 200;

pub(super) struct Warning {
    /// A unique identifier that does not change with the figures in the text.
    pub(super) key: String,
    pub(super) text: String,
    /// The commands that resolve the warning.
    pub(super) commands: Vec<String>,
}

impl Warning {
    /// Returns the start of a long text, up to the end of a word.
    pub(super) fn lead(&self) -> &str {
        let end = self.text.match_indices(' ').find(|(index, _)| *index >= LEAD_BYTES);
        end.and_then(|(index, _)| self.text.get(..index)).unwrap_or(&self.text)
    }

    pub(super) fn rest(&self) -> &str {
        self.text.get(self.lead().len()..).unwrap_or_default()
    }
}

/// Equal warnings.
struct Group<'s> {
    text: &'s str,
    nodes: Vec<NodeWarning<'s>>,
    commands: Vec<String>,
}

impl Group<'_> {
    fn text(&self) -> String {
        let [NodeWarning { before, after, .. }, _, ..] = self.nodes.as_slice() else {
            return self.text.to_owned();
        };
        let names = Vec::from_iter(self.nodes.iter().map(|warning| warning.node));
        format!("{before}each of {} nodes ({}){after}", names.len(), names.join(", "))
    }
}

/// Returns the merged warnings, most severe first. Omits the states of regions, which have their own entries.
pub(super) fn merged(status: &StatusReply) -> Vec<Warning> {
    let names = Vec::from_iter(status.nodes.iter().map(|status| status.node.name.as_str()));
    let indexed = status.warnings.iter().enumerate();
    let kept =
        indexed.filter(|(index, _)| status.codes.get(*index) != Some(&WarningCode::RegionOut));
    merge(kept.map(|(_, text)| text.as_str()), &names)
}

fn merge<'s>(warnings: impl IntoIterator<Item = &'s str>, names: &[&str]) -> Vec<Warning> {
    let (mut groups, mut indexes) = (Vec::new(), HashMap::new());
    for warning in warnings {
        let (text, command) = split_command(warning);
        let node = split_node(text, names);
        let key = node.as_ref().map_or([text, ""], |node| [node.before, node.after]);
        let index = *indexes.entry(key).or_insert_with(|| {
            groups.push(Group { text, nodes: Vec::new(), commands: Vec::new() });
            groups.len() - 1
        });
        let Some(group) = groups.get_mut(index) else { continue };
        group.nodes.extend(node.filter(|node| !group.nodes.contains(node)));
        group.commands.extend(command.filter(|command| !group.commands.contains(command)));
    }
    let mut repeats: HashMap<u64, usize> = HashMap::new();
    let warning = |group: Group<'_>| {
        let mut hasher = DefaultHasher::new();
        stable_text(group.text).hash(&mut hasher);
        let repeat = repeats.entry(hasher.finish()).or_default();
        *repeat += 1;
        let key = format!("{:x}-{repeat}", hasher.finish());
        Warning { key, text: group.text(), commands: group.commands }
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
    fn different_figures_and_regions_named_like_nodes_are_not_merged() {
        let warnings = [
            "node n1: 3 MiB free",
            "node n2: 9 MiB free",
            "region n1 is full",
            "region n2 is full",
        ];
        let entries = merge(warnings, &["n1", "n2"]);
        assert_eq!(Vec::from_iter(entries.iter().map(|entry| entry.text.as_str())), warnings);
        assert_ne!(entries[0].key, entries[1].key);
    }

    #[test]
    fn long_warning_is_folded_between_words() {
        for (length, rest) in [(LEAD_BYTES - 1, ""), (LEAD_BYTES, " end")] {
            let text = "x".repeat(length) + " end";
            assert_eq!(merge([text.as_str()], &[])[0].rest(), rest);
        }
    }
}
