//! Lists the emergency changes that are not committed, for the API and the metrics.

use crate::context::Context;
use crate::telemetry::{Exposition, by};
use gslb_api::{EmergencyLine, EmergencyState};
use gslb_model::AppId;
use gslb_state::emergency::{EmergencyChange, Outcome};
use std::fmt;

/// Returns the uncommitted changes of this node, followed by the dropped changes that are not acknowledged.
pub(crate) fn all(context: &Context, app: Option<&AppId>) -> Vec<EmergencyLine> {
    let view = context.cluster.emergency_view();
    let is_wanted =
        |change: &EmergencyChange| app.is_none_or(|app| change.concerns(app, &view.state));
    let pending = view.changes.iter().filter(|it| is_wanted(&it.change)).map(|pending| {
        let (state, conflict) = match pending.outcome {
            Outcome::Applied => (EmergencyState::Active, None),
            Outcome::Expired => (EmergencyState::Expired, None),
            Outcome::Superseded => (EmergencyState::Superseded, None),
            Outcome::Dropped(_) => (EmergencyState::Conflicting, Some(pending.detail.clone())),
        };
        line(&pending.change, state, conflict)
    });
    let dropped =
        view.state.emergencies.dropped.iter().filter(|it| is_wanted(&it.change)).map(|dropped| {
            line(&dropped.change, EmergencyState::Dropped, Some(dropped.detail.clone()))
        });
    pending.chain(dropped).collect()
}

/// Returns the changes that `status` shows: all but the expired and superseded ones.
pub(crate) fn noteworthy(context: &Context) -> Vec<EmergencyLine> {
    let mut lines = all(context, None);
    lines.retain(|line| line.is_active() || line.conflict.is_some());
    lines
}

fn line(
    change: &EmergencyChange,
    state: EmergencyState,
    conflict: Option<String>,
) -> EmergencyLine {
    EmergencyLine {
        id: change.id.to_string(),
        state,
        change: change.summary(),
        actor: change.author.clone(),
        reason: change.reason.clone(),
        node: change.node_name.clone(),
        at_ms: change.made_ms,
        expires_ms: change.expires_ms(),
        conflict,
    }
}

pub(crate) fn write_metrics(context: &Context, out: &mut Exposition<'_>) -> fmt::Result {
    let lines = all(context, None);
    let states = [EmergencyState::Active, EmergencyState::Conflicting, EmergencyState::Dropped];
    let counts = states.map(|state| {
        (state.to_string(), lines.iter().filter(|line| line.state == state).count() as f64)
    });
    let help = "Emergency changes by state: served without a commit, withheld because of a conflict, or dropped \
                and not acknowledged";
    out.gauges("emergency_changes", help, by("state", counts))
}
