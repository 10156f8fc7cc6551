//! Alarms and notes about an unfinished upgrade.

use super::alarms::node_alarm;
use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use gslb_api::{MemberKind, NodeStatus, WarningCode};
use gslb_state::Generation;

/// Returns the alarms about the format generation. If members block the automatic part of an upgrade, a single alarm
/// names them all. Otherwise there is one alarm for each member that is too old to read the current format generation.
pub(crate) fn upgrade_alarms(nodes: &[NodeStatus], current: Generation) -> Vec<Finding> {
    let members = || nodes.iter().filter(|status| status.node.member != MemberKind::Added);
    let reads = |status: &NodeStatus| {
        let report = status.report.as_ref().filter(|_| status.heard);
        report.map(|report| report.reads_generation)
    };
    let newest =
        members().filter_map(reads).max().unwrap_or_default().min(Generation::LAST_AUTOMATIC);
    let blocking_reason = |status: &NodeStatus| match reads(status) {
        None => Some(format!("{} is unreachable", status.node.name)),
        Some(reads) if reads < newest => {
            Some(format!("{} runs an older version", status.node.name))
        }
        Some(_) => None,
    };
    let behind: Vec<String> = members().filter_map(blocking_reason).collect();
    if newest > current && !behind.is_empty() {
        let problem = format!("the upgrade is not finished: {}", behind.join(", "));
        let advice = "Until all nodes run the new version, its new features are refused, and you can still go back to \
                      the old version";
        return vec![
            Finding::warning(WarningCode::Node, "upgrade_blocked", problem).advice(advice),
        ];
    }
    let too_old = nodes.iter().filter(|status| reads(status).is_some_and(|reads| reads < current));
    let mut alarms = Vec::new();
    for status in too_old {
        let name = &status.node.name;
        let problem = format!(
            "node {name} runs a version that is too old for the cluster, which writes generation {current}"
        );
        alarms.push(node_alarm(name, "too_old", problem).advice("Upgrade it"));
    }
    alarms
}

/// Returns a warning while all members and observers are upgraded, but the leader still waits for the reports of the
/// observers. Without observers, the leader raises the format generation at once.
pub(super) fn finishing_warning(nodes: &[NodeStatus], current: Generation) -> Option<Finding> {
    let is_upgraded = |status: &NodeStatus| {
        status.heard
            && status.report.as_ref().is_some_and(|report| report.reads_generation > current)
    };
    let has_observers = nodes.iter().any(|status| status.node.member == MemberKind::Observer);
    let problem = "the upgrade is not finished: new features are refused until the members have collected the \
                   reports of all observers, about 30 s after the last restart";
    let is_finishing =
        current < Generation::LAST_AUTOMATIC && has_observers && nodes.iter().all(is_upgraded);
    is_finishing.then(|| Finding::warning(WarningCode::Node, "upgrade_finishing", problem))
}

/// Returns the note about an upgrade that waits for the operator.
pub(super) fn note(nodes: &[NodeStatus], current: Generation) -> Option<Finding> {
    if !(Generation::LAST_AUTOMATIC..Generation::NEWEST).contains(&current) {
        return None;
    }
    let (old, new) = (current.formats().release, Generation::NEWEST.formats().release);
    let older: Vec<_> =
        nodes.iter().filter(|status| is_older(status)).map(|status| &status.node.name).collect();
    let advice = match older.is_empty() {
        true => "To finish it".to_owned(),
        false => format!("Upgrade {}, then finish it", first_and_more(&older)),
    };

    let problem =
        format!("the upgrade to {new} is not finished, so any node can still return to {old}");
    let note = Finding::note(WarningCode::UpgradeUnfinished, "waiting", problem);
    Some(note.change(advice, "gslbctl cluster finish-upgrade"))
}

/// Returns whether the last report of a node came from an older version.
pub(crate) fn is_older(status: &NodeStatus) -> bool {
    status.report.as_ref().is_some_and(|report| report.reads_generation < Generation::NEWEST)
}
