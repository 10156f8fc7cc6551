//! Warnings and notes about uplinks, and about sites that gave different answers.

use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use crate::context::text::{first_and_more, format_span, node_name};
use gslb_api::{NodeStatus, Uplink, WarningCode};
use gslb_model::moment::utc;
use gslb_model::{Config, Monitor, MonitorId, PoolId, Region, RegionId};
use gslb_state::State;
use gslb_state::command::PutConfig;
use gslb_state::sites::{Site, SiteLossObstacle, Unprobed};
use std::collections::{BTreeMap, BTreeSet};

/// How long `status` reports a failover that the majority has reversed.
const SPLIT_REPORTED_MS: u64 = 3_600_000;

pub(super) fn findings(state: &State, nodes: &[NodeStatus], now_ms: u64) -> Vec<Finding> {
    let offline = offline_sites(state, nodes);
    let mut findings: Vec<_> = offline.iter().map(|site| uplink_warning(state, *site)).collect();
    findings.extend(unprobed_warnings(state));
    findings.extend(split_warnings(state, now_ms));
    findings.extend(reference_notes(state, nodes, &offline));
    findings.extend(site_loss_notes(state, &state.config));
    findings
}

fn offline_sites<'s>(state: &'s State, nodes: &[NodeStatus]) -> Vec<Site<'s>> {
    let uplinks = reachable_reports(nodes).filter_map(|report| match report.uplink {
        Some(Uplink::Up) => Some((report.id, true)),
        Some(Uplink::Down) => Some((report.id, false)),
        _ => None,
    });
    state.offline_sites(uplinks)
}

fn uplink_warning(state: &State, site: Site<'_>) -> Finding {
    let site = state.describe_site(site);
    let effect = if state.offline_regions.is_empty() {
        "Clients may still be sent there".to_owned()
    } else {
        format!("Region {} is now only a last resort", first_and_more(state.offline_regions.iter()))
    };
    let problem =
        format!("{site} has lost its uplink: it reaches none of its references. {effect}");

    let warning = Finding::warning(WarningCode::UplinkDown, "offline", problem).object(site);
    if state.offline_regions.is_empty() {
        warning.advice("Drain its regions, or set their `uplink`")
    } else {
        warning
    }
}

/// Returns the notes about nodes that miss their references, unless their whole site is offline.
fn reference_notes(state: &State, nodes: &[NodeStatus], offline: &[Site<'_>]) -> Vec<Finding> {
    let mut notes = Vec::new();
    for report in reachable_reports(nodes) {
        if offline.contains(&state.site_of(report.id)) {
            continue;
        }
        let reach = match report.uplink {
            Some(Uplink::Unknown) => "has never reached any",
            Some(Uplink::Down) => "reaches none",
            _ => continue,
        };

        let problem = format!("node {} {reach} of its `references`", report.name);
        let note = Finding::note(WarningCode::References, "unreached", problem);
        notes.push(note.node(&report.name).advice("Check them in node.toml"));
    }
    notes
}

/// Returns the notes for the reply to an apply. An app gets only those about its own pools and their monitors.
pub(crate) fn apply_notes(state: &State, put: &PutConfig) -> Vec<Finding> {
    let config = &*put.config;
    let mut with_fallback = config.pools_with_brake_and_fallback();

    let mut notes = if let Some(ownership) = &put.ownership
        && let Some(app) = &ownership.app
    {
        let is_own = |pool: &PoolId| ownership.owners.pools.get(pool) == Some(app);
        with_fallback.retain(|pool| is_own(pool));

        let pools = config.pools.values().filter(|pool| is_own(&pool.id));
        let monitors = pools.flat_map(|pool| config.monitors_in(pool));
        let used: BTreeSet<&MonitorId> = monitors.map(|monitor| &monitor.id).collect();
        monitor_notes(state, config, |monitor| used.contains(monitor))
    } else {
        site_loss_notes(state, config)
    };
    notes.extend(fallback_note(state, &with_fallback));
    notes
}

/// Returns the notes about settings in `config` that would not work when a site fails.
fn site_loss_notes(state: &State, config: &Config) -> Vec<Finding> {
    let mut notes = Vec::new();
    // An observer receives neither monitors nor uplinks.
    let is_observer = state.last_node_id == 0;
    if !is_observer {
        notes.extend(config.regions.values().filter_map(|region| uplink_note(state, region)));
    }
    notes.extend(monitor_notes(state, config, |_| true));
    notes
}

fn monitor_notes(
    state: &State,
    config: &Config,
    is_selected: impl Fn(&MonitorId) -> bool,
) -> Vec<Finding> {
    let sites: BTreeSet<&String> =
        state.serving_members().filter_map(|(id, _)| state.sites.get(&id)).collect();
    let monitors = config.monitors.values().filter(|monitor| is_selected(&monitor.id));
    let mut notes: Vec<Finding> =
        monitors.filter_map(|monitor| prober_note(state, monitor, &sites)).collect();

    let obstacles = state.site_loss_obstacles(config).into_iter();
    notes.extend(obstacles.filter(|obstacle| is_selected(&obstacle.monitor)).map(obstacle_note));
    notes
}

/// Returns a note if some `pools` rely on a fallback, but no node can confirm a timeout.
fn fallback_note(state: &State, pools: &[&PoolId]) -> Option<Finding> {
    let has_two_sites = state.nodes.keys().any(|id| !state.members_at_other_sites(*id).is_empty());
    if has_two_sites || !state.uplinks.is_empty() || pools.is_empty() {
        return None;
    }

    let problem = format!(
        "the cluster has neither two sites nor working `references`, so the clients of pool {} may get no fallback if \
         all regions time out at once",
        first_and_more(pools)
    );
    Some(Finding::reply(problem).advice("Set `site` or `references` in each node.toml"))
}

/// Returns a note if the `uplink` of a region has no effect, or probably names the wrong site.
fn uplink_note(state: &State, region: &Region) -> Option<Finding> {
    let site = region.uplink.as_ref()?;
    let id = region.id.as_str();
    let sites: BTreeSet<&str> = state.sites.values().map(String::as_str).collect();

    if !sites.contains(site.as_str()) {
        let known = Vec::from_iter(sites).join(", ");
        let problem = format!(
            "region {id}: `uplink` has no effect, because no node has site = {site:?}. Known sites: [{known}]"
        );
        return Some(Finding::note(WarningCode::SiteLoss, "unknown_uplink", problem).object(id));
    }
    if site != id && sites.contains(id) {
        let problem =
            format!("region {id} fails with the uplink of site {site}, not with that of site {id}");
        let note = Finding::note(WarningCode::SiteLoss, "other_uplink", problem);
        return Some(note.object(id).advice("Check `uplink`"));
    }

    let (here, elsewhere): (Vec<u64>, Vec<u64>) =
        state.uplinks.keys().partition(|node| state.site_of(**node) == Site::Named(site));
    if !here.is_empty() && !elsewhere.is_empty() {
        return None;
    }
    let problem = format!(
        "region {id}: `uplink` has no effect until a node with site = {site:?} and a node at another site have \
         reached their `references`"
    );
    Some(Finding::note(WarningCode::SiteLoss, "untested_uplink", problem).object(id))
}

/// Returns a note if a monitor lacks probing nodes at its sites. `sites` has the sites of all probing nodes.
fn prober_note(state: &State, monitor: &Monitor, sites: &BTreeSet<&String>) -> Option<Finding> {
    if monitor.sites.is_empty() {
        return None;
    }
    let id = &monitor.id;

    let probers = state
        .serving_members()
        .filter(|(node, _)| state.sites.get(node).is_some_and(|site| monitor.probes_from(site)))
        .count();
    if probers > 0 && probers < usize::from(monitor.quorum.min_vantages) {
        let problem = format!(
            "monitor {id}: min_vantages prevents every failover, because its `sites` have fewer nodes"
        );
        return Some(Finding::note(WarningCode::SiteLoss, "few_probers", problem).object(id));
    }

    let unknown = monitor
        .sites
        .iter()
        .find(|site| !sites.iter().any(|known| known.eq_ignore_ascii_case(site)))?;
    let problem = format!(
        "monitor {id}: no probing node has site = {unknown:?}, and endpoints without a prober lose their clients"
    );
    let advice = format!("Known sites: {:?}", Vec::from_iter(sites));
    Some(Finding::note(WarningCode::SiteLoss, "unknown_site", problem).object(id).advice(advice))
}

fn obstacle_note(obstacle: SiteLossObstacle) -> Finding {
    let problem = format!("monitor {}: {obstacle}", obstacle.monitor);
    Finding::note(WarningCode::SiteLoss, "obstacle", problem)
        .object(format!("{}/{}", obstacle.monitor, obstacle.setting))
        .advice("Lower or remove this setting")
}

/// Returns one warning for each set of probing sites without a live node.
fn unprobed_warnings(state: &State) -> Vec<Finding> {
    if state.unprobed.is_empty() {
        return Vec::new();
    }
    let mut by_sites = BTreeMap::new();
    for monitor in state.config.pools.values().flat_map(|pool| state.config.monitors_in(pool)) {
        if state.unprobed.get(&monitor.id) == Some(&Unprobed::Degraded) {
            by_sites.insert(&monitor.sites, monitor);
        }
    }

    let mut warnings = Vec::new();
    for monitor in by_sites.into_values() {
        let problem =
            format!("{}, so no failure or recovery is detected", Unprobed::reason(monitor));
        let warning = Finding::warning(WarningCode::Probe, "unprobed", problem).object(&monitor.id);
        warnings.push(warning.advice("Check the nodes there, or change `sites`"));
    }
    warnings
}

/// A time in which a node that was cut off served another site than the majority.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Split<'s> {
    until_ms: u64,
    /// 0 if the start is unknown.
    since_ms: u64,
    node: u64,
    region: &'s RegionId,
    is_single_site: bool,
}

/// Warns for an hour about the pools with manual failback whose clients got two sites during a partition.
fn split_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let mut splits: BTreeMap<Split<'_>, Vec<&PoolId>> = BTreeMap::new();
    for ((pool, region), settled) in state.settled_failovers.iter() {
        let Some(node) = settled.overruled else { continue };
        let is_single_site = state.may_have_stale_sites(pool);
        let is_recent = now_ms.saturating_sub(settled.at_ms) < SPLIT_REPORTED_MS;
        if is_recent && (is_single_site || !state.awaits_failback(pool, region)) {
            let split = Split {
                until_ms: settled.at_ms,
                since_ms: settled.split_since_ms,
                node,
                region,
                is_single_site,
            };
            splits.entry(split).or_default().push(pool);
        }
    }
    splits.iter().filter_map(|(split, pools)| split.warning(state, pools, now_ms)).collect()
}

impl Split<'_> {
    fn warning(&self, state: &State, pools: &[&PoolId], now_ms: u64) -> Option<Finding> {
        let first = state.config.pools.get(*pools.first()?)?;
        let pools = first_and_more(pools);
        let node = node_name(state, self.node);
        let region = self.region;

        let warning = if self.is_single_site {
            let active = state.single_site(first).filter(|site| *site != region);
            let other = active.or_else(|| state.next_site(&first.id));
            let problem = format!(
                "the answers from pool {pools} were split while node {node} was cut off: clients got both {region} \
                 and {} {}",
                other.map_or("its standby", RegionId::as_str),
                self.period()
            );
            Finding::warning(WarningCode::FailoverSplit, "single_site", problem)
                .critical_if(true)
                .advice("Each site may have writes that the other lacks, so compare them")
        } else {
            let age = format_span(now_ms.saturating_sub(self.until_ms) / 1_000);
            let problem = format!(
                "the answers from pool {pools} were split until {age} ago: node {node} was cut off and failed over, \
                 while the majority kept serving region {region}"
            );
            Finding::warning(WarningCode::FailoverSplit, "overruled", problem)
                .advice("Check the standby for writes")
        };
        let key = format!("{node},{region},{}-{}", self.since_ms, self.until_ms);
        Some(warning.node(node).group(key))
    }

    fn period(&self) -> String {
        if self.since_ms > 0 {
            format!("between {} and {}", utc(self.since_ms), utc(self.until_ms))
        } else {
            format!("until {}", utc(self.until_ms))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, traffic_file};
    use gslb_state::{Generation, NodeRecord};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    fn state_with(all_down: &str) -> State {
        let probed = traffic_file().replace("id = \"web\"\n", "id = \"web\"\nmonitor = \"m\"\n");
        let mut file = TrafficFile::extending(probed);
        file.monitor("m", "icmp");
        file.policy("sorry").value("all_down", all_down);
        file.name("api.g.example", "web").policy("sorry");
        State { generation: Generation::NEWEST, ..declared(&file.finish()) }
    }

    #[test]
    fn fallback_has_a_note_until_a_node_can_confirm_a_timeout() {
        let note = |state: &State| {
            let pools = state.config.pools_with_brake_and_fallback();
            fallback_note(state, &pools).map(|note| note.text())
        };
        assert_eq!(note(&state_with("\"last_good\"")), None);

        let mut state = state_with("\"fallback\"\nfallback = [\"192.0.2.9\"]");
        let text = note(&state).unwrap();
        assert!(text.contains("the clients of pool web may get no fallback"), "{text}");

        let mut with_sites = state.clone();
        for (id, site, has_note) in [(1, "fra", true), (2, "fra", true), (3, "iad", false)] {
            let node = NodeRecord { name: format!("n{id}"), raft: "r".into(), api: "a".into() };
            Arc::make_mut(&mut with_sites.nodes).insert(id, node);
            Arc::make_mut(&mut with_sites.sites).insert(id, site.to_owned());
            assert_eq!(note(&with_sites).is_some(), has_note, "{id}");
        }

        Arc::make_mut(&mut state.uplinks).insert(1, true);
        assert_eq!(note(&state), None);
    }
}
