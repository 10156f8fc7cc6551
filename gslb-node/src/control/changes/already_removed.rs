//! Removing what is removed already succeeds, so that a script can run again; a name that never existed fails.
//!
//! Nothing is logged for it. That a name once existed is known from the audit trail, which earlier versions wrote, too.

use super::Changes;
use super::make::{notes, proposal};
use crate::context::{ApiError, Result};
use gslb_api::{ChangeRequest, Consistency, ErrorCode};
use gslb_consensus::trail::Trail;
use gslb_model::limits::AUDIT_MAX;
use gslb_state::command::RemoveNode;
use gslb_state::{Audit, AuditEntry, Command, OverrideTarget, Proposal, Removal, Revision, State};

/// How many of the newest records of the audit trail are searched.
const SEARCHED: usize = 100 * AUDIT_MAX;

/// What the reply has in the place of the change, as that of an `apply` which changes nothing.
pub(crate) const NO_CHANGES: &str = "no changes";

pub(crate) struct AlreadyRemoved {
    /// What would have removed it: the caller needs the role for that.
    pub(crate) proposal: Proposal,
    pub(crate) revision: Revision,
    pub(crate) notes: Vec<String>,
}

/// Looks whether a request was refused only because its work is done; else the refusal stands.
pub(crate) async fn already_removed(
    changes: &Changes,
    ask: &ChangeRequest,
    refusal: ApiError,
) -> Result<AlreadyRemoved> {
    let is = |code: ErrorCode| refusal.body.code == code;
    // With `expect`, an override that has ended is a conflict.
    let is_clear = matches!(ask, ChangeRequest::Clear(_));
    if !(is(ErrorCode::NotFound) || is_clear && is(ErrorCode::Conflict)) {
        return Err(refusal);
    }
    // A node that lags behind may not know yet that the name is in use again.
    let Ok((state, _)) = changes.context.read(Consistency::Linearizable).await else {
        return Err(refusal);
    };
    let found = match (ask, proposal(changes, ask)) {
        (ChangeRequest::RemoveNode(remove), Err(_)) => node(changes, &state, &remove.node).await,
        (_, Ok(proposal)) => other(changes, &state, &proposal).await.map(|note| (proposal, note)),
        (_, Err(_)) => None,
    };
    let (proposal, note) = found.ok_or(refusal)?;
    let notes = [vec![note], notes(&state, &proposal.command)].concat();
    Ok(AlreadyRemoved { proposal, revision: state.revision(), notes })
}

/// A node is asked for by its name, and removed by its number.
async fn node(changes: &Changes, state: &State, typed: &str) -> Option<(Proposal, String)> {
    let number = |entry: &AuditEntry| match entry.removal()? {
        Removal::Node { id, name } if name == typed || id.to_string() == typed => Some(id),
        _ => None,
    };
    let entry = newest(&changes.audit.trail, &state.audit, |entry| number(entry).is_some()).await?;
    Some((Command::RemoveNode(RemoveNode { id: number(&entry)? }).into(), by_whom(&entry)))
}

/// Why a command has nothing left to do; none: it removes nothing, or what it names is unknown.
async fn other(changes: &Changes, state: &State, proposal: &Proposal) -> Option<String> {
    let expired = match &proposal.command {
        Command::RemoveToken(of) => Some(Removal::ExpiredToken(&of.name)),
        Command::RemoveInvite(of) => Some(Removal::ExpiredInvite(&of.name)),
        Command::SetTsigKey(of) if of.key.is_none() => None,
        Command::SetSecondary(of) if of.secondary.is_none() => None,
        Command::SetRule(of) if of.rule.is_none() => None,
        Command::SetSchedule(of) if of.plan.is_none() => None,
        // Only a removal has a condition: that there are such records.
        Command::UpdateRecords(of) if !of.conditions.is_empty() => None,
        _ => return nothing_to_end(state, proposal),
    };
    let summary = proposal.summary();
    let ended_it = |entry: &AuditEntry| {
        entry.describes(&summary) || (expired.is_some() && entry.removal() == expired)
    };
    newest(&changes.audit.trail, &state.audit, ended_it).await.map(|entry| by_whom(&entry))
}

/// What is set on a region, endpoint or zone has no name of its own: it is enough that these exist.
fn nothing_to_end(state: &State, proposal: &Proposal) -> Option<String> {
    let unsigned = |zone| {
        let is_unsigned = state.config.zones.contains_key(zone) && !state.dnssec.contains_key(zone);
        is_unsigned.then(|| format!("{zone} is not signed"))
    };
    match &proposal.command {
        Command::ClearOverride(clear) => {
            let target = &clear.target;
            let hint = state.hint_for_clear(target);
            // After the refusal a plain `gslbctl clear` clears the weight, or says what keeps traffic away.
            let means_more =
                proposal.expect.is_none() && (has_weight(state, target) || hint.is_some());
            let is_clear = target.exists(&state.config) && !state.overrides.contains_key(target);
            (is_clear && !means_more)
                .then(|| format!("there is no override on {target}{}", hint.unwrap_or_default()))
        }
        Command::PauseProbes(pause) if pause.for_ms.is_none() => {
            let (region, regions) = (&pause.region, &state.config.regions);
            regions.contains_key(region).then(|| format!("the probes of {region} are not paused"))
        }
        Command::StopDrill(stop) => (1..=state.drills.last_id)
            .contains(&stop.id)
            .then(|| format!("drill {} has ended already", stop.id)),
        Command::DisableZone(disable) => unsigned(&disable.zone),
        Command::UnsignZone(unsign) => unsigned(&unsign.zone),
        _ => None,
    }
}

fn has_weight(state: &State, target: &OverrideTarget) -> bool {
    let weighed = match target.clone() {
        OverrideTarget::Region(region) => (None, region),
        OverrideTarget::Pool(pool, region) => (Some(pool), region),
        OverrideTarget::Endpoint(_) => return false,
    };
    state.weights.get(&weighed).is_some()
}

/// The newest record of the audit trail that fits.
async fn newest(
    trail: &Trail,
    audit: &Audit,
    fits: impl Fn(&AuditEntry) -> bool,
) -> Option<AuditEntry> {
    let held = &audit.entries;
    let found = held.iter().rfind(|entry| fits(entry)).map(|entry| AuditEntry::clone(entry));
    if found.is_some() || held.len() < AUDIT_MAX {
        return found;
    }
    trail.newest(0, SEARCHED).await.ok()?.into_iter().rfind(fits)
}

fn by_whom(entry: &AuditEntry) -> String {
    let AuditEntry { change, actor, .. } = entry;
    format!("it is gone already (revision {}, by {actor}: {change})", entry.revision())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use tokio::sync::watch;

    #[tokio::test]
    async fn a_record_that_the_state_no_longer_holds_is_found_in_the_files() {
        let entry =
            |change: &str| AuditEntry { change: change.to_owned(), ..AuditEntry::default() };
        let mut audit = Audit::default();
        audit.add(entry("token remove ci"));
        let folder = tempfile::tempdir().unwrap();
        let trail = Trail::open(folder.path()).unwrap();
        let state = State { audit: Arc::new(audit.clone()), ..State::default() };
        let (_sender, states) = watch::channel(Arc::new(state));
        tokio::spawn(trail.clone().follow(states));
        while trail.verify(Arc::new(audit.clone()), Default::default()).await.unwrap().records == 0
        {
        }
        (0..AUDIT_MAX).for_each(|_| audit.add(entry("autopilot on")));
        assert!(newest(&trail, &audit, |of| of.change == "token remove ci").await.is_some());
        assert!(newest(&trail, &audit, |of| of.change == "token remove c").await.is_none());
    }
}
