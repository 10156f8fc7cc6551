//! Warnings about regions that are not up in all of their pools.

use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use gslb_api::{HealthState, RegionPool, RegionStatus, WarningCode};
use gslb_model::{AppId, RegionId};
use gslb_state::State;

/// Returns a warning for each such region. With `app`, the regions have only the pools of that app.
pub(super) fn findings(
    state: &State,
    regions: &[RegionStatus],
    app: Option<&AppId>,
) -> Vec<Finding> {
    regions.iter().filter_map(|region| warning(state, region, app)).collect()
}

fn warning(state: &State, region: &RegionStatus, app: Option<&AppId>) -> Option<Finding> {
    let (topic, problem) = describe(region, app)?;
    let id: RegionId = region.id.parse().ok()?;

    // An app that has left a region has no critical problem. Neither has a region whose servers all elect a leader.
    let is_critical = region.state == HealthState::Down
        && app.is_none()
        && state.config.pools.values().any(|pool| pool.reaches(&id) && !pool.expects_one());
    let finding = Finding::warning(WarningCode::RegionOut, topic, problem).critical_if(is_critical);

    // Planned work is not the consequence of an incident in the region.
    let is_planned = matches!(region.own_state(), HealthState::Drained | HealthState::ForcedDown);
    Some(if is_planned { finding.object(id) } else { finding.region(&id) })
}

/// Returns the topic and the problem, or `None` if the region needs no warning.
fn describe(region: &RegionStatus, app: Option<&AppId>) -> Option<(&'static str, String)> {
    let (id, state) = (&region.id, region.own_state());
    let has_exceptions = matches!(region.state, HealthState::Failing | HealthState::Partial);
    let described = match state {
        HealthState::Up | HealthState::Unknown if has_exceptions => {
            let exceptions = region.pools.iter().filter(|pool| is_exception(pool));
            let pools = first_and_more(exceptions.map(|pool| &pool.pool));
            ("partial", format!("region {id} is up, except in pool {pools}"))
        }
        HealthState::Partial => ("partial", format!("region {id} is down in some pools")),
        HealthState::Failing => {
            ("failing", format!("region {id} fails its health checks and still gets clients"))
        }
        HealthState::Down if let Some(app) = app => {
            ("down", format!("region {id} is down for app {app}"))
        }
        HealthState::Down if region.site_state.is_some() => {
            ("down", format!("region {id} is down"))
        }
        HealthState::Down => ("down", format!("region {id} is down in every pool")),
        HealthState::Drained | HealthState::ForcedDown => {
            ("taken_out", format!("region {id} is {state} by an operator"))
        }
        _ => return None,
    };
    Some(described)
}

fn is_exception(pool: &RegionPool) -> bool {
    !pool.is_up || pool.sound < usize::from(pool.min_healthy) || pool.failing > 0
}
