//! Alarms for problems that nodes report about themselves, each with advice for the operator.

use super::Members;
use crate::context::finding::Finding;
use crate::context::text::format_span;
use crate::serving::warnings::has_failed_build;
use gslb_api::{DiskPace, NodeReport, NodeRole, SIGNATURES_LOW_S, SpaceLevel};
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
        per_node
            .chain(self.stray_nodes().into_iter().chain(self.versions()).map(Finding::from))
            .collect()
    }

    /// Returns one alarm for each node that contacts members although it is not a member itself.
    fn stray_nodes(&self) -> Vec<String> {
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
            format!(
                "{node} still runs although it was removed, or dates from before the cluster was restored. It \
                 contacts {} and may give outdated answers. Stop it and empty its directories",
                members.join(", ")
            )
        };
        contacted.into_iter().map(alarm).collect()
    }

    fn versions(&self) -> Option<String> {
        let mut by_version: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for report in self.reports() {
            by_version.entry(&report.version).or_default().push(&report.name);
        }
        let all = by_version.iter().map(|(v, names)| format!("{v} on {}", names.join(", ")));
        let all = all.collect::<Vec<_>>().join("; ");
        (by_version.len() > 1).then(|| {
            format!(
                "the nodes run different versions: {all}. Upgrade all to the newest, one at a time"
            )
        })
    }
}

fn node_alarms(report: &NodeReport, revision: Revision) -> Vec<Finding> {
    let name = &report.name;
    let mut alarms = Vec::new();
    if report.space.level != SpaceLevel::Roomy {
        alarms.push(format!("node {name}: {}", report.space));
    }

    match &report.halted {
        // A node that has halted on a full disk already has a disk space alarm, so add no second alarm.
        Some(_) if report.space.level == SpaceLevel::Full => {}
        Some(reason) if report.role == NodeRole::Stopped => alarms.push(format!(
            "node {name} has stopped Raft, but still answers DNS queries: {reason}. It retries at least \
             once a minute; if this persists, check the disk of its data directory (dmesg, smartctl -a, \
             gslb-node data verify)"
        )),
        Some(reason) => alarms.push(format!(
            "node {name} gets no updates: {reason}. Any answers that it gives are outdated. Upgrade it to \
             the version of the others"
        )),
        None => {}
    }
    alarms.extend(slow_disk(name, &report.disk));
    if !report.subtracted.is_empty() {
        let source = match report.feed {
            None => "its own probes",
            Some(_) => "probes of the node that it follows",
        };
        alarms.push(format!(
            "node {name} removed {} from its answers without a quorum, because {source} fail (when_stale in \
             node.toml). They remain a last resort. This ends once the nodes agree on it again",
            report.subtracted.join(", ")
        ));
    }
    if !report.rescued.is_empty() {
        alarms.push(format!(
            "node {name} returned {} to its answers without a quorum, because they pass their probes",
            report.rescued.join(", ")
        ));
    }
    if let Some(reason) = &report.backup_failed {
        alarms.push(format!("node {name} could not save its backup: {reason}"));
    }
    if let Some(reason) = &report.sealed {
        alarms.push(format!(
            "node {name} cannot decrypt the cluster's keys: {reason}. No node can join through it, and signed zones may \
             get SERVFAIL from it, at the latest after a restart. Copy cluster.key to its identity directory (mode 0600): \
             from a healthy node or, after gslbctl cluster rotate-key, from the cluster directory. If the keys were lost in \
             a restore: gslbctl cluster issuer, and for each signed zone gslbctl dnssec disable ZONE --force"
        ));
    }
    alarms.extend(old_signatures(report));
    if let Some(message) = &report.audit_missing {
        alarms.push(format!(
            "node {name} lacks part of the audit trail: {message}. It keeps trying; gslbctl audit verify \
             shows the progress"
        ));
    }
    alarms.extend(behind(report, revision));
    stranger(report)
        .into_iter()
        .chain(alarms.into_iter().map(|it| Finding::of_node(name, it)))
        .collect()
}

fn stranger(NodeReport { name, is_stranger, .. }: &NodeReport) -> Option<Finding> {
    let text = format!(
        "node {name} has the wrong data directory: not the one that the cluster expects. It gets no updates \
         and cannot vote. Put the right directory back. If that is lost, start the node with an empty one, and \
         run:"
    );
    is_stranger
        .then(|| Finding::of_node(name, Finding::with_change(text, format!("node readmit {name}"))))
}

/// Returns an alarm for a node that does not serve `revision`, unless another warning gives the reason.
fn behind(report: &NodeReport, revision: Revision) -> Option<String> {
    let is_explained = report.halted.is_some() || report.is_stranger || has_failed_build(report);
    let NodeReport { name, served, .. } = report;
    let advice = match &report.pending {
        Some(pending) if pending.traffic_served >= revision => {
            "It is building a large change; its health, drains and weights are current"
        }
        _ => "If this persists, check its log and its network to the leader",
    };
    (*served < revision && !is_explained).then(|| {
        format!(
            "node {name} is behind: it serves revision {served}, the cluster is at {revision}. {advice}"
        )
    })
}

fn old_signatures(report: &NodeReport) -> Option<String> {
    let signing = report.signing.as_ref().filter(|signing| signing.ends_in_s < SIGNATURES_LOW_S)?;
    Some(format!(
        "node {}: its DNSSEC signatures expire in {}, then resolvers answer SERVFAIL. They were not renewed: check its \
         log, its clock, and the node that it follows",
        report.name,
        format_span(signing.ends_in_s)
    ))
}

fn slow_disk(name: &str, disk: &DiskPace) -> Option<String> {
    let DiskPace { last_minute, slow, slowest_ms, limit_ms, .. } = *disk;
    if disk.hangs() {
        return Some(format!(
            "node {name}: its disk hangs: a log write has waited for {}. The node still answers DNS queries, but \
             cannot vote. Check the storage of its data directory (dmesg, iostat -x 1)",
            format_span(disk.waiting_ms / 1_000)
        ));
    }
    disk.is_slow().then(|| {
        format!(
            "node {name}: its disk is slow: in the last minute {slow} of {last_minute} log writes \
             took more than {limit_ms} ms, the slowest {slowest_ms} ms. This delays changes and can \
             cost a leader its role. Check what else uses the disk (iostat -x 1), or put `data` on a \
             faster one"
        )
    })
}
