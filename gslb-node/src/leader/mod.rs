//! What only the leader does beside Raft: a file for each duty, and the one place that asks whether this node leads.

use crate::control::Api;
use crate::{anycast, capacity, dnssec, drills, geoip, hosts, latency, zones};
use gslb_consensus::raft::{Origin, Role};
use gslb_state::{Command, Reply};
use std::time::Duration;
use tokio::time::sleep;

/// How often a node looks whether it leads.
const LOOK: Duration = Duration::from_millis(250);

/// Does the leader's duties while this node leads, for as long as it lives. What they remember goes with the office.
pub(crate) async fn lead(api: Api) {
    loop {
        until_leading(&api, true).await;
        tokio::select! {
            () = until_leading(&api, false) => {}
            () = drills::leader::watch(&api) => return,
            () = hosts::leader::follow(&api) => return,
            () = latency::leader::follow(&api) => return,
            () = capacity::leader::load_shedding::watch(&api) => return,
            () = anycast::leader::follow(&api) => return,
            () = geoip::leader::follow(&api) => return,
            () = zones::secondary::leader::follow(&api) => return,
            () = zones::primary::serials::follow(&api) => return,
            () = capacity::leader::server_shares::follow(&api) => return,
            () = dnssec::leader::follow(&api) => return,
        }
    }
}

async fn until_leading(api: &Api, leads: bool) {
    while (api.parts.cluster.status().role == Role::Leader) != leads {
        sleep(LOOK).await;
    }
}

/// Proposes a change of the leader's own; tells whether it was made. A refusal is no fault: the last leader may have
/// been faster.
pub(crate) async fn propose(api: &Api, command: Command) -> bool {
    let what = command.summary();
    match api.parts.cluster.propose(command, Origin::new("leader")).await {
        Ok(Reply::Done { .. }) => return true,
        Ok(Reply::Refused { message, .. }) => tracing::debug!(what, message, "not needed"),
        Err(error) => tracing::warn!(what, %error, "the leader's change failed"),
    }
    false
}
