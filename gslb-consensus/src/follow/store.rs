//! Stores an observer's last serving state in a file, so that the observer can start when no other node is reachable.
//!
//! ```text
//! "GSLBSRV1" | frames: Begin, Objects .., Commit, in feed format | SHA-256 of all preceding bytes
//! ```
//!
//! A partial state lacks large objects such as zones. It is stored in a separate file, so that it is never mistaken for
//! a complete state.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use aws_lc_rs::digest::{Context, SHA256, SHA256_OUTPUT_LEN, digest};

use super::deaths::Deaths;
use gslb_identity::write_atomic;
use gslb_state::feed::{Assembly, Frame, FrameDecoder, Serving};

/// The first bytes of the state file. The last character is the format version.
const MAGIC: &[u8; 8] = b"GSLBSRV1";

/// Mode of the state file. The file contains no secrets, but reveals the whole traffic configuration.
const MODE: u32 = 0o600;

const CHUNK_BYTES: u64 = 64 << 10;

#[derive(Clone, Debug)]
pub(crate) struct Store {
    path: PathBuf,
    pub(crate) deaths: Deaths,
}

impl Store {
    pub(crate) fn new(data: &Path) -> Self {
        Self { path: data.join("serving.gslb"), deaths: Deaths::default() }
    }

    /// Returns a store that also counts the observer's crashes across restarts. The caller must hold the lock on the
    /// data directory.
    pub(crate) fn counting_deaths(&self) -> Self {
        let deaths = Deaths::open(&self.path.with_file_name("feed-deaths"));
        Self { path: self.path.clone(), deaths }
    }

    fn partial_path(&self) -> PathBuf {
        self.path.with_extension("partial")
    }

    /// Loads the stored state. Returns `None` if the file is missing or corrupt.
    ///
    /// A corrupt file is renamed to `serving.damaged`, and an error is logged.
    pub(crate) fn load(&self) -> io::Result<Option<Serving>> {
        if self.deaths.has_failed() {
            tracing::error!("the state has killed this observer twice: skipping its large objects");
            return Ok(read_partial(&self.partial_path()).or_else(|| read_partial(&self.path)));
        }
        let _attempt = self.deaths.attempt();
        let bytes = match fs::read(&self.path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        match decode(&bytes) {
            Ok(serving) => Ok(Some(serving)),
            Err(reason) => {
                let aside = self.path.with_extension("damaged");
                let (file, aside_text) = (self.path.display(), aside.display());
                tracing::error!(
                    %file, reason, aside = %aside_text,
                    "the stored state is damaged and was set aside: no DNS until a node in [observe] from is reached"
                );
                fs::rename(&self.path, &aside)?;
                Ok(None)
            }
        }
    }

    /// Saves a state atomically.
    pub(crate) fn save(&self, serving: &Serving) -> io::Result<()> {
        if serving.state().is_partial {
            return write_atomic(&self.partial_path(), &encode(serving), MODE);
        }
        let attempt = self.deaths.attempt();
        let bytes = encode(serving);
        drop(attempt);
        self.deaths.reset();
        write_atomic(&self.path, &bytes, MODE)?;
        let _ = fs::remove_file(self.partial_path());
        Ok(())
    }
}

/// Reads a state file in chunks, skipping large objects such as zones. Returns `None` if the file is missing or
/// corrupt.
fn read_partial(path: &Path) -> Option<Serving> {
    let mut file = File::open(path).ok()?;
    let frame_bytes =
        file.metadata().ok()?.len().checked_sub((MAGIC.len() + SHA256_OUTPUT_LEN) as u64)?;
    let mut magic = [0; MAGIC.len()];
    file.read_exact(&mut magic).ok()?;
    if magic != *MAGIC {
        return None;
    }
    let (mut decoder, mut assembly) = (FrameDecoder::skipping_large(), Assembly::default());
    assembly.skip_large(true);
    let (mut frames, mut hash) = (file.take(frame_bytes), Context::new(&SHA256));
    hash.update(MAGIC);
    let mut chunk = Vec::new();
    while (&mut frames).take(CHUNK_BYTES).read_to_end(&mut chunk).ok()? > 0 {
        hash.update(&chunk);
        decoder.feed(&chunk);
        chunk.clear();
        while let Some(frame) = decoder.next_frame().ok()? {
            assembly.take(frame).ok()?;
        }
    }
    frames.into_inner().read_to_end(&mut chunk).ok()?;
    assembly.serving().filter(|_| hash.finish().as_ref() == chunk.as_slice()).cloned()
}

fn encode(serving: &Serving) -> Vec<u8> {
    let mut bytes = MAGIC.to_vec();
    serving.frames().iter().for_each(|frame| frame.append(&mut bytes));
    let hash = digest(&SHA256, &bytes);
    bytes.extend_from_slice(hash.as_ref());
    bytes
}

fn decode(bytes: &[u8]) -> Result<Serving, String> {
    let incomplete = || "it is incomplete".to_owned();
    let (content, hash) = bytes.split_last_chunk::<SHA256_OUTPUT_LEN>().ok_or_else(incomplete)?;
    let Some(frames) = content.strip_prefix(MAGIC) else {
        return Err(match content.starts_with(b"GSLBSRV") {
            true => "it has the format of a newer version".to_owned(),
            false => "it is not a serving state file".to_owned(),
        });
    };
    if digest(&SHA256, content).as_ref() != hash {
        return Err("its checksum does not match".to_owned());
    }
    let (mut decoder, mut assembly) = (FrameDecoder::default(), Assembly::default());
    decoder.feed(frames);
    while let Some(frame) = decoder.next_frame()? {
        if !matches!(frame, Frame::Begin { .. } | Frame::Objects { .. } | Frame::Commit(_)) {
            return Err("its contents are not a state".to_owned());
        }
        assembly.take(frame).map_err(|error| error.to_string())?;
    }
    assembly.serving().cloned().ok_or_else(incomplete)
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::{NodeRecord, State};
    use std::sync::Arc;

    fn serving() -> Serving {
        let record = NodeRecord { name: "n1".into(), raft: "r:1".into(), api: "a:1".into() };
        let mut state = State { history: 2, index: 42, time_ms: 7, ..State::default() };
        Arc::make_mut(&mut state.nodes).insert(1, record);
        Serving::from_state(&state)
    }

    #[test]
    fn round_trip_and_corruption_detection() {
        let good = encode(&serving());
        assert_eq!(decode(&good).unwrap(), serving());
        for bit in 0..good.len() * 8 {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert!(decode(&bad).is_err(), "bit {bit}");
        }
        for length in 0..good.len() {
            assert!(decode(&good[..length]).is_err(), "length {length}");
        }
    }

    #[test]
    fn corrupt_file_is_set_aside_and_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::new(dir.path());
        assert!(store.load().unwrap().is_none());
        store.save(&serving()).unwrap();
        assert_eq!(store.load().unwrap(), Some(serving()));
        fs::write(dir.path().join("serving.gslb"), "torn").unwrap();
        assert!(store.load().unwrap().is_none());
        assert_eq!(fs::read(dir.path().join("serving.damaged")).unwrap(), b"torn");
        assert!(store.load().unwrap().is_none());
        store.save(&serving()).unwrap();
        assert_eq!(store.load().unwrap(), Some(serving()));
    }

    #[test]
    fn state_is_partial_after_two_crashes() {
        let dir = tempfile::tempdir().unwrap();
        let mut store = Store::new(dir.path()).counting_deaths();
        store.save(&serving()).unwrap();
        for _ in 0..2 {
            assert_eq!(store.load().unwrap(), Some(serving()));
            std::mem::forget(store.deaths.attempt());
            store = store.counting_deaths();
        }
        let partial = store.load().unwrap().unwrap();
        assert_eq!(partial.state(), &State { is_partial: true, ..serving().state().clone() });
        store.save(&partial).unwrap();
        assert_eq!(read_partial(&store.partial_path()), Some(partial));
        assert_eq!(Store::new(dir.path()).load().unwrap(), Some(serving()));

        store.save(&serving()).unwrap();
        assert!(!store.partial_path().exists());
        assert_eq!(store.counting_deaths().load().unwrap(), Some(serving()));
    }
}
