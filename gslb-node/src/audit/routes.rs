//! API handlers that list and verify the audit trail, and send its records to other nodes.

use super::AuditTrail;
use crate::context::{ApiError, Params, Principal, Read, Result, now_ms};
use axum::http::StatusCode;
use axum::{Extension, Json};
use gslb_api::{
    AuditLine, AuditParams, AuditReply, AuditRetentionReply, AuditVerdict, Broken, EmergencyOrigin,
    ErrorCode, RecordsParams, duration,
};
use gslb_identity::Peer;
use gslb_model::digest::{hex, unhex_hash};
use gslb_model::document::{HIDDEN, Secrecy, text_before_request};
use gslb_state::audit_retention::Limits;
use gslb_state::sso::is_actor;
use gslb_state::takeover::ConflictReason;
use gslb_state::{Audit, AuditEntry, Drill, State};
use std::sync::Arc;

const LIMIT_MAX: usize = 10_000;
/// Number of the newest records that are searched for those of one app or actor.
const SEARCHED_MAX: usize = 50_000;

/// Handles the operation `ListAudit`.
pub(crate) async fn audit(
    audit: Arc<AuditTrail>,
    Extension(principal): Extension<Principal>,
    Params(params): Params<AuditParams>,
) -> Result<Json<AuditReply>> {
    let (state, label) = audit.context.read(params.consistency).await?;
    let now_ms = state.record_ms(now_ms(&state));
    let since_ms = match &params.since {
        None => 0,
        Some(text) => now_ms.saturating_sub(duration("since", text)?),
    };
    let is_search = params.app.is_some() || params.actor.is_some();
    // With a filter, only one more record shows whether the list is cut. Without one, the record numbers do.
    let extra = usize::from(params.since.is_some() || is_search);
    let limit = params.limit.unwrap_or(LIMIT_MAX).min(LIMIT_MAX) + extra;
    let searched = if is_search { SEARCHED_MAX } else { limit };
    let newest = |entries: &mut dyn DoubleEndedIterator<Item = AuditLine>| {
        let selected = entries.rev().filter(|line| line.at_ms >= since_ms);
        let selected = selected.filter(|line| params.app.is_none() || line.app == params.app);
        let selected = selected
            .filter(|line| params.actor.as_ref().is_none_or(|it| is_actor(&line.actor, it)))
            .take(limit);
        let mut lines: Vec<AuditLine> = selected.collect();
        lines.reverse();
        lines
    };
    let line = |entry: &AuditEntry| audit_line(entry, &state, &principal);
    let mut missing = None;
    let mut entries = if state_covers_request(&state.audit, since_ms, searched) {
        newest(&mut state.audit.entries.iter().map(|entry| line(entry)))
    } else {
        missing = audit.describe_own_gap(&state.audit);
        let from_files = audit.trail.newest(since_ms, searched).await.map_err(storage_error)?;
        // The trail files may briefly lag behind the replicated state, so add the newer records from the state.
        let last = from_files.last().map_or((0, 0, 0), AuditEntry::sort_key);
        let rest = state.audit.entries.iter().filter(|e| e.number == 0 || e.sort_key() > last);
        let mut lines: Vec<AuditLine> =
            from_files.iter().map(line).chain(rest.map(|e| line(e))).collect();
        lines.sort_by_key(|line| (line.revision, line.number));
        newest(&mut lines.into_iter())
    };
    if let Some(app) = params.app.as_ref().filter(|_| entries.is_empty()) {
        state.check_app(app)?;
    }
    let has_older = extra > 0 || entries.first().is_some_and(|oldest| oldest.number > 1);
    let is_cut = entries.len() == limit && has_older;
    entries.drain(..if is_cut { extra } else { 0 });
    Ok(Json(AuditReply {
        revision: state.revision(),
        read: label,
        now_ms,
        entries,
        is_cut,
        missing,
    }))
}

impl AuditTrail {
    /// Describes the records that are neither in this node's files nor in the state, if there are any.
    fn describe_own_gap(&self, in_state: &Audit) -> Option<String> {
        let first_unwritten = self.trail.last_written() + 1;
        let first_in_state = in_state.after(0).next()?.number;
        let gap = if first_unwritten < first_in_state {
            let last = first_in_state - 1;
            format!("records {first_unwritten} to {last} could not be written")
        } else {
            self.repair.unrepaired_gap().filter(|gap| gap.needs_warning)?.message
        };
        let node = &self.context.identity.name;
        Some(format!("the list may be incomplete, because it comes from node {node}, where {gap}"))
    }
}

/// Returns whether the replicated state holds all requested records, so that the trail files need not be read.
fn state_covers_request(audit: &Audit, since_ms: u64, limit: usize) -> bool {
    let oldest = audit.entries.front();
    let is_in_order = || audit.entries.iter().is_sorted_by_key(|entry| entry.at_ms);
    audit.entries.iter().filter(|entry| entry.at_ms >= since_ms).count() >= limit
        || oldest.is_none_or(|it| it.number <= 1 || (it.at_ms < since_ms && is_in_order()))
}

/// Returns an audit text for a reader. A record from before format generation 21 can contain what a monitor sends.
fn shown_text(text: &str, secrecy: Secrecy) -> String {
    match text_before_request(text) {
        Some(start) if secrecy == Secrecy::Requests => format!("{start}{HIDDEN}..."),
        _ => text.to_owned(),
    }
}

fn audit_line(entry: &AuditEntry, state: &State, reader: &Principal) -> AuditLine {
    let origin = state.emergencies.origin_of(entry);
    let secrecy = reader.secrecy_of(entry.app.as_ref());
    AuditLine {
        number: entry.number,
        revision: entry.revision(),
        at_ms: entry.at_ms,
        actor: entry.actor.clone(),
        role: entry.role.clone(),
        proof: entry.caller.to_string(),
        from: entry.caller.from.clone(),
        change: entry.change.clone(),
        reason: entry.reason.clone(),
        before: shown_text(&entry.before, secrecy),
        after: shown_text(&entry.after, secrecy),
        app: entry.app.clone(),
        hash: if entry.number == 0 { String::new() } else { hex(&entry.hash) },
        emergency: origin.map(|it| EmergencyOrigin { id: it.id.to_string(), at_ms: it.made_ms }),
    }
}

/// Handles the operation `VerifyAudit`.
pub(crate) async fn verify(audit: Arc<AuditTrail>) -> Result<Json<AuditVerdict>> {
    let state = audit.context.cluster.state();
    let trail = &audit.trail;
    let writes_files = !audit.context.cluster.may_be_replaced();
    let verdict = if writes_files {
        trail.verify(Arc::clone(&state.audit), state.audit_cutoff()).await
    } else {
        trail.verify_unwritten(Arc::clone(&state.audit)).await
    };
    let mut verdict = verdict.map_err(storage_error)?;
    if verdict.broken.is_none() {
        verdict.broken = find_forged_report(&audit, &state).await?;
    }
    if let Some(oldest) = state.audit.after(0).next()
        && audit.context.cluster.acceptance().is_refused()
    {
        let why = "the other members refuse this node's data directory, so its records may not be the cluster's \
                   (gslbctl status)";
        let place = "the state".to_owned();
        verdict.broken.get_or_insert(Broken { number: oldest.number, place, why: why.to_owned() });
    }
    let node = audit.context.identity.name.clone();
    let mut missing = audit.repair.unrepaired_gap().map(|gap| gap.message);
    let absent = verdict.first.saturating_sub(1);
    if missing.is_none() && absent > verdict.expired {
        // Report a gap. Unexpired records have disappeared from the start of the trail files while the node was
        // running.
        trail.report_gap();
        missing =
            Some(format!("records up to {absent} are missing, and not all of them have expired"));
    }
    let written = trail.last_written();
    if writes_files && written < state.audit.count {
        missing = Some(format!(
            "the records after {written} are not in its files, because it cannot write them. It adds them when its \
             disk works again"
        ));
    }

    let conflicts = audit.context.cluster.takeover_status().conflicts.into_iter();
    let diverged = conflicts.filter(|side| side.reason == ConflictReason::DivergedLogs);
    let differs_from = diverged.flat_map(|side| side.nodes.into_values()).collect();
    Ok(Json(AuditVerdict { node, revision: state.revision(), verdict, missing, differs_from }))
}

/// Handles the operation `GetAuditRetention`.
pub(crate) async fn retention(Read { state, read }: Read) -> Json<AuditRetentionReply> {
    let Limits { max_records, max_age_ms } = state.audit_retention.limits;
    Json(AuditRetentionReply { revision: state.revision(), read, max_records, max_age_ms })
}

/// `GET /v1/audit/records`: returns a page of the records that another node lacks, one per line. Only members may call
/// it.
pub(crate) async fn records(
    audit: Arc<AuditTrail>,
    Extension(peer): Extension<Peer>,
    Params(params): Params<RecordsParams>,
) -> Result<Vec<u8>> {
    let Peer::Node(_) = peer else {
        return Err(ApiError::forbidden("only nodes may use this path"));
    };
    let hash = unhex_hash(&params.hash).ok_or_else(|| {
        ApiError::bad_request("`hash` must be a SHA-256 of 64 hexadecimal digits")
    })?;
    audit.trail.page(params.first..=params.last, hash).await.map_err(storage_error)
}

/// Returns the first drill report that does not match its audit record. Skips a report if its record is so old that
/// neither the replicated state nor this node's files still hold it.
async fn find_forged_report(audit: &AuditTrail, state: &State) -> Result<Option<Broken>> {
    let in_state = |number: u64| state.audit.entries.iter().find(|entry| entry.number == number);
    let files = match state.drills.ended.iter().all(|drill| in_state(drill.record).is_some()) {
        true => Vec::new(),
        false => {
            let numbers = state.drills.ended.iter().map(|drill| drill.record).collect();
            audit.trail.numbered(numbers).await.map_err(storage_error)?
        }
    };
    let is_forged = |drill: &Drill| {
        let in_files = || files.iter().rfind(|entry| entry.number == drill.record);
        let record = in_state(drill.record).map(|entry| &**entry).or_else(in_files);
        record.is_some_and(|record| record.after != drill.report_hash())
    };
    let forged = state.drills.ended.iter().find(|drill| is_forged(drill));
    Ok(forged.map(|drill| Broken {
        number: drill.record,
        place: format!("the report of drill {}", drill.id),
        why: "it was altered after the record was written".to_owned(),
    }))
}

fn storage_error(error: std::io::Error) -> ApiError {
    let message = format!("cannot read the files of the audit trail: {error}");
    ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, ErrorCode::Storage, message)
}
