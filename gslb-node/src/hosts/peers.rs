//! What the nodes find behind host names; the leader asks every node for it.

use crate::control::Api;
use crate::hosts::Found;
use futures::future::join_all;
use gslb_model::DnsName;
use std::collections::BTreeMap;

pub(crate) const PEER_PATH: &str = "/v1/host-names";

impl Api {
    pub(crate) fn told_hosts(&self) -> Vec<u8> {
        postcard::to_stdvec(&self.host_names.found()).unwrap_or_default()
    }

    /// What each node that answers has found, this one included.
    pub(crate) async fn found_hosts(&self) -> Vec<BTreeMap<DnsName, Found>> {
        let theirs = self.others().into_iter().map(|id| self.got_from(id, PEER_PATH));
        let theirs = join_all(theirs).await.into_iter().flatten();
        let mut all: Vec<_> = theirs.filter_map(|body| postcard::from_bytes(&body).ok()).collect();
        all.push(self.host_names.found());
        all
    }
}
