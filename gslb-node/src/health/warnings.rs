//! Warnings about health checks: probing nodes that disagree, paused probes and frozen verdicts.

use super::routes::frozen;
use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use crate::context::text::{attribution, first_and_more, format_span, node_name};
use gslb_api::{FrozenPool, NodeStatus, ProbeTiming};
use gslb_api::{NodeReport, Shortage};
use gslb_data_path::compile::names_by_group;
use gslb_model::AppId;
use gslb_model::{EndpointId, PoolId, RegionId};
use gslb_state::settings::SettingTarget;
use gslb_state::{ProbePause, State};
use std::collections::{BTreeMap, BTreeSet};

/// Time for which a probing node must disagree before a warning appears, in ms. Shorter disagreements appear only in
/// `gslbctl health`.
const DISSENT_WARNING_MS: u64 = 600_000;

#[derive(Default)]
struct Dissent<'s> {
    endpoints: Vec<&'s EndpointId>,
    pools: BTreeSet<&'s PoolId>,
    /// Start of the oldest disagreement, in ms of cluster time since the Unix epoch, and the reason given in that vote.
    first: Option<(u64, &'s str)>,
}

/// Returns a warning for each probing node that has disagreed with the committed health for more than ten minutes. Such
/// a disagreement keeps TTLs short.
pub(crate) fn dispute_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let mut by_node: BTreeMap<(u64, bool), Dissent<'_>> = BTreeMap::new();
    let pools = state.config.pools.values();
    let disputes = pools.flat_map(|pool| state.disputes(pool).map(|endpoint| (&pool.id, endpoint)));
    for (pool, endpoint) in disputes {
        let committed = state.health.agreed.get(endpoint);
        let (up, committed_since) =
            committed.map_or((true, 0), |health| (health.up, health.since_ms));
        for (node, vote) in state.live_votes(endpoint).filter(|(_, vote)| vote.up != up) {
            let since = vote.since_ms.max(committed_since);
            if now_ms.saturating_sub(since) <= DISSENT_WARNING_MS {
                continue;
            }
            let dissent = by_node.entry((node, vote.up)).or_default();
            dissent.endpoints.push(endpoint);
            dissent.pools.insert(pool);
            if dissent.first.is_none_or(|(first, _)| since < first) {
                dissent.first = Some((since, &vote.reason));
            }
        }
    }

    let mut warnings = Vec::new();
    for ((node, up), dissent) in by_node {
        let name = node_name(state, node);
        let (since, reason) = dissent.first.unwrap_or_default();
        let word = if up { "up" } else { "down" };
        let pools = dissent.pools.iter().map(|pool| pool.as_str()).collect::<Vec<_>>().join(", ");
        let text = format!(
            "node {name} has seen {} {word} for {} ({reason}), unlike the other nodes: check the \
             network from {name} to there (gslbctl health). Until this is resolved, answers from pool \
             {pools} have the short TTL (ttl_min)",
            first_and_more(&dissent.endpoints),
            format_span(now_ms.saturating_sub(since) / 1_000)
        );
        warnings.push(Finding::of_node(&name, text));
    }
    warnings
}

/// Returns warnings for nodes that are reachable but whose probe verdicts are ignored.
pub(crate) fn probing_node_warnings(state: &State, nodes: &[NodeStatus]) -> Vec<Finding> {
    // In a split cluster, the nodes of the other side send their verdicts to their own leader.
    let is_split = !state.takeovers.conflicts.is_empty();
    if is_split || state.config.pools.values().all(|pool| pool.monitor.is_none()) {
        return Vec::new();
    }
    let is_ignored = |node: &&NodeStatus| {
        let probing_node = state.health.probing_nodes.get(&node.node.id);
        // A node that cannot write has its own warning, and its references are not the cause.
        let can_vote = node.heard && !node.report.as_ref().is_some_and(NodeReport::cannot_write);
        can_vote && probing_node.is_some_and(|probing_node| !probing_node.live)
    };
    let mut warnings = Vec::new();
    for node in nodes.iter().filter(is_ignored) {
        let text = format!(
            "the probe results of node {} are ignored. If this persists, check that it reaches one of \
             its `references`",
            node.node.name
        );
        warnings.push(Finding::of_node(&node.node.name, text));
    }
    warnings
}

/// Returns a note for each node whose probes are over a second late.
pub(crate) fn late_probe_notes(nodes: &[NodeStatus]) -> Vec<Finding> {
    let late = nodes
        .iter()
        .filter_map(|it| it.report.as_ref())
        .filter(|it| it.probe_timing.delay_ms > 1_000);
    let mut notes = Vec::new();
    for report in late {
        let ProbeTiming { delay_ms, detection_ms } = report.probe_timing;
        let [real, planned] = [detection_ms, detection_ms.saturating_sub(delay_ms)]
            .map(|ms| format_span(ms.div_ceil(1_000)));
        let text = format!(
            "node {} cannot keep the probe interval, and needs {real} instead of {planned} to detect a silent endpoint. \
             Give it more CPU or open files, raise `interval`, or divide the probes with `vantages`",
            report.name
        );
        notes.push(Finding::of_node(&report.name, text));
    }
    notes
}

/// Returns a warning if every reachable probing node is short of sockets, because failures can then go unnoticed.
pub(crate) fn shortage_warning(state: &State, nodes: &[NodeStatus]) -> Vec<String> {
    let probing =
        reachable_reports(nodes).filter(|it| state.health.probing_nodes.contains_key(&it.id));
    let is_short = |it: &NodeReport| it.shortage.is_some_and(|it| it != Shortage::AddressFamily);
    let mut probing = probing.peekable();
    let text = "no node can send all of its probes, so a failed endpoint may keep its clients. The notes name what \
                each node lacks";
    Vec::from_iter((probing.peek().is_some() && probing.all(is_short)).then(|| text.to_owned()))
}

/// Returns a note for each node that cannot open the sockets for some probes.
pub(crate) fn shortage_notes(nodes: &[NodeStatus]) -> Vec<Finding> {
    let note = |NodeReport { name, shortage, .. }: &NodeReport| {
        let remedy = match (*shortage)? {
            Shortage::Descriptors => "Raise its limit (LimitNOFILE=, ulimit -n, fs.file-max)",
            Shortage::Ports => "Check what uses the ports (ss -s, net.ipv4.ip_local_port_range)",
            Shortage::Memory => "Free memory on its machine",
            Shortage::AddressFamily => {
                "Enable that version on its machine, or limit the monitor to other `sites`"
            }
        };
        let lack = (*shortage)?.describe();
        Some(Finding::of_node(
            name,
            format!(
                "node {name} has {lack}, so some of its probes are not sent. They count against no endpoint. {remedy}"
            ),
        ))
    };
    nodes.iter().filter_map(|it| note(it.report.as_ref()?)).collect()
}

pub(crate) fn pause_warnings(state: &State, now_ms: u64) -> Vec<String> {
    let warning = |(region, app, pause): (&RegionId, Option<&AppId>, &ProbePause)| {
        let target = SettingTarget::in_region(region, None, app);
        let flag = app.map(|app| format!(" --app {app}")).unwrap_or_default();
        let remaining = format_span(pause.ends_ms.saturating_sub(now_ms).div_ceil(1_000));
        let by = attribution(&pause.owner, &pause.reason);
        format!(
            "health checks of {target} are paused for another {remaining}{by}: its endpoints keep \
             their state. gslbctl pause-probes {region}{flag} --clear ends it"
        )
    };
    state.all_probe_pauses().map(warning).collect()
}

/// Returns a warning for each frozen pool. `suspect` names the recent change after which a pool got worse, together with
/// the way back.
pub(crate) fn frozen_alarms(
    state: &State,
    suspect: impl Fn(&PoolId) -> Option<Finding>,
) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for FrozenPool { pool, mut held, .. } in frozen(state) {
        let Ok(pool) = pool.parse::<PoolId>() else { continue };
        let failures = held.iter().filter_map(|id| state.held.get(id.as_str()));
        let exception = match failures.filter(|failure| failure.is_confirmed).count() {
            0 => String::new(),
            confirmed => format!(
                " {confirmed} of these failures are confirmed, and have left the names with a working \
                 endpoint or a fallback."
            ),
        };

        let count = held.len();
        if count > 5 {
            held.truncate(4);
            held.push(format!("{} others", count - 4));
        }
        let held = held.join(", ");

        let advice = match suspect(&pool) {
            Some(change) => change.after("The failures began after"),
            None => Finding::with_change(
                "If a monitor is wrong (see gslbctl health), correct and apply it; this then ends by \
                 itself. If they are really down:",
                format!("unfreeze {pool} --reason \"...\""),
            ),
        };
        let text = format!(
            "mass-failure brake: the health of pool {pool} is frozen, because too many endpoints \
             failed in every region at once. {count} failed endpoints stay in the answers ({held}), \
             except in names with another region that passes the same check.{exception}"
        );
        warnings.push(Finding::about(&pool, None, advice.after(text)));
    }
    warnings.extend(kept_pool_alarms(state));
    warnings
}

/// Returns a warning for each pool that is down, but that a name keeps because its check fails everywhere.
fn kept_pool_alarms(state: &State) -> impl Iterator<Item = Finding> {
    let has_any = state.config.pools.values().any(|it| state.is_down_unconfirmed(it));
    let groups = has_any.then(|| names_by_group(&state.config).into_keys()).into_iter().flatten();
    BTreeSet::from_iter(groups.flat_map(|group| group.pools_kept_by_brake(state)))
        .into_iter()
        .map(kept_pool_alarm)
}

fn kept_pool_alarm(pool: &PoolId) -> Finding {
    let text = format!(
        "mass-failure brake: pool {pool} stays in the answers, because all pools of a name failed at once. If a \
         monitor is wrong (see gslbctl health), correct and apply it. If the pool is really down:"
    );
    let arguments = format!("unfreeze {pool} --reason \"...\"");
    Finding::about(pool, None, Finding::with_change(text, arguments))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::tests::test_node::{declared, traffic_file};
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
            !shortage_warning(&disputed(), &nodes).is_empty()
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
        assert_eq!(dispute_warnings(&state, 15 * MINUTE), Vec::<String>::new());
        let one = dispute_warnings(&state, 15 * MINUTE + 1);
        let expected = "node n3 has seen web-fra-1 down for 10 minutes (no route to host)";
        assert!(one.len() == 1 && one[0].starts_with(expected), "{one:?}");
        let both = dispute_warnings(&state, 20 * MINUTE);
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
