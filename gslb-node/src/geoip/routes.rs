//! API routes that upload GeoIP files for all nodes, and report the progress of a rollout.
//!
//! ```text
//! PUT /v1/place-data/files/NAME   uploads a file to the node that receives the request
//! PUT /v1/place-data              commits its hash (RollOutPlaces); the nodes fetch it from each other and load it
//! GET /v1/place-data              returns the active rollout, and the data that each node has loaded
//! ```

use super::Geoip;
use crate::context::reports::{Reports, known_nodes, reachable_reports, refresh_reports};
use crate::context::{ApiError, Operator, Params, Result};
use axum::Json;
use axum::body::{Body as Upload, HttpBody as _};
use axum::extract::Path;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use geo::PlaceTable;
use gslb_api::{
    Applied, ChangeRequest, NodePlaces, PlaceDataReply, PlaceFileLine, ReadParams, RolloutLine,
};
use gslb_consensus::follow::{FollowError, PLACE_FILE_BYTES_MAX};
use gslb_consensus::raft::Cluster;
use gslb_model::digest::{hex, unhex_hash};
use gslb_state::Command;
use gslb_state::feed::GeoIpFileInfo;
use gslb_state::geoip::{RollOutPlaces, Rollout, names};
use serde::Deserialize;
use std::path::PathBuf;
use std::slice::from_ref;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tempfile::NamedTempFile;
use tokio::io::AsyncWriteExt;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// Path at which members fetch GeoIP files from each other, by hash.
pub(crate) const PEER_PATH: &str = "/v1/place-data/";

/// Handles the operation `UploadGeoIp`.
pub(crate) async fn upload(
    geoip: Arc<Geoip>,
    operator: Operator,
    Path(name): Path<String>,
    body: Upload,
) -> Result<Json<PlaceFileLine>> {
    may_roll_out(&geoip, &operator)?;
    let too_large = || {
        ApiError::bad_request(format!("{name} is larger than {} MiB", PLACE_FILE_BYTES_MAX >> 20))
    };
    if body.size_hint().lower() > PLACE_FILE_BYTES_MAX {
        return Err(too_large());
    }
    let store = geoip.store.clone();
    let disk =
        |error: std::io::Error| ApiError::internal(format!("cannot store the file: {error}"));
    let written = NamedTempFile::new_in(store.directory().map_err(disk)?).map_err(disk)?;
    let mut file = tokio::fs::File::from_std(written.reopen().map_err(disk)?);
    let (mut stream, mut bytes) = (body.into_data_stream(), 0);
    while let Some(piece) = stream.next().await {
        let piece = piece.map_err(|error| ApiError::bad_request(format!("{name}: {error}")))?;
        bytes += piece.len() as u64;
        if bytes > PLACE_FILE_BYTES_MAX {
            return Err(too_large());
        }
        file.write_all(&piece).await.map_err(disk)?;
    }
    file.flush().await.map_err(disk)?;
    let state = geoip.context.cluster.state();
    if geoip.lacks_rollout(&state) {
        geoip.rollout_in_repair.store(state.places.active.index, Ordering::Relaxed);
    }
    let limits = geoip.context.budget().exploring_limits();
    let validate_and_store = move || {
        let path = written.path().to_owned();
        let invalid =
            |error: geo::LoadError| ApiError::bad_request(format!("{name} {}", error.fault));
        // Accept a file that is too large to validate within the resource limits here. When the file is rolled out, the
        // trial build refuses it and reports the cost.
        let loaded = gslb_budget::run(limits, || PlaceTable::load(from_ref(&path)).map(drop));
        loaded.result.unwrap_or(Ok(())).map_err(invalid)?;
        store.import(&path, &name).map_err(ApiError::bad_request)
    };
    let taken = spawn_blocking(validate_and_store).await.map_err(ApiError::internal)??;
    Ok(Json(line(&taken)))
}

/// Handles a repair: an operator uploads the missing files of the active rollout, and rolls them out again. Returns the
/// reply, or `None` if `request` is not such a repair.
///
/// A repair changes no replicated state. The nodes keep trying to load the active files, and now succeed.
pub(crate) fn repaired_rollout(
    geoip: &Geoip,
    operator: &Operator,
    request: &ChangeRequest,
) -> Option<Applied> {
    let ChangeRequest::PlaceData(request) = request else { return None };
    let state = geoip.context.cluster.state();
    let files = &state.places.active.files;
    let is_repair = state.places.next.is_none()
        && !files.is_empty()
        && files.iter().map(line).eq(request.files.iter().cloned())
        && files.iter().all(|file| geoip.store.contains(file))
        && may_roll_out(geoip, operator).is_ok()
        && geoip.rollout_in_repair.swap(0, Ordering::Relaxed) == state.places.active.index;
    is_repair.then(|| {
        let change = format!("supply the missing GeoIP files {}", names(files));
        tracing::info!(by = operator.principal.name, change, "repaired the active rollout");
        Applied::new(state.revision(), change)
    })
}

/// Checks that the operator may roll out GeoIP files. Uploads need that permission, because they use a node's disk and
/// memory.
pub(crate) fn may_roll_out(geoip: &Geoip, operator: &Operator) -> Result<()> {
    let (files, reason) = (Vec::new(), String::new());
    let roll_out = Command::RollOutPlaces(RollOutPlaces { files, reason });
    let who = &operator.principal;
    Ok(geoip.context.cluster.state().authorize(&who.name, &who.grant, &roll_out.into())?)
}

/// Handles the operation `GetGeoIp`.
pub(crate) async fn place_data(
    reports: Arc<Reports>,
    Params(params): Params<ReadParams>,
) -> Result<Json<PlaceDataReply>> {
    let began = Instant::now();
    refresh_reports(&reports.context).await;
    let (state, read) = reports.context.read(params.consistency).await?;
    let (mut members, observers) =
        known_nodes(&reports, &state, &reports.context.cluster.status()).await;
    // A stopped member counts as reachable for a few seconds, and its last report may predate a rollout. Trust only
    // the reports that arrived during this request. A member that is still loading a rollout may be too busy to
    // respond in time, so keep its report, which makes `--wait` continue.
    let waited_ms = began.elapsed().as_millis();
    for member in &mut members {
        let has_responded = member.heard_ms_ago.is_some_and(|ms| u128::from(ms) <= waited_ms);
        let is_loading = member.report.as_ref().is_some_and(|report| report.places.lacks_rollout);
        member.heard &= has_responded || is_loading;
    }
    members.retain(|member| member.node.serves());
    let nodes = [members, observers].concat();
    let silent = nodes.iter().filter(|status| !status.heard);
    let unreachable = silent.map(|status| status.node.name.clone()).collect();
    let node = |report: &gslb_api::NodeReport| NodePlaces {
        node: report.name.clone(),
        places: report.places.clone(),
    };
    Ok(Json(PlaceDataReply {
        revision: state.revision(),
        read,
        active: rollout_line(&state.places.active),
        next: state.places.next.as_ref().map(rollout_line),
        before: state.places.before.as_ref().map(|files| files.iter().map(line).collect()),
        nodes: reachable_reports(&nodes).map(node).collect(),
        unreachable,
    }))
}

fn rollout_line(rollout: &Rollout) -> RolloutLine {
    let files = rollout.files.iter().map(line).collect();
    let (by, reason) = (rollout.by.clone(), rollout.reason.clone());
    RolloutLine { files, by, reason, at_ms: rollout.at_ms, id: rollout.index }
}

fn line(file: &GeoIpFileInfo) -> PlaceFileLine {
    PlaceFileLine { name: file.name.clone(), sha256: hex(&file.sha256), bytes: file.bytes }
}

#[derive(Deserialize)]
pub(crate) struct PieceParams {
    #[serde(default)]
    from: u64,
}

/// Returns a piece of a GeoIP file to another member.
pub(crate) async fn piece(
    geoip: Arc<Geoip>,
    Path(sha256): Path<String>,
    Params(params): Params<PieceParams>,
) -> Result<Vec<u8>> {
    let sha256 = unhex_hash(&sha256).ok_or_else(|| ApiError::bad_request("expected a SHA-256"))?;
    geoip.store.read(sha256, params.from).await.map_err(ApiError::not_found)
}

/// Fetches a piece of a file from the first member that has it.
pub(crate) fn piece_from_members(
    cluster: &Cluster,
    hash: String,
    from: u64,
) -> BoxFuture<'static, Result<Bytes, FollowError>> {
    let cluster = cluster.clone();
    async move {
        let path = format!("{PEER_PATH}{hash}?from={from}");
        let state = cluster.state();
        let is_source = |id| state.is_serving_member(id) && id != cluster.status().node_id;
        for id in state.nodes.keys().filter(|id| is_source(**id)) {
            if let Ok((200, piece)) = cluster.peer(*id).download(&path).await {
                return Ok(piece);
            }
        }
        Err(FollowError::Lost("no node that can be reached has it".to_owned()))
    }
    .boxed()
}

impl Geoip {
    /// Returns the paths of uploaded GeoIP files. Files that were uploaded to another member are fetched first.
    pub(crate) async fn geoip_paths(&self, files: &[GeoIpFileInfo]) -> Result<Vec<PathBuf>> {
        let fetch_piece = |hash, from| piece_from_members(&self.context.cluster, hash, from);
        let missing = |error| ApiError::not_found(format!("{error}; upload the file again"));
        self.store.download(files, &fetch_piece).await.map_err(missing)
    }
}
