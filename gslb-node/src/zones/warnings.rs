//! Warnings about secondary zones that cannot be refreshed, about harmful transfers, and about secondary servers that
//! may be out of date.

use super::Zones;
use crate::context::finding::Finding;
use crate::context::text::{first_and_more, format_span};
use gslb_api::released_text::HAS_EXPIRED;
use gslb_model::DnsName;
use gslb_model::limits::LOSS_REPORTED_MS;
use gslb_state::State;
use gslb_state::safety::Rule;
use gslb_state::secondary_zones::{SecondaryZone, accept_command, zone_command};

/// Maximum number of zones that are listed. One failing primary may affect thousands of zones.
const ZONES_LISTED_MAX: usize = 5;

pub(crate) fn zone_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let mut all: Vec<&(DnsName, SecondaryZone)> = state.secondary_zones.iter().collect();
    all.retain(|(_, zone)| zone.failure.is_some() || zone.zone.is_none());
    all.sort_by_cached_key(|(_, zone)| zone.expires_ms());
    let warning = |(apex, zone): &&(DnsName, SecondaryZone)| {
        let problem = match zone.expires_ms() {
            Some(at_ms) => {
                let left = format_span(at_ms.saturating_sub(now_ms).div_ceil(1_000));
                format!("cannot be refreshed, and expires in {left}")
            }
            None if zone.transferred_ms > 0 => HAS_EXPIRED.to_owned(),
            None => "has not been transferred yet".to_owned(),
        };
        let is_failing = zone.zone.is_none() && !state.is_catalog(apex);
        let effect = if is_failing { ", and is answered with SERVFAIL" } else { "" };
        let reason = zone.failure.as_ref().map_or_else(String::new, |reason| format!(": {reason}"));
        let export = zone.expired.as_ref().map_or_else(String::new, |_| {
            format!(". To take it over, save its last copy: {}", zone_command("export", apex, ""))
        });
        format!("secondary zone {apex} {problem}{effect}{reason}{export}")
    };
    listed(&all, more_zones(), warning)
}

/// Formats a warning for each of the first items. A last warning has the number of other items, followed by `more`.
pub(super) fn listed<T, F: Into<Finding>>(
    all: &[T],
    more: Finding,
    warning: impl Fn(&T) -> F,
) -> Vec<Finding> {
    let rest = (all.len() > ZONES_LISTED_MAX).then(|| more.after(all.len() - ZONES_LISTED_MAX));
    all.iter().take(ZONES_LISTED_MAX).map(|it| warning(it).into()).chain(rest).collect()
}

fn more_zones() -> Finding {
    Finding::with_command("more zones have similar problems:", "zone list")
}

pub(crate) fn held_warnings(state: &State) -> Vec<Finding> {
    let all: Vec<_> = state.held_transfers().collect();
    listed(&all, more_zones(), |(apex, held)| {
        let (serial, loss) = (held.serial(), &held.loss.description);
        format!(
            "serial {serial} of {apex} is held, because it would remove {loss}. Repair the zone at its primary, or \
             accept the loss: {}",
            accept_command(apex, serial)
        )
    })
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
pub(crate) fn loss_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let zones = state.secondary_zones.iter();
    let mut all: Vec<_> =
        zones.filter_map(|(apex, zone)| Some((apex, zone.served_loss.as_deref()?))).collect();
    all.retain(|(_, loss)| now_ms.saturating_sub(loss.at_ms) < LOSS_REPORTED_MS);

    listed(&all, more_zones(), |(apex, loss)| {
        let text = format!("serial {} of {apex} has removed {}", loss.serial, loss.description);
        match state.rule(&Rule::ProtectAnswers) {
            Some(_) => text.into(),
            None => Finding::with_change(text + ". To hold such transfers:", "rule add-defaults"),
        }
    })
}

pub(crate) fn secondary_warnings(zones: &Zones, state: &State) -> Vec<String> {
    let without_key = state.secondaries.iter().filter_map(|(name, secondary)| {
        let key = secondary.key.as_ref().filter(|key| !state.tsig_keys.contains_key(*key))?;
        Some(format!("secondary {name} gets no zones: its key {key} was removed"))
    });
    let mut warnings = Vec::from_iter(without_key);
    warnings.extend(zones.failing_secondary_warnings(state));
    for (name, address) in zones.silent().iter() {
        let warning = format!(
            "secondary {name} does not answer NOTIFY at {address}: it may give old answers until its next refresh. \
             gslbctl secondary list shows which serials it has"
        );
        warnings.push(warning);
    }
    warnings
}
