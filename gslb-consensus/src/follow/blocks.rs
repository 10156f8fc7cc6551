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

/// Returns the blocks of one message. They are compressed only as the connection takes them.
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
    small.map(|message| block(PLAIN, &message)).into_iter().chain(pieces)
}

fn block(kind: u8, content: &[u8]) -> Bytes {
    [&[kind][..], &(content.len() as u16).to_le_bytes(), content].concat().into()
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

    proptest! {
        #[test]
        fn any_block_is_decoded_or_refused(kind in 0..4_u8, content: Vec<u8>) {
            let decoded = decode(&mut BlockDecoder::default(), &block(kind, &content));
            prop_assert!(kind != PLAIN || decoded.unwrap() == content);
        }
    }
}
