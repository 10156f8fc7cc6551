//! Alarms for nodes that cannot reach each other or have slow links, each with advice for the operator.
//!
//! ```text
//!  unreachable from this node:   added, never joined --> start it
//!                                others reach it     --> the link is broken
//!                                no node reaches it  --> refused: not running; timeout: hung, down or partitioned
//!  reachable from this node, but not from another    --> the link is broken
//! ```

use super::Members;
use crate::context::words::span_words;
use gslb_api::{MemberKind, Miss, NodeStatus, Way};
use gslb_consensus::raft::Timers;
use std::collections::BTreeMap;
use std::time::Duration;

impl Members<'_> {
    /// Returns alarms for nodes that cannot reach each other, with the likely cause.
    pub(crate) fn silence(&self) -> Vec<String> {
        let mut told: Vec<String> = self.nodes.iter().filter_map(|n| self.missing(n)).collect();
        told.extend(self.cut_ways());
        told.extend(self.long_ways());
        told
    }

    fn missing(&self, status: &NodeStatus) -> Option<String> {
        let (id, name) = (status.node.id, &status.node.name);
        if status.heard || self.is_heard_by_another(id) {
            return None;
        }
        if status.node.member == MemberKind::Added {
            let address = self.address(id);
            return Some(format!(
                "node {name} was added but has not joined: start it. If it is running, check that \
                 {address} is its address"
            ));
        }
        let since = match status.heard_ms_ago {
            Some(ms) => format!("has been unreachable for {}", span_words(ms / 1_000)),
            None => "is unreachable".to_owned(),
        };
        let address = self.address(id);
        let asked = self.reports().find(|report| report.id == self.raft.node_id);
        let why = match asked.and_then(|report| report.ways.get(&id)) {
            Some(Way { missed: Some(Miss::Refused), .. }) => format!(
                "{address} refuses connections, so gslb-node is not running there. Start it; if it \
                 exits at once, its log says why (exit code 3: run gslb-node data verify)"
            ),
            Some(Way { missed: Some(Miss::Distrust), why, .. }) => format!(
                "{address} answers, but {}. Check the clocks (timedatectl) and identity folders of both nodes",
                why.as_deref().unwrap_or("the certificates do not match")
            ),
            _ => format!(
                "no reply from {address}: the machine is down or hangs, or the network is broken. \
                 Check the machine, then routes and firewalls"
            ),
        };
        Some(format!("node {name} {since}: {why}"))
    }

    /// Returns an alarm for each link that is down although the nodes at both ends are running.
    fn cut_ways(&self) -> Vec<String> {
        let mut told = Vec::new();
        for report in self.reports() {
            for (id, way) in report.ways.iter().filter(|(_, way)| !way.heard) {
                let alive = self.hears(*id) || self.is_heard_by_another(*id);
                if way.missed.is_none() || !alive {
                    continue;
                }
                let (from, to, address) = (&report.name, self.name(*id), self.address(*id));
                told.push(format!(
                    "node {from} cannot reach {to} ({address}), although other nodes can: check \
                     routes and firewalls between the two"
                ));
            }
        }
        told
    }

    fn long_ways(&self) -> Option<String> {
        let limit = self.timers.longest_round_trip();
        let mut long: BTreeMap<(u64, u64), u64> = BTreeMap::new();
        for report in self.reports() {
            for (id, way) in report.ways.iter().filter(|(_, way)| way.heard) {
                let ends = (report.id.min(*id), report.id.max(*id));
                let Some(ms) = way.rtt_ms.filter(|ms| Duration::from_millis(*ms) > limit) else {
                    continue;
                };
                let longest = long.entry(ends).or_default();
                *longest = ms.max(*longest);
            }
        }
        let worst = *long.values().max()?;
        let way = |((a, b), ms): (&(u64, u64), &u64)| {
            format!("{} and {} {ms} ms", self.name(*a), self.name(*b))
        };
        let ways = long.iter().map(way).collect::<Vec<_>>().join(", ");
        let (timers, limit) = (self.timers.name(), limit.as_millis());
        let patient = match Timers::for_round_trip(Duration::from_millis(worst)) {
            Some(fit) => format!(
                "set timers = \"{}\" in [raft] of every node, and restart them one by one",
                fit.name()
            ),
            None => "make these nodes non-voting (gslbctl node demote)".to_owned(),
        };
        Some(format!(
            "high round-trip time between {ways}: the timers \"{timers}\" allow at most {limit} ms, \
             so the leader may change needlessly. Check the network, or {patient}"
        ))
    }

    /// Returns whether any reachable node reports that it reaches node `id`.
    fn is_heard_by_another(&self, id: u64) -> bool {
        self.reports().any(|report| report.ways.get(&id).is_some_and(|way| way.heard))
    }
}
