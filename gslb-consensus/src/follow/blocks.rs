//! The encoding of a feed stream in blocks, which compresses large messages and resumes their transfer.
//!
//! ```text
//! kind u8 | length u16 (little endian) | content: plain bytes, a piece's name and compressed bytes, or only a name
//! ```
//!
//! A follower keeps the pieces of an unfinished change, and lists their names when it connects again.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use bytes::{Buf, Bytes, BytesMut};

use crate::pieces::{self, LARGE_BYTES, PieceName};

const PLAIN: u8 = 0;
const PIECE: u8 = 1;
const KNOWN: u8 = 2;

/// Small blocks are sent together, because an HTTP/2 receiver closes a connection that floods it with tiny frames.
const BATCH_BYTES_MIN: usize = 1_024;

/// Returns the blocks of one message, in batches. They are compressed only as the connection takes them.
pub(super) fn encode(
    message: Bytes,
    known: Arc<BTreeSet<PieceName>>,
) -> impl Iterator<Item = Bytes> {
    let (small, large) =
        if message.len() <= LARGE_BYTES { (Some(message), Bytes::new()) } else { (None, message) };
    let pieces = pieces::cut(large).map(move |(name, piece)| match known.contains(&name) {
        true => block(KNOWN, &name),
        false => block(PIECE, &pieces::deflate(name.to_vec(), &piece)),
    });
    let mut blocks = small.map(|message| block(PLAIN, &message)).into_iter().chain(pieces);
    std::iter::from_fn(move || {
        let mut batch = blocks.next()?;
        while batch.len() < BATCH_BYTES_MIN
            && let Some(next) = blocks.next()
        {
            batch.extend(next);
        }
        Some(batch.into())
    })
}

fn block(kind: u8, content: &[u8]) -> Vec<u8> {
    [&[kind][..], &(content.len() as u16).to_le_bytes(), content].concat()
}

#[derive(Default)]
pub(crate) struct BlockDecoder {
    received: BytesMut,
    /// The compressed pieces since the last complete change.
    pieces: BTreeMap<PieceName, Bytes>,
}

impl BlockDecoder {
    /// Prepares for a new stream, and returns the names of the pieces that it need not repeat.
    pub(super) fn restart(&mut self) -> Bytes {
        self.received.clear();
        self.pieces.keys().flatten().copied().collect()
    }

    pub(super) fn forget_pieces(&mut self) {
        self.pieces.clear();
    }

    pub(super) fn feed(&mut self, bytes: &[u8]) {
        self.received.extend_from_slice(bytes);
    }

    /// Returns the plain bytes of the next block, or `None` if it has not fully arrived.
    pub(super) fn next(&mut self) -> io::Result<Option<Bytes>> {
        let Some((&[kind, low, high], rest)) = self.received.split_first_chunk() else {
            return Ok(None);
        };
        let Some(content) = rest.get(..u16::from_le_bytes([low, high]).into()) else {
            return Ok(None);
        };
        let content = Bytes::copy_from_slice(content);
        self.received.advance(3 + content.len());
        if kind == PLAIN {
            return Ok(Some(content));
        }
        let invalid = || io::Error::other("a block of the feed is invalid");
        let (name, piece) = content.split_first_chunk().ok_or_else(invalid)?;
        if kind == PIECE {
            self.pieces.insert(*name, content.slice_ref(piece));
        }
        pieces::inflate_piece(self.pieces.get(name).ok_or_else(invalid)?).map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pieces::tests::noise;
    use proptest::prelude::*;

    fn stream(decoder: &mut BlockDecoder, messages: &[&[u8]]) -> Vec<u8> {
        let known = Arc::new(BTreeSet::from_iter(decoder.restart().as_chunks().0.iter().copied()));
        let blocks = |message: &&[u8]| encode(message.to_vec().into(), Arc::clone(&known));
        messages.iter().flat_map(blocks).flatten().collect()
    }

    fn decode(decoder: &mut BlockDecoder, bytes: &[u8]) -> io::Result<Vec<u8>> {
        let mut plain = Vec::new();
        for part in bytes.chunks(1_001) {
            decoder.feed(part);
            while let Some(block) = decoder.next()? {
                plain.extend_from_slice(&block);
            }
        }
        Ok(plain)
    }

    #[test]
    fn interrupted_message_resumes() {
        let (mut decoder, large) = (BlockDecoder::default(), noise(0, 400_000));
        let messages: [&[u8]; 4] = [&[1; LARGE_BYTES], b"", &large, &[2; LARGE_BYTES + 1]];
        let first = stream(&mut decoder, &messages);
        assert!(first.len() < large.len() + LARGE_BYTES * 3 / 2, "the last message is compressed");
        decode(&mut decoder, &first[..first.len() * 3 / 4]).unwrap();
        let second = stream(&mut decoder, &messages);
        assert!(second.len() < first.len() / 2);
        assert_eq!(decode(&mut decoder, &second).unwrap(), messages.concat());
        decoder.forget_pieces();
        assert!(decode(&mut decoder, &second).is_err());
    }

    #[test]
    fn repetitive_message_gives_no_tiny_frames() {
        let sizes =
            Vec::from_iter(encode(vec![0; 1 << 20].into(), Arc::default()).map(|it| it.len()));
        let (_, full) = sizes.split_last().unwrap();
        assert!(!full.is_empty() && full.iter().all(|size| *size >= BATCH_BYTES_MIN), "{sizes:?}");
    }

    proptest! {
        #[test]
        fn any_block_is_decoded_or_refused(kind in 0..4_u8, content: Vec<u8>) {
            let decoded = decode(&mut BlockDecoder::default(), &block(kind, &content));
            prop_assert!(kind != PLAIN || decoded.unwrap() == content);
        }
    }
}
