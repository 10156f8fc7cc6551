//! Zones whose primary has sent a NOTIFY: any member takes it, and the leader acts.

use crate::control::Api;
use crate::zones::lock;
use gslb_model::DnsName;
use std::collections::BTreeSet;
use std::sync::Mutex;
use tokio::sync::Notify;

pub(crate) const PEER_PATH: &str = "/v1/notified";

#[derive(Default)]
pub(crate) struct Notified {
    zones: Mutex<BTreeSet<DnsName>>,
    wake: Notify,
}

impl Notified {
    /// Waits until there are some.
    pub(crate) async fn take(&self) -> BTreeSet<DnsName> {
        self.wake.notified().await;
        std::mem::take(&mut lock(&self.zones))
    }
}

impl Api {
    /// False: the leader cannot be reached.
    pub(crate) async fn tell_leader_of_notify(&self, apex: &DnsName) -> bool {
        let cluster = &self.parts.cluster;
        match cluster.status().leader {
            Some(leader) if leader == self.node_id() => {
                self.note_notify(&apex.to_string());
                true
            }
            Some(leader) => {
                matches!(cluster.peer(leader).post(PEER_PATH, apex.to_string()).await, Ok((200, _)))
            }
            None => false,
        }
    }

    pub(crate) fn note_notify(&self, apex: &str) {
        let state = self.parts.cluster.state();
        if let Some(apex) = apex.parse().ok().filter(|of| state.secondary_zones.contains_key(of)) {
            lock(&self.transfers.notified.zones).insert(apex);
            self.transfers.notified.wake.notify_one();
        }
    }
}
