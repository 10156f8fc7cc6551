//! Describes the active sites of the names with manual failback.

use crate::context::finding::Finding;
use crate::context::text::{awaits_failback, format_list, without_dot};
use gslb_api::shell::quoted;
use gslb_api::{ActiveLine, SwitchWord};
use gslb_data_path::outlook::{Diversion, diverted};
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::text::abbreviated_list;
use gslb_model::{PoolId, SteeredName};
use gslb_state::{ActiveSite, Command, Outage, Resume, ServedState, State, SwitchCause};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of pools for which a reply notes that their single site has no replacement.
const FAILED_SITES_MAX: usize = 3;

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
        SwitchCause::Switchover => SwitchWord::Switchover,
        SwitchCause::Upgrade => SwitchWord::Upgrade,
    });
    Some(ActiveLine {
        regions: regions.iter().map(ToString::to_string).collect(),
        since_ms: site.map(|it| it.since_ms),
        cause,
        single_site: name.single_site,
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
    state
        .active_sites
        .iter()
        .filter_map(|(id, site)| failed_site_warning(state, id, site, now_ms))
        .collect()
}

fn failed_site_warning(
    state: &State,
    id: &PoolId,
    site: &ActiveSite,
    now_ms: u64,
) -> Option<Finding> {
    let pool = state.config.pools.get(id)?;
    let region = site.regions.iter().find(|region| {
        state.site(pool, region).has_failed() && !state.awaits_failback(id, region)
    })?;
    if let Some(arguments) = switchover_from_unseen_site(state, id) {
        let text = format!(
            "the active site {region} of pool {id} has been silent since the nodes started. It may still serve \
             clients behind a broken link, so its names stay. If {region} has really failed:"
        );
        let finding = Finding::with_change(text, arguments);
        return Some(Finding::about(id, Some(region), finding).critical_if(true));
    }

    let consequence = match site.outage {
        None | Some(Outage::Total) if state.is_single_site(id) => String::from(
            "its names have single_site, and every other site fails its probes, is drained or is not yet readmitted",
        ),
        Some(Outage::Total) => return None,
        Some(Outage::Unverified { .. }) => "the switch waits for current probe results".to_owned(),
        Some(Outage::Contested { .. }) => {
            "the switch waits for the nodes that reach the standby".to_owned()
        }
        Some(Outage::Recovering { until_ms }) => format!(
            "all regions had failed, so it has {} s to recover; to switch now, force an endpoint of the standby up",
            until_ms.saturating_sub(now_ms).div_ceil(1_000)
        ),
        None => String::from(
            "no other region works in every pool of its names, so clients may use different sites",
        ),
    };
    let text = format!("the active site {region} has failed in pool {id}: {consequence}");
    Some(Finding::about(id, Some(region), text).critical_if(state.is_single_site(id)))
}

/// Returns the arguments of the command that switches a pool away from a site which no node has reached yet.
pub(crate) fn switchover_from_unseen_site(state: &State, pool: &PoolId) -> Option<String> {
    let next = state.is_active_site_unseen(pool).then(|| state.next_site(pool))??;
    let name = state
        .config
        .names
        .values()
        .find(|it| it.single_site && it.pool_ids().any(|id| id == pool))?;
    Some(format!("switchover {} {next} --reason \"...\"", quoted(&without_dot(&name.name))))
}

/// Describes the names that are split between sites, or use a site that awaits failback.
pub(crate) fn diversions(state: &ServedState) -> Vec<String> {
    let describe = |(diversion, names): (_, BTreeSet<_>)| {
        let effect = match diversion {
            Diversion::Split(regions) => format!(
                "are split between {}",
                format_list(&Vec::from_iter(regions), "and", "regions")
            ),
            Diversion::ToWaiting(region) => format!("get {region}, which awaits failback"),
        };
        let names =
            format_list(&Vec::from_iter(names.into_iter().map(without_dot)), "and", "names");
        format!(
            "despite manual failback, clients of {names} {effect}; for a database, set single_site = true"
        )
    };
    diverted(state).into_iter().map(describe).collect()
}

/// Describes the diversions after a command, including those in the later steps of a drill that it starts.
pub(crate) fn diversion_notes(
    before: &State,
    after: &ServedState,
    command: &Command,
) -> Vec<String> {
    let (mut state, mut notes) = (after.clone(), BTreeSet::new());
    for drill in
        after.drills.running.values().filter(|it| !before.drills.running.contains_key(&it.id))
    {
        let ramp = drill.ahead.iter().map(|it| it.keep).find(|it| (1..WHOLE).contains(it));
        for keep in ramp.into_iter().chain([0]) {
            state.edit(|state| {
                if let Some(running) = Arc::make_mut(&mut state.drills).running.get_mut(&drill.id) {
                    running.keep = keep;
                }
            });
            notes.extend(diversions(&state));
        }
    }
    if command.moves_traffic() {
        notes.extend(diversions(after));
    }
    Vec::from_iter(notes)
}

/// Lists every name that a command switches, and the pools with `single_site` that a failback skips.
pub(crate) fn failback_notes(before: &State, after: &State, command: &Command) -> Vec<String> {
    let is_switch = matches!(command, Command::Resume(_) | Command::Switchover(_));
    let may_switch = is_switch || before.active_sites != after.active_sites;
    let mut switches = BTreeMap::<_, Vec<_>>::new();
    for name in before
        .config
        .names
        .values()
        .take_while(|_| may_switch)
        .filter(|it| is_switch || it.single_site)
    {
        if let Some(sites) = before
            .active_regions_of(name)
            .zip(after.active_regions_of(name))
            .filter(|(a, b)| a != b)
        {
            let is_barred =
                name.single_site && sites.0.iter().any(|it| after.awaits_failback(&name.pool, it));
            switches.entry((sites, is_barred)).or_default().push(without_dot(&name.name));
        }
    }
    let describe = |(((from, to), is_barred), names): (((Vec<_>, Vec<_>), bool), Vec<String>)| {
        let [from, to] = [from, to].map(|regions| abbreviated_list(regions, usize::MAX));
        let bar =
            if is_barred { &format!("; {from} then stays out until you readmit it") } else { "" };
        format!("this switches from {from} to {to}: {}{bar}", names.join(", "))
    };
    let mut notes = Vec::from_iter(switches.into_iter().map(describe));
    if command.changes_overrides() && !after.config.names.index().single_site.is_empty() {
        let critical = |state| {
            BTreeSet::from_iter(
                warnings(state, after.time_ms)
                    .into_iter()
                    .filter(|it| it.is_critical)
                    .map(|it| it.text),
            )
        };
        notes.extend(critical(after).difference(&critical(before)).take(FAILED_SITES_MAX).cloned());
    }
    if let Command::Resume(Resume { region, pool: None, app, .. }) = command {
        let is_skipped = |id: &&PoolId| {
            after.awaits_failback(id, region)
                && (app.is_none() || after.apps.owner_of_pool(id) == app.as_ref())
        };
        let skipped =
            Vec::from_iter(after.config.names.index().single_site.iter().filter(is_skipped));
        if !skipped.is_empty() {
            notes.push(format!(
                "this skips the names with single_site: {region} still {}",
                awaits_failback(after, region, skipped)
            ));
        }
    }
    notes
}
