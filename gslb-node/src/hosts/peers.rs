//! The exchange of lookup results between nodes. The leader requests the results from every node.

use super::{HostNames, LookupResult};
use crate::context::Context;
use futures::future::join_all;
use gslb_model::DnsName;
use std::collections::BTreeMap;

pub(crate) const PEER_PATH: &str = "/v1/host-names";

pub(crate) fn encode_lookups(own: &HostNames) -> Vec<u8> {
    postcard::to_stdvec(&own.found()).unwrap_or_default()
}

/// Returns the lookup results of this node and of every other node that responds.
pub(crate) async fn collect_lookups(
    context: &Context,
    own: &HostNames,
) -> Vec<BTreeMap<DnsName, LookupResult>> {
    let theirs = context.other_members().into_iter().map(|id| context.get_from_peer(id, PEER_PATH));
    let theirs = join_all(theirs).await.into_iter().flatten();
    let mut all: Vec<_> = theirs.filter_map(|body| postcard::from_bytes(&body).ok()).collect();
    all.push(own.found());
    all
}
