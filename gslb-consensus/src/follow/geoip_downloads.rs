//! Downloads GeoIP files by hash from other nodes. An edition is a set of GeoIP files that are used together. The store
//! keeps the last two editions, and any other files that are still needed.
//!
//! ```text
//! places/<sha256>/<name>     a complete, verified file
//! places/<sha256>.part       a partial download, which can be resumed
//! places/editions            the files of the newest edition, then those of the previous edition
//! ```

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use tokio::task::spawn_blocking;

use super::error::FollowError;
use super::geoip_files::{PIECE_BYTES, hash_file, read_piece};
use gslb_identity::write_atomic;
use gslb_model::digest::hex;
use gslb_state::feed::GeoIpFileInfo;
use gslb_state::geoip::GeoIpRollouts;

/// Maximum size of a GeoIP file, in bytes.
pub const PLACE_FILE_BYTES_MAX: u64 = 1 << 30;

/// Number of pieces that are requested at once, so that a long RTT does not limit the rate.
const PIECES_IN_FLIGHT: usize = 4;

const EDITIONS_KEPT: usize = 2;

/// How long a GeoIP file that belongs to no edition is kept. Such a file is not removed at once, because its rollout
/// may not be committed yet.
const UPLOAD_LIFETIME: Duration = Duration::from_secs(3_600);

#[derive(Clone, Debug)]
pub struct PlaceStore {
    root: PathBuf,
}

/// A callback that requests a piece of a file from another node, given the file's hexadecimal hash and a byte offset.
pub(crate) type FetchPiece<'a> =
    &'a (dyn Fn(String, u64) -> BoxFuture<'static, Result<Bytes, FollowError>> + Send + Sync);

/// Returns the paths of the GeoIP files that were last downloaded into this data directory.
pub fn stored_places(data: &Path) -> Vec<PathBuf> {
    PlaceStore::new(data).newest_paths()
}

impl PlaceStore {
    pub fn new(data: &Path) -> Self {
        Self { root: data.join("places") }
    }

    fn newest_paths(&self) -> Vec<PathBuf> {
        let editions = self.editions();
        let newest = editions.first().map(Vec::as_slice).unwrap_or_default();
        newest.iter().map(|line| self.root.join(line)).filter(|path| path.exists()).collect()
    }

    /// Reads a piece of a stored file, to send to another node.
    pub async fn read(&self, sha256: [u8; 32], from: u64) -> Result<Vec<u8>, String> {
        let dir = self.root.join(hex(&sha256));
        let read = move || {
            let file = fs::read_dir(dir)?.next().ok_or(io::ErrorKind::NotFound)??;
            read_piece(&file.path(), from)
        };
        let read = spawn_blocking(read).await.map_err(|error| error.to_string())?;
        read.map_err(|error| format!("this node does not have this GeoIP file: {error}"))
    }

    /// Returns the directory in which to write files before passing them to [`Self::import`].
    ///
    /// # Errors
    /// Fails if the directory cannot be created.
    pub fn directory(&self) -> io::Result<&Path> {
        fs::create_dir_all(&self.root)?;
        Ok(&self.root)
    }

    /// Moves a file that was written into the store's directory to its final path, which consists of its hash and its
    /// display name.
    ///
    /// # Errors
    /// Fails if the name is not a plain file name, or on an I/O error.
    pub fn import(&self, written: &Path, name: &str) -> Result<GeoIpFileInfo, String> {
        let named = hash_file(written).map_err(|error| error.to_string())?;
        let file = GeoIpFileInfo { name: name.to_owned(), ..named };
        let target = self.root.join(relative_path(&file)?);
        verify_and_move(written, &target, file.sha256).map_err(|error| error.to_string())?;
        Ok(file)
    }

    /// Returns whether the store has a file of this hash, name and size, without reading it.
    pub fn contains(&self, file: &GeoIpFileInfo) -> bool {
        let metadata =
            relative_path(file).ok().and_then(|line| fs::metadata(self.root.join(line)).ok());
        metadata.is_some_and(|metadata| metadata.len() == file.bytes)
    }

    /// Verifies the hash of a file and opens it. Returns `None` if the file is missing or corrupt.
    pub fn open(&self, file: &GeoIpFileInfo) -> Option<File> {
        let path = self.root.join(relative_path(file).ok()?);
        let opened = File::open(&path).ok()?;
        (hash_file(&path).ok()?.sha256 == file.sha256).then_some(opened)
    }

    /// Adds a file from a backup.
    ///
    /// # Errors
    /// Fails if the name is invalid, the content does not match the hash, or the file cannot be written.
    pub fn insert(&self, file: &GeoIpFileInfo, content: &mut dyn Read) -> io::Result<()> {
        let target = self.root.join(relative_path(file).map_err(io::Error::other)?);
        let part = self.directory()?.join(format!("{}.part", hex(&file.sha256)));
        if let Err(error) = io::copy(content, &mut File::create(&part)?) {
            let _ = fs::remove_file(&part);
            return Err(error);
        }
        if verify_and_move(&part, &target, file.sha256)? {
            return Ok(());
        }
        Err(io::Error::other(format!("the checksum of {} does not match", file.name)))
    }

    /// Records the GeoIP rollouts of a restored state as the newest editions (file sets), so that the next fetch does
    /// not delete their files.
    ///
    /// # Errors
    /// Fails if the list of editions cannot be written.
    pub fn adopt(&self, places: &GeoIpRollouts) -> io::Result<()> {
        let is_stored = |files: &&[GeoIpFileInfo]| files.iter().all(|file| self.contains(file));
        let lines = |files: &[GeoIpFileInfo]| files.iter().flat_map(relative_path).collect();
        let stored = places.file_sets().filter(is_stored).take(EDITIONS_KEPT);
        let editions: Vec<Vec<String>> = stored.map(lines).collect();
        if editions.is_empty() { Ok(()) } else { self.write_editions(&editions) }
    }

    /// Downloads the missing files, records them as the newest edition, removes old editions, and returns the paths.
    ///
    /// # Errors
    /// Fails if a download is incomplete. The partial file is kept, so that the next call can resume it.
    pub async fn fetch(
        &self,
        files: &[GeoIpFileInfo],
        fetch_piece: FetchPiece<'_>,
    ) -> Result<Vec<PathBuf>, String> {
        let paths = self.download(files, fetch_piece).await?;
        self.add_edition(files, Vec::new()).await?;
        Ok(paths)
    }

    /// Records `files` as the newest edition. Removes the files that are older than the previous edition, unless they
    /// are in `needed`.
    ///
    /// # Errors
    /// Fails if a name is invalid, or on an I/O error.
    pub async fn add_edition(
        &self,
        files: &[GeoIpFileInfo],
        needed: Vec<GeoIpFileInfo>,
    ) -> Result<(), String> {
        let lines = files.iter().map(relative_path).collect::<Result<_, _>>()?;
        let store = self.clone();
        let result = spawn_blocking(move || store.record_edition_and_prune(lines, &needed)).await;
        result.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }

    /// Downloads the files that are missing and returns all paths. Unlike [`Self::fetch`], it removes no older files.
    ///
    /// # Errors
    /// Fails if a file cannot be downloaded completely.
    pub async fn download(
        &self,
        files: &[GeoIpFileInfo],
        fetch_piece: FetchPiece<'_>,
    ) -> Result<Vec<PathBuf>, String> {
        let mut paths = Vec::new();
        for file in files {
            let line = relative_path(file)?;
            if !self.has_verified(file).await {
                let reason = |error: FollowError| format!("{}: {error}", file.name);
                self.fetch_one(file, &line, fetch_piece).await.map_err(reason)?;
            }
            paths.push(self.root.join(line));
        }
        Ok(paths)
    }

    /// Returns whether the file is stored and matches its hash.
    async fn has_verified(&self, file: &GeoIpFileInfo) -> bool {
        let (store, file) = (self.clone(), file.clone());
        matches!(spawn_blocking(move || store.open(&file)).await, Ok(Some(_)))
    }

    async fn fetch_one(
        &self,
        file: &GeoIpFileInfo,
        line: &str,
        fetch_piece: FetchPiece<'_>,
    ) -> Result<(), FollowError> {
        let lost = |error: io::Error| FollowError::Lost(error.to_string());
        fs::create_dir_all(&self.root).map_err(lost)?;
        let hash = hex(&file.sha256);
        let part = self.root.join(format!("{hash}.part"));
        let from = fs::metadata(&part).map_or(0, |meta| meta.len());
        let offsets = stream::iter((from..file.bytes).step_by(PIECE_BYTES));
        let mut pieces = offsets.map(|at| fetch_piece(hash.clone(), at)).buffered(PIECES_IN_FLIGHT);
        while let Some(piece) = pieces.next().await.transpose()? {
            let mut out = OpenOptions::new().create(true).append(true).open(&part).map_err(lost)?;
            out.write_all(&piece).map_err(lost)?;
            if piece.len() != PIECE_BYTES {
                break;
            }
        }
        let (taken, target, wanted) = (part.clone(), self.root.join(line), file.sha256);
        let done = spawn_blocking(move || verify_and_move(&taken, &target, wanted)).await;
        match done {
            Ok(Ok(true)) => Ok(()),
            Ok(Ok(false)) => Err(FollowError::Unsuitable(
                "the checksum of the download does not match".to_owned(),
            )),
            Ok(Err(error)) => Err(lost(error)),
            Err(error) => Err(FollowError::Lost(error.to_string())),
        }
    }

    /// Records the newest edition. Keeps the files of that edition, of the previous edition and of `needed`, as well as
    /// recent uploads. Removes all other files.
    fn record_edition_and_prune(
        &self,
        lines: Vec<String>,
        needed: &[GeoIpFileInfo],
    ) -> io::Result<()> {
        let mut editions = self.editions();
        let previous = editions.concat();
        if editions.first() != Some(&lines) {
            editions.insert(0, lines);
            editions.truncate(EDITIONS_KEPT);
            self.write_editions(&editions)?;
        }
        let wanted: Vec<&str> =
            editions.iter().flatten().filter_map(|line| line.split('/').next()).collect();
        for entry in fs::read_dir(&self.root)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let hash = name.strip_suffix(".part").unwrap_or(&name);
            let is_needed = needed.iter().any(|file| hex(&file.sha256) == hash);
            if hash.len() != 64 || wanted.contains(&hash) || is_needed {
                continue;
            }
            let age = entry.metadata()?.modified()?.elapsed().unwrap_or_default();
            let was_in_use = previous.iter().any(|line| line.starts_with(hash));
            if !was_in_use && age < UPLOAD_LIFETIME {
                continue;
            }
            if entry.file_type()?.is_dir() {
                fs::remove_dir_all(entry.path())?;
            } else {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }

    fn write_editions(&self, editions: &[Vec<String>]) -> io::Result<()> {
        let text: Vec<String> = editions.iter().map(|lines| lines.join("\n")).collect();
        write_atomic(&self.directory()?.join("editions"), text.join("\n\n").as_bytes(), 0o644)
    }

    /// Returns the relative file paths of each recorded edition, newest edition first.
    fn editions(&self) -> Vec<Vec<String>> {
        let text = fs::read_to_string(self.root.join("editions")).unwrap_or_default();
        let lines = |edition: &str| edition.lines().map(str::to_owned).collect();
        text.split("\n\n").filter(|edition| !edition.is_empty()).map(lines).collect()
    }
}

/// Returns a file's path relative to the store: its hash as directory, then its display name.
fn relative_path(file: &GeoIpFileInfo) -> Result<String, String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._- ".contains(c);
    let name = &file.name;
    if name.is_empty() || name.starts_with('.') || name.len() > 200 || !name.chars().all(is_plain) {
        return Err(format!("{name:?} is not a valid name for a GeoIP file"));
    }
    if file.bytes > PLACE_FILE_BYTES_MAX {
        return Err(format!(
            "{name} has {} bytes, which is too large for a GeoIP file",
            file.bytes
        ));
    }
    Ok(format!("{}/{name}", hex(&file.sha256)))
}

/// Moves a downloaded file to `target` if it has the wanted hash. Otherwise deletes the file, so that the download
/// restarts, and returns `false`.
fn verify_and_move(part: &Path, target: &Path, wanted: [u8; 32]) -> io::Result<bool> {
    if !part.exists() {
        // An empty file has no pieces, so the download has not created it.
        fs::write(part, b"")?;
    }
    if hash_file(part)?.sha256 != wanted {
        fs::remove_file(part)?;
        return Ok(false);
    }
    File::open(part)?.sync_all()?;
    if let Some(dir) = target.parent() {
        fs::create_dir_all(dir)?;
    }
    fs::rename(part, target)?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(sha256: [u8; 32], name: &str) -> GeoIpFileInfo {
        GeoIpFileInfo { sha256, bytes: 3, name: name.to_owned() }
    }

    #[test]
    fn unsafe_file_names_are_rejected() {
        for bad in ["", "../x", ".x", "a/b", "a\nb", "ä", &"x".repeat(201)] {
            relative_path(&file([1; 32], bad)).unwrap_err();
        }
        assert!(
            relative_path(&file([1; 32], "GeoLite2-City.mmdb"))
                .unwrap()
                .ends_with("/GeoLite2-City.mmdb")
        );
        relative_path(&GeoIpFileInfo { bytes: PLACE_FILE_BYTES_MAX + 1, ..file([1; 32], "a") })
            .unwrap_err();
    }

    #[test]
    fn keeps_two_editions_and_rejects_wrong_hash() {
        let dir = tempfile::tempdir().unwrap();
        let store = PlaceStore::new(dir.path());
        fs::create_dir_all(&store.root).unwrap();
        assert!(store.newest_paths().is_empty());
        let mut lines = Vec::new();
        for text in ["one", "two", "six"] {
            let part = store.root.join("x.part");
            fs::write(&part, text).unwrap();
            let named = hash_file(&part).unwrap();
            let line = relative_path(&file(named.sha256, "city.mmdb")).unwrap();
            assert!(!verify_and_move(&part, &store.root.join(&line), [0; 32]).unwrap());
            assert!(!part.exists(), "a file with the wrong hash is deleted");
            fs::write(&part, text).unwrap();
            assert!(verify_and_move(&part, &store.root.join(&line), named.sha256).unwrap());
            store.record_edition_and_prune(vec![line.clone()], &[]).unwrap();
            assert_eq!(fs::read_to_string(&store.newest_paths()[0]).unwrap(), text);
            lines.push(line);
        }
        let exists: Vec<bool> = lines.iter().map(|line| store.root.join(line).exists()).collect();
        assert_eq!(exists, [false, true, true]);
    }

    #[test]
    fn upload_is_kept_until_rollout_is_overdue() {
        let dir = tempfile::tempdir().unwrap();
        let store = PlaceStore::new(dir.path());
        let written = store.directory().unwrap().join("upload");
        fs::write(&written, "new").unwrap();
        let uploaded = store.import(&written, "city.mmdb").unwrap();
        store.record_edition_and_prune(vec!["other/city.mmdb".to_owned()], &[]).unwrap();
        assert!(store.contains(&uploaded));
        let directory = File::open(store.root.join(hex(&uploaded.sha256))).unwrap();
        directory.set_modified(std::time::SystemTime::now() - UPLOAD_LIFETIME).unwrap();
        store.record_edition_and_prune(vec!["other/city.mmdb".to_owned()], &[]).unwrap();
        assert!(!store.contains(&uploaded));
    }

    #[tokio::test(start_paused = true)]
    async fn needed_files_survive_cancelled_rollouts() {
        let dir = tempfile::tempdir().unwrap();
        let store = PlaceStore::new(dir.path());
        let files = ["previous", "active", "first", "second", "third"].map(|content| {
            let written = store.directory().unwrap().join("upload");
            fs::write(&written, content).unwrap();
            store.import(&written, "city.mmdb").unwrap()
        });
        for file in &files {
            store.add_edition(std::slice::from_ref(file), files[..2].to_vec()).await.unwrap();
        }
        assert_eq!(files.map(|file| store.contains(&file)), [true, true, false, true, true]);
    }
}
