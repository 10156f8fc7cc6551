//! Lowercase names in wire format, and the hash used to look them up.
//!
//! A label length is at most 63, which is below ASCII `A`. A whole name, including its length bytes, can therefore be
//! lowercased eight bytes at a time without parsing its labels.

pub use gslb_model::wire_name::{compare as canonical_cmp, is_in as is_at_or_under};

/// Maximum length of a name in wire format, including the root label (RFC 1035 2.3.4).
pub const MAX_LENGTH: usize = 255;

/// The seed for hashes that must be equal on every node and after every restart.
pub const STABLE_SEED: u64 = 0x6773_6c62_5f6e_616d;

const ONES: u64 = 0x0101_0101_0101_0101;
const TOP: u64 = 0x8080_8080_8080_8080;
const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

/// Lowercases the ASCII letters in eight bytes.
#[inline]
fn lower_word(word: u64) -> u64 {
    let seven = word & !TOP;
    let from_a = seven.wrapping_add(ONES * (0x80 - 0x41));
    let past_z = seven.wrapping_add(ONES * (0x7f - 0x5a));
    let upper = !word & TOP & (from_a ^ past_z);
    word | (upper >> 2)
}

/// Multiplies two numbers to 128 bits and folds the product to 64 bits, so that each input bit affects all output bits.
#[inline]
pub fn fold(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    (product as u64) ^ ((product >> 64) as u64)
}

#[inline]
fn last_word(tail: &[u8]) -> u64 {
    let mut last = [0; 8];
    for (to, from) in last.iter_mut().zip(tail) {
        *to = *from;
    }
    u64::from_le_bytes(last)
}

/// Finalizes a hash. `last` holds at most seven bytes, so its top byte is free for the length.
#[inline]
fn finish(hash: u64, last: u64, length: usize) -> u64 {
    fold(hash ^ last ^ (length as u64) << 56, MULTIPLIER)
}

/// A buffer for a lowercase name, zero-padded to the next multiple of eight bytes.
pub type NameBuffer = [u8; 256];

/// Lowercases and hashes the name of `length` bytes at offset `start`, in one pass. The name is copied to `to`,
/// zero-padded to a multiple of eight bytes.
///
/// Returns `None` if the name extends past the end of the message, or ends within the first eight bytes of the message.
#[inline]
pub fn lower_and_hash(
    message: &[u8],
    start: usize,
    length: usize,
    to: &mut NameBuffer,
    seed: u64,
) -> Option<u64> {
    let whole = message.get(..start + length)?;
    let (words, tail) = whole.get(start..)?.as_chunks::<8>();
    let (targets, _) = to.as_chunks_mut::<8>();
    let mut hash = seed;
    for (word, target) in words.iter().zip(targets.iter_mut()) {
        let low = lower_word(u64::from_le_bytes(*word));
        *target = low.to_le_bytes();
        hash = fold(hash ^ low, MULTIPLIER);
    }
    let mut last = 0;
    if !tail.is_empty() {
        // Load the last bytes of the name with one eight-byte read that ends where the name ends. Then shift out the
        // leading bytes, which are not part of `tail`.
        let eight = u64::from_le_bytes(*whole.last_chunk()?);
        last = lower_word(eight >> (64 - 8 * tail.len()));
        *targets.get_mut(words.len())? = last.to_le_bytes();
    }
    Some(finish(hash, last, length))
}

/// Returns the hash of a name that is already lowercase. It equals the result of [`lower_and_hash`].
#[inline]
pub fn hash(name: &[u8], seed: u64) -> u64 {
    let (words, tail) = name.as_chunks::<8>();
    let mut hash = seed;
    for word in words {
        hash = fold(hash ^ u64::from_le_bytes(*word), MULTIPLIER);
    }
    finish(hash, last_word(tail), name.len())
}

pub const SORT_KEY_LENGTH: usize = 2 * MAX_LENGTH;

/// Returns a sort key for a lowercase name. The byte order of the keys equals the canonical order of the names.
///
/// The key holds the labels in reverse order, each terminated by a zero byte. Within a label, byte `0x00` is escaped as
/// `0x01 0x01`, and byte `0x01` as `0x01 0x02`. The key is written backwards, so that the name is read only once.
pub fn sort_key<'k>(name: &[u8], key: &'k mut [u8; SORT_KEY_LENGTH]) -> &'k [u8] {
    let mut begin = SORT_KEY_LENGTH;
    let mut put = |byte: u8| {
        if let Some(to) = key.get_mut(begin.wrapping_sub(1)) {
            *to = byte;
            begin -= 1;
        }
    };
    let mut rest = name;
    while let [length @ (1..), after @ ..] = rest
        && let Some((label, after)) = after.split_at_checked(usize::from(*length))
    {
        put(0);
        for byte in label.iter().rev() {
            if *byte > 1 {
                put(*byte);
            } else {
                put(byte + 1);
                put(1);
            }
        }
        rest = after;
    }
    key.get(begin..).unwrap_or_default()
}

/// Returns the name without its first label, or `None` for the root.
#[inline]
pub fn parent(name: &[u8]) -> Option<&[u8]> {
    let (length, _) = name.split_first()?;
    if *length == 0 {
        return None;
    }
    name.get(1 + usize::from(*length)..)
}

/// Returns the name and all its ancestors, ending with the root.
pub fn ancestry(name: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::successors(Some(name), |name| parent(name))
}

/// Returns the number of labels in a name, excluding the root.
pub fn labels(name: &[u8]) -> usize {
    ancestry(name).count().saturating_sub(1)
}

/// Returns the length, including the root label, and the label count of the uncompressed name at the start of `bytes`.
///
/// Returns `None` for a compression pointer, a label over 63 bytes, a name over 255 bytes, or a truncated name.
#[inline]
pub fn length_at_start(bytes: &[u8]) -> Option<(usize, u8)> {
    let mut at = 0;
    let mut labels = 0;
    loop {
        let length = *bytes.get(at)?;
        if length > 63 {
            return None;
        }
        at += 1 + usize::from(length);
        if at > MAX_LENGTH {
            return None;
        }
        if length == 0 {
            return Some((at, labels));
        }
        labels += 1;
    }
}

/// Returns the encoded length of the name at the start of `bytes`, which may end with a compression pointer.
pub fn encoded_length(bytes: &[u8]) -> Option<usize> {
    let mut at = 0;
    loop {
        match *bytes.get(at)? {
            0 => return Some(at + 1),
            0xc0.. => return Some(at + 2),
            length => at += 1 + usize::from(length),
        }
    }
}

/// Decompresses the name at offset `start` of a message. Returns `None` if the name is malformed or has a pointer loop.
pub fn uncompressed(message: &[u8], start: usize) -> Option<Vec<u8>> {
    let (mut whole, mut at, mut first) = (Vec::new(), start, start);
    while whole.len() <= MAX_LENGTH {
        match *message.get(at)? {
            0 => {
                whole.push(0);
                return Some(whole).filter(|whole| whole.len() <= MAX_LENGTH);
            }
            high @ 0xc0.. => {
                at = usize::from(u16::from_be_bytes([high & 0x3f, *message.get(at + 1)?]));
                // Each pointer must point further back than the previous one, which rules out loops.
                if at >= first {
                    return None;
                }
                first = at;
            }
            length @ ..=63 => {
                let end = at + 1 + usize::from(length);
                whole.extend(message.get(at..end)?);
                at = end;
            }
            _ => return None,
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::name;
    use proptest::prelude::*;
    use std::cmp::Ordering;

    proptest! {
        #[test]
        fn sort_keys_follow_canonical_order(
            a in prop::collection::vec(prop::collection::vec(0_u8..4, 1..3), 0..4),
            b in prop::collection::vec(prop::collection::vec(0_u8..4, 1..3), 0..4),
        ) {
            let name = |labels: &[Vec<u8>]| -> Vec<u8> {
                let labels = labels.iter().map(|label| [&[label.len() as u8], &**label].concat());
                labels.chain([vec![0]]).flatten().collect()
            };
            let (a, b) = (name(&a), name(&b));
            let key = |name: &[u8]| sort_key(name, &mut [0; SORT_KEY_LENGTH]).to_vec();
            prop_assert_eq!(key(&a).cmp(&key(&b)), canonical_cmp(&a, &b));
        }

        #[test]
        fn lower_and_hash_matches_simple_version(
            bytes in prop::collection::vec(any::<u8>(), 0..256),
            start in 8_usize..20,
        ) {
            let message = [vec![b'X'; start], bytes.clone()].concat();
            let mut lowered = [0xee; 256];
            let hashed = lower_and_hash(&message, start, bytes.len(), &mut lowered, 7);
            let plain = bytes.to_ascii_lowercase();
            prop_assert_eq!(&lowered[..bytes.len()], &plain[..]);
            let padding = bytes.len()..bytes.len().next_multiple_of(8);
            prop_assert!(lowered[padding].iter().all(|byte| *byte == 0));
            prop_assert_eq!(hashed, Some(hash(&plain, 7)));
            prop_assert_eq!(lower_and_hash(&message, start, bytes.len() + 1, &mut lowered, 7), None);
        }
    }

    #[test]
    fn every_byte_is_lowercased_as_ascii() {
        for byte in 0..=255_u8 {
            let word = lower_word(u64::from_le_bytes([byte; 8]));
            assert_eq!(word.to_le_bytes(), [byte.to_ascii_lowercase(); 8], "byte {byte}");
        }
    }

    #[test]
    fn canonical_order_matches_rfc_example() {
        // The example from RFC 4034 6.1.
        let sorted = [
            "example",
            "a.example",
            "yljkjljk.a.example",
            "z.a.example",
            "zabc.a.example",
            "z.example",
            "*.z.example",
        ];
        for pair in sorted.windows(2) {
            assert_eq!(canonical_cmp(&name(pair[0]), &name(pair[1])), Ordering::Less, "{pair:?}");
            assert_eq!(canonical_cmp(&name(pair[1]), &name(pair[0])), Ordering::Greater);
        }
        assert_eq!(canonical_cmp(&name("."), &name(".")), Ordering::Equal);
        assert_eq!(canonical_cmp(&name("."), &name("a")), Ordering::Less);
    }

    #[test]
    fn ancestors_match_on_label_boundaries() {
        assert!(is_at_or_under(&name("a.example.com"), &name("example.com")));
        assert!(is_at_or_under(&name("example.com"), &name("example.com")));
        assert!(!is_at_or_under(&name("aexample.com"), &name("example.com")));
        assert!(!is_at_or_under(&name("com"), &name("example.com")));
        assert!(is_at_or_under(&name("com"), &name(".")));
        assert_eq!(labels(&name("a.example.com")), 3);
        assert_eq!(labels(&name(".")), 0);
    }

    #[test]
    fn name_length_limits_are_enforced() {
        let mut longest = Vec::new();
        for length in [63, 63, 63, 61] {
            longest.push(length);
            longest.extend(std::iter::repeat_n(b'a', usize::from(length)));
        }
        longest.push(0);
        assert_eq!(longest.len(), 255);
        assert_eq!(length_at_start(&longest), Some((255, 4)));
        longest.splice(254..255, [1, b'a', 0]);
        assert_eq!(length_at_start(&longest), None);
        assert_eq!(length_at_start(&[0xc0, 12]), None);
        assert_eq!(length_at_start(&[64]), None);
        assert_eq!(length_at_start(&[3, b'a']), None);
    }
}
