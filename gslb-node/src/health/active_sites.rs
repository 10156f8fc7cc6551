//! Describes the active sites of the names with manual failback.

use crate::context::finding::Finding;
use gslb_api::{ActiveLine, SwitchWord};
use gslb_model::text::abbreviated_list;
use gslb_model::{PoolId, SteeredName};
use gslb_state::{Command, Outage, State, SwitchCause};
use std::collections::BTreeMap;

pub(crate) fn active_line(state: &State, name: &SteeredName) -> Option<ActiveLine> {
    let regions = state.active_regions_of(name)?;
    let site = state
        .active_sites
        .get(&name.pool)
        .filter(|site| regions.iter().all(|id| site.regions.contains(*id)));
    let cause = site.map(|site| match site.cause {
        SwitchCause::Failure => SwitchWord::Failure,
        SwitchCause::Failback => SwitchWord::Failback,
        SwitchCause::Configuration => SwitchWord::Configuration,
        SwitchCause::Upgrade => SwitchWord::Upgrade,
    });
    Some(ActiveLine {
        regions: regions.iter().map(ToString::to_string).collect(),
        since_ms: site.map(|it| it.since_ms),
        cause,
    })
}

/// Returns a remark such as ` (active: iad)`, or nothing if the pool has no committed active site that still applies.
pub(crate) fn active_remark(state: &State, pool: &PoolId) -> String {
    let site = state
        .active_sites
        .get(pool)
        .filter(|site| !site.regions.iter().any(|id| state.awaits_failback(pool, id)));
    site.map_or_else(String::new, |site| {
        format!(" (active: {})", abbreviated_list(&site.regions, usize::MAX))
    })
}

/// Warns about active sites that have failed, but were not replaced.
pub(crate) fn warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let warnings = state.active_sites.iter().filter_map(|(id, site)| {
        let pool = state.config.pools.get(id)?;
        let region = site.regions.iter().find(|it| state.has_failed_in(pool, it) && !state.awaits_failback(id, it))?;
        let consequence = match site.outage {
            Some(Outage::Total) => return None,
            Some(Outage::Contested { .. }) => "the switch waits for the nodes that reach the standby".to_owned(),
            Some(Outage::Recovering { until_ms }) => format!(
                "all regions had failed, so it has {} s to recover; to switch now, force an endpoint of the standby up",
                until_ms.saturating_sub(now_ms).div_ceil(1_000)
            ),
            None => "no other region works in every pool of its names, so clients may use different sites".to_owned(),
        };
        let text = format!("the active site {region} has failed in pool {id}: {consequence}");
        Some(Finding::about(id, Some(region), text))
    });
    warnings.collect()
}

/// Lists every name that a failback switches.
pub(crate) fn failback_notes(before: &State, after: &State, command: &Command) -> Vec<String> {
    let mut switches = BTreeMap::<_, Vec<_>>::new();
    for name in before.config.names.values().take_while(|_| matches!(command, Command::Resume(_))) {
        if let Some(sites) = before
            .active_regions_of(name)
            .zip(after.active_regions_of(name))
            .filter(|(a, b)| a != b)
        {
            switches
                .entry(sites)
                .or_default()
                .push(name.name.to_string().trim_end_matches('.').to_owned());
        }
    }
    let describe = |((from, to), names): ((Vec<_>, Vec<_>), Vec<String>)| {
        let [from, to] = [from, to].map(|regions| abbreviated_list(regions, usize::MAX));
        format!("this switches from {from} to {to}: {}", names.join(", "))
    };
    switches.into_iter().map(describe).collect()
}
