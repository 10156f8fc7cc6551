//! The API handler that lists all runtime settings.

use crate::capacity::leader::errors::pools::automatic_limit;
use crate::context::{Context, Params, Principal, Result, now_ms};
use axum::{Extension, Json};
use gslb_api::{AcceptedErrorsLine, SettingKind, SettingLine, SettingsParams, SettingsReply};
use gslb_model::AppId;
use gslb_state::settings::{Setting, SettingTarget, SettingValue};
use gslb_state::{Grant, OverrideKind, OverrideTarget, State, format_weights};
use std::sync::Arc;

/// Handles the operation `ListSettings`.
pub(crate) async fn runtime_settings(
    context: Arc<Context>,
    Extension(caller): Extension<Principal>,
    Params(params): Params<SettingsParams>,
) -> Result<Json<SettingsReply>> {
    let (state, read) = context.read_settings(&params).await?;
    let settings =
        state.settings().into_iter().map(|setting| line(&state, &caller.grant, setting)).collect();
    Ok(Json(SettingsReply {
        revision: state.revision(),
        read,
        now_ms: now_ms(&state),
        settings,
        accepted_errors: accepted_errors(&state, params.app.as_ref()),
    }))
}

/// Returns the error rates that are accepted now, in all pools or in those of one app.
fn accepted_errors(state: &State, app: Option<&AppId>) -> Vec<AcceptedErrorsLine> {
    let mut lines = Vec::new();
    for (key @ (pool, region), relearned) in state.relearned.iter() {
        let errors_permille = state.accepted_errors(key);
        let is_selected = app.is_none() || state.apps.owner_of_pool(pool) == app;
        if errors_permille > 0 && is_selected {
            lines.push(AcceptedErrorsLine {
                pool: pool.to_string(),
                region: region.to_string(),
                errors_permille,
                limit_permille: automatic_limit(errors_permille),
                since_ms: relearned.at_ms,
                expires_ms: relearned.expires_ms(),
            });
        }
    }
    lines
}

fn line(state: &State, grant: &Grant, setting: Setting<'_>) -> SettingLine {
    let (kind, value) = match setting.value {
        SettingValue::Override(OverrideKind::Drain) => (SettingKind::Drain, None),
        SettingValue::Override(OverrideKind::ForceUp) => (SettingKind::ForceUp, None),
        SettingValue::Override(OverrideKind::ForceDown) => (SettingKind::ForceDown, None),
        SettingValue::Weight(weight) => (SettingKind::Weight, Some(weight.into())),
        SettingValue::Split(_) => (SettingKind::Split, None),
        SettingValue::Shift { per_mille } => (SettingKind::Shift, Some(per_mille.into())),
        SettingValue::Drill { id } => (SettingKind::Drill, Some(id)),
        SettingValue::ProbePause => (SettingKind::ProbePause, None),
    };
    let (target, pool) = match &setting.target {
        SettingTarget::Endpoints(OverrideTarget::Region(region))
        | SettingTarget::App(_, region) => (region.to_string(), None),
        SettingTarget::Endpoints(OverrideTarget::Pool(pool, region)) => {
            (region.to_string(), Some(pool.to_string()))
        }
        SettingTarget::Endpoints(OverrideTarget::Endpoint(id)) => (id.to_string(), None),
        SettingTarget::Split(pool) => (pool.to_string(), Some(pool.to_string())),
        SettingTarget::Share(name, pool) => (name.to_string(), Some(pool.to_string())),
    };
    let (owner, region) = setting.target.app_and_region(state);
    // The weights and shifts of version 0.5 have their reasons only in the audit trail.
    let audited = state.audit.at(setting.changed).filter(|_| setting.origin == Default::default());
    let is_app_wide = matches!(setting.whole_target(), SettingTarget::App(..));
    SettingLine {
        kind,
        value,
        description: describe(state, &setting),
        target,
        region: region.map(String::from),
        pool,
        app: owner.filter(|_| is_app_wide).cloned(),
        owner: setting.author.to_owned(),
        expires_ms: setting.expires_ms,
        changed: setting.changed,
        may_end: state.may_steer(grant, &setting.target)
            && state.may_end(grant, &setting.target, setting.origin.is_protected),
        reason: audited.map_or(setting.origin.reason, |entry| entry.reason.clone()),
    }
}

fn describe(state: &State, setting: &Setting<'_>) -> String {
    if let SettingTarget::Split(pool) = &setting.target
        && let Some(split) = state.splits_of(pool).iter().find(|it| it.changed == setting.changed)
    {
        return format!("split {}", format_weights(&split.weights));
    }
    setting.value.to_string()
}
