//! Enforces `protect-answers` for the DNS updates that take a name from a steered wildcard, or that remove
//! its addresses without returning it to the wildcard.

use super::Refusal;
use crate::zones::Zones;
use gslb_data_path::compare::{Comparison, compare_answers};
use gslb_data_path::wire::code::rcode;
use gslb_model::DnsName;
use gslb_model::host_name::HostName;
use gslb_model::record::rtype;
use gslb_state::records::{Edit, UpdateRecords};
use gslb_state::safety::Rule;
use gslb_state::{Command, ServedState, State};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinError, spawn_blocking};

/// Maximum age of the query rates. A burst of updates shares one request to the other nodes.
const DEMAND_AGE_MAX: Duration = Duration::from_secs(1);

/// Refuses an update after which a name below a steered wildcard would lose an answer in use.
pub(super) async fn check(zones: &Zones, update: &UpdateRecords) -> Result<(), Refusal> {
    let state = zones.context.cluster.state();
    let Some((rule_name, _)) = state.rule(&Rule::ProtectAnswers) else { return Ok(()) };
    let mut taken = state.names_taken_from_wildcards(update);
    taken.extend(names_kept_from_wildcards(&state, update));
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
    let losses =
        spawn_blocking(move || comparison.with_rates(&demand.tally.query_rates()).losses_in_use());
    let losses = losses.await.map_err(failed)?;
    if losses.is_empty() {
        return Ok(());
    }
    let reason = format!(
        "safety rule {rule_name}: {}. If this is intended, use gslbctl record set or record remove",
        losses.summarize_losses()
    );
    Err(Refusal::new(rcode::REFUSED, reason))
}

/// Returns the names that lose all addresses, while their other records still hide a steered wildcard.
fn names_kept_from_wildcards(state: &State, update: &UpdateRecords) -> BTreeSet<DnsName> {
    let removals = update.edits.iter().filter(|edit| matches!(edit, Edit::Remove { .. }));
    let mut names: BTreeSet<DnsName> = removals.map(|edit| edit.name().clone()).collect();
    names.retain(|name| leaves_only_other_records(state, update, name));
    if names.is_empty() {
        return names;
    }

    let declared = State { dynamic_records: Arc::default(), ..state.clone() };
    names.retain(|name| {
        let found = declared.host_name_in(&declared.config, name);
        matches!(found, HostName::Steered(steered) if steered.is_wildcard())
    });
    names
}

/// Returns whether an update removes the last address or the CNAME of a name, but not all of its dynamic records.
fn leaves_only_other_records(state: &State, update: &UpdateRecords, name: &DnsName) -> bool {
    let Some(stored) = state.dynamic_records.get(&(update.zone.clone(), name.clone())) else {
        return false;
    };
    if !stored.iter().any(|record| gives_address(record.rtype)) {
        return false;
    }

    let mut records: Vec<_> = stored.iter().map(|record| (record.rtype, record.rdata)).collect();
    for edit in update.edits.iter().filter(|edit| edit.name() == name) {
        match edit {
            Edit::Add { rtype, data, .. } => records.push((*rtype, data)),
            Edit::Remove { rtype, data, .. } => records.retain(|(own_type, own_data)| {
                let matches_type = rtype.is_none_or(|removed| removed == *own_type);
                let matches_data = data.as_ref().is_none_or(|removed| removed == own_data);
                !(matches_type && matches_data)
            }),
        }
    }
    !records.is_empty() && !records.iter().any(|(record_type, _)| gives_address(*record_type))
}

fn gives_address(record_type: u16) -> bool {
    matches!(record_type, rtype::A | rtype::AAAA | rtype::CNAME)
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
