//! Warnings and notes about uplinks, and about sites that gave different answers.

use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use crate::context::text::node_name;
use crate::context::text::{first_and_more, format_span};
use gslb_api::{NodeStatus, Uplink};
use gslb_model::RegionId;
use gslb_model::moment::utc;
use gslb_model::{Config, Monitor, Region};
use gslb_state::State;
use gslb_state::sites::Site;
use gslb_state::sites::Unprobed;
use std::collections::{BTreeMap, BTreeSet};

/// How long `status` reports a failover that the majority has reversed.
const SPLIT_REPORTED_MS: u64 = 3_600_000;

fn offline_sites<'s>(state: &'s State, nodes: &[NodeStatus]) -> Vec<Site<'s>> {
    state.offline_sites(reachable_reports(nodes).filter_map(|report| match report.uplink {
        Some(Uplink::Up) => Some((report.id, true)),
        Some(Uplink::Down) => Some((report.id, false)),
        _ => None,
    }))
}

pub(crate) fn uplink_warnings(state: &State, nodes: &[NodeStatus]) -> Vec<String> {
    let regions = Vec::from_iter(state.offline_regions.iter());
    let effect = match regions.is_empty() {
        true => {
            "Clients may still be sent there: drain its regions, or set their `uplink`".to_owned()
        }
        false => {
            format!("Region {} is now only a last resort", first_and_more(&regions))
        }
    };
    let sites = offline_sites(state, nodes).into_iter().map(|site| state.describe_site(site));
    sites
        .map(|site| {
            format!("{site} has lost its uplink: it reaches none of its references. {effect}")
        })
        .collect()
}

/// Returns the notes about nodes that miss their references, unless their whole site is offline.
pub(crate) fn reference_notes(state: &State, nodes: &[NodeStatus]) -> Vec<Finding> {
    let offline = offline_sites(state, nodes);
    let reports =
        reachable_reports(nodes).filter(|report| !offline.contains(&state.site_of(report.id)));
    let notes = reports.filter_map(|report| {
        let problem = match report.uplink.as_ref()? {
            Uplink::Unknown => "has never reached any",
            Uplink::Down => "reaches none",
            _ => return None,
        };
        Some(Finding::of_node(
            &report.name,
            format!("node {} {problem} of its `references`: check them in node.toml", report.name),
        ))
    });
    notes.collect()
}

/// Returns the notes about settings in `config` that would not work when a site fails.
pub(crate) fn site_loss_notes(state: &State, config: &Config) -> Vec<String> {
    let mut notes = Vec::new();
    // An observer receives neither monitors nor uplinks.
    if state.last_node_id > 0 {
        notes.extend(config.regions.values().filter_map(|region| uplink_note(state, region)));
    }
    let sites =
        BTreeSet::from_iter(state.serving_members().filter_map(|(id, _)| state.sites.get(&id)));
    let monitors = config.monitors.values();
    notes.extend(monitors.filter_map(|monitor| prober_note(state, monitor, &sites)));
    notes.extend(state.site_loss_obstacles(config));
    notes
}

/// Returns a note if the `uplink` of a region has no effect, or probably names the wrong site.
fn uplink_note(state: &State, region: &Region) -> Option<String> {
    let site = region.uplink.as_ref()?;
    let sites = BTreeSet::from_iter(state.sites.values().map(String::as_str));
    let id = region.id.as_str();
    if !sites.contains(site.as_str()) {
        let known = Vec::from_iter(sites).join(", ");
        return Some(format!(
            "region {id}: `uplink` has no effect, because no node has site = {site:?}. Known sites: [{known}]"
        ));
    }
    if site != id && sites.contains(id) {
        return Some(format!(
            "region {id} fails with the uplink of site {site}, not with that of site {id}: check `uplink`"
        ));
    }

    let (here, elsewhere): (Vec<u64>, Vec<u64>) =
        state.uplinks.keys().partition(|id| state.site_of(**id) == Site::Named(site));
    if !here.is_empty() && !elsewhere.is_empty() {
        return None;
    }
    Some(format!(
        "region {}: `uplink` has no effect until a node with site = {site:?} and a node at another site \
         have reached their `references`",
        region.id
    ))
}

/// Returns a note if a monitor lacks probing nodes at its sites. `sites` has the sites of all probing nodes.
fn prober_note(state: &State, monitor: &Monitor, sites: &BTreeSet<&String>) -> Option<String> {
    if monitor.sites.is_empty() {
        return None;
    }
    let probers = state
        .serving_members()
        .filter(|(id, _)| state.sites.get(id).is_some_and(|site| monitor.probes_from(site)));
    if (1..monitor.quorum.min_vantages.into()).contains(&probers.count()) {
        return Some(format!(
            "monitor {}: min_vantages prevents every failover, because its `sites` have fewer nodes",
            monitor.id
        ));
    }

    let site = monitor
        .sites
        .iter()
        .find(|site| !sites.iter().any(|known| known.eq_ignore_ascii_case(site)))?;
    Some(format!(
        "monitor {}: no probing node has site = {site:?}, and endpoints without a prober lose their clients. Known sites: {:?}",
        monitor.id,
        Vec::from_iter(sites)
    ))
}

/// Returns one warning for each set of probing sites without a live node.
pub(crate) fn unprobed_warnings(state: &State) -> Vec<String> {
    let used = state
        .config
        .pools
        .values()
        .take_while(|_| !state.unprobed.is_empty())
        .flat_map(|it| state.config.monitors_in(it));
    let lost = used.filter(|it| state.unprobed.get(&it.id) == Some(&Unprobed::Degraded));
    let by_sites = BTreeMap::from_iter(lost.map(|it| (&it.sites, it))).into_values();
    let mut warnings = Vec::new();
    for monitor in by_sites {
        let warning = format!(
            "{}, so no failure or recovery is detected. Check the nodes there, or change `sites`",
            Unprobed::reason(monitor)
        );
        warnings.push(warning);
    }
    warnings
}

/// Warns for an hour about the pools with manual failback whose clients got two sites during a partition.
pub(crate) fn split_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let mut splits: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for ((pool, region), settled) in state.settled_failovers.iter() {
        let is_single = state.may_have_stale_sites(pool);
        let is_current = now_ms.saturating_sub(settled.at_ms) < SPLIT_REPORTED_MS
            && (is_single || !state.awaits_failback(pool, region));
        if let Some(node) = settled.overruled.filter(|_| is_current) {
            splits
                .entry((settled.at_ms, settled.split_since_ms, node, region, is_single))
                .or_default()
                .push(pool);
        }
    }

    let mut warnings = Vec::new();
    for ((until_ms, since_ms, node, region, is_single), pools) in splits {
        let Some(pool) = pools.first().and_then(|id| state.config.pools.get(*id)) else { continue };
        let pools = first_and_more(&pools);
        let name = node_name(state, node);
        let node = state.describe_site(Site::Node(node));
        if !is_single {
            let age = format_span(now_ms.saturating_sub(until_ms) / 1_000);
            let text = format!(
                "the answers from pool {pools} were split until {age} ago: {node} was cut off and failed over, while \
                 the majority kept serving region {region}. Check the standby for writes"
            );
            warnings.push(Finding::of_node(name, text));
            continue;
        }

        let other = state
            .single_site(pool)
            .filter(|site| *site != region)
            .or_else(|| state.next_site(&pool.id));
        let other = other.map_or("its standby", RegionId::as_str);
        let since = if since_ms > 0 {
            format!("between {} and", utc(since_ms))
        } else {
            "until".to_owned()
        };
        let text = format!(
            "the answers from pool {pools} were split while {node} was cut off: clients got both {region} and \
             {other} {since} {}. Each site may have writes that the other lacks, so compare them",
            utc(until_ms)
        );
        warnings.push(Finding::of_node(name, text).critical_if(true));
    }
    warnings
}
