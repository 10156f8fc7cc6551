//! Turns findings into the entries of the problem list. Findings of one kind about single nodes share an entry.

use crate::console::widgets::mark::Mark;
use crate::show::events::finding_keys;
use gslb_api::{FindingSeverity, StatusFinding, StatusReply, WarningCode};
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

pub(super) struct Warning {
    /// A unique identifier that does not change with the figures in the text.
    pub(super) key: String,
    /// The line of the first finding.
    pub(super) text: String,
    /// The first clause of the problem.
    pub(super) title: String,
    /// The rest of the problem.
    pub(super) cause: String,
    pub(super) advice: Option<String>,
    pub(super) nodes: Vec<String>,
    /// The line of each finding, if the lines differ.
    pub(super) variants: Vec<String>,
    /// The commands that resolve the warning.
    pub(super) commands: Vec<String>,
    /// Whether the warning makes `status --check` critical.
    pub(super) is_critical: bool,
}

impl Warning {
    fn new(status: &StatusReply, group: &Group<'_>) -> Self {
        let findings = &group.findings;
        let mut lines = distinct(findings.iter().map(|finding| line(finding)));
        let text = lines.first().cloned().unwrap_or_default();
        if lines.len() == 1 {
            lines.clear();
        }

        let parts = findings.first();
        let (title, cause) = first_clause(parts.map_or(&text, |finding| &finding.problem));

        // The key becomes the ID of an element, and a finding's subject can have any character.
        let mut hasher = DefaultHasher::new();
        group.key.hash(&mut hasher);
        Self {
            key: format!("{:x}", hasher.finish()),
            text,
            title,
            cause,
            advice: parts.and_then(|finding| finding.advice.clone()),
            nodes: distinct(findings.iter().flat_map(|finding| finding.nodes.clone())),
            variants: lines,
            commands: distinct(findings.iter().filter_map(|finding| finding.command.clone())),
            is_critical: findings.iter().any(|finding| is_critical(status, finding)),
        }
    }

    pub(super) fn mark(&self) -> Mark {
        if self.is_critical { Mark::Failing } else { Mark::Warn }
    }
}

/// Splits a text at its first colon or full stop outside parentheses.
fn first_clause(text: &str) -> (String, String) {
    let ends = text.match_indices(": ").chain(text.match_indices(". "));
    let splits = ends.map(|(position, separator)| {
        let (clause, rest) = text.split_at(position);
        (clause, rest.trim_start_matches(separator))
    });
    let whole =
        splits.filter(|(clause, _)| clause.matches('(').count() == clause.matches(')').count());
    let (clause, rest) = whole.min_by_key(|(clause, _)| clause.len()).unwrap_or((text, ""));
    (clause.to_owned(), rest.to_owned())
}

/// The findings that share an entry.
struct Group<'f> {
    /// The key of the first finding.
    key: String,
    findings: Vec<&'f StatusFinding>,
}

/// Merges the warnings of one incident, or those of no incident, and keeps their order.
pub(super) fn merged(status: &StatusReply, findings: &[StatusFinding]) -> Vec<Warning> {
    let mut groups: Vec<Group<'_>> = Vec::new();
    let mut positions = HashMap::new();
    for (finding, key) in findings.iter().zip(finding_keys(findings)) {
        let position = if finding.nodes.len() == 1 {
            *positions.entry((&finding.kind, &finding.severity)).or_insert(groups.len())
        } else {
            groups.len()
        };
        match groups.get_mut(position) {
            Some(group) => group.findings.push(finding),
            None => groups.push(Group { key, findings: vec![finding] }),
        }
    }
    groups.iter().map(|group| Warning::new(status, group)).collect()
}

/// Returns whether a warning is about one of the named nodes. The loss of the quorum is a problem of its own.
pub(super) fn is_about_nodes(
    status: &StatusReply,
    warning: &StatusFinding,
    names: &[&str],
) -> bool {
    matches!(warning.code, WarningCode::Node | WarningCode::NameServer | WarningCode::Observer)
        && !reports_lost_quorum(status, warning)
        && warning.nodes.iter().any(|node| names.contains(&node.as_str()))
}

fn is_critical(status: &StatusReply, warning: &StatusFinding) -> bool {
    warning.severity == FindingSeverity::Critical || reports_lost_quorum(status, warning)
}

/// Returns whether a warning explains why there is no quorum. That is the first warning about nodes.
fn reports_lost_quorum(status: &StatusReply, warning: &StatusFinding) -> bool {
    if status.has_quorum() {
        return false;
    }
    status.findings.iter().find(|finding| finding.code == WarningCode::Node) == Some(warning)
}

/// Returns the problem and the advice of a finding. The page shows the command below them.
fn line(finding: &StatusFinding) -> String {
    let problem = &finding.problem;
    match (&finding.advice, &finding.command) {
        (Some(advice), Some(_)) => format!("{problem}. {advice}:"),
        (Some(advice), None) => format!("{problem}. {advice}"),
        (None, _) => problem.clone(),
    }
}

/// Returns the first occurrence of each value, in order.
fn distinct(values: impl Iterator<Item = String>) -> Vec<String> {
    let mut kept = Vec::new();
    for value in values {
        if !kept.contains(&value) {
            kept.push(value);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_replies;
    use serde_json::{Value, json};

    fn entries(findings: &[Value]) -> Vec<Warning> {
        let status = test_replies::status(&json!({ "findings": findings }));
        merged(&status, &status.findings)
    }

    fn finding(topic: &str, node: &str, problem: &str) -> Value {
        json!({ "id": format!("node/{topic}/node={node}"), "kind": format!("node/{topic}"), "code": "node",
            "severity": "warning", "text": "", "problem": problem, "nodes": [node] })
    }

    fn drained(node: &str) -> Value {
        let mut drained = finding("drained", node, &format!("node {node} is drained"));
        drained["advice"] = json!("To end that");
        drained["command"] = json!(format!("gslbctl node drain {node} --clear"));
        drained
    }

    #[test]
    fn title_is_the_first_clause_with_whole_parentheses() {
        for (text, title, cause) in [
            ("fra is down: HTTP 503. Repair it", "fra is down", "HTTP 503. Repair it"),
            (
                "a drain (by ann: INC-1) is late. It ends",
                "a drain (by ann: INC-1) is late",
                "It ends",
            ),
            ("a drain (by ann: INC-1) is late", "a drain (by ann: INC-1) is late", ""),
        ] {
            assert_eq!(first_clause(text), (title.to_owned(), cause.to_owned()));
        }
    }

    #[test]
    fn warnings_of_one_kind_are_one_entry_with_the_command_for_each_node() {
        let slow = finding("slow_disk", "n1", "node n1 has a slow disk");
        let entries = entries(&[drained("n1"), slow, drained("n10")]);
        let [drained, slow] = entries.as_slice() else { panic!("not merged") };

        assert_eq!(drained.text, "node n1 is drained. To end that:");
        assert_eq!(drained.nodes, ["n1", "n10"]);
        assert_eq!(drained.variants[1], "node n10 is drained. To end that:");
        let commands = ["gslbctl node drain n1 --clear", "gslbctl node drain n10 --clear"];
        assert_eq!(drained.commands, commands);
        assert_eq!(slow.text, "node n1 has a slow disk");
        assert!(slow.variants.is_empty());
    }

    #[test]
    fn key_does_not_change_with_the_figures() {
        let key = |problem: &str| entries(&[finding("disk_space", "n1", problem)]).remove(0).key;
        assert_eq!(key("3 MiB free"), key("2 MiB free"));
    }

    #[test]
    fn first_clause_is_the_title() {
        for (problem, title, cause) in [
            ("n1 is silent: 10.0.0.1:53 fails. So", "n1 is silent", "10.0.0.1:53 fails. So"),
            ("n1 is silent. Cause: unknown", "n1 is silent", "Cause: unknown"),
            ("n1 is silent", "n1 is silent", ""),
        ] {
            let entries = entries(&[finding("silent", "n1", problem)]);
            assert_eq!([&entries[0].title, &entries[0].cause], [title, cause]);
        }
    }
}
