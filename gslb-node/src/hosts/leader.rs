//! The leader task that collects the nodes' lookup results and commits the addresses of host names.

use super::peers::found_hosts;
use super::{Found, HostNames, agreed, foreign_names};
use crate::context::Context;
use gslb_model::DnsName;
use gslb_state::Command;
use gslb_state::hosts::PutHosts;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const LOOK: Duration = Duration::from_secs(1);

pub(crate) async fn follow(context: &Context, own: &HostNames) {
    let mut names: (Option<Arc<_>>, BTreeSet<DnsName>) = (None, BTreeSet::new());
    loop {
        sleep(LOOK).await;
        let state = context.cluster.state();
        if names.0.as_ref().is_none_or(|known| !Arc::ptr_eq(known, &state.config)) {
            names = (Some(Arc::clone(&state.config)), foreign_names(&state.config));
        }
        let names = &names.1;
        if names.is_empty() && state.hosts.is_empty() {
            continue;
        }
        let told = found_hosts(context, own).await;
        let mut hosts: BTreeMap<DnsName, Option<Vec<_>>> = BTreeMap::new();
        for name in names {
            let found: Vec<&Found> = told.iter().filter_map(|of| of.get(name)).collect();
            let before = state.hosts.get(name);
            let now = agreed(before, &found, state.nodes.len());
            if now.as_ref() != before {
                hosts.insert(name.clone(), now);
            }
        }
        let unused = state.hosts.keys().filter(|name| !names.contains(*name));
        hosts.extend(unused.map(|name| (name.clone(), None)));
        if !hosts.is_empty() {
            context.propose_as_leader(Command::PutHosts(PutHosts { hosts })).await;
        }
    }
}
