//! Stores the next table of measured RTTs from its staged chunks.

use crate::command::change::{Change, Sender};
use crate::{ChunkBytes, ChunkName, Generation, Reply, State};
use gslb_model::latency::Measured;
use gslb_model::limits::CHUNK_BYTES_MAX;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutMeasured {
    pub chunks: Vec<ChunkName>,
}

impl PutMeasured {
    /// Returns the chunks to stage for a table and the command that refers to them.
    pub fn with_chunks(measured: &Measured) -> (Vec<ChunkBytes>, Self) {
        let bytes = postcard::to_vec(measured).unwrap_or_default();
        let chunks: Vec<ChunkBytes> = bytes.chunks(CHUNK_BYTES_MAX).map(ChunkBytes::from).collect();
        let names = chunks.iter().map(ChunkBytes::name).collect();
        (chunks, Self { chunks: names })
    }
}

impl Change for PutMeasured {
    fn summary(&self, _: Generation) -> String {
        "new table of measured round trips".to_owned()
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if state.latency.held.is_some() {
            refuse!(Conflict, "an operator rolled the table of measured round trips back");
        }
        let Some(bytes) = state.staged.joined(&self.chunks) else {
            refuse!(NotStaged, "chunks of the table of measured round trips are not staged");
        };
        let Ok(measured) = postcard::from_bytes::<Measured>(&bytes) else {
            refuse!(Invalid, "the table of measured round trips cannot be read");
        };
        Arc::make_mut(&mut state.latency).next = Some(Arc::new(measured));
        Ok(None)
    }
}
