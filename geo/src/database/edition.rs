//! Identifies the GeoIP data that a table was built from. Nodes compare editions to check that they steer by the same
//! data.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::io::{self, Read};

/// Number of bytes that are read at once. It is a multiple of the word size.
const PIECE_BYTES: u64 = 128 << 10;

/// A content hash for comparing GeoIP editions. It detects accidental differences and is not cryptographically secure.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize,
)]
#[serde(try_from = "String", into = "String")]
pub struct EditionId(u128);

impl EditionId {
    /// Returns this ID with `bytes` hashed in. The result depends on the order of the inputs and on their boundaries.
    ///
    /// The hash is FNV-1a over 64-bit words, with a rotation. Each step is a bijection of the state, so inputs of equal
    /// length that differ in one word never collide.
    #[must_use]
    pub fn with(self, bytes: &[u8]) -> Self {
        self.begin(bytes.len() as u64).extend(bytes).end()
    }

    /// Like [`Self::with`], for the `length` bytes of a reader. It holds only a small part of them in memory.
    ///
    /// # Errors
    ///
    /// Fails if reading fails.
    pub fn with_reader(self, mut reader: impl Read, length: u64) -> io::Result<Self> {
        let (mut state, mut piece) = (self.begin(length), Vec::new());
        while (&mut reader).take(PIECE_BYTES).read_to_end(&mut piece)? > 0 {
            state = state.extend(&piece);
            piece.clear();
        }
        Ok(state.end())
    }

    fn begin(self, length: u64) -> Self {
        const OFFSET: u128 = 0x6C62_272E_07BB_0142_62B8_2175_6295_C58D;
        Self(self.0 ^ OFFSET).mix(length)
    }

    /// Hashes a part of an input. Each part but the last must consist of whole words.
    fn extend(self, bytes: &[u8]) -> Self {
        let (words, rest) = bytes.as_chunks::<8>();
        let state = words.iter().fold(self, |state, word| state.mix(u64::from_le_bytes(*word)));
        rest.iter().fold(state, |state, byte| state.mix(u64::from(*byte)))
    }

    fn end(self) -> Self {
        (0..4).fold(self, Self::mix)
    }

    fn mix(self, word: u64) -> Self {
        const PRIME: u128 = (1 << 88) + 0x13B;
        Self((self.0 ^ u128::from(word)).wrapping_mul(PRIME).rotate_left(41))
    }
}

impl fmt::Display for EditionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl From<EditionId> for String {
    fn from(id: EditionId) -> Self {
        id.to_string()
    }
}

impl TryFrom<String> for EditionId {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let digits = text.len() == 32 && text.bytes().all(|b| b.is_ascii_hexdigit());
        let number = if digits { u128::from_str_radix(&text, 16).ok() } else { None };
        number.map(Self).ok_or_else(|| "expected 32 hexadecimal digits".to_owned())
    }
}

/// The ID, build time and display name of a table's GeoIP data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edition {
    /// Hash of the data. Editions with equal IDs have equal data.
    pub id: EditionId,
    /// Build time of the oldest source, in seconds since the Unix epoch. 0 if there is no data.
    pub build_epoch_s: u64,
    /// Human-readable description of the data.
    pub label: String,
}

/// A file from which a table was loaded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceFile {
    /// The name of the file, without its directory.
    pub name: String,
    /// Build time of the file, in seconds since the Unix epoch.
    pub build_epoch_s: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_depends_on_bits_boundaries_and_order() {
        let id = |parts: &[&[u8]]| parts.iter().fold(EditionId::default(), |id, p| id.with(p));
        let base = id(&[b"0123456789", b"abc"]);
        assert_ne!(base, id(&[b"0123456789a", b"bc"]));
        assert_ne!(base, id(&[b"abc", b"0123456789"]));
        assert_ne!(id(&[b"0123456789"]), id(&[b"0123456789", b""]));
        let mut seen = std::collections::BTreeSet::new();
        for bit in 0..80 {
            let mut bytes = *b"0123456789";
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(seen.insert(id(&[&bytes, b"abc"])));
        }
        assert!(!seen.contains(&base));
    }

    #[test]
    fn reader_gives_the_same_id_as_bytes() {
        let (id, piece) = (EditionId::default().with(b"first"), PIECE_BYTES as usize);
        for length in [0, 7, piece - 1, piece, piece + 1, 2 * piece + 13] {
            let bytes = Vec::from_iter((0..length).map(|n| (n % 251) as u8));
            // The first read ends within a word.
            let (head, tail) = bytes.split_at(length.min(3));
            assert_eq!(id.with_reader(head.chain(tail), length as u64).unwrap(), id.with(&bytes));
        }
    }

    #[test]
    fn id_is_stable_and_round_trips_as_text() {
        let id = EditionId::default().with(b"The quick brown fox");
        assert_eq!(EditionId::try_from(id.to_string()), Ok(id));
        assert_eq!(id.to_string(), "b8802f5c0b4ba23eaf2e56e9be0149b8");
        assert!(EditionId::try_from("+".repeat(32)).is_err());
    }
}
