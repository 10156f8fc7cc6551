//! The stored form of a log, and its replay. A file holds a list of logs, encoded with postcard and compressed with xz.

use gslb_model::digest::sha256;
use gslb_state::{Envelope, Generation, Reply, State, encode_message};
use lzma_rust2::XzReader;
use serde::{Deserialize, Serialize};
use std::io::Read as _;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

/// The first byte of a SHA-256 hash. Hashes do not compress, and a difference usually shows in many of them.
type Hash = u8;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Log {
    /// The test, example or seed that gave the first commands.
    pub(super) name: String,
    /// The snapshot before the first entry.
    #[serde(with = "serde_bytes")]
    pub(super) start: Vec<u8>,
    pub(super) entries: Vec<Entry>,
    /// The hash of the whole snapshot after the last entry. A snapshot omits empty sections, so a new one changes nothing.
    pub(super) end: [u8; 4],
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) index: u64,
    #[serde(with = "serde_bytes")]
    pub(super) envelope: Vec<u8>,
    pub(super) reply: Hash,
    pub(super) state: Hash,
}

pub(super) fn hash_reply(reply: &Reply) -> Hash {
    sha256(&encode_message(reply))[0]
}

/// Hashes the state without the configuration and the histories, which are too large to encode after each entry.
pub(super) fn hash_state(state: &State) -> Hash {
    let (config, applied, audit, sessions, inverses, changes, health_transitions) =
        Default::default();
    sha256(
        &State {
            config,
            applied,
            audit,
            sessions,
            inverses,
            changes,
            health_transitions,
            ..state.clone()
        }
        .encode(),
    )[0]
}

pub(super) fn hash_snapshot(state: &State) -> [u8; 4] {
    *sha256(&state.encode()).first_chunk().unwrap()
}

impl Log {
    /// Applies all entries. Fails with a description of the first entry whose result differs.
    pub(super) fn replay(&self) -> Result<(), String> {
        let name = &self.name;
        let mut state = State::decode(&self.start).map_err(|error| format!("{name}: {error}"))?;
        for entry @ &Entry { index, .. } in &self.entries {
            let envelope = Envelope::decode(&entry.envelope)
                .map_err(|error| format!("{name}, entry {index}: {error}"))?;
            let reply = state.apply(index, &envelope);
            let at = || format!("{name}, entry {index} ({})", envelope.proposal.summary());
            if hash_reply(&reply) != entry.reply {
                return Err(format!("{}: the reply is now {reply:?}", at()));
            }
            if hash_state(&state) != entry.state {
                return Err(format!("{}: the state differs", at()));
            }
        }
        if hash_snapshot(&state) != self.end {
            return Err(format!(
                "{name}, by entry {}: the configuration, the audit trail or another history differs",
                state.index
            ));
        }
        check_raised_copy(Arc::new(state)).map_err(|problem| format!("{name}: {problem}"))
    }
}

/// Checks that a node can serve from the last state of a log, and that the copy leaves no trace in its records.
fn check_raised_copy(stored: Arc<State>) -> Result<(), &'static str> {
    let served = Arc::clone(&stored).raised_copy();
    if served.generation < Generation::FLOOR {
        return Err("the copy is not raised");
    }
    let has_same_records = served.revision() == stored.revision()
        && served.audit == stored.audit
        && served.health_transitions == stored.health_transitions;
    if !has_same_records || served.stored() != &*stored {
        return Err("the raised copy has changed the records");
    }
    Ok(())
}

pub(super) fn read(path: &Path) -> Vec<Log> {
    let packed = std::fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let mut bytes = Vec::new();
    XzReader::new(packed.as_slice(), false).read_to_end(&mut bytes).unwrap();
    postcard::from_bytes(&bytes).unwrap()
}

pub(super) fn write(path: &Path, logs: &[Log]) {
    let plain = path.with_extension("");
    std::fs::write(&plain, postcard::to_vec(logs).unwrap()).unwrap();
    let status = Command::new("xz").args(["--force", "--extreme", "-3"]).arg(plain).status();
    assert!(status.expect("xz is installed").success());
}
