//! The identity of a node: NSID and the CHAOS names (RFC 4892, RFC 5001).

use crate::wire::code::{class, rtype};

/// Maximum length of an identity string, in bytes. Longer strings are truncated.
const TEXT_LENGTH_MAX: usize = 64;

/// The name and version that a node discloses in DNS responses. By default it discloses neither.
#[derive(Clone, Debug, Default)]
pub struct Identity {
    nsid: Option<Box<[u8]>>,
    id_server: Option<Box<[u8]>>,
    version: Option<Box<[u8]>>,
    instance: Option<Box<[u8]>>,
}

impl Identity {
    /// Creates an identity that returns `name` for NSID, `id.server.` and `hostname.bind.`, and `version` for
    /// `version.bind.` and `version.server.`.
    pub fn new(name: Option<&str>, version: Option<&str>) -> Self {
        let truncate = |text: &str| text.bytes().take(TEXT_LENGTH_MAX).collect::<Box<[u8]>>();
        Self {
            nsid: name.map(truncate),
            id_server: name.map(|text| txt_body(&truncate(text))),
            version: version.map(|text| txt_body(&truncate(text))),
            instance: None,
        }
    }

    /// Adds the ID of the process, which is returned for `instance.server.`. Unlike the name, it differs between the
    /// nodes of two clusters.
    #[must_use]
    pub fn with_instance(self, id: &str) -> Self {
        let id: Vec<u8> = id.bytes().take(TEXT_LENGTH_MAX).collect();
        Self { instance: Some(txt_body(&id)), ..self }
    }

    pub fn nsid(&self) -> Option<&[u8]> {
        self.nsid.as_deref()
    }

    /// Returns the record that answers a CHAOS TXT query for the lowercase `name`, or `None` if the query is refused.
    pub fn chaos(&self, name: &[u8]) -> Option<&[u8]> {
        match name {
            b"\x02id\x06server\0" | b"\x08hostname\x04bind\0" => self.id_server.as_deref(),
            b"\x07version\x04bind\0" | b"\x07version\x06server\0" => self.version.as_deref(),
            b"\x08instance\x06server\0" => self.instance.as_deref(),
            _ => None,
        }
    }
}

/// Encodes a TXT record of class CH and TTL 0, with the query name as its owner.
fn txt_body(text: &[u8]) -> Box<[u8]> {
    let length = text.len() as u8;
    let (rtype, class) = (rtype::TXT as u8, class::CH as u8);
    let mut body = vec![0xc0, 12, 0, rtype, 0, class, 0, 0, 0, 0, 0, length + 1, length];
    body.extend(text);
    body.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_configured_identity_is_disclosed() {
        let identity = Identity::new(Some(&"n".repeat(100)), None);
        assert_eq!(identity.nsid().map(<[u8]>::len), Some(64));
        let body = identity.chaos(b"\x02id\x06server\0").unwrap();
        assert_eq!((body[11], body[12], body.len()), (65, 64, 77));
        assert_eq!(identity.chaos(b"\x07version\x04bind\0"), None);
        assert_eq!(Identity::default().nsid(), None);

        let name = b"\x08instance\x06server\0";
        assert_eq!(identity.chaos(name), None);
        assert!(identity.with_instance("5eed").chaos(name).unwrap().ends_with(b"\x045eed"));
    }
}
