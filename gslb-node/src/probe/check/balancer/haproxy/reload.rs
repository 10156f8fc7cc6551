//! Keeps failed servers failed across a reload. A new HAProxy process lists every server as up until its first check.

use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};

use super::page::{Proxy, ServerState};

/// The IDs of the servers that had failed on the previous page.
#[derive(Default)]
pub(in crate::probe::check::balancer) struct FailedServers(Mutex<HashSet<String>>);

impl FailedServers {
    /// Marks the servers as failed that had failed before and have not been checked since. Records all failed servers
    /// for the next page.
    pub(super) fn carry_over(&self, proxies: &mut [Proxy]) {
        let mut failed = self.0.lock();
        let unchecked = unchecked_servers(proxies);
        let mut still_failed = HashSet::new();
        for server in proxies.iter_mut().flat_map(|proxy| &mut proxy.servers) {
            if server.state == ServerState::Serving
                && unchecked.contains(&server.id)
                && failed.contains(&server.id)
            {
                server.state = ServerState::Failed;
            }
            if server.state == ServerState::Failed {
                still_failed.insert(server.id.clone());
            }
        }
        *failed = still_failed;
    }
}

/// Returns the IDs of the unchecked servers, and of the servers that track an unchecked server directly or in a chain.
fn unchecked_servers(proxies: &[Proxy]) -> HashSet<String> {
    let mut trackers: HashMap<&str, Vec<&str>> = HashMap::new();
    let mut pending: Vec<&str> = Vec::new();
    for server in proxies.iter().flat_map(|proxy| &proxy.servers) {
        match server.tracked.as_deref() {
            Some(tracked) => trackers.entry(tracked).or_default().push(server.id.as_str()),
            None if server.is_unchecked => pending.push(server.id.as_str()),
            None => {}
        }
    }
    let mut unchecked = HashSet::new();
    while let Some(id) = pending.pop() {
        pending.extend(trackers.remove(id).unwrap_or_default());
        unchecked.insert(id.to_owned());
    }
    unchecked
}
