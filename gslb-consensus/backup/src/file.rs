//! The state in a backup, and its encoding as format 1 or 2.

use std::sync::Arc;

use aws_lc_rs::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use serde::{Deserialize, Serialize};

use super::{BackupError, secrets};
use gslb_identity::ClusterKey;
use gslb_model::MonitorId;
use gslb_state::{Revision, State};

/// The first bytes of a backup file. The format version follows them.
pub(super) const MAGIC: &[u8; 7] = b"GSLBBAK";
/// Format byte of a backup that has no secrets and is entirely unencrypted.
const CLEAR: u8 = b'1';
const SEALED: u8 = b'2';

const PURPOSE: &str = "secrets of a backup";

/// The metadata in a backup's header. Later versions may add fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct About {
    pub cluster: String,
    pub cluster_uuid: String,
    /// Name of the node that wrote the backup.
    pub node: String,
    pub version: String,
    /// Creation time by the writing node's clock, in ms since the Unix epoch.
    pub made_ms: u64,
    pub history: u32,
    pub index: u64,
    /// The ID of the cluster key that encrypts the secrets. Versions before 0.8 record none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_id: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    pub about: About,
    /// The replicated state. If `sealed` is set, the secrets have been moved there and are missing from this state.
    pub state: State,
    /// The state's secrets, encrypted with the cluster key. `None` if there are no sealed secrets.
    sealed: Option<Vec<u8>>,
}

impl About {
    pub fn revision(&self) -> Revision {
        Revision { history: self.history, index: self.index }
    }
}

impl Backup {
    pub fn new(about: About, mut state: State) -> Self {
        // Drop staged chunks, because a partly uploaded configuration is useless to a restored cluster.
        state.staged = Arc::default();
        Self { about, state, sealed: None }
    }

    /// Moves the secrets out of the state and encrypts them with the cluster key.
    pub fn seal(mut self, key: &ClusterKey) -> Result<Self, BackupError> {
        let secrets = secrets::take(&mut self.state);
        // The state holds DNSSEC and TSIG keys already encrypted.
        let has_keys = !(self.state.dnssec.is_empty() && self.state.tsig_keys.is_empty());
        self.about.key_id = (secrets.is_some() || has_keys).then(|| key.id());
        if let Some(secrets) = secrets {
            let sealed = key.seal(PURPOSE, &secrets.encode());
            self.sealed = Some(sealed.map_err(|error| BackupError::Sealed(error.to_string()))?);
        }
        Ok(self)
    }

    /// Decrypts the sealed secrets and puts them back into the state.
    pub fn open(mut self, key: &ClusterKey) -> Result<Self, BackupError> {
        if let Some(sealed) = self.sealed.take() {
            let secrets = key.open(PURPOSE, &sealed);
            let secrets = secrets.map_err(|error| BackupError::Sealed(error.to_string()))?;
            let secrets = State::decode(&secrets);
            let secrets = secrets.map_err(|error| BackupError::UnknownFormat(error.to_string()))?;
            secrets::put_back(&mut self.state, secrets);
            self.about.key_id = None;
        }
        Ok(self)
    }

    /// Discards the sealed secrets permanently. Also returns the monitors that lose a value as a result.
    pub fn without_secrets(mut self) -> (Self, Vec<MonitorId>) {
        let affected_monitors = match self.sealed.take() {
            Some(_) => secrets::continue_without(&mut self.state),
            None => Vec::new(),
        };
        (self, affected_monitors)
    }

    pub fn is_sealed(&self) -> bool {
        self.sealed.is_some()
    }

    /// Encodes the backup, followed by a SHA-256 checksum of all preceding bytes.
    pub fn encode(&self) -> Result<Vec<u8>, BackupError> {
        let about = toml::to_string(&self.about)
            .map_err(|error| BackupError::Damaged(error.to_string()))?;
        let mut bytes = MAGIC.to_vec();
        bytes.push(if self.is_sealed() { SEALED } else { CLEAR });
        bytes.extend_from_slice(&u32::try_from(about.len()).unwrap_or(u32::MAX).to_le_bytes());
        bytes.extend_from_slice(about.as_bytes());
        let state = self.state.encode();
        for part in self.sealed.as_ref().into_iter().chain([&state]) {
            bytes.extend_from_slice(&(part.len() as u64).to_le_bytes());
            bytes.extend_from_slice(part);
        }
        let hash = digest(&SHA256, &bytes);
        bytes.extend_from_slice(hash.as_ref());
        Ok(bytes)
    }

    /// Decodes the output of [`Self::encode`]. Fails if the checksum shows any corruption.
    pub fn decode(bytes: &[u8]) -> Result<Self, BackupError> {
        let damaged = |reason: &str| BackupError::Damaged(reason.to_owned());
        let incomplete = || damaged("it is incomplete");
        let (content, hash) =
            bytes.split_last_chunk::<SHA256_OUTPUT_LEN>().ok_or_else(incomplete)?;
        let rest = content.strip_prefix(MAGIC);
        let rest = rest.ok_or_else(|| damaged("it is not a backup file"))?;
        let (layout, rest) = rest.split_first().ok_or_else(incomplete)?;
        if digest(&SHA256, content).as_ref() != hash {
            return Err(damaged("its checksum does not match"));
        }
        if ![CLEAR, SEALED].contains(layout) {
            return Err(BackupError::UnknownFormat(
                "it has the format of a newer version".to_owned(),
            ));
        }
        let (len, rest) = rest.split_first_chunk::<4>().ok_or_else(incomplete)?;
        let len = u32::from_le_bytes(*len) as usize;
        let (about, rest) = rest.split_at_checked(len).ok_or_else(incomplete)?;
        let (sealed, rest) = match *layout {
            SEALED => split_part(rest).map(|(sealed, rest)| (Some(sealed.to_vec()), rest)),
            _ => Some((None, rest)),
        }
        .ok_or_else(incomplete)?;
        let Some((state, [])) = split_part(rest) else { return Err(incomplete()) };
        let about = std::str::from_utf8(about).map_err(|_| damaged("its header is not text"))?;
        let about: About = toml::from_str(about)
            .map_err(|error| BackupError::UnknownFormat(error.message().to_owned()))?;
        let state =
            State::decode(state).map_err(|error| BackupError::UnknownFormat(error.to_string()))?;
        if state.revision() != about.revision() {
            return Err(damaged("its revision does not match its header"));
        }
        Ok(Self { about, state, sealed })
    }
}

/// Splits off a length-prefixed part. Returns the part and the remaining bytes.
fn split_part(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (len, rest) = bytes.split_first_chunk::<8>()?;
    rest.split_at_checked(usize::try_from(u64::from_le_bytes(*len)).ok()?)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use std::assert_matches;

    pub(crate) fn backup() -> Backup {
        let about = About {
            cluster: "lab".to_owned(),
            cluster_uuid: "0123".to_owned(),
            node: "n1".to_owned(),
            version: "0.1.0".to_owned(),
            made_ms: 1_700_000_000_000,
            history: 2,
            index: 42,
            key_id: None,
        };
        Backup::new(about, State { history: 2, index: 42, ..State::default() })
    }

    #[test]
    fn round_trip_and_corruption_detection() {
        let good = backup().encode().unwrap();
        assert_eq!(Backup::decode(&good).unwrap(), backup());
        for bit in 0..good.len() * 8 {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert!(Backup::decode(&bad).is_err(), "bit {bit}");
        }
        for len in 0..good.len() {
            assert!(Backup::decode(&good[..len]).is_err(), "length {len}");
        }
    }

    #[test]
    fn format_1_header_is_stable() {
        let good = backup().encode().unwrap();
        let head = "GSLBBAK1\u{73}\0\0\0cluster = \"lab\"\ncluster_uuid = \"0123\"\nnode = \"n1\"\n\
                    version = \"0.1.0\"\nmade_ms = 1700000000000\nhistory = 2\nindex = 42\n";
        let text: String = good.iter().map(|byte| *byte as char).collect();
        assert!(text.starts_with(head), "{text:?}");
    }

    #[test]
    fn newer_format_is_distinguished_from_corruption() {
        let mut later = backup().encode().unwrap();
        later[7] = b'9';
        assert_matches!(Backup::decode(&later), Err(BackupError::Damaged(_)));
        later.truncate(later.len() - SHA256_OUTPUT_LEN);
        later.extend(digest(&SHA256, &later).as_ref());
        assert_matches!(Backup::decode(&later), Err(BackupError::UnknownFormat(_)));
        assert_matches!(Backup::decode(b"no"), Err(BackupError::Damaged(_)));
    }
}
