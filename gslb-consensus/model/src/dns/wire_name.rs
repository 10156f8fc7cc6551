//! Comparing, parsing and formatting domain names as raw wire-format bytes, without copying each name.

use super::name::{LABEL_MAX, NAME_WIRE_MAX, NameError};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;

/// Returns the labels from left to right, excluding the root.
pub(crate) fn labels(wire: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = wire;
    std::iter::from_fn(move || {
        let (length, tail) = rest.split_first()?;
        let (label, tail) = tail.split_at_checked(usize::from(*length))?;
        rest = tail;
        (!label.is_empty()).then_some(label)
    })
}

/// Splits a name into its first label and the rest. Returns `None` for the root.
fn first(wire: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = wire.split_first()?;
    rest.split_at_checked(usize::from(*length)).filter(|(label, _)| !label.is_empty())
}

/// Returns whether the bytes are exactly one lower-case name, ending with the root label.
pub(crate) fn is_canonical(wire: &[u8]) -> bool {
    let mut rest = wire;
    while let Some((length, tail)) = rest.split_first() {
        if *length == 0 {
            return tail.is_empty() && wire.len() <= NAME_WIRE_MAX;
        }
        let label = tail.split_at_checked(usize::from(*length));
        let Some((label, tail)) = label.filter(|(label, _)| label.len() <= LABEL_MAX) else {
            return false;
        };
        if label.iter().any(u8::is_ascii_uppercase) {
            return false;
        }
        rest = tail;
    }
    false
}

/// Compares names in the canonical order of RFC 4034 6.1, by labels from right to left.
pub fn compare<'n>(mut one: &'n [u8], mut other: &'n [u8]) -> Ordering {
    // Fast path: most compared names have the same parent.
    if let (Some((mine, above)), Some((theirs, above_theirs))) = (first(one), first(other))
        && above == above_theirs
    {
        return mine.cmp(theirs);
    }
    // Repeatedly remove the first label of the longer name, until both names equal their common ancestor. The labels
    // directly below that ancestor decide the order.
    let (mut mine, mut theirs) = (None, None);
    while one != other {
        let (label, rest) = if one.len() >= other.len() {
            (&mut mine, &mut one)
        } else {
            (&mut theirs, &mut other)
        };
        let Some((removed, above)) = first(rest) else { break };
        (*label, *rest) = (Some(removed), above);
    }
    mine.cmp(&theirs)
}

/// Returns whether `name` equals `zone` or is a subdomain of it.
pub fn is_in(name: &[u8], zone: &[u8]) -> bool {
    let mut rest = name;
    while rest.len() > zone.len() {
        let Some((length, tail)) = rest.split_first() else { return false };
        rest = tail.get(usize::from(*length)..).unwrap_or_default();
    }
    rest == zone
}

/// Parses a name and appends it to `wire` in lower case. The final dot is optional.
///
/// After an error, `wire` may end with a partial name.
pub(crate) fn read(text: &str, wire: &mut Vec<u8>) -> Result<(), NameError> {
    let start = wire.len();
    read_relative(text.as_bytes(), &[0], wire)?;
    // Lower-casing every byte does not change the length bytes, because a label length is at most 63, which is below
    // 'A'.
    wire.get_mut(start..).unwrap_or_default().make_ascii_lowercase();
    Ok(())
}

/// Parses a name and appends it to `wire` in its own letter case. A name without a final dot is relative to `origin`.
pub(crate) fn read_relative(
    text: &[u8],
    origin: &[u8],
    wire: &mut Vec<u8>,
) -> Result<(), NameError> {
    let start = wire.len();
    let is_absolute = if text.is_ascii() {
        read_labels(text, wire)?
    } else {
        read_labels(to_ascii_name(text)?.as_bytes(), wire)?
    };
    wire.extend_from_slice(if is_absolute { &[0] } else { origin });
    if wire.len() - start > NAME_WIRE_MAX { Err(NameError::NameTooLong) } else { Ok(()) }
}

/// Appends the labels of `text`, without a root label. Returns whether the text ends with a dot.
fn read_labels(text: &[u8], wire: &mut Vec<u8>) -> Result<bool, NameError> {
    if text == b"." {
        return Ok(true);
    }
    let mut rest = text;
    loop {
        let at = wire.len();
        wire.push(0);
        let has_dot = take_label(&mut rest, wire)?;
        let length = wire.len() - at - 1;
        if length == 0 {
            return Err(NameError::EmptyLabel);
        }
        let head = wire.get_mut(at).filter(|_| length <= LABEL_MAX);
        *head.ok_or(NameError::LabelTooLong)? =
            u8::try_from(length).map_err(|_| NameError::LabelTooLong)?;
        if !has_dot || rest.is_empty() {
            return Ok(has_dot);
        }
    }
}

/// Moves one label from `rest` to `label`, decoding escapes. Returns whether a dot ended the label.
fn take_label(rest: &mut &[u8], label: &mut Vec<u8>) -> Result<bool, NameError> {
    loop {
        let length = rest.iter().position(|b| matches!(b, b'.' | b'\\')).unwrap_or(rest.len());
        let (plain, tail) = rest.split_at(length);
        label.extend_from_slice(plain);
        match tail.split_first() {
            None => {
                *rest = tail;
                return Ok(false);
            }
            Some((b'.', tail)) => {
                *rest = tail;
                return Ok(true);
            }
            Some((_, tail)) => {
                let (octet, tail) = escaped(tail).ok_or(NameError::BadEscape)?;
                label.push(octet);
                *rest = tail;
            }
        }
    }
}

/// Decodes a `\DDD` or `\X` escape (RFC 1035 5.1). `text` starts after the backslash. Returns the octet and the
/// remaining text.
pub(crate) fn escaped(text: &[u8]) -> Option<(u8, &[u8])> {
    let (first, rest) = text.split_first()?;
    if !first.is_ascii_digit() {
        return Some((*first, rest));
    }
    let (digits, rest) = text.split_first_chunk::<3>()?;
    let digit = |d: &u8| d.is_ascii_digit().then(|| u16::from(*d - b'0'));
    let value = digits.iter().try_fold(0, |value, d| Some(value * 10 + digit(d)?))?;
    Some((u8::try_from(value).ok()?, rest))
}

/// Converts labels with non-ASCII letters to their `xn--` form (RFC 5890).
fn to_ascii_name(text: &[u8]) -> Result<String, NameError> {
    let text = std::str::from_utf8(text).map_err(|_| NameError::NotUtf8)?;
    let mut labels = Vec::new();
    for label in text.split('.') {
        labels.push(if label.is_ascii() {
            Cow::Borrowed(label)
        } else if label.contains('\\') {
            // Reject a label that has both escapes and non-ASCII letters. An escape stands for a literal octet, whereas
            // a label with non-ASCII letters is converted to Punycode.
            return Err(NameError::MixedLabel);
        } else {
            let letters = idna::domain_to_ascii_cow(label.as_bytes(), idna::AsciiDenyList::EMPTY);
            letters.map_err(|_| NameError::NoLetters)?
        });
    }
    Ok(labels.join("."))
}

/// Writes a name in presentation format, with the final dot.
pub(crate) fn write(wire: &[u8], out: &mut impl fmt::Write) -> fmt::Result {
    let mut empty = true;
    for label in labels(wire) {
        empty = false;
        for part in label.chunk_by(|a, b| is_plain(*a) && is_plain(*b)) {
            match (part, std::str::from_utf8(part)) {
                ([byte @ (b'.' | b'\\' | b'"' | b';' | b'(' | b')' | b'@' | b'$')], _) => {
                    write!(out, "\\{}", char::from(*byte))?;
                }
                ([byte], _) if !is_plain(*byte) => write!(out, "\\{byte:03}")?,
                (_, Ok(plain)) => out.write_str(plain)?,
                // Unreachable, because bytes that need no escaping are ASCII.
                (_, Err(_)) => return Err(fmt::Error),
            }
        }
        out.write_str(".")?;
    }
    if empty { out.write_str(".") } else { Ok(()) }
}

/// Returns whether a label byte can be written without an escape.
fn is_plain(byte: u8) -> bool {
    byte.is_ascii_graphic() && !br#".\";()@$"#.contains(&byte)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::select;
    use proptest::test_runner::RngSeed;

    /// Generates labels from only a few byte values, so that labels repeat and their bytes can look like length bytes.
    fn some_labels() -> impl Strategy<Value = Vec<Vec<u8>>> {
        vec(vec(select(vec![0_u8, 1, 2, b'a', 255]), 1..4), 0..4)
    }

    fn wire_form(labels_from_root: &[Vec<u8>]) -> Vec<u8> {
        let mut wire = Vec::new();
        for label in labels_from_root.iter().rev() {
            wire.push(u8::try_from(label.len()).unwrap());
            wire.extend(label);
        }
        wire.push(0);
        wire
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 1_000,
            rng_seed: RngSeed::Fixed(4_034),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        #[test]
        fn names_are_ordered_like_their_labels_from_the_root(
            ancestor in some_labels(),
            branches in vec(some_labels(), 3),
            leaf in some_labels(),
        ) {
            let mut names = vec![ancestor.clone()];
            for branch in &branches {
                names.push([&ancestor[..], &branch[..]].concat());
                names.push([&ancestor[..], &branch[..], &leaf[..]].concat());
            }
            let wires: Vec<Vec<u8>> = names.iter().map(|name| wire_form(name)).collect();
            for (one, one_wire) in names.iter().zip(&wires) {
                for (other, other_wire) in names.iter().zip(&wires) {
                    assert_eq!(compare(one_wire, other_wire), one.cmp(other), "{one:?} {other:?}");
                }
            }
        }
    }

    #[test]
    fn a_byte_suffix_inside_a_label_is_not_a_common_ancestor() {
        // The longer name ends with all bytes of the shorter name, but is not its subdomain, because those bytes start
        // inside a label.
        assert_eq!(compare(b"\x03\x00\x01a\0", b"\x01a\0"), Ordering::Less);
        assert_eq!(compare(b"\x01a\0", b"\x03\x00\x01a\0"), Ordering::Greater);
    }
}
