//! The HTTP routes that a node serves to other nodes.

use crate::raft::disk::from_memory;
use std::io::{BufWriter, Write as _};
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::{DefaultBodyLimit, FromRequest, Path, Request, State};
use axum::http::{HeaderValue, StatusCode};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use futures::StreamExt;
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest};
use tokio::time::{Instant, timeout};

use super::client::DATA_HEADER;
use super::messages::Appended;
use super::upload::{INCOMPLETE, MANIFEST_QUERY, PIECE_PATH};
use super::wire::Wire;
use super::{download, links, relay};
use crate::background::{in_background, in_place};
use crate::follow;
use crate::raft::acceptance::{hello, readmit};
use crate::raft::agreement;
use crate::raft::changes::propose::Attempt;
use crate::raft::changes::reads::confirmed_index;
use crate::raft::core::Core;
use crate::raft::disk::snapshots::{SNAPSHOT_MAX_BYTES, SnapshotFile};
use crate::raft::emergency::{self, failovers};
use crate::raft::leader::stalled_log;
use crate::raft::takeover::{self, BRANCH_HEADER};
use crate::raft::types::{Raft, Snapshot, TypeConfig, Vote};
use gslb_identity::{Peer, recreate_file};
use gslb_model::digest::unhex;
use gslb_state::{Envelope, Generation, Proof};

/// Maximum size of a request with log entries or a command. axum's default is 2 MB.
const MESSAGE_MAX_BYTES: usize = 64 << 20;

const SPOOL_BUFFER_BYTES: usize = 256 << 10;

const SNAPSHOT_STALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Timeout for a forwarded command on the leader. It excludes the dry run of a configuration, which takes seconds for a
/// million records. The sender has its own deadline.
const FORWARDED_TIMEOUT: Duration = Duration::from_secs(60);

struct Refusal(StatusCode, String);

impl Refusal {
    fn new(status: StatusCode, reason: impl ToString) -> Self {
        Self(status, reason.to_string())
    }

    /// Returns a 503 response, so that the sender backs off. Used when Raft is not running or fails to handle the
    /// request.
    fn unavailable(reason: impl ToString) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, reason)
    }

    fn diverged() -> Self {
        Self::new(StatusCode::MISDIRECTED_REQUEST, "the two nodes have committed different logs")
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        (self.0, self.1).into_response()
    }
}

type Answer = Result<Vec<u8>, Refusal>;

/// Builds the router with the Raft and cluster routes. `extra` contains the daemon's own routes.
pub(crate) fn router(core: Arc<Core>, extra: Router) -> Router {
    let feed = follow::router(core.feed_server.clone());
    let extra = extra.merge(emergency::router(Arc::clone(&core)));
    let admitted = || from_fn_with_state(Arc::clone(&core), refuse_removed);
    if core.observer.is_some() {
        // An observer serves no Raft routes.
        return feed.merge(extra.layer(admitted())).layer(from_fn(download::compress));
    }
    let own = Router::new()
        .route("/raft/v1/append", post(append))
        .route("/raft/v1/vote", post(vote))
        .route("/raft/v1/prevote", post(pre_vote))
        .route("/raft/v1/transfer", post(transfer))
        .route("/raft/v1/snapshot/{vote}", post(snapshot).layer(DefaultBodyLimit::disable()))
        .route(PIECE_PATH, post(piece))
        .route(agreement::PATH, post(agreement::respond))
        .route(stalled_log::PATH, get(silence))
        .route(from_memory::PATH, post(applied))
        .route(
            hello::PATH,
            get(async |call: Call<String>| call.core.respond_to_hello(call.from, &call.body)),
        )
        .route(
            readmit::DIRECTORY_PATH,
            get(async |State(core): State<Arc<Core>>| core.describe_directory()),
        )
        .route(readmit::OFFER_PATH, post(offer))
        .route(
            links::PATH,
            get(async |State(core): State<Arc<Core>>| core.messenger.links.encode()),
        )
        .route(failovers::PATH, get(failovers::report))
        .route(failovers::CHANGES_PATH, get(failovers::changes))
        .route("/cluster/v1/clock", get(clock))
        .route("/cluster/v1/generation", get(generation))
        .route("/cluster/v1/space", get(space))
        .route("/cluster/v1/prepare/{index}", post(prepare))
        .route("/cluster/v1/propose", post(propose))
        .route("/cluster/v1/read-index", get(read_index))
        .route("/cluster/v1/lead/{id}", post(hand_over))
        .merge(takeover::routes::member_routes())
        .layer(DefaultBodyLimit::max(MESSAGE_MAX_BYTES))
        .with_state(Arc::clone(&core));
    let standing = takeover::routes::standing_route().with_state(Arc::clone(&core));
    let direct = own.merge(feed).merge(extra).layer(from_fn(download::compress));
    let direct = standing.merge(direct.layer(admitted()));
    relay::router(Arc::clone(&core), direct.clone()).layer(admitted()).merge(direct)
}

impl Core {
    /// Returns whether a node has been removed. An observer has no record of the assigned IDs, so it counts every other
    /// node that its state lacks.
    pub(in crate::raft) fn has_removed(&self, id: u64) -> bool {
        let state = self.view.state();
        let is_known = state.nodes.contains_key(&id) || state.observers.contains_key(&id);
        state.has_removed(id)
            || (self.observer.is_some() && !is_known && id != self.identity.node_id)
    }
}

/// Refuses removed nodes and users. The check runs on every request, because a connection may predate the removal.
///
/// A removed node that is still in the Raft membership is admitted, because it may remain leader until another node
/// takes over.
async fn refuse_removed(
    State(core): State<Arc<Core>>,
    Extension(peer): Extension<Peer>,
    request: Request,
    next: Next,
) -> Response {
    let id = match &peer {
        Peer::Node(id) | Peer::Observer(id) => *id,
        Peer::Admin(name) | Peer::User(name) => {
            let is_admin = matches!(peer, Peer::Admin(_));
            let proof = if is_admin { Proof::AdminCertificate } else { Proof::UserCertificate };
            return match core.view.state().grant_for(name, proof) {
                Ok(_) => next.run(request).await,
                Err(reason) => Refusal::new(StatusCode::FORBIDDEN, reason).into_response(),
            };
        }
    };
    if core.has_removed(id) {
        let is_member = core.metrics().is_some_and(|metrics| {
            metrics.membership_config.nodes().any(|(member, _)| *member == id)
        });
        if !is_member {
            core.record_stray(id);
            let reason = format!("node {id} was removed from this cluster");
            return Refusal::new(StatusCode::FORBIDDEN, reason).into_response();
        }
    }
    next.run(request).await
}

/// A request from another node to a Raft route. It is accepted only if the sender is a node with the same history, and
/// if this node has the data directory that the sender expects.
struct Call<B = Bytes> {
    core: Arc<Core>,
    from: u64,
    raft: Raft,
    body: B,
}

impl<B: FromRequest<Arc<Core>>> FromRequest<Arc<Core>> for Call<B> {
    type Rejection = Response;

    async fn from_request(mut request: Request, core: &Arc<Core>) -> Result<Self, Response> {
        let peer = request.extensions().get::<Peer>().cloned();
        let expected_uuid = request.headers().get(DATA_HEADER).cloned();
        let branch = request.headers().get(BRANCH_HEADER).cloned();
        let is_hello = request.uri().path() == hello::PATH;
        let check = || {
            let (from, raft) = admit(core, peer.as_ref(), expected_uuid.as_ref())?;
            // Check the branch after taking the Raft handle. In the other order, a move to another branch could fall
            // between the two steps.
            check_branch(core, branch.as_ref(), is_hello)?;
            if core.agreement.differs(core.messenger.branch(), from) {
                return Err(Refusal::diverged());
            }
            Ok((from, raft))
        };
        if request.uri().query() == Some(MANIFEST_QUERY) {
            // Refuse the request before its pieces are sent.
            check().map_err(IntoResponse::into_response)?;
            request = assemble(core, request).await?;
        }
        let body = B::from_request(request, core).await.map_err(IntoResponse::into_response)?;
        let (from, raft) = check().map_err(IntoResponse::into_response)?;
        Ok(Self { core: Arc::clone(core), from, raft, body })
    }
}

/// Replaces the manifest in a request with the body that it describes. Otherwise returns a response that lists the
/// missing pieces.
async fn assemble(core: &Core, request: Request) -> Result<Request, Response> {
    let invalid = |reason: String| Refusal(StatusCode::BAD_REQUEST, reason).into_response();
    let (head, body) = request.into_parts();
    let manifest = axum::body::to_bytes(body, MESSAGE_MAX_BYTES).await;
    let manifest = manifest.map_err(|error| invalid(error.to_string()))?;
    let manifest = postcard::from_bytes(&manifest).map_err(|error| invalid(error.to_string()))?;
    match core.inbox.take(manifest) {
        Ok(body) => Ok(Request::from_parts(head, Body::from_stream(futures::stream::iter(body)))),
        Err(missing) => Err((INCOMPLETE, Vec::from_iter(missing).concat()).into_response()),
    }
}

/// Refuses a request from the other side of a takeover. The sender treats this node as unreachable, except that a
/// founder without data takes the refusal of its hello as proof that the cluster exists.
fn check_branch(core: &Core, theirs: Option<&HeaderValue>, is_hello: bool) -> Result<(), Refusal> {
    let theirs = theirs.map(HeaderValue::as_bytes).unwrap_or_default();
    if theirs == core.messenger.branch().header().as_bytes() {
        return Ok(());
    }
    let status = if is_hello { StatusCode::FORBIDDEN } else { StatusCode::MISDIRECTED_REQUEST };
    Err(Refusal::new(status, "a takeover has separated the Raft logs of the two nodes"))
}

fn admit(
    core: &Core,
    peer: Option<&Peer>,
    expected_uuid: Option<&HeaderValue>,
) -> Result<(u64, Raft), Refusal> {
    let Some(Peer::Node(from)) = peer else {
        return Err(Refusal::new(StatusCode::FORBIDDEN, "only nodes may use this path"));
    };
    // Some requests carry no data UUID, and are accepted with any data directory.
    if expected_uuid
        .is_some_and(|it| !core.check_expected_directory(it.to_str().unwrap_or_default()))
    {
        let reason = "this node's data directory is not the one that joined the cluster";
        return Err(Refusal::new(StatusCode::MISDIRECTED_REQUEST, reason));
    }
    let raft = core.raft().ok_or_else(|| Refusal::unavailable("Raft is not running"))?;
    Ok((*from, raft))
}

impl Call {
    /// Decodes a Raft message, and checks that its vote belongs to the sending node.
    fn message<T: Wire>(&self, vote: fn(&T) -> &Vote) -> Result<T, Refusal> {
        let message = read(&self.body)?;
        check_sender(vote(&message), self.from)?;
        Ok(message)
    }
}

fn read<T: Wire>(body: &[u8]) -> Result<T, Refusal> {
    T::decode(body).map_err(|error| Refusal::new(StatusCode::BAD_REQUEST, error))
}

fn write(message: &impl Wire) -> Answer {
    message.encode().map_err(Refusal::unavailable)
}

/// Checks that a message's vote belongs to the node that sent the message.
fn check_sender(vote: &Vote, from: u64) -> Result<(), Refusal> {
    if vote.leader_id.node_id == from {
        return Ok(());
    }
    let reason =
        format!("node {from} sent a message in the name of node {}", vote.leader_id.node_id);
    Err(Refusal::new(StatusCode::FORBIDDEN, reason))
}

async fn append(call: Call) -> Answer {
    let request = call.message::<AppendEntriesRequest<TypeConfig>>(|request| &request.vote)?;
    if call.core.would_undo_commit(&call.raft, &request).await {
        return Err(Refusal::diverged());
    }
    if !request.entries.is_empty() {
        call.core.inbox.record_entries();
    }
    let response = call.raft.append_entries(request).await.map_err(Refusal::unavailable)?;
    let response = Appended::new(&response);
    if !matches!(response, Appended::HigherVote(_)) {
        call.core.record_quorum(Duration::ZERO);
    }
    write(&response)
}

async fn piece(call: Call) -> Result<(), StatusCode> {
    call.core.inbox.store(&call.body).ok_or(StatusCode::BAD_REQUEST)
}

/// Returns the time since this node last received any bytes of log entries, for a leader that commits nothing.
async fn silence(call: Call) -> Answer {
    postcard::to_vec(&call.core.inbox.silence()).map_err(Refusal::unavailable)
}

async fn applied(call: Call) -> Answer {
    let update = call.core.applied_after(call.from, read(&call.body)?).await;
    update.ok_or_else(|| Refusal::unavailable("this node cannot continue that log"))
}

async fn vote(call: Call) -> Answer {
    let mut request = call.message::<VoteRequest<TypeConfig>>(|request| &request.vote)?;
    // The target of a leadership transfer campaigns in the term after that of its leader.
    let leader = call.core.metrics().map(|metrics| metrics.vote);
    let leader = leader.filter(|vote| vote.leader_id.term + 1 == request.vote.leader_id.term);
    request.leadership_transfer_from = request.leadership_transfer_from.and(leader);
    write(&call.raft.vote(request).await.map_err(Refusal::unavailable)?)
}

async fn pre_vote(call: Call) -> Answer {
    let request = call.message::<VoteRequest<TypeConfig>>(|request| &request.vote)?;
    write(&call.raft.pre_vote(request).await.map_err(Refusal::unavailable)?)
}

async fn transfer(call: Call) -> Answer {
    let request =
        call.message::<TransferLeaderRequest<TypeConfig>>(|request| request.from_leader())?;
    write(&call.raft.handle_transfer_leader(request).await.map_err(Refusal::unavailable)?)
}

async fn snapshot(Path(vote): Path<String>, call: Call<Body>) -> Answer {
    let Call { core, from, raft, body } = call;
    let vote: Vote = read(&unhex(&vote).unwrap_or_default())?;
    check_sender(&vote, from)?;
    let busy = "other snapshots are being received";
    let _permit = core.receiving.try_acquire().map_err(|_| Refusal::unavailable(busy))?;
    let file = SnapshotFile { path: core.snapshots.spool_path() };
    let received = receive(&file, body).await;
    let response = match received {
        Ok(()) => install(&core, &raft, vote, file.clone()).await,
        Err(error) => Err(Refusal::unavailable(error)),
    };
    // Delete the received file if it is still there. A successfully installed snapshot has already been moved.
    let _ = in_place(|| std::fs::remove_file(&file.path));
    response
}

async fn receive(file: &SnapshotFile, body: Body) -> std::io::Result<()> {
    let spool = recreate_file(&file.path, 0o600)?;
    let mut spool = BufWriter::with_capacity(SPOOL_BUFFER_BYTES, spool);
    let mut stream = body.into_data_stream();
    let mut bytes: u64 = 0;
    while let Some(chunk) = timeout(SNAPSHOT_STALL_TIMEOUT, stream.next()).await? {
        let chunk = chunk.map_err(std::io::Error::other)?;
        bytes += chunk.len() as u64;
        if bytes > SNAPSHOT_MAX_BYTES {
            return Err(std::io::Error::other("the snapshot is too large"));
        }
        in_place(|| spool.write_all(&chunk))?;
    }
    in_background(move || spool.into_inner()?.sync_all()).await
}

/// Passes a received snapshot to Raft. A corrupt snapshot is rejected before it reaches Raft.
async fn install(core: &Core, raft: &Raft, vote: Vote, file: SnapshotFile) -> Answer {
    let read = file.clone();
    let meta = in_background(move || read.read_meta()).await.map_err(Refusal::unavailable)?;
    core.record_quorum(Duration::ZERO);
    let snapshot = Snapshot { meta, snapshot: file };
    let (from, since) = (vote.leader_id.node_id, Instant::now());
    let index = snapshot.meta.last_log_id.map(|id| id.index);
    let raft = raft.clone();
    // Raft installs the snapshot even if the sender stops waiting, so the log line must outlive the request too.
    let installing = tokio::spawn(async move {
        let response =
            raft.install_full_snapshot(vote, snapshot).await.map_err(Refusal::unavailable)?;
        let ms = since.elapsed().as_millis();
        tracing::info!(from, index, ms, "installed a snapshot");
        write(&response)
    });
    installing.await.map_err(Refusal::unavailable)?
}

async fn offer(call: Call) -> Result<String, StatusCode> {
    let retired = postcard::from_bytes(&call.body).map_err(|_| StatusCode::BAD_REQUEST)?;
    call.core.respond_to_offer(call.from, &retired)
}

/// Returns this node's wall clock time in ms since the Unix epoch, for clock comparison.
async fn clock(call: Call) -> String {
    call.core.time.clock.ms().to_string()
}

/// Returns the newest format generation that this node supports. A member requests it before raising the cluster's
/// generation.
async fn generation(_: Call) -> String {
    Generation::NEWEST.to_string()
}

/// Returns this node's free disk space, for a leader that is choosing a successor.
async fn space(call: Call) -> Answer {
    serde_json::to_vec(&*call.core.space.borrow()).map_err(Refusal::unavailable)
}

/// Decodes and checks a large configuration in advance, before the leader proposes it.
async fn prepare(Path(index): Path<u64>, call: Call) -> Answer {
    let envelope = Envelope::decode(&call.body).map_err(Refusal::unavailable)?;
    call.core.prepare_at(index, envelope.proposal).await;
    Ok(Vec::new())
}

async fn propose(call: Call) -> Answer {
    let attempt = match Envelope::decode(&call.body) {
        Ok(envelope) => call.core.propose_here(envelope, Instant::now() + FORWARDED_TIMEOUT).await,
        Err(unknown) => Attempt::Unsupported(unknown.to_string()),
    };
    attempt.encode().map_err(Refusal::unavailable)
}

/// Returns the log index that a linearizable read must wait for, freshly confirmed by a quorum.
async fn read_index(call: Call) -> Result<String, Refusal> {
    Ok(confirmed_index(&call.raft).await.map_err(Refusal::unavailable)?.to_string())
}

/// Handles a request to transfer leadership from this node to node `to`.
async fn hand_over(Path(to): Path<u64>, call: Call) -> Result<String, Refusal> {
    call.raft.trigger().transfer_leader(to).await.map_err(Refusal::unavailable)?;
    Ok(String::new())
}
