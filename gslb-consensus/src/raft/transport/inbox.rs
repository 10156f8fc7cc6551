//! Holds the pieces that other members have uploaded, until a manifest turns them into the body of a request.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use super::upload::Part;
use crate::pieces::{PieceName, inflate_piece};

/// The pieces are dropped once none has arrived for this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(crate) struct Inbox(Mutex<Contents>);

#[derive(Default)]
struct Contents {
    /// The compressed pieces.
    pieces: BTreeMap<PieceName, Bytes>,
    last_piece: Option<Instant>,
    last_entries: Option<Instant>,
}

impl Inbox {
    /// Stores a compressed piece, which is preceded by its name. Returns `None` if `message` is too short.
    pub(super) fn store(&self, message: &[u8]) -> Option<()> {
        let (name, piece) = message.split_first_chunk()?;
        let mut contents = self.0.lock();
        // Copy the piece, or it would keep the connection's whole read buffer alive.
        contents.pieces.insert(*name, Bytes::copy_from_slice(piece));
        contents.last_piece = Some(Instant::now());
        Some(())
    }

    pub(super) fn record_entries(&self) {
        self.0.lock().last_entries = Some(Instant::now());
    }

    /// Returns the time since log entries or a piece last arrived, or `None` if none ever has.
    pub(in crate::raft) fn silence(&self) -> Option<Duration> {
        let contents = self.0.lock();
        contents.last_piece.max(contents.last_entries).map(|at| at.elapsed())
    }

    /// Removes the pieces of a manifest and returns its body. If any are missing, returns their names instead.
    pub(super) fn take(
        &self,
        manifest: Vec<Part>,
    ) -> Result<impl Iterator<Item = io::Result<Bytes>> + use<>, BTreeSet<PieceName>> {
        let pieces = &mut self.0.lock().pieces;
        let (mut taken, mut missing) = (Vec::new(), BTreeSet::new());
        for part in manifest {
            match part {
                Part::Inline(bytes) => taken.push((None, Bytes::from(bytes))),
                Part::Piece(name) => match pieces.get(&name) {
                    Some(piece) => taken.push((Some(name), piece.clone())),
                    None => drop(missing.insert(name)),
                },
            }
        }
        if !missing.is_empty() {
            return Err(missing);
        }
        for name in taken.iter().filter_map(|(name, _)| name.as_ref()) {
            pieces.remove(name);
        }
        let plain = |(name, bytes): (Option<PieceName>, Bytes)| match name {
            Some(_) => inflate_piece(&bytes),
            None => Ok(bytes),
        };
        Ok(taken.into_iter().map(plain))
    }

    /// Drops the pieces of abandoned transfers.
    pub(in crate::raft) fn expire(&self) {
        let mut contents = self.0.lock();
        if contents.last_piece.is_some_and(|at| at.elapsed() > IDLE_TIMEOUT) {
            contents.pieces.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pieces::tests::noise;
    use crate::pieces::{LARGE_BYTES, cut, deflate};
    use crate::raft::transport::upload::Payload;
    use postcard::ser_flavors::Flavor;

    fn assemble(inbox: &Inbox, slices: &[&[u8]]) -> Result<Vec<u8>, usize> {
        let mut payload = Payload::default();
        slices.iter().for_each(|slice| payload.try_extend(slice).unwrap());
        let manifest = postcard::from_bytes(&payload.split().unwrap().0).unwrap();
        let body = inbox.take(manifest).map_err(|missing| missing.len())?;
        Ok(body.flat_map(Result::unwrap).collect())
    }

    fn upload(inbox: &Inbox, entry: &[u8], count: usize) {
        for (name, piece) in cut(entry.to_vec().into()).take(count) {
            inbox.store(&deflate(name.to_vec(), &piece)).unwrap();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn entry_that_was_uploaded_alone_completes_a_batch() {
        let (inbox, entry, small) = (Inbox::default(), noise(1, 200_000), vec![1; LARGE_BYTES]);
        let batch: [&[u8]; 5] = [b"head", &entry, &small, &entry, b"tail"];
        let all = assemble(&inbox, &batch).unwrap_err();
        upload(&inbox, &entry, 5);
        assert_eq!(assemble(&inbox, &batch), Err(all - 5));
        upload(&inbox, &entry, all);
        assert_eq!(assemble(&inbox, &batch), Ok(batch.concat()));
        assert_eq!(assemble(&inbox, &batch), Err(all), "a request uses up its pieces");

        upload(&inbox, &entry, 5);
        for (pause, missing) in [(IDLE_TIMEOUT, all - 5), (Duration::from_millis(1), all)] {
            tokio::time::advance(pause).await;
            inbox.expire();
            assert_eq!(assemble(&inbox, &batch), Err(missing));
        }
    }
}
