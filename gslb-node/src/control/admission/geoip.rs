//! Keeps a rollout from losing a kind of GeoIP data, for the safety rule `protect-answers`.

use super::Case;
use crate::context::Result;
use crate::context::finding::Finding;
use crate::control::changes::Changes;
use geo::PlaceTable;
use gslb_data_path::demand::{lost_geoip_data, uses_geoip_data};
use gslb_state::Command;
use gslb_state::geoip::names;
use gslb_state::safety::{Risk, Rule};
use std::sync::Arc;

/// Returns whether the change cancels a rollout or rolls it back. That needs no trial, and is never refused.
pub(super) fn is_rollback(case: &Case) -> bool {
    let Command::RollOutPlaces(rollout) = &case.proposal.command else { return false };
    rollout.is_rollback(&case.before) && !case.is_new_rollout
}

/// Compares the table of a rollout's trial with the table in use.
pub(super) async fn check(changes: &Changes, case: &mut Case, new: Arc<PlaceTable>) -> Result<()> {
    let Command::RollOutPlaces(rollout) = &case.command else {
        return Ok(());
    };
    let returns_to_node_files = rollout.files.is_empty();

    let geoip = &changes.features.geoip;
    let now = geoip.database(&case.before);
    let label = now.edition().label.clone();
    let config = Arc::clone(&case.before.config);
    let lost = case.compute(move || lost_geoip_data(&config, &now, &new)).await?;
    if lost.is_empty() {
        return Ok(());
    }

    let lost = lost.join("; and ");
    let active = &case.before.places.active.files;
    let uses_node_files = active.is_empty() || geoip.lacks_rollout(&case.before);
    let replaces_rollout = !(uses_node_files || returns_to_node_files);
    let problem = if replaces_rollout {
        format!(
            "the new GeoIP data lacks {lost}. A rollout replaces all files, and the last one had {}",
            names(active)
        )
    } else {
        format!("unlike {label}, the new GeoIP data lacks {lost}")
    };

    // The first files of a new cluster may cover less than the built-in table.
    let is_harmless = !replaces_rollout && !uses_geoip_data(&case.before.config);
    if is_harmless || case.is_revert() {
        case.add_note(Finding::reply(problem));
        return Ok(());
    }
    case.flag_by_rule(&Rule::ProtectAnswers, Risk::LostAnswers, problem, "");
    if case.refused().is_some() {
        changes.features.trial_runner.trials.forget_geoip();
    }
    Ok(())
}
