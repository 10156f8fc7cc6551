//! The pieces in which large objects cross the network. Each piece is compressed separately and named by its content,
//! so an interrupted transfer needs only the pieces that the receiver lacks, even if the object has changed a little.

use std::io::{self, Read, Write};

use axum::http::StatusCode;
use bytes::Bytes;
use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;

use gslb_model::digest::sha256;
use gslb_state::Chunker;

/// Size above which data travels in pieces, in bytes. A link of 1 Mbit/s carries this much in a quarter of a second.
pub(crate) const LARGE_BYTES: usize = 32 << 10;

/// A piece fits into one HTTP/2 frame, so the pieces on a connection arrive one after another instead of interleaved.
const PIECES: Chunker = Chunker { min_len: 10_000, average_gap: 4_096, max_len: 16_000 };

/// The query parameter that requests an encoded response.
pub(crate) const DEFLATE_PARAMETER: &str = "deflate";

/// The status of an encoded response (RFC 3229). A header would not pass through a relay.
pub(crate) const ENCODED: StatusCode = StatusCode::IM_USED;

/// The start of the SHA-256 hash of a piece.
pub(crate) type PieceName = [u8; 16];

/// Splits `bytes` into consecutive pieces, without copying them.
pub(crate) fn cut(bytes: Bytes) -> impl Iterator<Item = (PieceName, Bytes)> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        let length = PIECES.pieces(&rest).next()?.len();
        let piece = rest.split_to(length);
        Some((*sha256(&piece).first_chunk()?, piece))
    })
}

/// Appends the compressed `bytes` to `prefix`.
pub(crate) fn deflate(prefix: Vec<u8>, bytes: &[u8]) -> Vec<u8> {
    let mut encoder = DeflateEncoder::new(prefix, Compression::fast());
    // Writing to a vector cannot fail.
    encoder.write_all(bytes).and_then(|()| encoder.finish()).unwrap_or_default()
}

/// Decompresses `bytes`. Fails if they are damaged, or if the result exceeds `limit` bytes.
pub(crate) fn inflate(bytes: &[u8], limit: u64) -> io::Result<Bytes> {
    let mut plain = Vec::new();
    DeflateDecoder::new(bytes).take(limit + 1).read_to_end(&mut plain)?;
    if plain.len() as u64 > limit {
        return Err(io::Error::other(format!("the data expands to more than {limit} bytes")));
    }
    Ok(plain.into())
}

pub(crate) fn inflate_piece(bytes: &[u8]) -> io::Result<Bytes> {
    inflate(bytes, PIECES.max_len as u64)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// Returns about `length` bytes that cannot be compressed.
    pub(crate) fn noise(seed: usize, length: usize) -> Vec<u8> {
        (0..length / 32).flat_map(|at| sha256(format!("{seed} {at}").as_bytes())).collect()
    }

    #[test]
    fn insertion_changes_few_pieces() {
        let old = noise(0, 1 << 20);
        let known: BTreeSet<PieceName> = cut(old.clone().into()).map(|(name, _)| name).collect();
        let new = [b"a longer header", &old[..]].concat();
        let (names, pieces): (Vec<PieceName>, Vec<Bytes>) = cut(new.clone().into()).unzip();
        assert_eq!(pieces.concat(), new);
        assert!(names.iter().filter(|name| !known.contains(*name)).count() < names.len() / 5);
    }

    #[test]
    fn piece_expands_only_up_to_the_limit() {
        let packed = |length| deflate(Vec::new(), &vec![7; length]);
        assert_eq!(inflate_piece(&packed(PIECES.max_len)).unwrap(), vec![7; PIECES.max_len]);
        assert!(inflate_piece(&packed(PIECES.max_len + 1)).is_err());
        assert!(inflate_piece(b"\xff not compressed").is_err());
    }
}
