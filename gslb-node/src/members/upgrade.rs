//! Alarms and notes about an unfinished upgrade.

use super::alarms::node_alarm;
use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use gslb_api::{NodeStatus, WarningCode};
use gslb_state::Generation;

/// Returns the alarms about the stored format generation. If members keep the cluster below the floor, a single alarm
/// names them all. Otherwise there is one alarm for each member that is too old to read the generation.
pub(crate) fn upgrade_alarms(nodes: &[NodeStatus], current: Generation) -> Vec<Finding> {
    let wanted = current.max(Generation::FLOOR);
    let too_old: Vec<&NodeStatus> = nodes
        .iter()
        .filter(|status| status.heard)
        .filter(|status| {
            status.report.as_ref().is_some_and(|report| report.reads_generation < wanted)
        })
        .collect();

    if current < Generation::FLOOR && !too_old.is_empty() {
        let names: Vec<&str> = too_old.iter().map(|status| status.node.name.as_str()).collect();
        let previous = Generation::FLOOR.formats().release;
        let problem = format!(
            "failover can stop, because this node commits no probe results and no changes while members are older \
             than {previous}: {}",
            names.join(", ")
        );
        let advice =
            format!("Return this node to their version, and upgrade all nodes to {previous} first");
        let alarm = Finding::warning(WarningCode::Node, "upgrade_blocked", problem).advice(advice);
        return vec![alarm.critical_if(true)];
    }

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

/// Returns the note about an upgrade that waits for the operator.
pub(super) fn note(nodes: &[NodeStatus], current: Generation) -> Option<Finding> {
    if !(Generation::FLOOR..Generation::NEWEST).contains(&current) {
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
