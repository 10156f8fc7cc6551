//! Implements openraft's network traits.

use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RPCTypes};
use reqwest::StatusCode;
use tokio::sync::Semaphore;

use super::address_book::AddressBook;
use super::client::{CallError, Callee, Lane, Messenger};
use super::lost_entries::{Confirmed, LostEntries, index_range};
use super::messages::Appended;
use super::upload::Payload;
use super::wire::Wire;
use crate::background::in_background;
use crate::raft::acceptance::Objections;
use crate::raft::agreement::Agreement;
use crate::raft::disk::snapshots::SnapshotFile;
use crate::raft::takeover::Branch;
use crate::raft::types::{Dial, Snapshot, TypeConfig, Vote};
use gslb_model::digest::hex;

#[derive(Clone)]
pub(crate) struct Network {
    pub(crate) own_id: u64,
    /// The branch of this Raft instance. Its tasks may briefly outlive the move to another branch.
    pub(crate) branch: Branch,
    /// Timeout for the response to log entries, once they have been transmitted.
    pub(crate) append_timeout: Duration,
    pub(crate) messenger: Arc<Messenger>,
    /// Permit for sending a snapshot. Only one is sent at a time, because each uses much disk and network bandwidth.
    pub(crate) sending: Arc<Semaphore>,
    pub(crate) addresses: Arc<AddressBook>,
    pub(crate) lost_entries: Arc<LostEntries>,
    pub(crate) agreement: Arc<Agreement>,
    pub(crate) objections: Arc<Objections>,
}

impl Network {
    fn link(&self, lane: Lane, target: u64, dial: &Dial) -> Link {
        // A node that sends a request to itself would deadlock (openraft #994).
        assert_ne!(target, self.own_id);
        self.addresses.set_if_unknown(target, &dial.raft);
        let (network, data_uuid) = (self.clone(), dial.data_uuid.clone());
        Link { network, lane, target, data_uuid, confirmed: Confirmed::default() }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Link;

    async fn new_client(&mut self, target: u64, dial: &Dial) -> Link {
        self.link(Lane::Log, target, dial)
    }

    async fn new_heartbeat_client(&mut self, target: u64, dial: &Dial) -> Link {
        self.link(Lane::Urgent, target, dial)
    }

    async fn new_snapshot_client(&mut self, target: u64, dial: &Dial) -> Link {
        self.link(Lane::Bulk, target, dial)
    }
}

pub(crate) struct Link {
    network: Network,
    lane: Lane,
    target: u64,
    data_uuid: String,
    confirmed: Confirmed,
}

impl Link {
    fn callee(&self) -> Callee<'_> {
        Callee { node: self.target, data_uuid: &self.data_uuid, branch: Some(self.network.branch) }
    }

    async fn send<Q: Wire, A: Wire>(
        &self,
        lane: Lane,
        path: &str,
        kind: RPCTypes,
        request: &Q,
        ttl: Duration,
    ) -> Result<A, RPCError<TypeConfig>> {
        if self.network.objections.silence(&self.network.messenger.view.state()) {
            return Err(RPCError::Unreachable(Unreachable::from_string(
                "this node's data directory is refused",
            )));
        }
        let network = |error| RPCError::Network(NetworkError::new(&error));
        let body = request.encode_appending(Payload::default()).map_err(network)?;
        let answer = self.network.messenger.post(lane, path, self.callee(), body, ttl).await;
        if let Err(CallError::Timeout(_)) = answer {
            let (id, target) = (self.network.own_id, self.target);
            return Err(RPCError::Timeout(Timeout { action: kind, id, target, timeout: ttl }));
        }
        A::decode(&accepted(answer)?).map_err(network)
    }
}

/// Returns the response body if the request succeeded, and otherwise the matching RPC error.
fn accepted(answer: Result<(StatusCode, Bytes), CallError>) -> Result<Bytes, RPCError<TypeConfig>> {
    match answer {
        Ok((StatusCode::OK, body)) => Ok(body),
        // The node refused the request. Report it as unreachable, because an immediate retry would not help.
        Ok((status, body)) => {
            let reason = format!("{status}: {}", String::from_utf8_lossy(&body));
            Err(RPCError::Unreachable(Unreachable::from_string(reason)))
        }
        Err(
            CallError::Unreachable(reason)
            | CallError::Refused(reason)
            | CallError::Distrusted(reason),
        ) => Err(RPCError::Unreachable(Unreachable::from_string(reason))),
        Err(CallError::Broken(reason) | CallError::Timeout(reason)) => {
            Err(RPCError::Network(NetworkError::from_string(reason)))
        }
    }
}

impl RaftNetworkV2<TypeConfig> for Link {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        let ttl = match self.lane {
            Lane::Urgent => option.soft_ttl(),
            _ => self.network.append_timeout.max(option.soft_ttl()),
        };
        let answer: Appended =
            self.send(self.lane, "/raft/v1/append", RPCTypes::AppendEntries, &rpc, ttl).await?;
        let (prev, last) = index_range(&rpc);
        if self.confirmed.detect_loss(prev, last, &answer) {
            self.network.lost_entries.record(self.target);
        }
        answer.result_of(&rpc).map_err(|error| RPCError::Network(NetworkError::new(&error)))
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.send(Lane::Urgent, "/raft/v1/vote", RPCTypes::Vote, &rpc, option.soft_ttl()).await
    }

    // Override openraft's default implementation, which would grant the pre-vote without contacting the node.
    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.send(Lane::Urgent, "/raft/v1/prevote", RPCTypes::Vote, &rpc, option.soft_ttl()).await
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.send(
            Lane::Urgent,
            "/raft/v1/transfer",
            RPCTypes::TransferLeader,
            &req,
            option.soft_ttl(),
        )
        .await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            sent = self.send_snapshot(vote, &snapshot, option.soft_ttl()) => sent,
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }
}

impl Link {
    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: &Snapshot,
        ttl: Duration,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let network = |reason: String| StreamingError::Network(NetworkError::from_string(reason));
        let Network { messenger, agreement, branch, .. } = &self.network;
        // A node with another history keeps its state until an admin has chosen a side.
        if messenger.links.is_down(self.target) || agreement.differs(*branch, self.target) {
            return Err(Unreachable::from_string("it cannot take a snapshot now").into());
        }
        let permit = self.network.sending.acquire().await;
        let _permit = permit.map_err(|error| network(error.to_string()))?;
        let file = snapshot.snapshot.path.clone();
        let file = in_background(move || std::fs::read(file)).await;
        let file = file.map_err(|error| network(error.to_string()))?;
        let (bytes, since) = (file.len(), Instant::now());
        // The vote is sent in the path, because the body is the unmodified snapshot file.
        let vote = vote.encode().map_err(|error| network(error.to_string()))?;
        let path = format!("/raft/v1/snapshot/{}", hex(&vote));
        let answer = messenger.post(Lane::Bulk, &path, self.callee(), file.into(), ttl).await;
        let body = accepted(answer)?;
        let ms = since.elapsed().as_millis();
        tracing::info!(to = self.target, bytes, ms, "sent a snapshot");
        SnapshotResponse::decode(&body).map_err(|error| network(error.to_string()))
    }
}
