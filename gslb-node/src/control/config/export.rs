//! API handlers that export the configuration, or one policy, as a traffic file.

use super::dynamic_records;
use super::notes::runtime_notes;
use crate::context::{ApiError, Context, Params, Principal, Read, Result};
use axum::extract::Path;
use axum::http::HeaderName;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use gslb_api::{EXPORT_HEADER_PREFIX, ExportParams, PolicyReply};
use gslb_model::text::sanitize;
use gslb_model::{Config, document};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

/// Response header with the revision of the last configuration change. Clients pass its value as `expect`.
const CONFIG_REVISION: HeaderName = HeaderName::from_static("gslb-config");

/// Handles the operation `ExportConfig`.
pub(crate) async fn export(
    context: Arc<Context>,
    Extension(principal): Extension<Principal>,
    Params(ExportParams { consistency, app, all }): Params<ExportParams>,
) -> Result<Response> {
    let (state, _) = context.read(consistency).await?;
    let at = state.config_revision();
    let mut notes = runtime_notes(&state, &state, app.as_ref());
    match &app {
        Some(_) if all => return Err(ApiError::bad_request("`app` and `all` exclude each other")),
        Some(app) => state.check_app(app)?,
        None => {
            notes.extend(dynamic_records::export_comments(&state));
            let apps = state.apps.owners.apps().into_iter().filter(|_| !all);
            notes.extend(
                apps.map(|app| {
                    format!("app {app} is not in this file: gslbctl export --app {app}")
                }),
            );
        }
    }
    let mut text = format!("{EXPORT_HEADER_PREFIX}{at}\n");
    for note in notes {
        let _ = writeln!(text, "# {}", sanitize(&note, &[]));
    }
    let declared = if all { Arc::clone(&state.config) } else { state.declared_by(app.as_ref()) };
    let mut redacted = Arc::unwrap_or_clone(declared);
    document::hide(&mut redacted, |id| principal.secrecy_of(state.apps.owners.monitors.get(id)));
    text.push_str(&document::write(&redacted));
    let headers =
        [(CONTENT_TYPE, "application/toml".to_owned()), (CONFIG_REVISION, at.to_string())];
    Ok((headers, text).into_response())
}

/// Handles the operation `GetPolicy`.
pub(crate) async fn policy(
    Path(policy): Path<String>,
    Read { state, read }: Read,
) -> Result<Json<PolicyReply>> {
    let Some(declared) = state.config.policies.get(policy.as_str()) else {
        return Err(ApiError::not_found(format!("there is no policy {policy}")));
    };
    let filters = declared.filters.iter().map(|filter| filter.keyword().to_owned()).collect();
    let policies: BTreeMap<_, _> =
        [(declared.id.clone(), Arc::clone(declared))].into_iter().collect();
    let text = document::write(&Config { policies, ..Config::default() });
    Ok(Json(PolicyReply { revision: state.revision(), read, policy, filters, text }))
}
