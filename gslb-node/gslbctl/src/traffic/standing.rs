//! Hints for error messages: the overrides, weights and drills that are active on a target, and the commands that clear
//! them.

use super::overrides::word;
use crate::client::Client;
use crate::{CtlError, Session};
use gslb_api::{DrillsReply, NodesReply, OverrideLine, ReadParams, WeightsReply};

/// An active setting on a target, and the command that clears it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Standing {
    what: String,
    pub(super) ends_by: String,
}

/// Adds hints about the target's active settings to a "not found" error. Other errors are returned unchanged.
pub(super) async fn or_what_stands(session: &Session, error: CtlError, target: &str) -> CtlError {
    match session.client() {
        Ok(client) if error.is_not_found() => with_hints(error, &standing(&client, target).await),
        _ => error,
    }
}

/// Returns a hint for each active setting on a region or endpoint, as lines to append to an error message.
pub(crate) async fn what_stands(client: &Client, target: &str) -> Vec<String> {
    standing(client, target).await.iter().map(Standing::hint).collect()
}

pub(super) fn with_hints(error: CtlError, standing: &[Standing]) -> CtlError {
    let CtlError::Refused { status, mut body } = error else { return error };
    for one in standing {
        if !body.message.contains(&one.ends_by) {
            body.message += &one.hint();
        }
    }
    CtlError::Refused { status, body }
}

impl Standing {
    fn hint(&self) -> String {
        format!("\n{}: `{}` ends it", self.what, self.ends_by)
    }
}

pub(super) fn weight(region: &str, pool: Option<&str>) -> String {
    format!("gslbctl set-weight {region} --clear{}", of_pool(pool))
}

fn of_pool(pool: Option<&str>) -> String {
    pool.map_or_else(String::new, |pool| format!(" --pool {pool}"))
}

/// Fetches the active settings on the region, endpoint or node called `target`. Failed requests are ignored, because
/// the result is only a hint.
pub(super) async fn standing(client: &Client, target: &str) -> Vec<Standing> {
    let ask = ReadParams::default();
    let overrides: Vec<OverrideLine> = client.get("/v1/overrides", &ask).await.unwrap_or_default();
    let weights: Option<WeightsReply> = client.get("/v1/weights", &ask).await.ok();
    let drills: Option<DrillsReply> = client.get("/v1/drills", &ask).await.ok();
    let nodes: Option<NodesReply> = client.get("/v1/nodes", &ask).await.ok();
    let overrides = overrides.iter().filter(|of| of.target == target).map(|of| Standing {
        what: format!("{} is {}", place(target, of.pool.as_deref()), word(of.kind)),
        ends_by: format!("gslbctl clear {target}{}", of_pool(of.pool.as_deref())),
    });
    let weights = weights.iter().flat_map(|reply| &reply.weights);
    let weights = weights.filter(|of| of.region == target).map(|of| Standing {
        what: format!(
            "{} has the runtime weight {}",
            place(target, of.pool.as_deref()),
            of.runtime.weight
        ),
        ends_by: weight(target, of.pool.as_deref()),
    });
    let drills = drills.iter().flat_map(|reply| &reply.running);
    let drills = drills.filter(|drill| drill.region == target).map(|drill| Standing {
        what: format!("drill {} is running on {}", drill.id, place(target, drill.pool.as_deref())),
        ends_by: format!("gslbctl drill stop {}", drill.id),
    });
    let nodes = nodes.iter().flat_map(|reply| &reply.nodes);
    let nodes = nodes.filter(|node| node.name == target && node.seat.drained).map(|_| Standing {
        what: format!("node {target} is drained"),
        ends_by: format!("gslbctl node drain {target} --clear"),
    });
    overrides.chain(weights).chain(drills).chain(nodes).collect()
}

fn place(target: &str, pool: Option<&str>) -> String {
    pool.map_or_else(|| target.to_owned(), |pool| format!("pool {pool} in {target}"))
}
