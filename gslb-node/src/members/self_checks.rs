//! Alarms for problems that nodes report about themselves, each with advice for the operator.

use super::Members;
use super::alarms::node_alarm;
use crate::context::finding::Finding;
use crate::context::text::format_span;
use crate::serving::warnings::has_failed_build;
use gslb_api::{DiskPace, NodeReport, NodeRole, SIGNATURES_LOW_S, SpaceLevel, WarningCode};
use gslb_state::Revision;
use std::collections::BTreeMap;

impl Members<'_> {
    /// Returns alarms for the problems that the nodes report about themselves. `revision` is the revision of the
    /// replicated state.
    pub(crate) fn self_reported_alarms(&self, revision: Revision) -> Vec<Finding> {
        let per_node = self.reports().flat_map(|report| {
            let is_comparable = !self.other_side.contains(&report.id);
            node_alarms(report, if is_comparable { revision } else { report.revision })
        });
        per_node.chain(self.stray_nodes()).chain(self.versions()).collect()
    }

    /// Returns one alarm for each node that contacts members although it is not a member itself.
    fn stray_nodes(&self) -> Vec<Finding> {
        let mut contacted: BTreeMap<u64, Vec<&str>> = BTreeMap::new();
        for report in self.reports() {
            if let Some(id) = report.stray {
                contacted.entry(id).or_default().push(&report.name);
            }
        }
        let alarm = |(id, members): (u64, Vec<&str>)| {
            // Keep the ID, because a new node may have taken the name.
            let node = match self.former_names.get(&id) {
                Some(name) => format!("node {name} (ID {id})"),
                None => format!("the node with ID {id}"),
            };
            let problem = format!(
                "{node} still runs although it was removed, or dates from before the cluster was restored"
            );
            let advice = format!(
                "It contacts {} and may give outdated answers. Stop it and empty its directories",
                members.join(", ")
            );
            let alarm = Finding::warning(WarningCode::Node, "stray", problem).object(id);
            alarm.advice(advice)
        };
        contacted.into_iter().map(alarm).collect()
    }

    fn versions(&self) -> Option<Finding> {
        let mut by_version: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for report in self.reports() {
            by_version.entry(&report.version).or_default().push(&report.name);
        }
        let all = by_version.iter().map(|(v, names)| format!("{v} on {}", names.join(", ")));
        let all = all.collect::<Vec<_>>().join("; ");
        let problem = format!("the nodes run different versions: {all}");
        let alarm = Finding::warning(WarningCode::Node, "versions", problem);
        (by_version.len() > 1).then(|| alarm.advice("Upgrade all to the newest, one at a time"))
    }
}

fn node_alarms(report: &NodeReport, revision: Revision) -> Vec<Finding> {
    let alarms = [
        stranger(report),
        disk_space(report),
        halted(report),
        slow_disk(&report.name, &report.disk),
        subtracted(report),
        rescued(report),
        failed_backup(report),
        sealed(report),
        old_signatures(report),
        missing_audit(report),
        behind(report, revision),
    ];
    alarms.into_iter().flatten().collect()
}

fn stranger(NodeReport { name, is_stranger, .. }: &NodeReport) -> Option<Finding> {
    if !is_stranger {
        return None;
    }

    let problem = format!(
        "node {name} has the wrong data directory: not the one that the cluster expects. It gets no updates \
         and cannot vote"
    );
    let advice =
        "Put the right directory back. If that is lost, start the node with an empty one, and run";
    let command = format!("gslbctl node readmit {name}");
    Some(node_alarm(name, "wrong_data", problem).change(advice, command))
}

fn disk_space(NodeReport { name, space, .. }: &NodeReport) -> Option<Finding> {
    let problem = format!("node {name}: {}", space.problem()?);
    Some(node_alarm(name, "disk_space", problem).advice(space.remedy()))
}

fn halted(report: &NodeReport) -> Option<Finding> {
    // A node that has halted on a full disk already has a disk space alarm.
    let reason = report.halted.as_ref().filter(|_| report.space.level != SpaceLevel::Full)?;
    let name = &report.name;

    if report.role == NodeRole::Stopped {
        let problem =
            format!("node {name} has stopped Raft, but still answers DNS queries: {reason}");
        let advice = "It retries at least once a minute; if this persists, check its disk (dmesg, smartctl) and its \
                      data directory";
        let command = "gslb-node data verify --config node.toml";
        return Some(node_alarm(name, "stopped", problem).command(advice, command));
    }

    let problem =
        format!("node {name} gets no updates: {reason}. Any answers that it gives are outdated");
    Some(node_alarm(name, "no_updates", problem).advice("Upgrade it to the version of the others"))
}

fn slow_disk(name: &str, disk: &DiskPace) -> Option<Finding> {
    let DiskPace { last_minute, slow, slowest_ms, limit_ms, .. } = *disk;
    if disk.hangs() {
        let problem = format!(
            "node {name}: its disk hangs: a log write has waited for {}. The node still answers DNS queries, but \
             cannot vote",
            format_span(disk.waiting_ms / 1_000)
        );
        let advice = "Check dmesg, and the storage of its data directory";
        return Some(node_alarm(name, "disk_hangs", problem).command(advice, "iostat -x 1"));
    }
    if !disk.is_slow() {
        return None;
    }

    let problem = format!(
        "node {name}: its disk is slow: in the last minute {slow} of {last_minute} log writes took more than \
         {limit_ms} ms, the slowest {slowest_ms} ms"
    );
    let advice = "This delays changes and can cost a leader its role. Put `data` on a faster disk, or check what else \
                  uses this one";
    Some(node_alarm(name, "disk_slow", problem).command(advice, "iostat -x 1"))
}

fn subtracted(NodeReport { name, subtracted, feed, .. }: &NodeReport) -> Option<Finding> {
    if subtracted.is_empty() {
        return None;
    }

    let source = match feed {
        None => "its own probes",
        Some(_) => "probes of the node that it follows",
    };
    let problem = format!(
        "node {name} removed {} from its answers without a quorum, because {source} fail (when_stale in \
         node.toml)",
        subtracted.join(", ")
    );
    let advice = "They remain a last resort. This ends once the nodes agree on it again";
    Some(node_alarm(name, "subtracted", problem).advice(advice))
}

fn rescued(NodeReport { name, rescued, .. }: &NodeReport) -> Option<Finding> {
    if rescued.is_empty() {
        return None;
    }

    let problem = format!(
        "node {name} returned {} to its answers without a quorum, because they pass their probes",
        rescued.join(", ")
    );
    Some(node_alarm(name, "rescued", problem))
}

fn failed_backup(NodeReport { name, backup_failed, .. }: &NodeReport) -> Option<Finding> {
    let reason = backup_failed.as_ref()?;
    let problem = format!("node {name} could not save its backup: {reason}");
    Some(node_alarm(name, "backup_failed", problem))
}

fn sealed(NodeReport { name, sealed, .. }: &NodeReport) -> Option<Finding> {
    let reason = sealed.as_ref()?;
    let problem = format!("node {name} cannot decrypt the cluster's keys: {reason}");
    let advice = "No node can join through it, and signed zones may get SERVFAIL from it, at the latest after a \
                  restart. Copy cluster.key to its identity directory (mode 0600): from a healthy node or, after \
                  `cluster rotate-key`, from the cluster directory. If the keys were lost in a restore, run `dnssec \
                  disable --force` for each signed zone, and replace the issuer";
    Some(node_alarm(name, "sealed", problem).change(advice, "gslbctl cluster issuer"))
}

fn old_signatures(NodeReport { name, signing, .. }: &NodeReport) -> Option<Finding> {
    let signing = signing.as_ref().filter(|signing| signing.ends_in_s < SIGNATURES_LOW_S)?;
    let problem = format!(
        "node {name}: its DNSSEC signatures expire in {}, then resolvers answer SERVFAIL. They were not renewed",
        format_span(signing.ends_in_s)
    );
    let advice = "Check its log, its clock, and the node that it follows";
    Some(node_alarm(name, "old_signatures", problem).advice(advice))
}

fn missing_audit(NodeReport { name, audit_missing, .. }: &NodeReport) -> Option<Finding> {
    let message = audit_missing.as_ref()?;
    let problem = format!("node {name} lacks part of the audit trail: {message}");
    let alarm = node_alarm(name, "audit_missing", problem);
    Some(alarm.command("It keeps trying. To see the progress", "gslbctl audit verify"))
}

/// Returns an alarm for a node that does not serve `revision`, unless another warning gives the reason.
fn behind(report: &NodeReport, revision: Revision) -> Option<Finding> {
    let is_explained = report.halted.is_some() || report.is_stranger || has_failed_build(report);
    let NodeReport { name, served, .. } = report;
    if *served >= revision || is_explained {
        return None;
    }

    let problem =
        format!("node {name} is behind: it serves revision {served}, the cluster is at {revision}");
    let advice = match &report.pending {
        Some(pending) if pending.traffic_served >= revision => {
            "It is building a large change; its health, drains and weights are current"
        }
        _ => "If this persists, check its log and its network to the leader",
    };
    Some(node_alarm(name, "behind", problem).advice(advice))
}
