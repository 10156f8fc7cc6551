//! Serves a node's GeoIP files to the observers that follow the node. Observers request each file by its hash.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use aws_lc_rs::digest::{Context, SHA256};
use tokio::sync::watch;
use tokio::task::spawn_blocking;

use gslb_state::feed::{GeoIpEdition, GeoIpFileInfo};

pub(super) const PIECE_BYTES: usize = 256 << 10;

#[derive(Debug, Default)]
pub struct PlaceFileStore {
    /// The path of each file, by hash. The file's size and modification time are stored too, to detect later changes.
    files: Mutex<BTreeMap<[u8; 32], (PathBuf, Stamp)>>,
    places: watch::Sender<GeoIpEdition>,
}

impl PlaceFileStore {
    pub fn places(&self) -> watch::Receiver<GeoIpEdition> {
        self.places.subscribe()
    }

    /// Announces the GeoIP files that the node now uses. Reads the files to compute their hashes.
    pub fn offer(&self, edition: &str, label: &str, paths: &[PathBuf]) -> io::Result<()> {
        // Read the file's size and modification time before hashing, so that a write during hashing is detected later.
        let name = |path: &PathBuf| {
            let stamp = stamp(path)?;
            hash_file(path).map(|file| (file, (path.clone(), stamp)))
        };
        let named: Vec<(GeoIpFileInfo, (PathBuf, Stamp))> =
            paths.iter().map(name).collect::<io::Result<_>>()?;
        let known: BTreeMap<_, _> =
            named.iter().map(|(file, entry)| (file.sha256, entry.clone())).collect();
        *self.files.lock() = known;
        self.places.send_replace(GeoIpEdition {
            edition: edition.to_owned(),
            label: label.to_owned(),
            files: named.into_iter().map(|(file, _)| file).collect(),
        });
        Ok(())
    }

    pub(super) async fn read(&self, sha256: [u8; 32], from: u64) -> Result<Vec<u8>, String> {
        let known = self.files.lock().get(&sha256).cloned();
        let (path, expected_stamp) =
            known.ok_or_else(|| "this node does not have this GeoIP file".to_owned())?;
        let read = spawn_blocking(move || {
            if stamp(&path)? != expected_stamp {
                return Err(io::Error::other(
                    "the GeoIP file was replaced on disk by a file that is not in use",
                ));
            }
            read_piece(&path, from)
        });
        let read = read.await;
        read.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }
}

/// A file's size and modification time.
type Stamp = (u64, Option<SystemTime>);

fn stamp(path: &Path) -> io::Result<Stamp> {
    let found = fs::metadata(path)?;
    Ok((found.len(), found.modified().ok()))
}

pub(super) fn read_piece(path: &Path, from: u64) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(from))?;
    let mut bytes = Vec::new();
    file.take(PIECE_BYTES as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}

pub(super) fn hash_file(path: &Path) -> io::Result<GeoIpFileInfo> {
    let mut file = File::open(path)?;
    let mut hash = Context::new(&SHA256);
    let mut buffer = vec![0; PIECE_BYTES];
    let mut bytes = 0;
    loop {
        let read = file.read(&mut buffer)?;
        if read == 0 {
            break;
        }
        hash.update(buffer.get(..read).unwrap_or_default());
        bytes += read as u64;
    }
    let mut sha256 = [0; 32];
    sha256.copy_from_slice(hash.finish().as_ref());
    let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
    Ok(GeoIpFileInfo { sha256, bytes, name: name.unwrap_or_default() })
}
