//! Alarms for nodes that cannot reach each other or have slow links, each with advice for the operator. The diagram
//! maps each symptom to its likely cause or remedy.
//!
//! ```text
//!  unreachable from this node:   stopped after drain --> planned work, which `alarms` reports
//!                                added, never joined --> start it
//!                                others reach it     --> the link is broken
//!                                no node reaches it  --> refused: not running; timeout: hung, down or partitioned
//!  reachable from this node, but not from another    --> the link is broken
//! ```

use super::Members;
use super::alarms::node_alarm;
use super::quorum::NO_MARGIN;
use crate::context::finding::Finding;
use crate::context::text::format_span;
use gslb_api::{MemberKind, Miss, NodeStatus, WarningCode, Way};
use gslb_consensus::raft::Timers;
use std::collections::BTreeMap;
use std::time::Duration;

/// Why a node is unreachable, and what to do about it.
struct Diagnosis {
    cause: String,
    advice: String,
    command: Option<&'static str>,
}

impl Members<'_> {
    /// Returns alarms for nodes that cannot reach each other, with the likely cause.
    pub(crate) fn connectivity_alarms(&self) -> Vec<Finding> {
        let mut alarms: Vec<Finding> =
            self.nodes.iter().filter_map(|n| self.unreachable_alarm(n)).collect();
        alarms.extend(self.broken_link_alarms());
        alarms.extend(self.slow_link_alarm());
        alarms
    }

    fn unreachable_alarm(&self, status: &NodeStatus) -> Option<Finding> {
        let (id, name) = (status.node.id, &status.node.name);
        if status.heard || self.is_reached_by_peer(id) || self.in_maintenance.contains(&id) {
            return None;
        }
        if status.node.member == MemberKind::Added {
            let problem = format!("node {name} was added but has not joined");
            let address = self.address(id);
            let advice = format!("Start it. If it is running, check that {address} is its address");
            return Some(node_alarm(name, "not_joined", problem).advice(advice));
        }

        let since = match status.heard_ms_ago {
            Some(ms) => format!("has been unreachable for {}", format_span(ms / 1_000)),
            None => "is unreachable".to_owned(),
        };
        let Diagnosis { cause, advice, command } = self.diagnose(id);
        // Without a quorum, the alarm about the quorum is the critical one.
        let spare = self.spare_voters().filter(|_| status.node.member == MemberKind::Voter);
        let problem = match spare {
            Some(0) => format!("node {name} {since}: {cause}. {NO_MARGIN}"),
            _ => format!("node {name} {since}: {cause}"),
        };
        let alarm = node_alarm(name, "unreachable", problem).critical_if(spare.is_some());
        Some(match command {
            Some(command) => alarm.command(advice, command),
            None => alarm.advice(advice),
        })
    }

    /// Returns why this node cannot reach node `id`, and what to do about it.
    fn diagnose(&self, id: u64) -> Diagnosis {
        let address = self.address(id);
        let own_report = self.reports().find(|report| report.id == self.raft.node_id);
        match own_report.and_then(|report| report.ways.get(&id)) {
            Some(Way { missed: Some(Miss::Refused), .. }) => {
                let advice = "Start it. If it stops at once with exit code 3, check its data there";
                let cause = "gslb-node is not running there".to_owned();
                Diagnosis {
                    cause,
                    advice: advice.to_owned(),
                    command: Some("gslb-node data verify --config node.toml"),
                }
            }
            Some(Way { missed: Some(Miss::Distrust), why, .. }) => {
                let reason = why.as_deref().unwrap_or("the certificates do not match");
                let advice =
                    "Check the clocks (timedatectl) and identity directories of both nodes";
                let cause = format!("{address} answers, but {reason}");
                Diagnosis { cause, advice: advice.to_owned(), command: None }
            }
            Some(Way { missed: Some(Miss::Silence), pings: true, .. }) => Diagnosis {
                cause: "it answers only small requests, so it is alive but may be behind"
                    .to_owned(),
                advice: "Check its load, and the MTU of its links".to_owned(),
                command: Some("gslbctl doctor"),
            },
            _ => Diagnosis {
                cause: "it is down or hangs, or the network is broken".to_owned(),
                advice: format!("Check the machine, then routes and firewalls to {address}"),
                command: None,
            },
        }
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
                let problem = format!(
                    "node {from} cannot reach {to} ({address}), although other nodes can{relay}"
                );
                let alarm = node_alarm(from, "broken_link", problem).object(to);
                alarms.push(alarm.advice("Check routes and firewalls between the two"));
            }
        }
        alarms
    }

    fn slow_link_alarm(&self) -> Option<Finding> {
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

        let problem = format!(
            "high round-trip time between {links}: the timers \"{timers}\" allow at most {limit} ms, \
             so the leader may change needlessly"
        );
        let alarm = Finding::warning(WarningCode::Node, "slow_links", problem);
        let Some(fit) = Timers::for_round_trip(Duration::from_millis(worst)) else {
            let advice = "Check the network, or make these nodes non-voting";
            return Some(alarm.change(advice, "gslbctl node demote NODE"));
        };
        let advice = format!(
            "Check the network, or set timers = \"{}\" in [raft] of every node, and restart them one by one",
            fit.name()
        );
        Some(alarm.advice(advice))
    }

    /// Returns whether any reachable node reports that it reaches node `id`.
    pub(super) fn is_reached_by_peer(&self, id: u64) -> bool {
        self.reports().any(|report| report.ways.get(&id).is_some_and(|link| link.heard))
    }
}
