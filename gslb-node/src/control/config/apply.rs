//! API handlers that apply and export the configuration.

use super::diff::diff;
use super::dynamic_records;
use super::dynamic_records::record_notes;
use super::removal::{max_removal, refused_removal};
use super::taken_back::reverted_changes;
use crate::context::budget::run_low_priority;
use crate::context::consistency::config_revision;
use crate::context::{ApiError, Context, Operator, Params, Result, Text, now_ms};
use crate::control::changes::effect::affected_region;
use crate::control::changes::make::propose;
use crate::control::changes::safety_rule::freeze_warnings;
use crate::control::changes::staying::{staying_after, staying_after_config};
use crate::control::changes::summaries::OMITTED;
use crate::control::changes::{Changes, Turn, plan};
use crate::geoip::rule_check::unknown_location_notes;
use crate::health::secret_headers::withheld_notes;
use crate::tsig;
use axum::Json;
use axum::http::HeaderName;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use gslb_api::{
    ChangeKind, ConfigApplied, ConfigParams, ConfigSums, EXPORT_HEADER_PREFIX, ObjectChange,
    ReadParams, StayingNames, TakenBack,
};
use gslb_model::document::parts::Part;
use gslb_model::document::{self, Document, ToleratedErrors};
use gslb_model::error::lines;
use gslb_model::moment::format_timestamps;
use gslb_model::{Config, Fault, Faults, RegionId};
use gslb_state::command::PutConfig;
use gslb_state::{Command, Proposal, Reply, Revision, RuntimeWeight, State};
use gslb_sync::IgnorePoison;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Response header with the revision of the last configuration change. Clients pass its value as `expect`.
const CONFIG_REVISION: HeaderName = HeaderName::from_static("gslb-config");

/// `PUT /v1/config`: replaces the configuration. The body is a traffic file that refers to no other file. Every role
/// may request a dry run, which changes nothing.
pub(crate) async fn apply(
    changes: Arc<Changes>,
    operator: Operator,
    Params(params): Params<ConfigParams>,
    Text(text): Text,
) -> Result<Json<ConfigApplied>> {
    let no_files = |name: &str| {
        Err(format!("the node cannot read {name}: use gslbctl apply, which sends the file along"))
    };
    let turn = changes.turn(&operator.principal).await;
    let (before, geoip_table) = (changes.context.cluster.state(), changes.geoip.table());
    // While secret monitor headers are withheld from some endpoints, a caller with rights to the whole configuration
    // must apply the whole file. Any apply by such a caller approves sending the headers to all endpoints, so refuse an
    // apply of a single zone.
    if params.one_zone
        && operator.principal.grant.covers_whole_config()
        && !before.secrets_withheld.is_empty()
    {
        return Err(ApiError::conflict(
            "some endpoints wait for the secret headers of their monitors (gslbctl status names them): apply the whole \
             traffic file first",
        ));
    }
    let sent = sent_parts(&params, &before)?;
    let (current, only_parts) = (Arc::clone(&before), sent.clone());
    let parse = move || -> Result<_, Faults> {
        let parsed = match &only_parts {
            None => document::read_new(&text, None, &no_files),
            Some(parts) => document::read_parts(&text, &current.config, parts),
        };
        let Document { mut config, strict_errors: diagnostics, warnings } = parsed?;
        document::reveal(&mut config, &current.config)?;
        let mut notes = existing_problem_notes(diagnostics, &current.config)?;
        notes.extend(lines(&warnings));
        notes.extend(unknown_location_notes(&config, &geoip_table));
        Ok((Arc::new(config), notes))
    };
    let parsed = changes.context.within_memory("reading this file", parse).await?;
    let (config, notes) = parsed.map_err(|errors| {
        ApiError::invalid(
            format!("the configuration has {} error(s); nothing was changed", errors.0.len()),
            errors,
        )
    })?;
    // For a partial upload, require that the configuration has not changed since the client compared its file with it.
    // The parts that the client did not send are taken from that configuration.
    let base_index = sent.map(|_| before.config_index);
    let expect = parse_expect(params.expect.as_deref(), &before)?.or(base_index);
    let (reason, overrules) = (params.reason.clone(), params.override_safety);
    let command =
        Command::PutConfig(PutConfig { expect, reason, overrules, ..PutConfig::new(config) });
    let replacement = Replacement { before, proposal: command.into(), notes };
    replace(&changes, operator, replacement, &params, Some(turn)).await
}

/// Returns the configuration parts that the request contains, or `None` if it contains the whole document.
fn sent_parts(params: &ConfigParams, state: &State) -> Result<Option<BTreeSet<Part>>> {
    let Some(base_revision) = &params.parts_of else {
        let message = "`parts` needs `parts_of`, from GET /v1/config/sums";
        return if params.parts.is_empty() {
            Ok(None)
        } else {
            Err(ApiError::bad_request(message))
        };
    };
    let current = config_revision(state);
    if *base_revision != current.to_string() {
        return Err(ApiError::conflict(format!(
            "the configuration changed at {current}, not at {base_revision}: compare the parts again"
        )));
    }
    let parts = params.parts.split(',').filter(|part| !part.is_empty()).map(str::parse);
    parts.collect::<Result<_, String>>().map(Some).map_err(ApiError::bad_request)
}

/// `GET /v1/config/sums`: returns a hash of each part of the configuration, so that a client can send only the parts
/// that differ.
pub(crate) async fn sums(changes: Arc<Changes>) -> Result<Json<ConfigSums>> {
    let state = changes.context.cluster.state();
    let config = config_revision(&state).to_string();
    let work = move || {
        let mut cached = changes.sums.lock().ignore_poison();
        *cached = cached.updated_for(&state.config);
        cached.to_text_map()
    };
    let sums = run_low_priority("cannot compute the checksums", work).await?;
    Ok(Json(ConfigSums { config, sums }))
}

/// A proposal to replace the configuration, or to undo a change.
pub(super) struct Replacement {
    /// The state that the proposal is based on.
    pub(super) before: Arc<State>,
    pub(super) proposal: Proposal,
    /// Notes for the caller that have been collected so far.
    pub(super) notes: Vec<String>,
}

/// Replaces the configuration, or previews the replacement. The notes in the `Replacement` come first in the reply.
pub(super) async fn replace(
    changes: &Changes,
    operator: Operator,
    Replacement { before, proposal, mut notes }: Replacement,
    params: &ConfigParams,
    turn: Option<Turn>,
) -> Result<Json<ConfigApplied>> {
    let (state, unresolved) = (Arc::clone(&before), proposal.clone());
    // Rolling back to an old revision is slow, so use the blocking pool.
    let resolved = spawn_blocking(move || state.resolved(&unresolved)).await;
    let resolved = resolved.ok().transpose()?.flatten().unwrap_or_else(|| proposal.clone());
    let Command::PutConfig(put) = resolved.command else {
        let undo = Undo { before, proposal, inverse: resolved };
        return undo_change(changes, operator, undo, params).await;
    };
    notes.extend(withheld_notes(&before, &put, &operator.principal.grant));
    let is_preview = params.dry_run || params.plan;
    // Skip the safety rule that protects names in use from removal in three cases: the caller confirmed the removal,
    // the caller overrides the safety rules, or the change rolls back a configuration that crashed this node.
    let is_exempt = params.confirmed || params.override_safety || changes.ends_fallback(&proposal);
    let rule = max_removal(&before).filter(|_| !is_exempt);
    let needs_removal = is_preview || rule.is_some();
    let removal = if needs_removal { changes.removal(&before, &put.config).await } else { None };
    let violation = rule.zip(removal.as_ref()).filter(|(_, removal)| removal.is_significant());
    if !is_preview {
        before.authorize(&operator.principal.name, &operator.principal.grant, &proposal)?;
        if let Some(((name, rule), removal)) = violation {
            return Err(refused_removal(name, rule, removal));
        }
        drop(turn);
        return commit(changes, operator, Put { before, proposal, put, notes }, params).await;
    }
    let mut reply = diff_reply(&before, &put, params, notes).await?;
    let work = consequences(&before, &put, &operator.principal.name, params, &reply.changes);
    run_low_priority("cannot compare the configurations", work).await?.add_to(&mut reply);
    if put.expect.is_some_and(|index| index != before.config_index) {
        let at = config_revision(&before);
        return Err(ApiError::conflict(format!("the configuration changed at {at}")));
    }
    reply.notes.extend(dynamic_records::remaining_note(&before, &put.config));
    if params.plan {
        if before.config.places != put.config.places {
            reply.notes.push("the preview uses the current [[places]], not the new ones".into());
        }
        reply.plan = Some(plan::forecast(changes, proposal.clone()).await?);
    } else if !reply.changes.is_empty() {
        add_refusal_notes(changes, &before, &proposal, &mut reply).await;
    }
    if let Some(((name, _), removal)) = violation {
        let reason = format!(
            "safety rule {name} refuses this in scripts, unless they confirm it: --confirm-removal {}",
            removal.names
        );
        reply.notes.push(reason.clone());
        reply.refused.get_or_insert(reason);
    }
    reply.removal = removal;
    drop(turn);
    Ok(Json(with_trial(changes, &before, &proposal, reply).await))
}

/// Adds the result of a trial build to a preview. A trial build checks that the change can be built within the memory
/// and CPU budget.
async fn with_trial(
    changes: &Changes,
    before: &State,
    proposal: &Proposal,
    mut reply: ConfigApplied,
) -> ConfigApplied {
    if reply.refused.is_none()
        && !reply.changes.is_empty()
        && let Err(error) = changes.admission.preview_config(before, proposal).await
    {
        reply.notes.push(format!("this would be refused: {}", error.message()));
        reply.refused = Some(error.body.message);
    }
    reply
}

/// A configuration that is about to be committed.
struct Put {
    before: Arc<State>,
    proposal: Proposal,
    /// The proposal, resolved to the configuration that it produces.
    put: PutConfig,
    notes: Vec<String>,
}

/// Commits a configuration, and then builds the reply that describes it.
async fn commit(
    changes: &Changes,
    operator: Operator,
    Put { before, proposal, put, notes }: Put,
    params: &ConfigParams,
) -> Result<Json<ConfigApplied>> {
    let actor = operator.principal.name.clone();
    let committed = match propose(changes, proposal, operator).await {
        Err(error) if !error.is_safety_refusal() => return Err(error),
        committed => committed,
    };
    // Always compare the old and the new configuration, without a timeout. Without the comparison, the reply would have
    // an empty list of changes and would wrongly suggest that nothing changed.
    let compared = diff_reply(&before, &put, params, notes).await;
    let mut reply = match (committed, compared) {
        (Ok((revision, _)), Ok(reply)) => ConfigApplied { revision, ..reply },
        (Ok((revision, _)), Err(_)) => {
            let omitted = Description { notes: vec![OMITTED.into()], ..Description::default() };
            let reply = base_reply(&before, params, omitted);
            return Ok(Json(ConfigApplied { revision, ..reply }));
        }
        // Ignore the refusal by a safety rule if the configuration changes nothing.
        (Err(_), Ok(reply)) if reply.changes.is_empty() => reply,
        (Err(refusal), _) => return Err(refusal),
    };
    match changes
        .summaries
        .compute(consequences(&before, &put, &actor, params, &reply.changes))
        .await
    {
        Some(consequences) => consequences.add_to(&mut reply),
        None => reply.notes.push(OMITTED.to_owned()),
    }
    Ok(Json(reply))
}

/// The parts of a reply that can take much longer to compute than the diff of two configurations.
struct Consequences {
    stays: Vec<StayingNames>,
    takes_back: Result<Vec<TakenBack>, String>,
}

impl Consequences {
    fn add_to(self, reply: &mut ConfigApplied) {
        reply.notes.extend(StayingNames::describe(&self.stays));
        reply.stays = self.stays;
        match self.takes_back {
            Ok(takes_back) => reply.takes_back = takes_back,
            Err(reason) => reply.notes.push(reason),
        }
    }
}

/// Returns a closure that computes two consequences of a new configuration. It finds the names that would stay on an
/// out-of-service region, and the changes by other users that would be reverted.
fn consequences(
    before: &Arc<State>,
    put: &PutConfig,
    actor: &str,
    params: &ConfigParams,
    changes: &[ObjectChange],
) -> impl FnOnce() -> Consequences + use<> {
    let (state, put) = (Arc::clone(before), Command::PutConfig(put.clone()));
    let (actor, exported) = (actor.to_owned(), params.exported.clone());
    let changed: BTreeSet<String> = changes.iter().map(|change| change.path.clone()).collect();
    move || Consequences {
        stays: staying_after_config(&state, &put),
        takes_back: reverted_changes(&state, &actor, exported.as_deref(), &changed),
    }
}

/// Builds the first part of a reply: the objects that a configuration changes, and notes on runtime settings.
async fn diff_reply(
    before: &Arc<State>,
    put: &PutConfig,
    params: &ConfigParams,
    mut notes: Vec<String>,
) -> Result<ConfigApplied> {
    let (state, next) = (Arc::clone(before), Arc::clone(&put.config));
    let work = move || {
        let notes = [runtime_notes(&state, &next), record_notes(&state, &next)].concat();
        (diff(&state.config, &next), notes)
    };
    let failed = "cannot compare the configurations";
    let (changes, runtime) = run_low_priority(failed, work).await?;
    notes.extend(runtime);
    let reply = base_reply(before, params, Description { changes, notes, stays: Vec::new() });
    Ok(ConfigApplied { compared: Some(config_revision(before).to_string()), ..reply })
}

/// The parts of a reply that describe a change.
#[derive(Default)]
struct Description {
    changes: Vec<ObjectChange>,
    notes: Vec<String>,
    stays: Vec<StayingNames>,
}

/// Builds the reply to a change. The reply initially holds the revision from before the change.
fn base_reply(
    before: &State,
    params: &ConfigParams,
    Description { changes, mut notes, stays }: Description,
) -> ConfigApplied {
    notes.extend(StayingNames::describe(&stays));
    ConfigApplied {
        dry_run: params.dry_run || params.plan,
        revision: before.revision(),
        changes,
        notes,
        stays,
        plan: None,
        removal: None,
        refused: None,
        takes_back: Vec::new(),
        compared: None,
    }
}

/// A proposal to undo one change.
struct Undo {
    before: Arc<State>,
    proposal: Proposal,
    /// The command to which `proposal` resolves.
    inverse: Proposal,
}

/// Undoes a change other than an `apply` by means of its inverse command, or previews the undo.
async fn undo_change(
    changes: &Changes,
    operator: Operator,
    Undo { before, proposal, inverse }: Undo,
    params: &ConfigParams,
) -> Result<Json<ConfigApplied>> {
    tsig::keys::check_decryptable(&changes.context.identity, &inverse.command)?;
    before.check_something_moves(&proposal)?;
    let after = before.without_freezes().dry_run(&proposal)?;
    let (old, new) = inverse.command.before_and_after(&before, &after);
    let change = ObjectChange {
        change: ChangeKind::Changed,
        path: inverse.summary(),
        lines: vec![format!("- {old}"), format!("+ {new}")],
    };
    let (state, region) = (Arc::clone(&before), affected_region(&before, &inverse.command));
    let find_stays = move || staying_after(&state, &after, region.as_ref());
    if !(params.dry_run || params.plan) {
        let (revision, _) = propose(changes, proposal, operator).await?;
        let stays = changes.summaries.compute(find_stays).await;
        let notes = stays.is_none().then(|| OMITTED.to_owned()).into_iter().collect();
        let description =
            Description { changes: vec![change], notes, stays: stays.unwrap_or_default() };
        let reply = base_reply(&before, params, description);
        return Ok(Json(ConfigApplied { revision, ..reply }));
    }
    let stays = run_low_priority("cannot preview the change", find_stays).await?;
    let description = Description { changes: vec![change], notes: Vec::new(), stays };
    let mut reply = base_reply(&before, params, description);
    if params.plan {
        reply.plan = Some(plan::forecast(changes, inverse).await?);
    }
    add_refusal_notes(changes, &before, &proposal, &mut reply).await;
    Ok(Json(reply))
}

/// Adds to a preview the reasons why the change would be refused now.
async fn add_refusal_notes(
    changes: &Changes,
    before: &Arc<State>,
    proposal: &Proposal,
    reply: &mut ConfigApplied,
) {
    reply.notes.extend(freeze_warnings(before, now_ms(before)));
    reply.refused = predict_refusal(changes, before, proposal).await;
    reply
        .notes
        .extend(reply.refused.as_ref().map(|reason| format!("this would be refused: {reason}")));
}

/// Turns diagnostics that the current configuration also has into notes, so that an existing problem does not block
/// unrelated changes. Fails if any diagnostic is new.
fn existing_problem_notes(
    diagnostics: Vec<Fault>,
    current: &Config,
) -> Result<Vec<String>, Faults> {
    if diagnostics.is_empty() {
        return Ok(Vec::new());
    }
    let existing = ToleratedErrors::from_config(current);
    let (known, new): (Vec<Fault>, _) =
        diagnostics.into_iter().partition(|diagnostic| existing.contains(diagnostic));
    let note = |Fault { path, message, .. }: &Fault| format!("{path}: {message}");
    Faults(new).or(known.iter().map(note).collect())
}

/// Returns the reason why a change would be refused: there is no quorum, the state machine rejects the change, or a
/// region would exceed its capacity. Change freezes are ignored, because they are temporary.
async fn predict_refusal(
    changes: &Changes,
    before: &Arc<State>,
    proposal: &Proposal,
) -> Option<String> {
    if let Some(reason) = plan::quorum_refusal(&changes.context) {
        return Some(reason);
    }
    let (state, tried) = (Arc::clone(before), proposal.clone());
    let tried = move || state.without_freezes().dry_run(&tried).map(drop);
    match tokio::task::spawn_blocking(tried).await.ok()? {
        Err(Reply::Refused { message, .. }) => Some(format_timestamps(&message)),
        _ => Some(changes.capacity.refuse_overload(proposal).await.err()?.message().to_owned()),
    }
}

/// `GET /v1/config`: returns the configuration as a traffic file. Runtime weights appear as comments at the top.
pub(crate) async fn export(
    context: Arc<Context>,
    Params(params): Params<ReadParams>,
) -> Result<impl IntoResponse> {
    let (state, _) = context.read(params.consistency).await?;
    let at = config_revision(&state);
    let mut text = format!("{EXPORT_HEADER_PREFIX}{at}\n");
    for note in runtime_notes(&state, &state.config)
        .into_iter()
        .chain(dynamic_records::export_comments(&state))
    {
        let _ = writeln!(text, "# {note}");
    }
    let mut redacted = (*state.config).clone();
    document::hide(&mut redacted);
    text.push_str(&document::write(&redacted));
    let headers =
        [(CONTENT_TYPE, "application/toml".to_owned()), (CONFIG_REVISION, at.to_string())];
    Ok((headers, text))
}

/// Parses the `expect` parameter into a log index. Accepts a plain index such as `42`, or a revision such as `1.42`.
/// The number before the dot is the history number, which changes when the cluster is restored from a backup. A
/// revision with another history number than the current one is a conflict.
pub(crate) fn parse_expect(text: Option<&str>, state: &State) -> Result<Option<u64>> {
    let Some(text) = text else { return Ok(None) };
    let revision = parse_revision(text, state)
        .map_err(|expected| ApiError::bad_request(format!("`expect`: {expected}")))?;
    if revision.history != state.history {
        return Err(ApiError::conflict(format!(
            "{revision} is from before the cluster was restored; the configuration is now at {}",
            config_revision(state)
        )));
    }
    Ok(Some(revision.index))
}

/// Parses a revision such as `1.42`, which is a history number and a log index. A plain index such as `42` gets the
/// current history number, which changes when the cluster is restored from a backup.
pub(crate) fn parse_revision(text: &str, state: &State) -> Result<Revision, &'static str> {
    let in_current_history = |index| Revision { history: state.history, index };
    text.parse().map(in_current_history).or_else(|_| text.parse())
}

/// Returns a note for each runtime weight that states whether the weight stays in effect under the configuration
/// `next`. Also returns a note for each override that `next` ends.
fn runtime_notes(state: &State, next: &Config) -> Vec<String> {
    let note = |region: &RegionId, runtime: &RuntimeWeight, pool: String| {
        let flag = if pool.is_empty() { String::new() } else { format!(" --pool {pool}") };
        let scope = if pool.is_empty() { String::new() } else { format!(" in pool {pool}") };
        let RuntimeWeight { weight, actor, .. } = runtime;
        match next.regions.get(region).map(|region| region.weight) {
            Some(declared) if declared == runtime.declared => format!(
                "region {region}{scope} has the runtime weight {weight} (by {actor}) instead of the declared \
                 {declared}; to clear it: gslbctl set-weight {region} --clear{flag}"
            ),
            Some(declared) => format!(
                "the runtime weight {weight} of region {region}{scope} ends: the file now declares {declared}"
            ),
            None => format!(
                "the runtime weight {weight} of region {region}{scope} ends, because the region is removed"
            ),
        }
    };
    let regions = state.weights.regions.iter().map(|(r, w)| note(r, w, String::new()));
    let pools = state.weights.pools.iter().map(|((p, r), w)| note(r, w, p.to_string()));
    let lost = state.overrides.iter().filter(|(target, _)| !target.exists(next));
    let lost = lost.map(|(target, set)| {
        let (kind, owner, reason) = (set.kind, &set.owner, &set.reason);
        format!("the {kind} on {target} (by {owner}: {reason}) ends, because {target} is no longer declared")
    });
    regions.chain(pools).chain(lost).collect()
}
