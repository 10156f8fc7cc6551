//! The exchange of lookup results between nodes. The leader and `status` poll every node, and a node that checks a new
//! configuration requests lookups of its new names.

use super::HostNames;
use super::new_names::{LOOKUP_TIMEOUT, NEW_NAMES_MAX};
use super::report::{Report, Reports};
use super::resolver::{Answer, MAX_CONCURRENT_LOOKUPS};
use crate::context::Context;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use futures::stream::FuturesUnordered;
use gslb_model::DnsName;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

/// `GET` returns the results of the periodic lookups. `POST` looks up the names in the request.
pub(crate) const PEER_PATH: &str = "/v1/host-names";

/// Time for a request to travel to another node and back, in addition to the time for its lookups.
const TRANSIT_TIMEOUT: Duration = Duration::from_millis(400);

/// One node's answers to a request for lookups.
pub(super) type Answers = BTreeMap<DnsName, Answer>;

/// Returns the members whose lookups count: this node, and the others that are not silent.
pub(super) fn live_members(context: &Context) -> Vec<u64> {
    let others = context.other_serving_members().into_iter();
    others.filter(|id| !context.heartbeats.is_silent(*id)).chain([context.node_id()]).collect()
}

/// Requests lookups from this node and from every other member that is not silent. Each future returns `None` if its
/// node does not respond.
pub(super) fn request_lookups<'r>(
    context: &'r Context,
    own: &'r HostNames,
    names: &'r BTreeSet<DnsName>,
    within: Duration,
) -> FuturesUnordered<BoxFuture<'r, Option<Answers>>> {
    let request = Bytes::from(postcard::to_vec(&(within, names)).unwrap_or_default());
    let requests = FuturesUnordered::new();
    requests.push(look_up_now(own, names, within).map(Some).boxed());
    for id in
        context.other_serving_members().into_iter().filter(|id| !context.heartbeats.is_silent(*id))
    {
        let (peer, request) = (context.cluster.peer(id), request.clone());
        let answers = async move {
            let response = timeout(within + TRANSIT_TIMEOUT, peer.post(PEER_PATH, request)).await;
            let (200, body) = response.ok()?.ok()? else { return None };
            postcard::from_bytes::<Answers>(&body).ok()
        };
        requests.push(answers.boxed());
    }
    requests
}

/// `POST /v1/host-names`: looks up names for another member, which is checking a new configuration.
pub(crate) async fn look_up_for_peer(own: Arc<HostNames>, request: Bytes) -> Vec<u8> {
    let (within, names): (Duration, BTreeSet<DnsName>) =
        postcard::from_bytes(&request).unwrap_or_default();
    let answers = look_up_now(&own, &names, within.min(LOOKUP_TIMEOUT)).await;
    postcard::to_vec(&answers).unwrap_or_default()
}

async fn look_up_now(own: &HostNames, names: &BTreeSet<DnsName>, within: Duration) -> Answers {
    let Some(resolver) = own.resolver.get() else { return Answers::new() };
    let permits = &Semaphore::new(MAX_CONCURRENT_LOOKUPS);
    let (deadline, mut lookups) = (Instant::now() + within, Vec::new());
    for name in names.iter().take(NEW_NAMES_MAX) {
        lookups.push(async move {
            let _permit = permits.acquire().await;
            (name.clone(), resolver.look_up(name, deadline).await)
        });
    }
    join_all(lookups).await.into_iter().collect()
}

pub(crate) fn encode_lookups(own: &HostNames) -> Vec<u8> {
    own.report().encode()
}

/// Returns the lookup results of this node and of every other member that responds. Sends no requests if this node
/// tracks no names.
pub(crate) async fn collect_lookups(context: &Context, own: &HostNames) -> Reports {
    let own = own.report();
    if own.0.is_empty() {
        return Reports::new();
    }
    let theirs = context.other_serving_members().into_iter().map(|id| async move {
        Some((id, Report::decode(&context.get_from_peer(id, PEER_PATH).await?)?))
    });
    let mut all: Reports = join_all(theirs).await.into_iter().flatten().collect();
    all.insert(context.node_id(), own);
    all
}
