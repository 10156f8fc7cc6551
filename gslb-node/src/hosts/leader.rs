//! The leader task that collects the nodes' lookup results and commits the addresses of host names.

use super::peers::collect_lookups;
use super::{HostNames, LookupResult, foreign_names, merge_lookups};
use crate::context::Context;
use gslb_model::DnsName;
use gslb_state::Command;
use gslb_state::hosts::PutHosts;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) async fn commit_addresses(context: &Context, own: &HostNames) {
    let mut names: (Option<Arc<_>>, BTreeSet<DnsName>) = (None, BTreeSet::new());
    loop {
        sleep(POLL_INTERVAL).await;
        let state = context.cluster.state();
        if names.0.as_ref().is_none_or(|known| !Arc::ptr_eq(known, &state.config)) {
            names = (Some(Arc::clone(&state.config)), foreign_names(&state.config));
        }
        let names = &names.1;
        if names.is_empty() && state.hosts.is_empty() {
            continue;
        }
        let reports = collect_lookups(context, own).await;
        let mut hosts: BTreeMap<DnsName, Option<Vec<_>>> = BTreeMap::new();
        for name in names {
            let found: Vec<&LookupResult> =
                reports.iter().filter_map(|report| report.get(name)).collect();
            let before = state.hosts.get(name);
            let now = merge_lookups(before, &found, state.nodes.len());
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
