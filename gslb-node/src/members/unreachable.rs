//! Alarms for nodes that cannot reach each other or have slow links, each with advice for the operator. The diagram
//! maps each symptom to its likely cause or remedy.
//!
//! ```text
//!  unreachable from this node:   added, never joined --> start it
//!                                others reach it     --> the link is broken
//!                                no node reaches it  --> refused: not running; timeout: hung, down or partitioned
//!  reachable from this node, but not from another    --> the link is broken
//! ```

use super::Members;
use crate::context::finding::Finding;
use crate::context::text::format_span;
use gslb_api::{MemberKind, Miss, NodeStatus, Way};
use gslb_consensus::raft::Timers;
use std::collections::BTreeMap;
use std::time::Duration;

impl Members<'_> {
    /// Returns alarms for nodes that cannot reach each other, with the likely cause.
    pub(crate) fn connectivity_alarms(&self) -> Vec<Finding> {
        let mut alarms: Vec<Finding> =
            self.nodes.iter().filter_map(|n| self.unreachable_alarm(n)).collect();
        alarms.extend(self.broken_link_alarms());
        alarms.extend(self.slow_link_alarm().map(Finding::from));
        alarms
    }

    fn unreachable_alarm(&self, status: &NodeStatus) -> Option<Finding> {
        let (id, name) = (status.node.id, &status.node.name);
        if status.heard || self.is_reached_by_peer(id) {
            return None;
        }
        if status.node.member == MemberKind::Added {
            let address = self.address(id);
            return Some(Finding::of_node(
                name,
                format!(
                    "node {name} was added but has not joined: start it. If it is running, check that \
                 {address} is its address"
                ),
            ));
        }
        let since = match status.heard_ms_ago {
            Some(ms) => format!("has been unreachable for {}", format_span(ms / 1_000)),
            None => "is unreachable".to_owned(),
        };
        let address = self.address(id);
        let own_report = self.reports().find(|report| report.id == self.raft.node_id);
        let reason = match own_report.and_then(|report| report.ways.get(&id)) {
            Some(Way { missed: Some(Miss::Refused), .. }) => format!(
                "{address} refuses connections, so gslb-node is not running there. Start it; if it \
                 exits at once, its log says why (exit code 3: run gslb-node data verify)"
            ),
            Some(Way { missed: Some(Miss::Distrust), why: reason, .. }) => format!(
                "{address} answers, but {}. Check the clocks (timedatectl) and identity directories of both nodes",
                reason.as_deref().unwrap_or("the certificates do not match")
            ),
            Some(Way { missed: Some(Miss::Silence), pings: true, .. }) => format!(
                "{address} answers only small requests, so the node is alive but may be behind. Check its load, and the MTU of \
                 its links (gslbctl doctor)"
            ),
            _ => format!(
                "no reply from {address}: the machine is down or hangs, or the network is broken. \
                 Check the machine, then routes and firewalls"
            ),
        };
        Some(Finding::of_node(name, format!("node {name} {since}: {reason}")))
    }

    /// Returns an alarm for each link that is down although the nodes at both ends are running.
    fn broken_link_alarms(&self) -> Vec<Finding> {
        let mut alarms = Vec::new();
        for report in self.reports() {
            for (id, link) in report.ways.iter().filter(|(_, link)| !link.heard) {
                let alive = self.is_reachable(*id) || self.is_reached_by_peer(*id);
                if link.missed.is_none() || !alive {
                    continue;
                }
                let (from, to, address) = (&report.name, self.name(*id), self.address(*id));
                let relay = link
                    .via
                    .map(|via| format!(". Meanwhile, {} relays their messages", self.name(via)))
                    .unwrap_or_default();
                alarms.push(Finding::of_node(from, format!(
                    "node {from} cannot reach {to} ({address}), although other nodes can: check \
                     routes and firewalls between the two{relay}"
                )));
            }
        }
        alarms
    }

    fn slow_link_alarm(&self) -> Option<String> {
        let limit = self.timers.longest_round_trip();
        let mut slow_links: BTreeMap<(u64, u64), u64> = BTreeMap::new();
        for report in self.reports() {
            for (id, link) in report.ways.iter().filter(|(_, link)| link.heard) {
                let ends = (report.id.min(*id), report.id.max(*id));
                let Some(ms) = link.rtt_ms.filter(|ms| Duration::from_millis(*ms) > limit) else {
                    continue;
                };
                let longest = slow_links.entry(ends).or_default();
                *longest = ms.max(*longest);
            }
        }
        let worst = *slow_links.values().max()?;
        let describe = |((a, b), ms): (&(u64, u64), &u64)| {
            format!("{} and {} {ms} ms", self.name(*a), self.name(*b))
        };
        let links = slow_links.iter().map(describe).collect::<Vec<_>>().join(", ");
        let (timers, limit) = (self.timers.name(), limit.as_millis());
        let advice = match Timers::for_round_trip(Duration::from_millis(worst)) {
            Some(fit) => format!(
                "set timers = \"{}\" in [raft] of every node, and restart them one by one",
                fit.name()
            ),
            None => "make these nodes non-voting (gslbctl node demote)".to_owned(),
        };
        Some(format!(
            "high round-trip time between {links}: the timers \"{timers}\" allow at most {limit} ms, \
             so the leader may change needlessly. Check the network, or {advice}"
        ))
    }

    /// Returns whether any reachable node reports that it reaches node `id`.
    fn is_reached_by_peer(&self, id: u64) -> bool {
        self.reports().any(|report| report.ways.get(&id).is_some_and(|link| link.heard))
    }
}
