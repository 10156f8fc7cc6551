//! Domain names in the form that nodes compare: lower-case wire format.

use super::wire_name;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

/// Maximum length of a name in wire format, including the root label (RFC 1035 2.3.4).
pub const NAME_WIRE_MAX: usize = 255;
/// Maximum length of a label, in bytes (RFC 1035 2.3.4).
pub const LABEL_MAX: usize = 63;

/// An absolute domain name, stored in uncompressed wire format with ASCII letters in lower case.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(with = "String", inline))]
#[serde(try_from = "String", into = "String")]
pub struct DnsName(Arc<[u8]>);

/// The reason why a text or byte sequence is not a valid domain name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    /// The name contains an empty label, as in `a..b`.
    #[error("a domain name cannot hold an empty label")]
    EmptyLabel,
    /// A label is longer than 63 bytes.
    #[error("a label of a domain name has at most 63 bytes")]
    LabelTooLong,
    /// The name is longer than 255 bytes in wire format.
    #[error("a domain name has at most 255 bytes")]
    NameTooLong,
    /// A backslash does not start a valid escape sequence (RFC 1035 5.1).
    #[error("a backslash must be followed by a character or by three digits up to 255")]
    BadEscape,
    /// The name contains non-ASCII bytes that are not valid UTF-8.
    #[error("write non-ASCII characters in a domain name as UTF-8 or as \\DDD")]
    NotUtf8,
    /// A label contains both non-ASCII letters and escape sequences.
    #[error(
        "a label cannot mix non-ASCII letters and escapes: write all of it as \\DDD, or as xn--"
    )]
    MixedLabel,
    /// The name contains non-ASCII characters that IDNA does not allow (RFC 5892).
    #[error("a domain name cannot hold these characters (RFC 5892)")]
    NoLetters,
    /// The wire format is truncated, has trailing bytes, or contains a compression pointer.
    #[error("these bytes are not an uncompressed domain name")]
    Wire,
}

impl DnsName {
    pub fn root() -> Self {
        Self(Arc::from([0_u8].as_slice()))
    }

    /// Parses exactly one uncompressed name in wire format, and converts its letters to lower case.
    pub fn from_wire(wire: &[u8]) -> Result<Self, NameError> {
        if wire.len() > NAME_WIRE_MAX {
            return Err(NameError::NameTooLong);
        }
        let mut at = 0;
        loop {
            let length = usize::from(*wire.get(at).ok_or(NameError::Wire)?);
            if length > LABEL_MAX {
                return Err(NameError::Wire);
            }
            at += 1 + length;
            if length == 0 {
                break;
            }
        }
        // Lower-casing every byte does not change the length bytes, because a label length is at most 63, which is
        // below 'A'.
        if at == wire.len() {
            Ok(Self(wire.to_ascii_lowercase().into()))
        } else {
            Err(NameError::Wire)
        }
    }

    /// Wraps bytes that are already known to be one uncompressed, lower-case name in wire format.
    pub(crate) fn from_wire_unchecked(wire: &[u8]) -> Self {
        Self(wire.into())
    }

    /// Returns the name in wire format: length-prefixed labels, ending with the root label.
    pub fn wire(&self) -> &[u8] {
        &self.0
    }

    /// Returns the labels from left to right, excluding the root.
    pub fn labels(&self) -> impl Iterator<Item = &[u8]> {
        wire_name::labels(&self.0)
    }

    /// Returns the number of labels, excluding the root.
    pub fn depth(&self) -> usize {
        self.labels().count()
    }

    /// Returns the name without its first label, or `None` for the root.
    pub fn parent(&self) -> Option<Self> {
        let length = usize::from(*self.0.first()?);
        if length == 0 { None } else { self.0.get(1 + length..).map(|rest| Self(rest.into())) }
    }

    /// Returns whether this name equals `zone` or is a subdomain of it.
    pub fn is_in(&self, zone: &Self) -> bool {
        wire_name::is_in(&self.0, zone.wire())
    }

    /// Returns whether the first label is `*` (RFC 4592 2.1.1).
    pub fn is_wildcard(&self) -> bool {
        self.0.starts_with(b"\x01*")
    }

    /// Returns the wildcard directly below this name, or `None` if the result would be too long.
    pub fn wildcard_below(&self) -> Option<Self> {
        Self::from_wire(&[b"\x01*", self.wire()].concat()).ok()
    }
}

impl FromStr for DnsName {
    type Err = NameError;

    /// Parses a name in presentation format. The final dot is optional.
    fn from_str(text: &str) -> Result<Self, NameError> {
        let mut wire = Vec::with_capacity(text.len() + 2);
        wire_name::read(text, &mut wire)?;
        Ok(Self(wire.into()))
    }
}

/// The canonical order of RFC 4034 6.1, which compares labels from right to left.
impl Ord for DnsName {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        // Successive configurations share their names, so a comparison of their maps rarely reads the labels.
        match Arc::ptr_eq(&self.0, &other.0) {
            true => std::cmp::Ordering::Equal,
            false => wire_name::compare(&self.0, &other.0),
        }
    }
}

impl PartialOrd for DnsName {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for DnsName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        wire_name::write(&self.0, f)
    }
}

impl fmt::Debug for DnsName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl From<DnsName> for String {
    fn from(name: DnsName) -> Self {
        name.to_string()
    }
}

impl TryFrom<String> for DnsName {
    type Error = NameError;

    fn try_from(text: String) -> Result<Self, NameError> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> DnsName {
        text.parse().unwrap()
    }

    #[test]
    fn names_ignore_case_and_preserve_escapes() {
        assert_eq!(name("WWW.Example.ORG"), name("www.example.org."));
        let odd = name(r"a\.b\000.example.");
        assert_eq!(odd.depth(), 2);
        assert_eq!(odd.to_string(), r"a\.b\000.example.");
        assert_eq!(name(&odd.to_string()), odd);
        assert_eq!(name(".").to_string(), ".");
    }

    #[test]
    fn is_in_compares_whole_labels() {
        assert!(name("a.example.").is_in(&name("example.")));
        assert!(name("example.").is_in(&name("example.")));
        assert!(!name("aexample.").is_in(&name("example.")));
        assert!(name("example.").is_in(&DnsName::root()));
        assert_eq!(name("a.b.").parent(), Some(name("b.")));
        assert_eq!(DnsName::root().parent(), None);
    }

    #[test]
    fn name_and_label_length_limits() {
        let label = "a".repeat(63);
        let longest = format!("{label}.{label}.{label}.{}", "b".repeat(61));
        assert_eq!(name(&longest).wire().len(), 255);
        assert_eq!(format!("{longest}b").parse::<DnsName>(), Err(NameError::NameTooLong));
        assert_eq!("a".repeat(64).parse::<DnsName>(), Err(NameError::LabelTooLong));
        assert_eq!("a..b".parse::<DnsName>(), Err(NameError::EmptyLabel));
        assert_eq!("".parse::<DnsName>(), Err(NameError::EmptyLabel));
    }

    #[test]
    fn names_sort_in_canonical_order() {
        let mut names =
            ["z.example.", "example.", "a.example.", "yljkjljk.a.example.", "*.z.example."]
                .map(name);
        names.sort();
        let expected =
            ["example.", "a.example.", "yljkjljk.a.example.", "z.example.", "*.z.example."]
                .map(name);
        assert_eq!(names, expected);
    }
}
