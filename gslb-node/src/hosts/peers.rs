//! The exchange of lookup results between nodes. The leader requests the results from every node.

use super::{Found, HostNames};
use crate::context::Context;
use futures::future::join_all;
use gslb_model::DnsName;
use std::collections::BTreeMap;

pub(crate) const PEER_PATH: &str = "/v1/host-names";

pub(crate) fn told_hosts(own: &HostNames) -> Vec<u8> {
    postcard::to_stdvec(&own.found()).unwrap_or_default()
}

/// Returns the lookup results of this node and of every other node that responds.
pub(crate) async fn found_hosts(
    context: &Context,
    own: &HostNames,
) -> Vec<BTreeMap<DnsName, Found>> {
    let theirs = context.others().into_iter().map(|id| context.got_from(id, PEER_PATH));
    let theirs = join_all(theirs).await.into_iter().flatten();
    let mut all: Vec<_> = theirs.filter_map(|body| postcard::from_bytes(&body).ok()).collect();
    all.push(own.found());
    all
}
