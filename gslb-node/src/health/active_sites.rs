//! Describes the active sites of the names with manual failback.

use crate::context::finding::{Finding, distinct, texts};
use crate::context::text::{awaits_failback, format_list, without_dot};
use gslb_api::shell::quoted;
use gslb_api::{ActiveLine, FindingSeverity, SwitchWord, WarningCode};
use gslb_data_path::outlook::{Diversion, diverted};
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::text::abbreviated_list;
use gslb_model::{PoolId, RegionId, SteeredName};
use gslb_state::{ActiveSite, Command, Outage, Resume, ServedState, State, SwitchCause};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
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
        since_ms: site.map(|site| site.since_ms),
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
    site.map_or_else(String::new, |site| format!(" (active: {})", list_all(&site.regions)))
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
    // The warning about the hold has the real reason.
    let holds = &state.holds;
    if holds.safeguards.postponed.contains(id) && holds.sites().any(|held| held.pool == *id) {
        return None;
    }

    let pool = state.config.pools.get(id)?;
    let region = site.regions.iter().find(|region| {
        state.site(pool, region).has_failed() && !state.awaits_failback(id, region)
    })?;
    let finding = match switchover_from_unseen_site(state, id) {
        Some(arguments) => unseen_site_warning(id, region, &arguments),
        None => unreplaced_site_warning(state, id, region, site, now_ms)?,
    };
    Some(finding.pool(id).region(region))
}

fn unseen_site_warning(pool: &PoolId, region: &RegionId, switchover: &str) -> Finding {
    let problem =
        format!("the active site {region} of pool {pool} has been silent since the nodes started");
    let advice = format!(
        "It may still serve clients behind a broken link, so its names stay. If {region} has really failed"
    );
    Finding::warning(WarningCode::RegionLeft, "unseen_site", problem)
        .critical_if(true)
        .change(advice, format!("gslbctl {switchover}"))
}

/// Explains why a pool has not left its failed site. Returns `None` if all sites of an ordinary pool have failed.
fn unreplaced_site_warning(
    state: &State,
    pool: &PoolId,
    region: &RegionId,
    site: &ActiveSite,
    now_ms: u64,
) -> Option<Finding> {
    let is_single_site = state.is_single_site(pool);
    let obstacle = match site.outage {
        None | Some(Outage::Total) if is_single_site => String::from(
            "its names have single_site, and every other site fails its probes, is drained or is not yet readmitted",
        ),
        Some(Outage::Total) => return None,
        Some(Outage::Unverified { .. }) => "the switch waits for current probe results".to_owned(),
        Some(Outage::Contested { .. }) => {
            "the switch waits for the nodes that reach the standby".to_owned()
        }
        Some(Outage::Recovering { until_ms }) => {
            let seconds = until_ms.saturating_sub(now_ms).div_ceil(1_000);
            format!("all regions had failed, so it has {seconds} s to recover")
        }
        None => String::from(
            "no other region works in every pool of its names, so clients may use different sites",
        ),
    };

    let problem = format!("the active site {region} has failed in pool {pool}: {obstacle}");
    let warning = Finding::warning(WarningCode::RegionLeft, "failed_site", problem)
        .critical_if(is_single_site);
    if matches!(site.outage, Some(Outage::Recovering { .. })) {
        return Some(warning.advice("To switch now, force an endpoint of the standby up"));
    }
    Some(warning)
}

/// Returns the arguments of the command that switches a pool away from a site which no node has reached yet.
pub(crate) fn switchover_from_unseen_site(state: &State, pool: &PoolId) -> Option<String> {
    if !state.is_active_site_unseen(pool) {
        return None;
    }
    let next = state.next_site(pool)?;
    let mut names = state.config.names.values();
    let name = names.find(|name| name.single_site && name.pool_ids().any(|id| id == pool))?;
    Some(format!("switchover {} {next} --reason \"...\"", quoted(&without_dot(&name.name))))
}

/// Returns notes on the names that are split between sites, or use a site that awaits failback.
pub(super) fn diversions(state: &ServedState) -> Vec<Finding> {
    let mut notes = Vec::new();
    for (diversion, names) in diverted(state) {
        let names: Vec<String> = names.into_iter().map(without_dot).collect();
        let clients =
            format!("despite manual failback, clients of {}", format_list(&names, "and", "names"));
        let note = match diversion {
            Diversion::Split(regions) => {
                let regions = Vec::from_iter(regions);
                let listed = format_list(&regions, "and", "regions");
                let problem = format!("{clients} are split between {listed}");
                Finding::note(WarningCode::Diverted, "split", problem).object(list_all(&regions))
            }
            Diversion::ToWaiting(region) => {
                let problem = format!("{clients} get {region}, which awaits failback");
                Finding::note(WarningCode::Diverted, "awaits_failback", problem).object(region)
            }
        };
        notes.push(note.advice("For a database, set single_site = true"));
    }
    notes
}

/// Describes the diversions after a command, including those in the later steps of a drill that it starts.
pub(crate) fn diversion_notes(
    before: &State,
    after: &ServedState,
    command: &Command,
) -> Vec<Finding> {
    let mut notes = Vec::new();
    let mut later = after.clone();
    for drill in after.drills.running.values() {
        if before.drills.running.contains_key(&drill.id) {
            continue;
        }

        // One partial step stands for the whole ramp. In the end, the region keeps nothing.
        let partial =
            drill.ahead.iter().map(|step| step.keep).find(|keep| (1..WHOLE).contains(keep));
        for keep in partial.into_iter().chain([0]) {
            later.edit(|state| {
                if let Some(running) = Arc::make_mut(&mut state.drills).running.get_mut(&drill.id) {
                    running.keep = keep;
                }
            });
            notes.extend(diversions(&later));
        }
    }

    if command.moves_traffic() {
        notes.extend(diversions(after));
    }
    distinct(notes)
}

/// Lists every name that a command switches, and the pools with `single_site` that a failback skips.
pub(crate) fn failback_notes(before: &State, after: &State, command: &Command) -> Vec<Finding> {
    let mut notes = switch_notes(before, after, command);

    if command.changes_overrides() && !after.config.names.index().single_site.is_empty() {
        let known = BTreeSet::from_iter(texts(&critical_warnings(before, after.time_ms)));
        let mut new = critical_warnings(after, after.time_ms);
        new.retain(|warning| !known.contains(&warning.text()));
        notes.extend(distinct(new).into_iter().take(FAILED_SITES_MAX));
    }

    notes.extend(skipped_note(after, command));
    notes
}

/// A change of the active regions of some names.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Switch<'s> {
    from: Vec<&'s RegionId>,
    to: Vec<&'s RegionId>,
    /// Whether the old site stays out until an operator readmits it.
    needs_readmission: bool,
}

fn switch_notes(before: &State, after: &State, command: &Command) -> Vec<Finding> {
    let is_explicit = matches!(command, Command::Resume(_) | Command::Switchover(_));
    if !is_explicit && before.active_sites == after.active_sites {
        return Vec::new();
    }

    let mut switches: BTreeMap<Switch<'_>, Vec<String>> = BTreeMap::new();
    for name in before.config.names.values() {
        if !is_explicit && !name.single_site {
            continue;
        }
        let Some(from) = before.active_regions_of(name) else { continue };
        let Some(to) = after.active_regions_of(name) else { continue };
        if from == to {
            continue;
        }
        let needs_readmission =
            name.single_site && from.iter().any(|region| after.awaits_failback(&name.pool, region));
        let switch = Switch { from, to, needs_readmission };
        switches.entry(switch).or_default().push(without_dot(&name.name));
    }

    let mut notes = Vec::new();
    for (switch, names) in switches {
        let from = list_all(&switch.from);
        let to = list_all(&switch.to);
        let mut problem = format!("this switches from {from} to {to}: {}", names.join(", "));
        if switch.needs_readmission {
            problem += &format!("; {from} then stays out until you readmit it");
        }
        notes.push(Finding::reply(problem));
    }
    notes
}

fn critical_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let mut critical = warnings(state, now_ms);
    critical.retain(|warning| warning.severity == FindingSeverity::Critical);
    critical
}

/// Returns a note if the failback of a whole region leaves out pools with `single_site`.
fn skipped_note(after: &State, command: &Command) -> Option<Finding> {
    let Command::Resume(Resume { region, pool: None, app, .. }) = command else { return None };
    let mut skipped = Vec::new();
    for pool in after.config.names.index().single_site.iter() {
        let is_covered = app.is_none() || after.apps.owner_of_pool(pool) == app.as_ref();
        if is_covered && after.awaits_failback(pool, region) {
            skipped.push(pool);
        }
    }
    if skipped.is_empty() {
        return None;
    }

    let awaits = awaits_failback(after, region, skipped);
    Some(Finding::reply(format!("this skips the names with single_site: {region} still {awaits}")))
}

fn list_all(regions: impl IntoIterator<Item: Display>) -> String {
    abbreviated_list(regions, usize::MAX)
}
