//! Hints for error messages: the overrides, weights and drills that are active on a target, and the commands that clear
//! them.

use super::overrides::word;
use crate::client::Client;
use crate::{CtlError, Session};
use gslb_api::{DrillsReply, NodesReply, OverrideLine, ReadParams, WeightsReply};

/// An active setting on a target, and the command that clears it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ActiveSetting {
    description: String,
    pub(super) clear_command: String,
}

/// Adds hints about the target's active settings to a "not found" error. Other errors are returned unchanged.
pub(super) async fn add_hints_if_not_found(
    session: &Session,
    error: CtlError,
    target: &str,
) -> CtlError {
    match session.client() {
        Ok(client) if error.is_not_found() => {
            with_hints(error, &active_settings(&client, target).await)
        }
        _ => error,
    }
}

/// Returns a hint for each active setting on a region or endpoint, as lines to append to an error message.
pub(crate) async fn active_setting_hints(client: &Client, target: &str) -> Vec<String> {
    active_settings(client, target).await.iter().map(ActiveSetting::hint).collect()
}

pub(super) fn with_hints(error: CtlError, settings: &[ActiveSetting]) -> CtlError {
    let CtlError::Refused { status, mut body } = error else { return error };
    for setting in settings {
        if !body.message.contains(&setting.clear_command) {
            body.message += &setting.hint();
        }
    }
    CtlError::Refused { status, body }
}

impl ActiveSetting {
    fn hint(&self) -> String {
        format!("\n{}: `{}` ends it", self.description, self.clear_command)
    }
}

pub(super) fn clear_weight_command(region: &str, pool: Option<&str>) -> String {
    format!("gslbctl set-weight {region} --clear{}", pool_option(pool))
}

fn pool_option(pool: Option<&str>) -> String {
    pool.map_or_else(String::new, |pool| format!(" --pool {pool}"))
}

/// Fetches the active settings on the region, endpoint or node called `target`. Failed requests are ignored, because
/// the result is only a hint.
pub(super) async fn active_settings(client: &Client, target: &str) -> Vec<ActiveSetting> {
    let params = ReadParams::default();
    let overrides: Vec<OverrideLine> =
        client.get("/v1/overrides", &params).await.unwrap_or_default();
    let weights: Option<WeightsReply> = client.get("/v1/weights", &params).await.ok();
    let drills: Option<DrillsReply> = client.get("/v1/drills", &params).await.ok();
    let nodes: Option<NodesReply> = client.get("/v1/nodes", &params).await.ok();
    let overrides =
        overrides.iter().filter(|entry| entry.target == target).map(|entry| ActiveSetting {
            description: format!(
                "{} is {}",
                describe_target(target, entry.pool.as_deref()),
                word(entry.kind)
            ),
            clear_command: format!("gslbctl clear {target}{}", pool_option(entry.pool.as_deref())),
        });
    let weights = weights.iter().flat_map(|reply| &reply.weights);
    let weights = weights.filter(|entry| entry.region == target).map(|entry| ActiveSetting {
        description: format!(
            "{} has the runtime weight {}",
            describe_target(target, entry.pool.as_deref()),
            entry.runtime.weight
        ),
        clear_command: clear_weight_command(target, entry.pool.as_deref()),
    });
    let drills = drills.iter().flat_map(|reply| &reply.running);
    let drills = drills.filter(|drill| drill.region == target).map(|drill| ActiveSetting {
        description: format!(
            "drill {} is running on {}",
            drill.id,
            describe_target(target, drill.pool.as_deref())
        ),
        clear_command: format!("gslbctl drill stop {}", drill.id),
    });
    let nodes = nodes.iter().flat_map(|reply| &reply.nodes);
    let nodes =
        nodes.filter(|node| node.name == target && node.seat.drained).map(|_| ActiveSetting {
            description: format!("node {target} is drained"),
            clear_command: format!("gslbctl node drain {target} --clear"),
        });
    overrides.chain(weights).chain(drills).chain(nodes).collect()
}

fn describe_target(target: &str, pool: Option<&str>) -> String {
    pool.map_or_else(|| target.to_owned(), |pool| format!("pool {pool} in {target}"))
}
