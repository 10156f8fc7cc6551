//! API handlers that list, read, replace and remove apps.

use super::history::applied_line;
use super::replace::{Source, replace};
use crate::context::{ApiError, Operator, Params, Principal, Read, Result, Text};
use crate::control::changes::Changes;
use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use gslb_api::{
    AppLine, AppsReply, ChangeKind, ConfigApplied, ConfigParams, ObjectChange, RollbackLine,
};
use gslb_model::apps::{Owners, describe_owner};

use gslb_model::limits::{APP_SOURCE_BYTES_MAX, DIAGNOSTICS_MAX};
use gslb_model::text::abbreviated_list;
use gslb_model::zone::{Records, type_mnemonic};
use gslb_model::{AppId, Config, Fault, Faults, RecordRef, document};
use gslb_state::State;
use gslb_state::command::PutConfig;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;

/// Maximum number of names that a note lists.
const NAMES_LISTED_MAX: usize = 10;

/// Handles the operation `ListApps`.
pub(crate) async fn list(Read { state, read }: Read) -> Json<AppsReply> {
    fn add<'s, K: Display>(
        lines: &mut BTreeMap<&'s AppId, AppLine>,
        objects: &'s BTreeMap<K, AppId>,
        list: fn(&mut AppLine) -> &mut Vec<String>,
    ) {
        objects
            .iter()
            .for_each(|(key, app)| list(lines.entry(app).or_default()).push(key.to_string()));
    }
    let (Owners { monitors, pools, policies, names }, mut lines) =
        (&*state.apps.owners, BTreeMap::new());
    add(&mut lines, names, |line| &mut line.names);
    add(&mut lines, pools, |line| &mut line.pools);
    add(&mut lines, monitors, |line| &mut line.monitors);
    add(&mut lines, policies, |line| &mut line.policies);
    let newest: BTreeMap<_, _> = state.applied.iter().map(|it| (it.app.as_ref(), it)).collect();
    let apps = lines.into_iter().map(|(app, line)| AppLine {
        app: app.to_string(),
        applied: newest.get(&Some(app)).map(|applied| applied_line(&state, applied)),
        rollback: RollbackLine::from_state(&state, Some(app)),
        ..line
    });
    Json(AppsReply { revision: state.revision(), read, apps: apps.collect() })
}

/// Handles the operation `GetApp`.
pub(crate) async fn get(
    Extension(principal): Extension<Principal>,
    Path(app): Path<String>,
    Read { state, .. }: Read,
) -> Result<Response> {
    let app = parse(&app)?;
    state.check_app(&app)?;
    let secrecy = principal.secrecy_of(Some(&app));
    let mut own = Arc::unwrap_or_clone(state.declared_by(Some(&app)));
    if let Some(source) = state.apps.sources.get(&app)
        && !own.monitors.values().any(|monitor| secrecy.applies_to(monitor))
    {
        let document: Value = serde_json::from_str(source).map_err(ApiError::internal)?;
        return Ok(Json(document).into_response());
    }
    document::hide(&mut own, |_| secrecy);
    let document: Value = toml::from_str(&document::write(&own)).map_err(ApiError::internal)?;
    Ok(Json(document).into_response())
}

/// Handles the operation `PutApp`.
pub(crate) async fn put(
    changes: Arc<Changes>,
    operator: Operator,
    Path(app): Path<String>,
    Params(params): Params<ConfigParams>,
    Text(text): Text,
) -> Result<Json<ConfigApplied>> {
    let params = for_app(&changes, &app, params).await?;
    replace(&changes, operator, Source::File(Arc::new(text)), &params).await
}

/// Handles the operation `RemoveApp`.
pub(crate) async fn remove(
    changes: Arc<Changes>,
    operator: Operator,
    Path(app): Path<String>,
    Params(params): Params<ConfigParams>,
) -> Result<Json<ConfigApplied>> {
    let params = for_app(&changes, &app, params).await?;
    replace(&changes, operator, Source::NoObjects, &params).await
}

async fn for_app(changes: &Changes, app: &str, params: ConfigParams) -> Result<ConfigParams> {
    if params.app.is_some() || params.zone.is_some() || params.one_zone || params.parts_of.is_some()
    {
        return Err(ApiError::bad_request(
            "an app takes none of `app`, `zone`, `one_zone` and `parts_of`",
        ));
    }
    // This node may not have applied the team's previous change yet. Without a quorum, the change fails later anyway.
    let _ = changes.context.cluster.linearizable().await;
    Ok(ConfigParams { app: Some(parse(app)?), ..params })
}

fn parse(app: &str) -> Result<AppId> {
    app.parse().map_err(|error| ApiError::bad_request(format!("the app {app:?}: {error}")))
}

/// Checks that a file may resolve the conflicts between static records and the steered names of apps. Returns a note if
/// there are such records.
pub(super) fn check_contested(
    state: &State,
    records: &Records,
    is_app: bool,
    adopts: bool,
) -> Result<Option<String>, Faults> {
    let error = |record: RecordRef<'_>| {
        let (name, rtype) = (record.owner_name(), type_mnemonic(record.rtype));
        let advice = if !is_app {
            let owner = describe_owner(state.apps.owners.names.get(&name));
            format!("{owner} steers this name, so remove the record from this file")
        } else {
            "an operator without limits can replace it with --adopt".to_owned()
        };
        let message = format!("the main file has a static {rtype} record at this name: {advice}");
        Fault::new(format!("names[{name}]"), message)
    };
    let is_allowed = is_app && adopts;
    let refused = records.missing_in(&state.apps.adopted_records).filter(|_| !is_allowed);
    let mut errors = Vec::from_iter(refused.take(DIAGNOSTICS_MAX).map(error));
    errors.dedup();
    let names = BTreeSet::from_iter(records.iter().map(|record| record.owner_name()));
    let names = abbreviated_list(names, NAMES_LISTED_MAX);
    Faults(errors).or((!records.is_empty()).then(|| match (is_app, adopts) {
        (true, _) => format!("this replaces static records of {names}: delete them from the main file"),
        (false, true) => format!("this replaces steered names of apps with static records: {names}"),
        (false, false) => format!(
            "static records of {names} are ignored, because apps have adopted these names: delete the records from \
             this file"
        ),
    }))
}

/// Returns a change for each object that `put` adopts.
pub(super) fn adoptions(state: &State, put: &PutConfig) -> Vec<ObjectChange> {
    let Some(ownership) = put.ownership.as_ref().filter(|it| !it.adopted_from.is_empty()) else {
        return Vec::new();
    };
    let mut changes = Vec::new();
    macro_rules! compare {
        ($($kind:ident),+) => {$(
            for key in put.config.$kind.keys().filter(|key| state.config.$kind.contains_key(*key)) {
                let (old, new) = (state.apps.owners.$kind.get(key), ownership.owners.$kind.get(key));
                changes.extend((old != new).then(|| ObjectChange {
                    change: ChangeKind::Changed,
                    path: format!("{}[{key}]", stringify!($kind)),
                    lines: vec![format!("- in {}", describe_owner(old)), format!("+ in {}", describe_owner(new))],
                }));
            }
        )+};
    }
    compare!(monitors, pools, policies, names);
    changes
}

/// Returns the document to store with an app: JSON of moderate size, if the app has no secret headers.
pub(super) fn source(text: &str, own: &Config) -> Option<Arc<str>> {
    let has_secrets = own.monitors.values().any(|monitor| document::has_secrets(monitor));
    let compact = serde_json::from_str::<Value>(text).ok().filter(|_| !has_secrets)?.to_string();
    (compact.len() <= APP_SOURCE_BYTES_MAX).then(|| compact.into())
}
