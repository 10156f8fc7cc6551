//! Hints for error messages: the overrides, weights and drills that are active on a target, and the commands that clear
//! them.

use super::overrides::word;
use crate::CtlError;
use crate::client::Client;
use gslb_api::operations::{ListDrills, ListNodes, ListOverrides, ListWeights};
use gslb_api::{DrillsReply, NodesReply, OverrideLine, WeightsReply};

/// An active setting on a target, and the command that clears it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ActiveSetting {
    description: String,
    pub(super) clear_command: String,
}

/// Adds the hints for `settings` to a refusal. Other errors are returned unchanged.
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
    /// Returns a line to append to an error message.
    pub(crate) fn hint(&self) -> String {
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
pub(crate) async fn active_settings(client: &Client, target: &str) -> Vec<ActiveSetting> {
    let overrides: Vec<OverrideLine> = client.get(ListOverrides).await.unwrap_or_default();
    let weights: Option<WeightsReply> = client.get(ListWeights).await.ok();
    let drills: Option<DrillsReply> = client.get(ListDrills).await.ok();
    let nodes: Option<NodesReply> = client.get(ListNodes).await.ok();
    let mut settings = Vec::new();
    let mut add =
        |description, clear_command| settings.push(ActiveSetting { description, clear_command });
    for entry in overrides.iter().filter(|entry| entry.target == target) {
        let pool = entry.pool.as_deref();
        let description = format!("{} is {}", describe_target(target, pool), word(entry.kind));
        add(description, format!("gslbctl clear {target}{}", pool_option(pool)));
    }
    for entry in weights.iter().flat_map(|reply| &reply.weights).filter(|it| it.region == target) {
        let (pool, weight) = (entry.pool.as_deref(), entry.runtime.weight);
        let subject = describe_target(target, pool);
        add(
            format!("{subject} has the runtime weight {weight}"),
            clear_weight_command(target, pool),
        );
    }
    for drill in drills.iter().flat_map(|reply| &reply.running).filter(|it| it.region == target) {
        let (id, subject) = (drill.id, describe_target(target, drill.pool.as_deref()));
        add(format!("drill {id} is running on {subject}"), format!("gslbctl drill stop {id}"));
    }
    if nodes.iter().flat_map(|reply| &reply.nodes).any(|it| it.name == target && it.seat.drained) {
        add(format!("node {target} is drained"), format!("gslbctl node drain {target} --clear"));
    }
    settings
}

fn describe_target(target: &str, pool: Option<&str>) -> String {
    pool.map_or_else(|| target.to_owned(), |pool| format!("pool {pool} in {target}"))
}
