//! The simulated network of a test cluster. It delivers each call by the ID of the receiver.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::future::pending;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::StreamExt as _;
use tokio::time::sleep;

use crate::raft::Cluster;
use crate::raft::core::Core;
use crate::raft::simulation::{Call, CallFuture, DeliveryError, OpenFuture, Routes, Transport};

const ONE_WAY_DELAY: Duration = Duration::from_millis(1);

/// The size from which a call counts as large. A full piece of incompressible data is larger.
const LARGE_CALL_BYTES: usize = 8_000;

/// A fault of the link that leads to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::raft) enum LinkFault {
    /// Large calls share this number of bytes per second.
    Slow(u32),
    /// Large calls never arrive, as behind an MTU black hole.
    BlackHole,
    /// Every call is refused, as behind NAT.
    Closed,
}

#[derive(Default)]
pub(in crate::raft) struct Network {
    nodes: Mutex<BTreeMap<u64, Arc<Node>>>,
    faults: Mutex<BTreeMap<u64, LinkFault>>,
}

struct Node {
    core: Arc<Core>,
    routes: Routes,
    /// The connection for heartbeats and votes. A large call on it delays all calls behind it.
    urgent: tokio::sync::Mutex<()>,
    /// The connection that all other large calls share.
    bulk: tokio::sync::Mutex<()>,
}

impl Network {
    /// Returns the transport through which the node `id` sends.
    pub(super) fn attach(self: &Arc<Self>, id: u64) -> Arc<dyn Transport> {
        Arc::new(Attachment { network: Arc::downgrade(self), id })
    }

    /// Delivers calls to a node until it stops.
    pub(super) fn listen(&self, cluster: &Cluster, routes: Routes) {
        let core = Arc::clone(&cluster.core);
        let id = core.identity.node_id;
        let node = Node { core, routes, urgent: Default::default(), bulk: Default::default() };
        self.nodes.lock().insert(id, Arc::new(node));
    }

    pub(in crate::raft) fn set_fault(&self, to: u64, fault: LinkFault) {
        self.faults.lock().insert(to, fault);
    }

    pub(in crate::raft) fn repair(&self, to: u64) {
        self.faults.lock().remove(&to);
    }
}

/// Waits while a call crosses the link, and returns the receiver.
async fn carry(network: &Weak<Network>, call: &Call) -> Result<Arc<Node>, DeliveryError> {
    sleep(ONE_WAY_DELAY).await;

    let network = network.upgrade().ok_or(DeliveryError::Unreachable)?;
    let node = network.nodes.lock().get(&call.to).cloned().ok_or(DeliveryError::Unreachable)?;
    let fault = network.faults.lock().get(&call.to).copied();
    if *node.core.closing.borrow() || fault == Some(LinkFault::Closed) {
        return Err(DeliveryError::Unreachable);
    }

    if call.body.len() >= LARGE_CALL_BYTES {
        let connection = if call.urgent { &node.urgent } else { &node.bulk };
        let _turn = connection.lock().await;
        match fault {
            Some(LinkFault::Slow(rate)) => {
                sleep(Duration::from_secs(call.body.len() as u64) / rate).await;
            }
            Some(LinkFault::BlackHole) => pending().await,
            Some(LinkFault::Closed) | None => {}
        }
    } else if call.urgent {
        drop(node.urgent.lock().await);
    }
    Ok(node)
}

impl Node {
    /// Returns the node's response, unless the node stops first.
    async fn respond<T>(
        &self,
        response: impl Future<Output = Result<T, DeliveryError>>,
    ) -> Result<T, DeliveryError> {
        let response = tokio::select! {
            biased;
            () = self.core.closed() => Err(DeliveryError::Broken),
            response = response => response,
        };
        sleep(ONE_WAY_DELAY).await;
        response
    }
}

struct Attachment {
    /// The reference is weak, because the network owns the node that owns this attachment.
    network: Weak<Network>,
    id: u64,
}

impl Transport for Attachment {
    fn send_call(&self, call: Call) -> CallFuture {
        let network = Weak::clone(&self.network);
        let from = self.id;
        Box::pin(async move {
            let node = carry(&network, &call).await?;
            node.respond(node.routes.answer(from, call)).await
        })
    }

    fn open(&self, call: Call) -> OpenFuture {
        let network = Weak::clone(&self.network);
        let from = self.id;
        Box::pin(async move {
            let node = carry(&network, &call).await?;
            let (status, body) = node.respond(node.routes.open(from, call)).await?;
            let stopped = async move { node.core.closed().await };
            Ok((status, body.take_until(stopped).boxed()))
        })
    }
}
