//! Enforces `protect-answers` for the DNS updates that take a name from a steered wildcard.

use super::Refusal;
use crate::zones::Zones;
use gslb_data_path::compare::{Comparison, compare_answers};
use gslb_data_path::wire::code::rcode;
use gslb_state::records::UpdateRecords;
use gslb_state::safety::Rule;
use gslb_state::{Command, ServedState, State};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinError, spawn_blocking};

/// Maximum age of the query rates. A burst of updates shares one request to the other nodes.
const DEMAND_AGE_MAX: Duration = Duration::from_secs(1);

/// Refuses an update after which a name that a steered wildcard serves would lose an answer in use.
pub(super) async fn check(zones: &Zones, update: &UpdateRecords) -> Result<(), Refusal> {
    let state = zones.context.cluster.state();
    let Some((rule_name, _)) = state.rule(&Rule::ProtectAnswers) else { return Ok(()) };
    let taken = state.names_taken_from_wildcards(update);
    if taken.is_empty() {
        return Ok(());
    }

    // The edits of other names are no reason for a refusal.
    let mut taking = update.clone();
    taking.edits.retain(|edit| taken.contains(edit.name()));
    let before = Arc::clone(&state);
    let comparison = spawn_blocking(move || compare(before, taking)).await.map_err(failed)?;
    if !comparison.has_losses() {
        return Ok(());
    }

    let demand = zones.capacity.responsive_demand_within(DEMAND_AGE_MAX).await;
    let find_losses = move || comparison.with_rates(&demand.tally.query_rates()).losses_in_use();
    let losses = spawn_blocking(find_losses).await.map_err(failed)?;
    if losses.is_empty() {
        return Ok(());
    }
    let reason = format!(
        "safety rule {rule_name}: {}. If this is intended, use gslbctl record set",
        losses.summarize_losses()
    );
    Err(Refusal::new(rcode::REFUSED, reason))
}

fn compare(before: Arc<State>, update: UpdateRecords) -> Comparison {
    // The commit refuses an update that cannot be applied, with the RCODE of its cause.
    let Ok(after) = before.dry_run(Command::UpdateRecords(update)) else {
        return Comparison::default();
    };
    // The update goes to the log, so emergency changes have no part in it.
    compare_answers(&ServedState::without_additions(before), &ServedState::without_additions(after))
}

fn failed(error: JoinError) -> Refusal {
    Refusal::new(rcode::SERVFAIL, format!("cannot check the update: {error}"))
}
