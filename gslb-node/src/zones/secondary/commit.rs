//! Commits a transferred zone, either to be served or to be held.

use super::harm::{Losses, Queries};
use crate::capacity::Capacity;
use crate::context::ApiError;
use crate::zones::Zones;
use gslb_consensus::raft::Origin;
use gslb_model::{DnsName, Zone};
use gslb_state::command::StageChunk;
use gslb_state::safety::Rule;
use gslb_state::secondary_zones::{
    HoldTransfer, NoteTransferLoss, PutTransfer, SecondaryZone, TransferLoss,
};
use gslb_state::{ChunkBytes, Command, RefusalCode, Reply, State};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// Timeout for proposing a transfer. It is long because the leader compiles the zone before logging it.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(120);
/// How long transfers share the query statistics that were collected for one of them.
const QUERIES_MAX_AGE: Duration = Duration::from_secs(1);

pub(super) struct Committer<'a> {
    pub(super) zones: &'a Zones,
    capacity: &'a Capacity,
    queries: Mutex<Option<(Instant, Arc<Queries>)>>,
}

/// Returns whether the cluster holds harmful transfers.
pub(super) fn holds_transfers(state: &State) -> bool {
    state.rule(&Rule::ProtectAnswers).is_some()
}

/// A command, and the chunks that must be staged for it.
struct Prepared {
    chunks: Vec<ChunkBytes>,
    command: Command,
}

impl<'a> Committer<'a> {
    pub(super) fn new(zones: &'a Zones, capacity: &'a Capacity) -> Self {
        Self { zones, capacity, queries: Mutex::default() }
    }

    /// Commits `zone` as the next version of `known`. Holds a harmful version if a safety rule requires that.
    pub(super) async fn commit(&self, known: SecondaryZone, zone: Arc<Zone>) -> Result<(), String> {
        let (apex, records) = (zone.name.clone(), zone.records.len());
        let serial = zone.serial();
        let state = self.zones.context.cluster.state();
        // Validate the zone before its chunks are written to the Raft log. Otherwise each retry would write the chunks
        // of an invalid zone again.
        let check = {
            let (state, known, zone) = (Arc::clone(&state), known.clone(), Arc::clone(&zone));
            move || -> Result<_, Reply> {
                state.check_transfer(&zone)?;
                let (chunks, put) = PutTransfer::with_chunks(&known, &zone);
                let put = Prepared { chunks, command: Command::PutTransfer(put) };
                Ok((put, Losses::find(&state, &zone)))
            }
        };
        let (put, losses) = blocking(check).await?;
        let loss = match losses {
            Some(losses) => {
                let (queries, held) = (self.queries().await, known.held.clone());
                blocking(move || Ok(losses.judge(&queries, held.as_deref()))).await?
            }
            None => None,
        };
        if let Some(loss) = loss.clone().filter(|_| holds_transfers(&state)) {
            let description = loss.description.clone();
            let hold = blocking(move || prepare_hold(&state, &known, &zone, loss)).await?;
            self.propose(&apex, hold).await?;
            tracing::warn!(zone = %apex, serial, removes = description, "zone transfer is held");
            return Ok(());
        }
        self.propose(&apex, put).await?;
        tracing::info!(zone = %apex, serial, records, "secondary zone transferred");
        if let Some(TransferLoss { description, .. }) = loss {
            self.report_loss(NoteTransferLoss { zone: apex, serial, description }).await;
        }
        Ok(())
    }

    /// Logs the loss of a served transfer, and commits it if the cluster's format generation allows that.
    async fn report_loss(&self, note: NoteTransferLoss) {
        tracing::warn!(
            zone = %note.zone,
            serial = note.serial,
            removed = note.description.as_str(),
            "a zone transfer removed most zones or answers; gslbctl rule add-defaults holds such transfers"
        );
        self.zones.context.propose_automatic(Command::NoteTransferLoss(note)).await;
    }

    /// Returns the recent queries of all nodes.
    async fn queries(&self) -> Arc<Queries> {
        let mut cached = self.queries.lock().await;
        if let Some((at, queries)) = cached.as_ref()
            && at.elapsed() < QUERIES_MAX_AGE
        {
            return Arc::clone(queries);
        }
        let demand = self.capacity.collect_demand().await;
        let (rates, covers_s) = (demand.tally.query_rates(), demand.tally.covers_s);
        let queries = Arc::new(Queries { rates, covers_s, is_complete: demand.is_complete() });
        *cached = Some((Instant::now(), Arc::clone(&queries)));
        queries
    }

    async fn propose(&self, apex: &DnsName, prepared: Prepared) -> Result<(), String> {
        let (cluster, refusals) = (&self.zones.context.cluster, &self.zones.trial_runner.refusals);
        let Prepared { mut chunks, command } = prepared;
        if !chunks.is_empty() {
            let (state, now_ms) = (cluster.state(), cluster.time_ms());
            let unstaged = move || {
                chunks.retain(|bytes| !state.staged.is_fresh(&bytes.name(), now_ms));
                Ok(chunks)
            };
            chunks = blocking(unstaged).await?;
        }
        let chunks = chunks.into_iter().map(|bytes| Command::StageChunk(StageChunk { bytes }));
        for command in chunks.chain([command]) {
            match cluster.propose_within(command, Origin::new("leader"), PROPOSE_TIMEOUT).await {
                Ok(Reply::Done { .. }) => {}
                Ok(Reply::Refused { code, message, .. }) => {
                    let too_large = (code == RefusalCode::Limit).then_some(message.as_str());
                    refusals.record_transfer(apex, too_large);
                    return Err(message);
                }
                Err(error) => return Err(error.to_string()),
            }
        }
        refusals.record_transfer(apex, None);
        Ok(())
    }
}

fn prepare_hold(
    state: &State,
    known: &SecondaryZone,
    zone: &Arc<Zone>,
    loss: TransferLoss,
) -> Result<Prepared, Reply> {
    state.check_room_to_hold(zone)?;
    let is_worse = known
        .held
        .as_ref()
        .is_some_and(|held| Losses::find(&state.with_transferred(&held.zone), zone).is_some());
    let (chunks, transfer) = PutTransfer::for_hold(known, zone);
    Ok(Prepared {
        chunks,
        command: Command::HoldTransfer(HoldTransfer { transfer, loss, is_worse }),
    })
}

/// Runs `work` on the blocking pool, and converts a refusal to its message.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Reply> + Send + 'static,
) -> Result<T, String> {
    let result = spawn_blocking(work).await.map_err(|error| error.to_string())?;
    result.map_err(|refusal| ApiError::from(refusal).message().to_owned())
}
