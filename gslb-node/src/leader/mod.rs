//! The loop that runs the leader's tasks. It is the only place that starts and stops them.
//!
//! ```text
//! this node becomes leader -> the task of each feature runs -> leadership ends -> all tasks are dropped
//! ```

use crate::context::reports::Reports;
use crate::context::{Context, Operator};
use crate::control::admission::{delegations, propose};
use crate::control::changes::Changes;
use crate::drills::leader::Supervisor;
use crate::features::Features;
use crate::{
    anycast, capacity, dnssec, drills, geoip, health, hosts, latency, rollback, webhooks, zones,
};
use futures::{FutureExt, TryFutureExt};
use gslb_consensus::raft::Role;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Interval at which a node checks whether it is the leader.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Runs the leader's tasks whenever this node is the leader. The tasks and their local state are dropped when
/// leadership ends.
pub(crate) async fn lead(features: Arc<Features>, reports: Arc<Reports>, changes: Arc<Changes>) {
    let Features { context, trial_runner, capacity, dnssec, host_names, latency, zones, .. } =
        &*features;
    let propose = |command| propose(&changes, command, Operator::leader()).map_ok(drop).boxed();
    let supervisor = Supervisor { context, capacity, propose: &propose };
    let passes_trial =
        move |command| async move { trial_runner.try_scheduled_keys(&command).await };
    loop {
        until_leading(context, true).await;
        tokio::select! {
            () = until_leading(context, false) => {}
            () = rollback::lead(context) => return,
            () = drills::leader::watch(&supervisor, &features.incidents) => return,
            () = drills::measurements::record(&reports, zones) => return,
            () = webhooks::deliver::lead(context) => return,
            () = webhooks::expiries::lead(&features.expiries, &reports) => return,
            () = hosts::leader::commit_addresses(context, host_names) => return,
            () = hosts::alias_targets::watch(context, host_names) => return,
            () = latency::leader::run(latency, &reports, trial_runner) => return,
            () = capacity::leader::load_shedding::watch(capacity) => return,
            () = capacity::leader::errors::pools::watch(capacity) => return,
            () = health::undone_moves::watch(context) => return,
            () = anycast::leader::record_observers(context) => return,
            () = geoip::leader::run(&reports) => return,
            () = zones::secondary::leader::run(zones, capacity) => return,
            () = zones::primary::serials::run(zones) => return,
            () = capacity::leader::server_shares::reconcile(capacity) => return,
            () = delegations::dynamic::watch(&changes) => return,
            () = dnssec::leader::run(dnssec, &reports, passes_trial) => return,
        }
    }
}

async fn until_leading(context: &Context, is_leader: bool) {
    while (context.cluster.status().role == Role::Leader) != is_leader {
        sleep(POLL_INTERVAL).await;
    }
}
