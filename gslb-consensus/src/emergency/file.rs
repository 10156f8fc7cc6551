//! The file that keeps a node's emergency changes across restarts. It does not belong to Raft, so it also outlives a
//! takeover.
//!
//! ```text
//! format u8 | CRC-32 of the rest, u32 (little endian) | cluster UUID and changes
//! ```

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::held::Changes;
use gslb_identity::write_atomic;
use gslb_state::emergency::EmergencyChange;
use gslb_state::{Encoding, decode_message, encode_message};

/// The entry of the data directory that holds the file.
const DIRECTORY: &str = "emergency";

/// Returns the format of a file with this body. Only the changes of weights and addresses of an app result in format 2.
fn format_of(body: &[u8]) -> u8 {
    match Encoding::detect(body).0 {
        Encoding::Released => 1,
        Encoding::Extensible => 2,
    }
}

pub(super) struct ChangeFile {
    data_dir: PathBuf,
    cluster_uuid: String,
}

impl ChangeFile {
    pub(super) fn new(data_dir: &Path, cluster_uuid: &str) -> Self {
        Self { data_dir: data_dir.to_owned(), cluster_uuid: cluster_uuid.to_owned() }
    }

    pub(super) fn path(&self) -> PathBuf {
        self.data_dir.join(DIRECTORY).join("changes")
    }

    /// Returns the path to which [`Self::load`] moves an unreadable file.
    pub(super) fn damaged_path(&self) -> PathBuf {
        self.path().with_extension("damaged")
    }

    /// Reads the changes. An unreadable file is set aside, so that the node starts and other nodes can send the changes
    /// again.
    pub(super) fn load(&self) -> Changes {
        let path = self.path();
        let decoded = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Changes::new(),
            Err(error) => Err(error.to_string()),
            Ok(bytes) => self.decode(&bytes),
        };
        decoded.unwrap_or_else(|reason| {
            tracing::error!(path = %path.display(), reason, "cannot read the emergency changes");
            if let Err(error) = fs::rename(&path, self.damaged_path()) {
                tracing::error!(path = %path.display(), %error, "cannot set the file aside");
            }
            Changes::new()
        })
    }

    fn decode(&self, bytes: &[u8]) -> Result<Changes, String> {
        let (&[format, a, b, c, d], body) =
            bytes.split_first_chunk::<5>().ok_or("it ends early")?;
        if format != format_of(body) {
            return Err(format!("its format is {format}; this version supports 1 and 2"));
        }
        if u32::from_le_bytes([a, b, c, d]) != crc32fast::hash(body) {
            return Err("its checksum does not match".to_owned());
        }
        let (cluster_uuid, changes): (String, Vec<Arc<EmergencyChange>>) =
            decode_message(body).map_err(|error| error.message)?;
        if cluster_uuid != self.cluster_uuid {
            return Err(format!("it belongs to cluster {cluster_uuid}"));
        }
        Ok(changes.into_iter().map(|change| (change.id, change)).collect())
    }

    /// Replaces the file durably.
    pub(super) fn save(&self, changes: &Changes) -> io::Result<()> {
        let changes: Vec<&Arc<EmergencyChange>> = changes.values().collect();
        let body = encode_message(&(&self.cluster_uuid, changes));
        let bytes =
            [&[format_of(&body)][..], &crc32fast::hash(&body).to_le_bytes(), &body].concat();
        let directory = self.data_dir.join(DIRECTORY);
        if !directory.is_dir() {
            fs::create_dir(&directory)?;
            fs::File::open(&self.data_dir)?.sync_all()?;
        }
        write_atomic(&self.path(), &bytes, 0o600)
    }
}
