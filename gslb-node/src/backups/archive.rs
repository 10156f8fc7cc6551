//! Creates a backup of the replicated state and the rolled-out GeoIP files.

use super::Backups;
use crate::context::budget::run_low_priority;
use crate::context::{ApiError, Params, Result};
use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use gslb_api::SnapshotParams;
use gslb_backup::{About, Archive, Backup, BackupError};
use gslb_clock as clock;
use gslb_consensus::follow::PlaceStore;
use gslb_identity::Identity;
use gslb_state::State;
use std::collections::BTreeSet;
use std::io::{self, BufWriter, Write};
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

const CHUNK_BYTES: usize = 256 << 10;

/// Maximum number of backup chunks that are queued for a slow client.
const CHUNKS_QUEUED: usize = 4;

/// Handles the operation `SaveBackup`.
pub(crate) async fn save(
    backups: Arc<Backups>,
    Params(params): Params<SnapshotParams>,
) -> Result<Response> {
    let (state, _) = backups.context.read(params.consistency).await?;
    let (identity, store) = (Arc::clone(&backups.context.identity), backups.geoip_files.clone());
    let work = move || build_archive(&identity, &state, &store).map_err(ApiError::internal);
    let archive = run_low_priority("cannot make the backup: see the node's log", work).await?;
    let body = stream(archive?);
    Ok(([(CONTENT_TYPE, "application/octet-stream")], body).into_response())
}

/// Streams a backup as fast as the client reads it. An error aborts the response.
fn stream(archive: Archive) -> Body {
    let (chunks, mut received) = mpsc::channel(CHUNKS_QUEUED);
    spawn_blocking(move || {
        let mut out = BufWriter::with_capacity(CHUNK_BYTES, ChunkSender(chunks.clone()));
        if let Err(error) = archive.write_to(&mut out).and_then(|()| out.flush()) {
            tracing::warn!(%error, "cannot send the backup");
            let _ = chunks.blocking_send(Err(error));
        }
    });
    Body::from_stream(futures::stream::poll_fn(move |context| received.poll_recv(context)))
}

struct ChunkSender(mpsc::Sender<io::Result<Vec<u8>>>);

impl Write for ChunkSender {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let chunk = bytes.get(..CHUNK_BYTES).unwrap_or(bytes);
        self.0.blocking_send(Ok(chunk.to_vec())).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Builds a backup archive from a state and the rolled-out GeoIP files that the state refers to. Files that this node
/// lacks are omitted. Blocks while it verifies the files.
pub(crate) fn build_archive(
    identity: &Identity,
    state: &State,
    store: &PlaceStore,
) -> Result<Archive, BackupError> {
    let state = state.stored();
    let files = BTreeSet::from_iter(state.places.file_sets().flatten());
    let geoip = files.into_iter().filter_map(|file| Some((file.clone(), store.open(file)?)));
    Ok(Archive { geoip: geoip.collect(), backup: build_backup(identity, state)? })
}

/// Returns a backup of a state, with its secrets encrypted by the cluster key. A node that was set up by an older
/// version may have no cluster key, in which case the secrets stay unencrypted.
fn build_backup(identity: &Identity, state: &State) -> Result<Backup, BackupError> {
    let about = About {
        cluster: identity.cluster.clone(),
        cluster_uuid: identity.cluster_uuid.clone(),
        node: identity.name.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        made_ms: clock::unix_ms(),
        history: state.history,
        index: state.index,
        key_id: None,
    };
    let backup = Backup::new(about, state.clone());
    match identity.cluster_key().map_err(|error| BackupError::Sealed(error.to_string()))? {
        Some(key) => backup.seal(&key),
        None => Ok(backup),
    }
}
