//! Warnings about secondary zones that cannot be refreshed, about harmful transfers, and about secondary servers that
//! may be out of date.

use super::Zones;
use super::primary::failed_copies::FailedCopies;
use super::primary::fenced_copies::conflict_warnings;
use crate::context::finding::Finding;
use crate::context::text::{first_and_more, format_span};
use gslb_api::WarningCode;
use gslb_model::DnsName;
use gslb_model::limits::LOSS_REPORTED_MS;
use gslb_state::State;
use gslb_state::safety::Rule;
use gslb_state::secondary_zones::{SecondaryZone, accept_command, zone_command};

/// Maximum number of zones that are listed. One failing primary may affect thousands of zones.
const ZONES_LISTED_MAX: usize = 5;

pub(crate) fn findings(
    zones: &Zones,
    state: &State,
    failed_copies: &FailedCopies,
    now_ms: u64,
) -> Vec<Finding> {
    let mut findings = held_warnings(state);
    findings.extend(loss_warnings(state, now_ms));
    findings.extend(zone_warnings(state, now_ms));
    findings.extend(zones.hidden(state).warnings());
    findings.extend(failed_copies.findings.iter().cloned());
    findings.extend(conflict_warnings(state));
    findings.extend(secondary_warnings(zones, state));
    findings
}

fn zone_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let mut all: Vec<&(DnsName, SecondaryZone)> = state.secondary_zones.iter().collect();
    all.retain(|(_, zone)| zone.failure.is_some() || zone.zone.is_none());
    all.sort_by_cached_key(|(_, zone)| zone.expires_ms());

    let warnings = all.into_iter().map(|(apex, zone)| zone_warning(state, apex, zone, now_ms));
    listed(warnings, |count| more_zones(WarningCode::SecondaryZone, count))
}

fn zone_warning(state: &State, apex: &DnsName, zone: &SecondaryZone, now_ms: u64) -> Finding {
    let (topic, condition) = match zone.expires_ms() {
        Some(at_ms) => {
            let left = format_span(at_ms.saturating_sub(now_ms).div_ceil(1_000));
            ("not-refreshed", format!("cannot be refreshed, and expires in {left}"))
        }
        None if zone.transferred_ms > 0 => ("expired", "has expired".to_owned()),
        None => ("not-transferred", "has not been transferred yet".to_owned()),
    };
    let is_failing = zone.zone.is_none() && !state.is_catalog(apex);
    let effect = if is_failing { ", and is answered with SERVFAIL" } else { "" };
    let reason = zone.failure.as_ref().map_or_else(String::new, |reason| format!(": {reason}"));

    let problem = format!("secondary zone {apex} {condition}{effect}{reason}");
    let warning = Finding::warning(WarningCode::SecondaryZone, topic, problem).object(apex);
    if zone.expired.is_none() {
        return warning;
    }
    warning.command("To take it over, save its last copy", zone_command("export", apex, ""))
}

/// Returns the first warnings. If there are others, `more` builds a last warning from their number.
pub(super) fn listed(
    mut warnings: impl Iterator<Item = Finding>,
    more: impl FnOnce(usize) -> Finding,
) -> Vec<Finding> {
    let mut listed: Vec<Finding> = warnings.by_ref().take(ZONES_LISTED_MAX).collect();
    let others = warnings.count();
    if others > 0 {
        listed.push(more(others));
    }
    listed
}

fn more_zones(code: WarningCode, count: usize) -> Finding {
    let problem = format!("{count} more zones have similar problems");
    Finding::warning(code, "more", problem).command("To list them", "gslbctl zone list")
}

fn held_warnings(state: &State) -> Vec<Finding> {
    let warnings = state.held_transfers().map(|(apex, held)| {
        let (serial, loss) = (held.serial(), &held.loss.description);
        let problem = format!("serial {serial} of {apex} is held, because it would remove {loss}");
        let advice = "Repair the zone at its primary, or accept the loss";
        Finding::warning(WarningCode::TransferHeld, "held", problem)
            .object(apex)
            .change(advice, accept_command(apex, serial))
    });
    listed(warnings, |count| more_zones(WarningCode::TransferHeld, count))
}

/// Returns the headline of `status` for held transfers, or `None` if no transfer is held.
pub(crate) fn held_summary(state: &State) -> Option<String> {
    let apexes: Vec<&DnsName> = state.held_transfers().map(|(apex, _)| apex).collect();
    if apexes.is_empty() {
        return None;
    }
    let zones = first_and_more(&apexes);
    Some(format!(
        "A harmful transfer of {zones} is held: clients get the previous version, without any updates."
    ))
}

/// Returns warnings about recent harmful transfers that no safety rule has held.
fn loss_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let zones = state.secondary_zones.iter();
    let mut all: Vec<_> =
        zones.filter_map(|(apex, zone)| Some((apex, zone.served_loss.as_deref()?))).collect();
    all.retain(|(_, loss)| now_ms.saturating_sub(loss.at_ms) < LOSS_REPORTED_MS);

    let warnings = all.into_iter().map(|(apex, loss)| {
        let problem = format!("serial {} of {apex} has removed {}", loss.serial, loss.description);
        let warning = Finding::warning(WarningCode::TransferLoss, "removed", problem).object(apex);
        match state.rule(&Rule::ProtectAnswers) {
            Some(_) => warning,
            None => warning.change("To hold such transfers", "gslbctl rule add-defaults"),
        }
    });
    listed(warnings, |count| more_zones(WarningCode::TransferLoss, count))
}

fn secondary_warnings(zones: &Zones, state: &State) -> Vec<Finding> {
    let without_key = state.secondaries.iter().filter_map(|(name, secondary)| {
        let key = secondary.key.as_ref().filter(|key| !state.tsig_keys.contains_key(*key))?;
        let problem = format!("secondary {name} gets no zones: its key {key} was removed");
        Some(Finding::warning(WarningCode::Secondary, "key-removed", problem).object(name))
    });
    let mut warnings = Vec::from_iter(without_key);
    warnings.extend(zones.failing_secondary_warnings(state));

    for (name, address) in zones.silent().iter() {
        let problem = format!(
            "secondary {name} does not answer NOTIFY at {address}: it may give old answers until its next refresh"
        );
        let warning = Finding::warning(WarningCode::Secondary, "silent", problem)
            .object(format!("{name} at {address}"))
            .command("To see which serials it has", "gslbctl secondary list");
        warnings.push(warning);
    }
    warnings
}
