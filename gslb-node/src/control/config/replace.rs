//! Replaces the configuration, or previews the replacement. Every apply, undo and restore passes through here.

use super::diff::diff;
use super::dynamic_records::{record_notes, remaining_note};
use super::failover_notes::failover_notes;
use super::movement::describe_movement;
use super::notes::resulting_notes;
use super::old_meaning::meaning_notes;
use super::revision::parse_expect;
use super::{apply, apps, history, rollback, stale_export};
use crate::context::budget::run_low_priority;
use crate::context::consistency::has_lost_quorum;
use crate::context::finding::{Finding, texts};
use crate::context::{ApiError, Operator, Result, now_ms};
use crate::control::admission::Case;
use crate::control::changes::effect::affected_region;
use crate::control::changes::forcing::switched_notes;
use crate::control::changes::harm::find_harm;
use crate::control::changes::safety_rule;
use crate::control::changes::staying::staying_after;
use crate::control::changes::summaries::omitted_note;
use crate::control::changes::{Changes, node_names, plan};
use crate::control::warnings::staying::staying_notes;
use crate::health::active_sites::{diversion_notes, failback_notes};
use crate::health::secret_headers::withheld_notes;
use crate::health::site_warnings::apply_notes;
use crate::probe_first::untested::untested_notes;
use crate::trial::witnesses::memory_notes;
use crate::tsig;
use crate::zones::HiddenReport;
use axum::Json;
use gslb_api::{ChangeKind, ConfigApplied, ConfigParams, ObjectChange, RollbackLine};
use gslb_model::Config;
use gslb_model::check::{aliases_to_sources, risks, unmonitored_failovers};
use gslb_model::document::units::format_ms;
use gslb_model::error::lines;
use gslb_state::command::PutConfig;
use gslb_state::history::{Revert, RevertTarget, Rollback};
use gslb_state::{Command, RefusalCode, Reply, State};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Maximum number of times that a change is checked, if other configurations keep being committed before it.
const ATTEMPTS_MAX: usize = 100;

pub(super) enum Source {
    File(Arc<String>),
    /// The removal of an app.
    NoObjects,
    Revert(RevertTarget),
}

/// Commits or previews a change.
pub(super) async fn replace(
    changes: &Changes,
    operator: Operator,
    source: Source,
    params: &ConfigParams,
) -> Result<Json<ConfigApplied>> {
    let is_apply = matches!(source, Source::File(_)) && !(params.dry_run || params.plan);
    let actor = operator.principal.name.clone();
    let history = Arc::clone(&changes.context.cluster.state().applied);

    let result = replace_newest(changes, operator, source, params).await;
    if is_apply && result.is_err() {
        changes.failed_applies.record(&history, params.app.as_ref(), &actor);
    }
    result
}

/// Replaces only the configuration that the change was checked against. The change therefore starts again if its owner
/// or the main file is changed first. Changes to other apps do not matter.
async fn replace_newest(
    changes: &Changes,
    mut operator: Operator,
    source: Source,
    params: &ConfigParams,
) -> Result<Json<ConfigApplied>> {
    let (context, mut queued) = (&changes.context, None);
    if matches!(source, Source::File(_)) {
        apply::await_generation(&context.cluster).await;
    }

    let is_preview = params.dry_run || params.plan;
    // On a terminal, a dry run precedes every revert, which may end an incident.
    let gives_way = params.plan || (params.dry_run && !matches!(source, Source::Revert(_)));
    let mut preview_turn =
        if gives_way { Some(context.reads.preview_turn(&operator.principal).await?) } else { None };

    let queue = || context.queues.turn("repeated applies".to_owned());
    if matches!(source, Source::File(_)) && !is_preview {
        // Let the repeated changes go first, or a stream of quick applies would starve one with slow probes.
        drop(queue().await);
    }
    for _ in 0..ATTEMPTS_MAX {
        // Do not let the undo of a drain wait while a large traffic file is being parsed.
        let turn = match source {
            Source::Revert(RevertTarget::Undo(at))
                if context.cluster.state().inverses.at(at).is_some() =>
            {
                None
            }
            _ => Some(changes.turn(&operator.principal, gives_way).await),
        };
        let (before, origin) = (context.cluster.state(), &mut operator.origin);
        // The cluster remembers the refusal of an outdated attempt, so each attempt needs its own ID. A repeated request
        // derives the same IDs.
        while let Some(Reply::Refused {
            code: RefusalCode::Conflict | RefusalCode::Forbidden,
            ..
        }) = before.sessions.cached_reply(origin.client, origin.seq)
        {
            origin.client = origin.client.wrapping_add(1 << 64);
        }
        let base = before.config_index;
        let result = match open_case(changes, operator.clone(), before, &source, params).await {
            Ok(mut case) => {
                case.turn = turn;
                case.preview_turn = preview_turn.take();
                decide(changes, case).await
            }
            Err(error) => {
                drop(turn);
                Err(error)
            }
        };
        let may_be_outdated = result.as_ref().is_err_and(|error| error.status.is_client_error())
            && !(is_preview || has_lost_quorum(&context.cluster.status()));
        if !(may_be_outdated
            && context.cluster.linearizable().await.is_ok_and(|now| {
                now.last_change_for(params.app.as_ref()) > base
                    || (queued.is_none() && now.config_index != base)
            }))
        {
            return result.map(Json);
        }
        // Repeat one change at a time, or all but one would conflict again.
        if queued.is_none() {
            queued = Some(queue().await);
        }
    }
    Err(ApiError::conflict("other configurations kept being applied first; nothing was changed"))
}

async fn open_case(
    changes: &Changes,
    operator: Operator,
    before: Arc<State>,
    source: &Source,
    params: &ConfigParams,
) -> Result<Case> {
    let (expect, reason, overrules) =
        (Some(before.config_index), params.reason.clone(), params.override_safety);
    let (owner, mut sent) = (params.app.as_ref(), None);
    let put = |config| {
        Command::PutConfig(PutConfig {
            expect,
            reason: reason.clone(),
            overrules,
            ..PutConfig::new(config)
        })
    };
    let (command, notes) = match source {
        Source::NoObjects => {
            // A repeated request gets its first reply.
            if before.sessions.cached_reply(operator.origin.client, operator.origin.seq).is_none() {
                owner.map_or(Ok(()), |app| before.check_app(app))?;
            }
            (put(Arc::default()), Vec::new())
        }
        Source::File(text) => {
            let (config, notes) = apply::read(changes, &operator, &before, text, params).await?;
            sent = owner.and_then(|_| apps::source(text, &config));
            (put(config), notes)
        }
        &Source::Revert(to) => {
            (Command::Revert(Revert { to, expect, reason, overrules }), history::notes(&before, to))
        }
    };
    let mut case = Case::for_log(Arc::clone(&before), command.into(), operator);
    case.proposal.details.rollback = rollback::requested(&before, &case.proposal, params)?;
    let details = &mut case.proposal.details;
    // Without apps there is nothing to adopt.
    details.adopts = params.adopt && (owner.is_some() || !before.apps.owners.is_empty());
    (details.app, details.source) = (owner.cloned(), sent);
    if matches!(source, Source::File(_)) {
        details.exported = stale_export::recorded_export(&before, params.exported.as_deref());
    }
    (case.params, case.report.notes) = (params.clone(), notes);
    // Rolling back to an old revision is slow, so use the blocking pool.
    let (state, proposal) = (Arc::clone(&before), case.proposal.clone());
    let resolved = spawn_blocking(move || state.resolved_and_checked(&proposal)).await;
    match resolved.map_err(ApiError::internal)? {
        Ok(Some(resolved)) => case.command = resolved.command,
        Ok(None) => {}
        // A repeated undo finds nothing left to undo, and gets its first reply.
        Err(_) if matches!(source, Source::Revert(_)) && case.is_repeated() => {}
        Err(refusal) => return Err(refusal.into()),
    }
    let unchanged = before.last_change_by(owner)..=before.config_index;
    let expected =
        parse_expect(params.expect.as_deref(), &before)?.filter(|at| !unchanged.contains(at));
    if let Some(index) = expected.filter(|_| case.put().is_some() && !case.is_repeated()) {
        let (now, expected) = (before.revision_at(*unchanged.start()), before.revision_at(index));
        return Err(ApiError::conflict(format!(
            "the configuration changed at {now}, not at {expected}: export it and apply again"
        )));
    }
    tsig::keys::check_decryptable(&changes.context.identity, &case.command)?;
    Ok(case)
}

async fn decide(changes: &Changes, mut case: Case) -> Result<ConfigApplied> {
    if case.is_preview() {
        return preview(changes, case).await;
    }
    stale_export::check(&mut case).await?;
    let committed = match case.commit(changes).await {
        Ok((revision, _)) => revision,
        // A safety rule does not refuse a file that changes nothing.
        Err(error)
            if error.is_safety_refusal()
                && case.put().is_some_and(|put| {
                    put.config == case.before.config && put.adopted_from().next().is_none()
                }) =>
        {
            case.before.revision()
        }
        Err(error) => return Err(error),
    };
    // The diff has no timeout, because an empty list of changes would suggest that nothing changed.
    let is_described = describe(&mut case).await.is_ok();
    case.report.notes.extend(resulting_notes(&case));
    let (summary, harm, movement) = tokio::join!(
        changes.summaries.compute(consequences(&case)),
        changes.summaries.compute(find_harm(changes, &case)),
        describe_movement(changes, &case)
    );
    let summary = summary.filter(|_| is_described);
    let is_harm_omitted = harm.is_none() && summary.is_some();
    case.add_notes(summary.is_none().then(omitted_note));
    let is_config = case.put().is_some();
    let mut reply =
        ConfigApplied { revision: committed, removal: None, ..summary.unwrap_or(case.report) };
    reply.movement = movement;
    reply.notes.extend(is_harm_omitted.then(|| omitted_note().text()));
    reply.harm = harm.unwrap_or_default().add_to(&mut reply.notes);
    let earlier =
        RollbackLine::from_state(&case.before, case.params.app.as_ref()).filter(|_| is_config);
    rollback::report(&changes.context, earlier, &case.params, &mut reply).await;
    Ok(reply)
}

async fn preview(changes: &Changes, mut case: Case) -> Result<ConfigApplied> {
    describe(&mut case).await?;
    case.admit(changes).await?;
    stale_export::check(&mut case).await?;
    case.report.notes.extend(resulting_notes(&case));
    let mut reply = run_low_priority("cannot preview the change", consequences(&case)).await?;
    let harm = run_low_priority("cannot preview the change", find_harm(changes, &case)).await?;
    reply.harm = harm.add_to(&mut reply.notes);
    let (before, refused) = (&case.before, case.refused());
    match case.put() {
        Some(put) => {
            reply.notes.extend(remaining_note(before, &put.config).filter(|_| put.app().is_none()));
            reply.notes.extend(lines(&unmonitored_failovers(&before.config, &put.config)));
        }
        None => case.refuse_if(|finding| finding.fails_plan())?,
    }
    if case.params.plan {
        reply.plan = Some(plan::forecast(changes, &case).await?);
    } else {
        if !reply.changes.is_empty() {
            reply.notes.extend(texts(&safety_rule::findings(before, now_ms(before))));
        }
        reply.notes.extend(case.refusal_notes());
    }
    if let Some(Rollback::After(ms)) = case.proposal.details.rollback
        && !reply.changes.is_empty()
    {
        reply
            .notes
            .push(format!("this would be rolled back unless confirmed within {}", format_ms(ms)));
    }
    Ok(ConfigApplied {
        dry_run: true,
        revision: before.revision(),
        refused,
        forbidden: case.forbidden.clone(),
        findings: case.findings(),
        ..reply
    })
}

/// Adds the changed objects to the report, with notes on their risks.
async fn describe(case: &mut Case) -> Result<()> {
    let Some(put) = case.put().cloned() else { return Ok(()) };
    let (state, grant) = (State::clone(&case.before), case.operator.principal.grant.clone());

    let work = move || {
        let next = &put.config;
        let notes = [
            withheld_notes(&state, &put, &grant).into_iter().collect(),
            hidden_notes(&state, next),
            lines(&risks(&state.config, next)),
            lines(&aliases_to_sources(&state.config, next)),
            texts(&apply_notes(&state, &put)),
            texts(&memory_notes(&state, next)),
            meaning_notes(&state, next, put.past),
            record_notes(&state, next),
            untested_notes(&state, &put),
        ];
        ([apps::adoptions(&state, &put), diff(&state.config, next)].concat(), notes.concat())
    };
    let (changes, notes) = run_low_priority("cannot compare the configurations", work).await?;
    case.report.notes.extend(notes);
    (case.report.changes, case.report.compared) =
        (changes, Some(case.before.config_revision().to_string()));
    Ok(())
}

/// Returns the slow work that completes a report, such as the names that stay on a region that is out of service.
fn consequences(case: &Case) -> impl FnOnce() -> ConfigApplied + use<> {
    let (before, after, command) = (case.before.clone(), case.after.clone(), case.command.clone());
    let actor = case.operator.principal.name.clone();
    let (mut reply, has_plan) = (case.report.clone(), case.params.plan);
    move || {
        let after =
            after.or_else(|| before.try_derive(|state| state.dry_run_as(&actor, &command)).ok());
        let after = after.as_ref().unwrap_or(&before);
        reply.notes.extend(failover_notes(&before, after));
        if !matches!(command, Command::PutConfig(_)) {
            let (old, new) = node_names::before_and_after(&command, &before, after);
            let path = node_names::summary(&before, &command).unwrap_or_else(|| command.summary());
            let lines = vec![format!("- {old}"), format!("+ {new}")];
            reply.changes.push(ObjectChange { change: ChangeKind::Changed, path, lines });
            if !has_plan {
                reply.notes.extend(texts(&switched_notes(&before, after)));
                reply.notes.extend(texts(&failback_notes(&before, after, &command)));
                reply.notes.extend(texts(&diversion_notes(&before, after, &command)));
            }
        }
        reply.stays = staying_after(&before, after, affected_region(&before, &command).as_ref());
        reply.notes.extend(texts(&staying_notes(&reply.stays)));
        reply
    }
}

/// Returns notes on the names that transferred zones would hide under the configuration `next`.
fn hidden_notes(state: &State, next: &Arc<Config>) -> Vec<String> {
    if state.secondary_zones.is_empty() {
        return Vec::new();
    }
    let hidden = HiddenReport::new(&state.with_config(Arc::clone(next)));
    hidden.warnings().iter().map(Finding::text).collect()
}
