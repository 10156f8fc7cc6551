//! Makes removals idempotent, so that a script can be run again. Removing a name that never existed still fails.
//!
//! A repeated removal writes no log entry. To find out whether a name once existed, the node searches the audit trail,
//! including the records that older software versions wrote.

use super::Changes;
use super::address_overrides::{already_cleared_note, endpoint_overrides_in};
use super::make::{notes, proposal};
use super::weights_and_overrides::region_and_pool;
use crate::context::finding::{Finding, texts};
use crate::context::{ApiError, Result};
use gslb_api::{Applied, ChangeRequest, Consistency, ErrorCode, PlanReply, Settings};
use gslb_consensus::raft::Origin;
use gslb_consensus::trail::Trail;
use gslb_model::limits::AUDIT_MAX;
use gslb_state::Setting;
use gslb_state::command::{
    ClearOverride, OverrideAddresses, RemoveNode, ShiftPool, ShiftTo, SplitPool, SplitTo,
};
use gslb_state::{Audit, AuditEntry, Command, OverrideTarget, Proposal, Removal, Revision, State};

/// Number of recent audit records that are searched for an earlier removal.
const SEARCH_LIMIT: usize = 100 * AUDIT_MAX;

/// Change description in the reply to a repeated removal. An `apply` that changes nothing uses the same text.
const NO_CHANGES: &str = "no changes";

pub(crate) struct AlreadyRemoved {
    /// The proposal that would have removed the object. The caller must have the role that this proposal requires.
    pub(crate) proposal: Proposal,
    pub(crate) revision: Revision,
    pub(crate) notes: Vec<Finding>,
}

impl AlreadyRemoved {
    pub(crate) fn into_applied(self) -> Applied {
        Applied { notes: texts(&self.notes), ..Applied::new(self.revision, NO_CHANGES.to_owned()) }
    }

    pub(crate) fn into_plan(self) -> PlanReply {
        PlanReply {
            change: NO_CHANGES.to_owned(),
            revision: self.revision,
            settings: Some(Settings { now: "none".to_owned(), after: "none".to_owned() }),
            notes: texts(&self.notes),
            ..PlanReply::default()
        }
    }
}

/// Returns the details of an emergency `clear` that has nothing to clear, and whether it cancels an unconfirmed change.
pub(crate) async fn already_cleared(
    changes: &Changes,
    actor: &str,
    proposal: &Proposal,
) -> Option<(AlreadyRemoved, bool)> {
    let cluster = &changes.context.cluster;
    let state = cluster.served_state();
    let note = async |state: &State| {
        repeated_clear_note(changes, state, actor, &proposal.command)
            .await
            .or_else(|| already_ended_note(state, proposal))
    };
    let unseen = "there is no quorum: unreachable nodes may have an override that this node has not seen, and this \
                  command does not clear it";
    let mut notes = [vec![note(&state).await?], notes(&state, None, &proposal.command)].concat();
    notes.push(Finding::reply(unseen));
    let cancels = note(&cluster.state_with_unconfirmed()).await.is_none();
    Some((
        AlreadyRemoved { proposal: proposal.clone(), revision: state.revision(), notes },
        cancels,
    ))
}

/// Returns the details of the earlier removal if a request was refused only because its object is already removed.
/// Otherwise returns `refusal` as the error.
pub(crate) async fn already_removed(
    changes: &Changes,
    actor: &str,
    request: &ChangeRequest,
    mut refusal: ApiError,
) -> Result<AlreadyRemoved> {
    let has_code = |code: ErrorCode| refusal.body.code == code;
    // For a `Clear` request, treat a conflict like "not found". If the request sets `expect`, an override that has
    // already ended causes a conflict.
    let is_clear = matches!(request, ChangeRequest::Clear(_));
    if !(has_code(ErrorCode::NotFound) || is_clear && has_code(ErrorCode::Conflict)) {
        return Err(refusal);
    }
    // Read linearizably, because a lagging node may not have seen that the name is in use again.
    let Ok((state, _)) = changes.context.read(Consistency::Linearizable).await else {
        return Err(refusal);
    };
    let found = match (request, proposal(changes, request)) {
        (ChangeRequest::RemoveNode(remove), Err(_)) => {
            find_node_removal(changes, &state, &remove.node).await
        }
        (_, Ok(proposal)) => {
            if refusal.body.code == ErrorCode::NotFound
                && let Some(message) = clear_refusal(&state, &proposal.command)
            {
                refusal = ApiError::not_found(message);
            }
            let note = match repeated_clear_note(changes, &state, actor, &proposal.command).await {
                None => already_removed_note(changes, &state, &proposal).await,
                note => note,
            };
            note.map(|note| (proposal, note))
        }
        (_, Err(_)) => None,
    };
    let (proposal, note) = found.ok_or(refusal)?;
    let served = changes.context.cluster.served_state();
    let notes = [vec![note], notes(&served, None, &proposal.command)].concat();
    Ok(AlreadyRemoved { proposal, revision: state.revision(), notes })
}

/// Returns a note if a `clear` finds only another author's weight, and the caller's last change to the target was an
/// override. The caller then means that override, so `gslbctl` must not go on to clear the weight.
async fn repeated_clear_note(
    changes: &Changes,
    state: &State,
    actor: &str,
    command: &Command,
) -> Option<Finding> {
    let Command::ClearOverride(ClearOverride { target, .. }) = command else { return None };
    let (region, pool) =
        region_and_pool(target).filter(|_| !state.overrides.contains_key(target))?;
    state.weights.get(&(pool.cloned(), region.clone())).filter(|it| it.actor != actor)?;
    let own = |author: &str, change: &str| Setting::of(change, target).filter(|_| author == actor);
    let emergencies = changes.context.cluster.emergency_view();
    let mut pending = emergencies.changes.iter().rev().map(|it| &it.change);
    let last = match pending.find_map(|it| own(&it.author, &it.summary())) {
        Some(setting) => setting,
        None => {
            let is_own = |entry: &AuditEntry| own(&entry.actor, &entry.change).is_some();
            own(
                actor,
                &find_newest(&changes.features.audit.trail, &state.audit, is_own).await?.change,
            )?
        }
    };
    let problem = format!("there is no override on {target}, and another author's weight stays");
    (last == Setting::Override).then(|| Finding::reply(problem))
}

/// Returns the details of a `set-weight --clear` that finds no runtime weight.
pub(crate) async fn already_declared(
    changes: &Changes,
    request: &ChangeRequest,
    origin: &Origin,
) -> Option<AlreadyRemoved> {
    let is_clear =
        matches!(request, ChangeRequest::Weight(it) if it.weight.is_none() && it.percent.is_none());
    let proposal =
        is_clear.then(|| proposal(changes, request).ok())?.filter(|it| it.expect.is_none())?;
    let changes_nothing = |state: &State| {
        state.sessions.cached_reply(origin.client, origin.seq).is_none()
            && state.dry_run(&proposal).is_ok_and(|after| after.weights == state.weights)
    };
    changes_nothing(&changes.context.cluster.served_state()).then_some(())?;
    let (state, _) = changes.context.read_served(Consistency::Linearizable).await.ok()?;
    let notes = vec![Finding::reply("there is no runtime weight to clear")];
    changes_nothing(&state).then_some(())?;
    Some(AlreadyRemoved { proposal, revision: state.revision(), notes })
}

/// Explains the refusal to clear a region in which endpoints have overrides. The reply of the state machine
/// names only the first, and must be the same in all versions.
fn clear_refusal(state: &State, command: &Command) -> Option<String> {
    let Command::ClearOverride(clear) = command else { return None };
    let target @ OverrideTarget::Region(region) = &clear.target else { return None };
    let is_drilled = state.drills.running.values().any(|drill| drill.region == *region);
    let remaining = texts(&endpoint_overrides_in(state, region));
    (!is_drilled && !remaining.is_empty()).then(|| {
        format!("there is no override on {target}; {}", OverrideAddresses::list(&remaining))
    })
}

/// Finds the earlier removal of a node in the audit trail, by node name or ID. Returns a removal proposal with the node
/// ID from the audit record, and a note for the caller.
async fn find_node_removal(
    changes: &Changes,
    state: &State,
    name_or_id: &str,
) -> Option<(Proposal, Finding)> {
    let removed_id = |entry: &AuditEntry| match entry.removal()? {
        Removal::Node { id, name } if name == name_or_id || id.to_string() == name_or_id => {
            Some(id)
        }
        _ => None,
    };
    let entry = find_newest(&changes.features.audit.trail, &state.audit, |entry| {
        removed_id(entry).is_some()
    })
    .await?;
    Some((Command::RemoveNode(RemoveNode { id: removed_id(&entry)? }).into(), removal_note(&entry)))
}

/// Returns a note that explains that the object of a removal is already gone. Returns `None` if the command is not a
/// removal, or if the object is not known to have existed.
async fn already_removed_note(
    changes: &Changes,
    state: &State,
    proposal: &Proposal,
) -> Option<Finding> {
    let expired = match &proposal.command {
        Command::RemoveToken(remove) => Some(Removal::ExpiredToken(&remove.name)),
        Command::RemoveInvite(remove) => Some(Removal::ExpiredInvite(&remove.name)),
        Command::SetTsigKey(set) if set.key.is_none() => None,
        Command::SetWebhook(set) if set.webhook.is_none() => None,
        Command::SetProvider(set) if set.provider.is_none() => None,
        Command::SetProviderRule(set) if set.rule.is_none() => None,
        Command::SetSecondary(set) if set.secondary.is_none() => None,
        Command::SetRule(set) if set.rule.is_none() => None,
        // A confirmation removes the pending rollback.
        Command::ConfirmConfig(_) => None,
        Command::SetSchedule(set) if set.plan.is_none() => None,
        // Treat a record update with conditions as a removal. Only removals set a condition, namely that the records
        // exist.
        Command::UpdateRecords(update) if !update.conditions.is_empty() => None,
        _ => return already_ended_note(state, proposal),
    };
    let summary = proposal.summary();
    let is_removal = |entry: &AuditEntry| {
        entry.describes(&summary) || (expired.is_some() && entry.removal() == expired)
    };
    let entry = find_newest(&changes.features.audit.trail, &state.audit, is_removal).await?;
    Some(match proposal.command {
        Command::ConfirmConfig(_) => Finding::reply(format!(
            "{} confirmed the change at revision {}",
            entry.actor,
            entry.revision()
        )),
        _ => removal_note(&entry),
    })
}

/// Returns a note if a command tries to end something that is not active: an override, a shift, a probe pause, a drill
/// or the signing of a zone. Only checks that the command's target exists, and does not search the audit trail.
fn already_ended_note(state: &State, proposal: &Proposal) -> Option<Finding> {
    let unsigned = |zone| {
        let is_unsigned = state.config.zones.contains_key(zone) && !state.dnssec.contains_key(zone);
        is_unsigned.then(|| format!("{zone} is not signed"))
    };
    let problem = match &proposal.command {
        Command::ClearOverride(clear) => {
            let target = &clear.target;
            let hint = state.hint_for_clear(target);
            // Still refuse the request if the target has a runtime weight, or if a drill or a narrower override affects
            // the target. `gslbctl clear` needs the refusal: it then clears the weight, or reports the drill or the
            // narrower override.
            let keeps_refusal =
                proposal.expect.is_none() && (has_weight(state, target) || hint.is_some());
            let is_clear = target.exists(&state.config) && !state.overrides.contains_key(target);
            (is_clear && !keeps_refusal)
                .then(|| format!("there is no override on {target}{}", hint.unwrap_or_default()))
        }
        Command::OverrideAddresses(change) => return already_cleared_note(state, change),
        Command::OverrideApp(change) => change
            .has_nothing_to_clear(state)
            .then(|| format!("there is no override on {}", change.describe_target())),
        Command::ShiftPool(ShiftPool { name, pool, to: ShiftTo::Declared, .. }) => {
            let has_pool = state.config.names.get(name)?.uses_pool(pool);
            (has_pool && state.shift_of(name, pool).is_none())
                .then(|| format!("pool {pool} of {name} has no shift"))
        }
        Command::SplitPool(SplitPool { pool, to: SplitTo::Declared, .. }) => {
            (state.config.pools.contains_key(pool) && state.split_of(pool).is_none())
                .then(|| format!("pool {pool} has no split"))
        }
        Command::PauseProbes(pause) if pause.for_ms.is_none() => {
            let (region, regions) = (&pause.region, &state.config.regions);
            let exists = regions.contains_key(region)
                && pause.app.iter().all(|app| state.check_app(app).is_ok());
            exists.then(|| match &pause.app {
                Some(app) => format!("app {app} has no probe pause of its own in {region}"),
                None => format!("the probes of {region} are not paused"),
            })
        }
        Command::StopDrill(stop) => (1..=state.drills.last_id)
            .contains(&stop.id)
            .then(|| format!("drill {} has ended already", stop.id)),
        Command::DisableZone(disable) => unsigned(&disable.zone),
        Command::UnsignZone(unsign) => unsigned(&unsign.zone),
        _ => None,
    };
    problem.map(Finding::reply)
}

fn has_weight(state: &State, target: &OverrideTarget) -> bool {
    let Some((region, pool)) = region_and_pool(target) else { return false };
    state.weights.get(&(pool.cloned(), region.clone())).is_some()
}

/// Returns the newest audit record that matches `predicate`.
async fn find_newest(
    trail: &Trail,
    audit: &Audit,
    predicate: impl Fn(&AuditEntry) -> bool,
) -> Option<AuditEntry> {
    let in_state = &audit.entries;
    let found =
        in_state.iter().rfind(|entry| predicate(entry)).map(|entry| AuditEntry::clone(entry));
    if found.is_some() || in_state.len() < AUDIT_MAX {
        return found;
    }
    trail.newest(0, SEARCH_LIMIT).await.ok()?.into_iter().rfind(predicate)
}

fn removal_note(entry: &AuditEntry) -> Finding {
    let AuditEntry { change, actor, .. } = entry;
    Finding::reply(format!(
        "it is gone already (revision {}, by {actor}: {change})",
        entry.revision()
    ))
}

#[cfg(test)]
mod live {
    use super::*;
    use std::sync::Arc;
    use tokio::sync::watch;

    #[tokio::test]
    async fn old_audit_record_is_found_in_files() {
        let entry =
            |change: &str| AuditEntry { change: change.to_owned(), ..AuditEntry::default() };
        let mut audit = Audit::default();
        audit.add(entry("token remove ci"));
        let dir = tempfile::tempdir().unwrap();
        let trail = Trail::open(dir.path()).unwrap();
        let state = State { audit: Arc::new(audit.clone()), ..State::default() };
        let (_sender, states) = watch::channel(Arc::new(state));
        tokio::spawn(trail.clone().follow(states));
        while trail.verify(Arc::new(audit.clone()), Default::default()).await.unwrap().records == 0
        {
        }
        (0..AUDIT_MAX).for_each(|_| audit.add(entry("autopilot on")));
        assert!(
            find_newest(&trail, &audit, |record| record.change == "token remove ci")
                .await
                .is_some()
        );
        assert!(
            find_newest(&trail, &audit, |record| record.change == "token remove c").await.is_none()
        );
    }
}
