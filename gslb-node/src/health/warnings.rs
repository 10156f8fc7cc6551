//! Findings about the probing nodes: paused, ignored, late or unsent probes, and nodes that disagree.

use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use crate::context::text::{attribution, first_and_more, format_span, node_name};
use gslb_api::{NodeReport, NodeStatus, ProbeTiming, Shortage, WarningCode};
use gslb_model::text::abbreviated_list;
use gslb_model::{EndpointId, PoolId};
use gslb_state::State;
use gslb_state::settings::SettingTarget;
use std::collections::{BTreeMap, BTreeSet};

/// Time for which a probing node must disagree before a warning appears, in ms. Shorter disagreements appear only in
/// `gslbctl health`.
const DISSENT_WARNING_MS: u64 = 600_000;
/// The longest delay of a node's probes that gets no note, in ms.
const TOLERATED_DELAY_MS: u64 = 1_000;
/// Maximum number of pools that a warning about a disagreement names.
const NAMED_POOLS_MAX: usize = 3;

pub(super) fn findings(state: &State, nodes: &[NodeStatus], now_ms: u64) -> Vec<Finding> {
    let mut findings = pause_warnings(state, now_ms);
    findings.extend(probing_node_warnings(state, nodes));
    findings.extend(shortage_warning(state, nodes));
    findings.extend(dispute_warnings(state, now_ms));

    let reports = nodes.iter().filter_map(|node| node.report.as_ref());
    findings.extend(reports.clone().filter_map(shortage_note));
    findings.extend(reports.filter_map(late_probe_note));
    findings
}

/// The endpoints that one node sees up, or down, against the committed health.
#[derive(Default)]
struct Dissent<'s> {
    endpoints: Vec<&'s EndpointId>,
    pools: BTreeSet<&'s PoolId>,
    /// Start of the oldest disagreement, in ms of cluster time since the Unix epoch, and the reason given in that vote.
    oldest: Option<(u64, &'s str)>,
}

/// Returns the disagreements that have lasted for more than ten minutes, by the node and whether it votes up.
fn long_dissents(state: &State, now_ms: u64) -> BTreeMap<(u64, bool), Dissent<'_>> {
    let mut dissents: BTreeMap<(u64, bool), Dissent<'_>> = BTreeMap::new();
    for pool in state.config.pools.values() {
        for endpoint in state.disputes(pool) {
            let committed = state.health.agreed.get(endpoint);
            let is_up = committed.is_none_or(|health| health.up);
            let committed_since_ms = committed.map_or(0, |health| health.since_ms);

            for (node, vote) in state.live_votes(endpoint) {
                let since_ms = vote.since_ms.max(committed_since_ms);
                if vote.up == is_up || now_ms.saturating_sub(since_ms) <= DISSENT_WARNING_MS {
                    continue;
                }
                let dissent = dissents.entry((node, vote.up)).or_default();
                dissent.endpoints.push(endpoint);
                dissent.pools.insert(&pool.id);
                if dissent.oldest.is_none_or(|(oldest_ms, _)| since_ms < oldest_ms) {
                    dissent.oldest = Some((since_ms, &vote.reason));
                }
            }
        }
    }
    dissents
}

/// Returns a warning for each probing node with a long disagreement, which keeps TTLs short.
fn dispute_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for ((node, votes_up), dissent) in long_dissents(state, now_ms) {
        let name = node_name(state, node);
        let (since_ms, reason) = dissent.oldest.unwrap_or_default();
        let verdict = if votes_up { "up" } else { "down" };
        let problem = format!(
            "node {name} has seen {} {verdict} for {} ({reason}), unlike the other nodes, so answers from pool {} \
             have the short TTL (ttl_min)",
            first_and_more(&dissent.endpoints),
            format_span(now_ms.saturating_sub(since_ms) / 1_000),
            abbreviated_list(&dissent.pools, NAMED_POOLS_MAX)
        );

        let advice = format!("Check the network from {name} to there. To see each node's result");
        let warning = Finding::warning(WarningCode::ProbesDiffer, verdict, problem);
        warnings.push(warning.node(name).command(advice, "gslbctl health"));
    }
    warnings
}

/// Returns warnings for nodes that are reachable but whose probe verdicts are ignored.
fn probing_node_warnings(state: &State, nodes: &[NodeStatus]) -> Vec<Finding> {
    // In a split cluster, the nodes of the other side send their verdicts to their own leader.
    let is_split = !state.takeovers.conflicts.is_empty();
    if is_split || state.config.pools.values().all(|pool| pool.monitor.is_none()) {
        return Vec::new();
    }

    let mut warnings = Vec::new();
    for status in nodes {
        // A node that cannot write has its own warning, and its references are not the cause.
        let cannot_write = status.report.as_ref().is_some_and(NodeReport::cannot_write);
        let probing_node = state.health.probing_nodes.get(&status.node.id);
        let is_ignored = probing_node.is_some_and(|probing_node| !probing_node.live);
        if !status.heard || cannot_write || !is_ignored {
            continue;
        }

        let name = &status.node.name;
        let problem = format!("the probe results of node {name} are ignored");
        let advice = "If this persists, check that it reaches one of its `references`";
        let warning = Finding::warning(WarningCode::VantageOut, "ignored", problem);
        warnings.push(warning.node(name).advice(advice));
    }
    warnings
}

fn late_probe_note(report: &NodeReport) -> Option<Finding> {
    let ProbeTiming { delay_ms, detection_ms } = report.probe_timing;
    if delay_ms <= TOLERATED_DELAY_MS {
        return None;
    }

    let name = &report.name;
    let real = format_span(detection_ms.div_ceil(1_000));
    let planned = format_span(detection_ms.saturating_sub(delay_ms).div_ceil(1_000));
    let problem = format!(
        "node {name} cannot keep the probe interval, and needs {real} instead of {planned} to detect a silent endpoint"
    );
    let advice =
        "Give it more CPU or open files, raise `interval`, or divide the probes with `vantages`";
    Some(Finding::note(WarningCode::Probe, "late", problem).node(name).advice(advice))
}

/// Returns a warning if every reachable probing node is short of sockets, because failures can then go unnoticed.
fn shortage_warning(state: &State, nodes: &[NodeStatus]) -> Option<Finding> {
    let probing: Vec<_> = reachable_reports(nodes)
        .filter(|report| state.health.probing_nodes.contains_key(&report.id))
        .collect();
    let can_any_probe = probing
        .iter()
        .any(|report| matches!(report.shortage, None | Some(Shortage::AddressFamily)));
    if probing.is_empty() || can_any_probe {
        return None;
    }

    let problem = "no node can send all of its probes, so a failed endpoint may keep its clients";
    let warning = Finding::warning(WarningCode::VantageOut, "shortage", problem);
    Some(warning.advice("The notes name what each node lacks"))
}

/// Returns a note if a node cannot open the sockets for some probes.
fn shortage_note(report: &NodeReport) -> Option<Finding> {
    let shortage = report.shortage?;
    let name = &report.name;
    let problem = format!(
        "node {name} has {}, so some of its probes are not sent. They count against no endpoint",
        shortage.describe()
    );
    let advice = match shortage {
        Shortage::Descriptors => "Raise its limit (LimitNOFILE=, ulimit -n, fs.file-max)",
        Shortage::Ports => "Check what uses the ports (ss -s, net.ipv4.ip_local_port_range)",
        Shortage::Memory => "Free memory on its machine",
        Shortage::AddressFamily => {
            "Enable that version on its machine, or limit the monitor to other `sites`"
        }
    };
    Some(Finding::note(WarningCode::Probe, "shortage", problem).node(name).advice(advice))
}

fn pause_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for (region, app, pause) in state.all_probe_pauses() {
        let target = SettingTarget::in_region(region, None, app);
        let remaining = format_span(pause.ends_ms.saturating_sub(now_ms).div_ceil(1_000));
        let by = attribution(&pause.owner, &pause.reason);
        let problem = format!(
            "health checks of {target} are paused for another {remaining}{by}: its endpoints keep their state"
        );

        let scope = app.map(|app| format!(" --app {app}")).unwrap_or_default();
        let command = format!("gslbctl pause-probes {region}{scope} --clear");
        let warning = Finding::warning(WarningCode::ProbesPaused, "paused", problem);
        warnings.push(warning.object(target).change("To end the pause", command));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::finding::texts;
    use crate::control::live::test_node::{declared, traffic_file};
    use crate::members::alarms::tests::node;
    use gslb_state::{NodeRecord, ProbingNode, Vote};
    use std::sync::Arc;

    const MINUTE: u64 = 60_000;

    #[test]
    fn shortage_is_a_warning_only_if_no_node_can_probe() {
        let warns = |shortages: [Option<Shortage>; 3]| {
            let mut nodes = [1, 2, 3].map(|id| node(id, BTreeMap::new()));
            for (node, shortage) in nodes.iter_mut().zip(shortages) {
                node.report.as_mut().unwrap().shortage = shortage;
            }
            shortage_warning(&disputed(), &nodes).is_some()
        };
        let (ports, files) = (Some(Shortage::Ports), Some(Shortage::Descriptors));
        assert!(warns([ports, files, ports]));
        assert!(!warns([ports, files, None]));
        assert!(!warns([Some(Shortage::AddressFamily); 3]));
    }

    #[test]
    fn node_that_cannot_write_is_not_sent_to_its_references() {
        let (mut state, mut nodes) = (disputed(), [node(1, BTreeMap::new())]);
        Arc::make_mut(&mut state.health).probing_nodes.get_mut(&1).unwrap().live = false;
        assert_eq!(probing_node_warnings(&state, &nodes).len(), 1);
        nodes[0].report.as_mut().unwrap().disk.waiting_ms = MINUTE;
        assert!(probing_node_warnings(&state, &nodes).is_empty());
    }

    /// Builds a state with a pool of two endpoints. Nodes 1 and 2 vote both endpoints up. Node 3 has voted one endpoint
    /// down since minute 5, and the other since minute 6.
    fn disputed() -> State {
        let probed = traffic_file().replace("id = \"web\"\n", "id = \"web\"\nmonitor = \"m\"\n");
        let probed = format!("{probed}[[monitors]]\nid = \"m\"\nkind = \"icmp\"\n");
        let mut state = declared(&probed);
        let health = Arc::make_mut(&mut state.health);
        for node in 1..=3 {
            let (name, at) = (format!("n{node}"), String::new());
            let record = NodeRecord { name, raft: at.clone(), api: at };
            Arc::make_mut(&mut state.nodes).insert(node, record);
            health
                .probing_nodes
                .insert(node, ProbingNode { incarnation: 1, seq: 1, live: true, is_silent: false });
        }
        for (id, since) in [("web-fra-1", 5), ("web-iad-1", 6)] {
            let vote = |node| {
                let reason = if node == 3 { "no route to host" } else { "200" };
                let since_ms = if node == 3 { since * MINUTE } else { 0 };
                let (reason, is_confirmed) = (reason.to_owned(), false);
                (
                    node,
                    Vote {
                        up: node < 3,
                        since_ms,
                        reason,
                        is_confirmed,
                        is_old: false,
                        degraded: None,
                        has_reply: false,
                    },
                )
            };
            let id: EndpointId = id.parse().unwrap();
            health.votes.insert(id.clone(), (1..=3).map(vote).collect());
            Arc::make_mut(&mut state.disputed).insert(id);
        }
        state
    }

    #[test]
    fn long_disagreement_warns_once_per_node() {
        let state = disputed();
        assert!(dispute_warnings(&state, 15 * MINUTE).is_empty());
        let one = texts(&dispute_warnings(&state, 15 * MINUTE + 1));
        let expected = "node n3 has seen web-fra-1 down for 10 minutes (no route to host)";
        assert!(one.len() == 1 && one[0].starts_with(expected), "{one:?}");
        let both = texts(&dispute_warnings(&state, 20 * MINUTE));
        assert!(both.len() == 1 && both[0].contains("web-fra-1 and 1 more down"), "{both:?}");
        assert!(both[0].contains("answers from pool web have the short TTL"), "{both:?}");
    }

    #[test]
    fn silent_probing_node_causes_no_dispute_warning() {
        let mut state = disputed();
        let health = Arc::make_mut(&mut state.health);
        health.probing_nodes.get_mut(&3).unwrap().live = false;
        assert!(dispute_warnings(&state, 60 * MINUTE).is_empty());
    }
}
