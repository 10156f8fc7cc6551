//! Sends requests with large bodies. The request carries only a manifest, and the pieces of the body travel separately.
//!
//! ```text
//!  manifest --> 428 with the names of the missing pieces --> upload these --> manifest --> the real response
//! ```
//!
//! The receiver keeps the pieces of a failed attempt, and an upload times out only if it makes no progress.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, stream};
use postcard::ser_flavors::Flavor;
use reqwest::{Method, StatusCode};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout};

use super::client::{CallError, Callee, Lane, Messenger};
use crate::background::in_background;
use crate::pieces::{self, LARGE_BYTES, PieceName};

pub(super) const PIECE_PATH: &str = "/raft/v1/piece";

/// The query string of a request whose body is a manifest.
pub(super) const MANIFEST_QUERY: &str = "manifest";

/// The status of a response that lists the missing pieces.
pub(super) const INCOMPLETE: StatusCode = StatusCode::PRECONDITION_REQUIRED;

/// Number of unacknowledged pieces of one upload. They fill the receiver's HTTP/2 window of 1 MiB.
const PIECES_IN_FLIGHT: usize = 80;

/// An upload fails if the receiver acknowledges no piece of any upload for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);

const STALL_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// A piece may wait behind those of other uploads, so it has no effective timeout of its own.
const PIECE_TIMEOUT: Duration = Duration::from_secs(3_600);

/// Extra timeout for each byte of a manifest or a small body, which allows for 10 kB/s.
const SMALL_TIME_PER_BYTE: Duration = Duration::from_micros(100);

/// An element of a manifest.
#[derive(Serialize, Deserialize)]
pub(super) enum Part {
    Inline(Vec<u8>),
    Piece(PieceName),
}

/// A request body. A large slice that is written at once, such as a log entry, gets the same pieces as it would alone.
#[derive(Default)]
pub(crate) struct Payload {
    bytes: Vec<u8>,
    /// The offsets at which the large slices start and end.
    borders: Vec<usize>,
}

impl From<Vec<u8>> for Payload {
    fn from(bytes: Vec<u8>) -> Self {
        Self { bytes, borders: Vec::new() }
    }
}

impl Flavor for Payload {
    type Output = Self;
    type PushError = Infallible;
    type FinalizeError = Infallible;

    fn try_extend(&mut self, slice: &[u8]) -> Result<(), Infallible> {
        if slice.len() > LARGE_BYTES {
            self.borders.extend([self.bytes.len(), self.bytes.len() + slice.len()]);
        }
        self.bytes.try_extend(slice)
    }

    fn try_push(&mut self, byte: u8) -> Result<(), Infallible> {
        self.bytes.try_push(byte)
    }

    fn finalize(self) -> Result<Self, Infallible> {
        Ok(self)
    }
}

impl Payload {
    pub(crate) fn is_large(&self) -> bool {
        self.bytes.len() > LARGE_BYTES
    }

    /// Returns the encoded manifest, and the pieces that it names.
    pub(super) fn split(self) -> io::Result<(Bytes, BTreeMap<PieceName, Bytes>)> {
        let (bytes, mut start) = (Bytes::from(self.bytes), 0);
        let (mut parts, mut all) = (Vec::new(), BTreeMap::new());
        for end in self.borders.into_iter().chain([bytes.len()]) {
            let segment = bytes.slice(std::mem::replace(&mut start, end)..end);
            if segment.len() <= LARGE_BYTES {
                parts.push(Part::Inline(segment.into()));
                continue;
            }
            for (name, piece) in pieces::cut(segment) {
                parts.push(Part::Piece(name));
                all.insert(name, piece);
            }
        }
        Ok((postcard::to_vec(&parts).map_err(io::Error::other)?.into(), all))
    }
}

/// For each node, the time at which it last acknowledged a piece, or `None` if an upload has failed since then.
#[derive(Default)]
pub(crate) struct Uploads(Mutex<BTreeMap<u64, Option<Instant>>>);

impl Uploads {
    pub(in crate::raft) fn has_failed(&self, node: u64) -> bool {
        self.0.lock().get(&node) == Some(&None)
    }

    fn record(&self, node: u64, is_acknowledged: bool) {
        self.0.lock().insert(node, is_acknowledged.then(Instant::now));
    }

    fn is_stalled(&self, node: u64, started: Instant) -> bool {
        let acknowledged = self.0.lock().get(&node).copied().flatten();
        acknowledged.map_or(started, |at| at.max(started)).elapsed() > STALL_TIMEOUT
    }
}

impl Messenger {
    /// Sends a POST request of any size. `ttl` is the time that the receiver may take once it has the whole body.
    pub(crate) async fn post(
        &self,
        lane: Lane,
        path: &str,
        to: Callee<'_>,
        payload: Payload,
        ttl: Duration,
    ) -> Result<(StatusCode, Bytes), CallError> {
        let call = async |path: &str, body: Bytes, per_byte: Duration| {
            let ttl = ttl + per_byte.saturating_mul(body.len() as u32);
            self.call(lane, Method::POST, path, to, body, ttl).await
        };
        if !payload.is_large() {
            return call(path, payload.bytes.into(), SMALL_TIME_PER_BYTE).await;
        }
        let split = in_background(move || payload.split()).await;
        let (manifest, all) = split.map_err(|error| CallError::Unreachable(error.to_string()))?;
        let path = format!("{path}?{MANIFEST_QUERY}");
        loop {
            let (status, body) = call(&path, manifest.clone(), SMALL_TIME_PER_BYTE).await?;
            if status != INCOMPLETE {
                return Ok((status, body));
            }
            let names = body.as_chunks().0.iter();
            let missing = names.filter_map(|name| Some((*name, all.get(name)?.clone())));
            self.upload(lane, to, missing.collect()).await?;
        }
    }

    /// Places pieces in a node's inbox. Every failure counts as unreachable, because pieces alone have no effect.
    pub(in crate::raft) async fn upload(
        &self,
        lane: Lane,
        to: Callee<'_>,
        missing: Vec<(PieceName, Bytes)>,
    ) -> Result<(), CallError> {
        let send = |(name, piece): (PieceName, Bytes)| {
            let body = pieces::deflate(name.to_vec(), &piece);
            self.call(lane, Method::POST, PIECE_PATH, to, body, PIECE_TIMEOUT)
        };
        let mut responses = stream::iter(missing).map(send).buffer_unordered(PIECES_IN_FLIGHT);
        let started = Instant::now();
        let reason = loop {
            match timeout(STALL_CHECK_INTERVAL, responses.next()).await {
                Ok(None) => return Ok(()),
                Ok(Some(Ok((StatusCode::OK, _)))) => self.uploads.record(to.node, true),
                Ok(Some(Ok((status, _)))) => break format!("a piece was refused with {status}"),
                Ok(Some(Err(error))) => break error.to_string(),
                Err(_)
                    if self.links.is_down(to.node) || self.uploads.is_stalled(to.node, started) =>
                {
                    break "the transfer makes no progress".to_owned();
                }
                Err(_) => {}
            }
        };
        self.uploads.record(to.node, false);
        Err(CallError::Unreachable(reason))
    }
}
