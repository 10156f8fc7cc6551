//! API handlers that apply and export the configuration.

use super::diff::diff;
use super::dynamic_records;
use super::dynamic_records::record_notes;
use super::removal::{max_removal, refused_removal};
use super::taken_back::taken_back;
use crate::context::budget::off_requests;
use crate::context::consistency::config_revision;
use crate::context::{ApiError, Context, Operator, Params, Result, Text, now_ms};
use crate::control::changes::effect::region_of;
use crate::control::changes::make::propose;
use crate::control::changes::safety_rule::freeze_warnings;
use crate::control::changes::staying::{staying_after, staying_by};
use crate::control::changes::summaries::OMITTED;
use crate::control::changes::{Changes, Turn, plan};
use crate::geoip::rule_check::unknown_places;
use crate::health::secret_headers::withheld_notes;
use crate::tsig;
use axum::Json;
use axum::http::HeaderName;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use gslb_api::{
    ChangeKind, ConfigApplied, ConfigParams, ConfigSums, EXPORTED, ObjectChange, ReadParams,
    StayingNames, TakenBack,
};
use gslb_model::document::parts::Part;
use gslb_model::document::{self, Document, Doubts};
use gslb_model::fault::lines;
use gslb_model::moment::dated;
use gslb_model::{Config, Fault, Faults, RegionId};
use gslb_state::command::PutConfig;
use gslb_state::{Command, Proposal, Reply, Revision, RuntimeWeight, State as Agreed};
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
    let turn = changes.turn(&operator.who).await;
    let (before, places) = (changes.context.cluster.state(), changes.geoip.table());
    // An apply by an unrestricted caller approves sending secret headers to all endpoints, so the caller must send the
    // whole file.
    if params.one_zone && operator.who.grant.is_for_all() && !before.secrets_withheld.is_empty() {
        return Err(ApiError::conflict(
            "some endpoints wait for the secret headers of their monitors (gslbctl status names them): apply the whole \
             traffic file first",
        ));
    }
    let sent = sent_parts(&params, &before)?;
    let (agreed, only) = (Arc::clone(&before), sent.clone());
    let read = move || -> Result<_, Faults> {
        let read = match &only {
            None => document::read_new(&text, None, &no_files),
            Some(parts) => document::read_parts(&text, &agreed.config, parts),
        };
        let Document { mut config, doubts, warnings } = read?;
        document::reveal(&mut config, &agreed.config)?;
        let mut notes = known_doubts(doubts, &agreed.config)?;
        notes.extend(lines(&warnings));
        notes.extend(unknown_places(&config, &places));
        Ok((Arc::new(config), notes))
    };
    let read = changes.context.within_memory("reading this file", read).await?;
    let (config, notes) = read.map_err(|faults| {
        ApiError::invalid(format!("{} faults; nothing was changed", faults.0.len()), faults)
    })?;
    // The parts that were not sent come from the configuration that was compared, so require that it is still current.
    let kept_of = sent.map(|_| before.config_index);
    let expect = expected(params.expect.as_deref(), &before)?.or(kept_of);
    let (reason, overrules) = (params.reason.clone(), params.override_safety);
    let command =
        Command::PutConfig(PutConfig { expect, reason, overrules, ..PutConfig::new(config) });
    let replacement = Replacement { before, proposal: command.into(), notes };
    replace(&changes, operator, replacement, &params, Some(turn)).await
}

/// Returns the configuration parts that the request contains, or `None` if it contains the whole document.
fn sent_parts(params: &ConfigParams, state: &Agreed) -> Result<Option<BTreeSet<Part>>> {
    let Some(of) = &params.parts_of else {
        let what = "`parts` needs `parts_of`, from GET /v1/config/sums";
        return if params.parts.is_empty() { Ok(None) } else { Err(ApiError::bad_request(what)) };
    };
    let now = config_revision(state);
    if *of != now.to_string() {
        return Err(ApiError::conflict(format!(
            "the configuration changed at {now}, not at {of}: compare the parts again"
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
        let mut known = changes.sums.lock().ignore_poison();
        *known = known.follow(&state.config);
        known.told()
    };
    let sums = off_requests("cannot compute the checksums", work).await?;
    Ok(Json(ConfigSums { config, sums }))
}

/// A proposal to replace the configuration, or to undo a change.
pub(super) struct Replacement {
    /// The state that the proposal is based on.
    pub(super) before: Arc<Agreed>,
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
    let (state, asked) = (Arc::clone(&before), proposal.clone());
    // Rolling back to an old revision is slow, so use the blocking pool.
    let resolved = spawn_blocking(move || state.resolved(&asked)).await;
    let resolved = resolved.ok().transpose()?.flatten().unwrap_or_else(|| proposal.clone());
    let Command::PutConfig(put) = resolved.command else {
        let undo = Undo { before, proposal, inverse: resolved };
        return undo_change(changes, operator, undo, params).await;
    };
    notes.extend(withheld_notes(&before, &put, &operator.who.grant));
    let is_preview = params.dry_run || params.plan;
    // The removal rule does not apply if the caller confirmed the removal, overrides the safety rules, or rolls back a
    // configuration that killed this node.
    let is_exempt = params.confirmed || params.override_safety || changes.ends_fallback(&proposal);
    let rule = max_removal(&before).filter(|_| !is_exempt);
    let is_asked = is_preview || rule.is_some();
    let removal = if is_asked { changes.removal(&before, &put.config).await } else { None };
    let barred = rule.zip(removal.as_ref()).filter(|(_, removal)| removal.is_grave());
    if !is_preview {
        before.may(&operator.who.name, &operator.who.grant, &proposal)?;
        if let Some(((name, rule), removal)) = barred {
            return Err(refused_removal(name, rule, removal));
        }
        drop(turn);
        return commit(changes, operator, Put { before, proposal, put, notes }, params).await;
    }
    let mut reply = compared(&before, &put, params, notes).await?;
    let work = consequences(&before, &put, &operator.who.name, params, &reply.changes);
    off_requests("cannot compare the configurations", work).await?.add_to(&mut reply);
    if put.expect.is_some_and(|index| index != before.config_index) {
        let at = config_revision(&before);
        return Err(ApiError::conflict(format!("the configuration changed at {at}")));
    }
    reply.notes.extend(dynamic_records::staying(&before, &put.config));
    if params.plan {
        if before.config.places != put.config.places {
            reply.notes.push("the preview uses the current [[places]], not the new ones".into());
        }
        reply.plan = Some(plan::forecast(changes, proposal.clone()).await?);
    } else if !reply.changes.is_empty() {
        foresee_refusal(changes, &before, &proposal, &mut reply).await;
    }
    if let Some(((name, _), removal)) = barred {
        let why = format!(
            "safety rule {name} refuses this in scripts, unless they confirm it: --confirm-removal {}",
            removal.names
        );
        reply.notes.push(why.clone());
        reply.refused.get_or_insert(why);
    }
    reply.removal = removal;
    drop(turn);
    Ok(Json(with_trial(changes, &before, &proposal, reply).await))
}

/// Adds to a preview the result of the trial, which builds the change within the memory and CPU budget.
async fn with_trial(
    changes: &Changes,
    before: &Agreed,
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
    before: Arc<Agreed>,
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
    let actor = operator.who.name.clone();
    let committed = match propose(changes, proposal, operator).await {
        Err(error) if !error.is_by_rule() => return Err(error),
        committed => committed,
    };
    // This comparison has no timeout and is never omitted, because an empty list of changes would mean that nothing
    // changed.
    let compared = compared(&before, &put, params, notes).await;
    let mut reply = match (committed, compared) {
        (Ok((revision, _)), Ok(reply)) => ConfigApplied { revision, ..reply },
        (Ok((revision, _)), Err(_)) => {
            let omitted = Description { notes: vec![OMITTED.into()], ..Description::default() };
            let reply = unchanged(&before, params, omitted);
            return Ok(Json(ConfigApplied { revision, ..reply }));
        }
        // A safety rule does not refuse a configuration that changes nothing.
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

/// The parts of a reply that can cost much more than a comparison of two configurations.
struct Consequences {
    stays: Vec<StayingNames>,
    takes_back: Result<Vec<TakenBack>, String>,
}

impl Consequences {
    fn add_to(self, reply: &mut ConfigApplied) {
        reply.notes.extend(StayingNames::in_words(&self.stays));
        reply.stays = self.stays;
        match self.takes_back {
            Ok(takes_back) => reply.takes_back = takes_back,
            Err(reason) => reply.notes.push(reason),
        }
    }
}

/// Returns a closure that finds the names that a configuration leaves stuck, and the changes by other users that it
/// reverts.
fn consequences(
    before: &Arc<Agreed>,
    put: &PutConfig,
    actor: &str,
    params: &ConfigParams,
    changes: &[ObjectChange],
) -> impl FnOnce() -> Consequences + use<> {
    let (state, put) = (Arc::clone(before), Command::PutConfig(put.clone()));
    let (actor, exported) = (actor.to_owned(), params.exported.clone());
    let changed: BTreeSet<String> = changes.iter().map(|change| change.path.clone()).collect();
    move || Consequences {
        stays: staying_by(&state, &put),
        takes_back: taken_back(&state, &actor, exported.as_deref(), &changed),
    }
}

/// Builds the first part of a reply: the objects that a configuration changes, and notes on runtime settings.
async fn compared(
    before: &Arc<Agreed>,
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
    let (changes, of_both) = off_requests(failed, work).await?;
    notes.extend(of_both);
    let reply = unchanged(before, params, Description { changes, notes, stays: Vec::new() });
    Ok(ConfigApplied { compared: Some(config_revision(before).to_string()), ..reply })
}

/// The parts of a reply that describe a change.
#[derive(Default)]
struct Description {
    changes: Vec<ObjectChange>,
    notes: Vec<String>,
    stays: Vec<StayingNames>,
}

/// Builds the reply to a change, with the revision from before the change.
fn unchanged(
    before: &Agreed,
    params: &ConfigParams,
    Description { changes, mut notes, stays }: Description,
) -> ConfigApplied {
    notes.extend(StayingNames::in_words(&stays));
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
    before: Arc<Agreed>,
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
    tsig::keys::check_opens(&changes.context.identity, &inverse.command)?;
    before.check_something_moves(&proposal)?;
    let after = before.without_freezes().tried(&proposal)?;
    let (was, is) = inverse.command.before_and_after(&before, &after);
    let change = ObjectChange {
        change: ChangeKind::Changed,
        path: inverse.summary(),
        lines: vec![format!("- {was}"), format!("+ {is}")],
    };
    let (state, region) = (Arc::clone(&before), region_of(&before, &inverse.command));
    let find_stays = move || staying_after(&state, &after, region.as_ref());
    if !(params.dry_run || params.plan) {
        let (revision, _) = propose(changes, proposal, operator).await?;
        let stays = changes.summaries.compute(find_stays).await;
        let notes = stays.is_none().then(|| OMITTED.to_owned()).into_iter().collect();
        let description =
            Description { changes: vec![change], notes, stays: stays.unwrap_or_default() };
        let reply = unchanged(&before, params, description);
        return Ok(Json(ConfigApplied { revision, ..reply }));
    }
    let stays = off_requests("cannot preview the change", find_stays).await?;
    let description = Description { changes: vec![change], notes: Vec::new(), stays };
    let mut reply = unchanged(&before, params, description);
    if params.plan {
        reply.plan = Some(plan::forecast(changes, inverse).await?);
    }
    foresee_refusal(changes, &before, &proposal, &mut reply).await;
    Ok(Json(reply))
}

/// Adds to a preview the reasons why the change would be refused now.
async fn foresee_refusal(
    changes: &Changes,
    before: &Arc<Agreed>,
    proposal: &Proposal,
    reply: &mut ConfigApplied,
) {
    reply.notes.extend(freeze_warnings(before, now_ms(before)));
    reply.refused = would_be_refused(changes, before, proposal).await;
    reply.notes.extend(reply.refused.as_ref().map(|why| format!("this would be refused: {why}")));
}

/// Turns diagnostics that the current configuration also has into notes, so that an existing problem does not block
/// unrelated changes. Fails if any diagnostic is new.
fn known_doubts(doubts: Vec<Fault>, agreed: &Config) -> Result<Vec<String>, Faults> {
    if doubts.is_empty() {
        return Ok(Vec::new());
    }
    let agreed = Doubts::of(agreed);
    let (known, new): (Vec<Fault>, _) = doubts.into_iter().partition(|doubt| agreed.has(doubt));
    let note = |Fault { path, message, .. }: &Fault| format!("{path}: {message}");
    Faults(new).or(known.iter().map(note).collect())
}

/// Returns the reason why a change would be refused: no quorum, the replicated state, or the capacity of the regions.
/// Change freezes are ignored, because they are temporary.
async fn would_be_refused(
    changes: &Changes,
    before: &Arc<Agreed>,
    proposal: &Proposal,
) -> Option<String> {
    if let Some(why) = plan::without_quorum(&changes.context) {
        return Some(why);
    }
    let (state, tried) = (Arc::clone(before), proposal.clone());
    let tried = move || state.without_freezes().tried(&tried).map(drop);
    match tokio::task::spawn_blocking(tried).await.ok()? {
        Err(Reply::Refused { message, .. }) => Some(dated(&message)),
        _ => Some(changes.capacity.refuse_overload(proposal).await.err()?.message().to_owned()),
    }
}

/// `GET /v1/config`: returns the configuration as a traffic file. Runtime weights appear as comments at the top.
pub(crate) async fn export(
    context: Arc<Context>,
    Params(ask): Params<ReadParams>,
) -> Result<impl IntoResponse> {
    let (state, _) = context.read(ask.consistency).await?;
    let at = config_revision(&state);
    let mut text = format!("{EXPORTED}{at}\n");
    for note in
        runtime_notes(&state, &state.config).into_iter().chain(dynamic_records::listed(&state))
    {
        let _ = writeln!(text, "# {note}");
    }
    let mut shown = (*state.config).clone();
    document::hide(&mut shown);
    text.push_str(&document::write(&shown));
    let headers =
        [(CONTENT_TYPE, "application/toml".to_owned()), (CONFIG_REVISION, at.to_string())];
    Ok((headers, text))
}

/// Parses `expect` into a log index. Accepts `42`, or `1.42` if 1 is the current history number.
pub(crate) fn expected(text: Option<&str>, state: &Agreed) -> Result<Option<u64>> {
    let Some(text) = text else { return Ok(None) };
    let revision = revision(text, state)
        .map_err(|expected| ApiError::bad_request(format!("`expect`: {expected}")))?;
    if revision.history != state.history {
        return Err(ApiError::conflict(format!(
            "{revision} is from before the cluster was restored; the configuration is now at {}",
            config_revision(state)
        )));
    }
    Ok(Some(revision.index))
}

/// Parses a revision such as `1.42`. A plain index such as `42` refers to the current history.
pub(crate) fn revision(text: &str, state: &Agreed) -> Result<Revision, &'static str> {
    let in_present = |index| Revision { history: state.history, index };
    text.parse().map(in_present).or_else(|_| text.parse())
}

/// Returns a note for each runtime weight, on whether it stays in effect under `next` or ends. Also returns a note for
/// each override that `next` ends.
fn runtime_notes(state: &Agreed, next: &Config) -> Vec<String> {
    let note = |region: &RegionId, of: &RuntimeWeight, pool: String| {
        let flag = if pool.is_empty() { String::new() } else { format!(" --pool {pool}") };
        let place = if pool.is_empty() { String::new() } else { format!(" in pool {pool}") };
        let RuntimeWeight { weight, actor, .. } = of;
        match next.regions.get(region).map(|region| region.weight) {
            Some(declared) if declared == of.declared => format!(
                "region {region}{place} has the runtime weight {weight} (by {actor}) instead of the declared \
                 {declared}; to clear it: gslbctl set-weight {region} --clear{flag}"
            ),
            Some(declared) => format!(
                "the runtime weight {weight} of region {region}{place} ends: the file now declares {declared}"
            ),
            None => format!(
                "the runtime weight {weight} of region {region}{place} ends, because the region is removed"
            ),
        }
    };
    let regions = state.weights.regions.iter().map(|(r, w)| note(r, w, String::new()));
    let pools = state.weights.pools.iter().map(|((p, r), w)| note(r, w, p.to_string()));
    let lost = state.overrides.iter().filter(|(target, _)| !target.exists(next));
    let lost = lost.map(|(target, of)| {
        let (kind, owner, reason) = (of.kind, &of.owner, &of.reason);
        format!("the {kind} on {target} (by {owner}: {reason}) ends, because {target} is no longer declared")
    });
    regions.chain(pools).chain(lost).collect()
}
