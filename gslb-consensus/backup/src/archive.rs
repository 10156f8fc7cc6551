//! Reads and writes backup files. Format 3 contains GeoIP files in addition to the state. Format 4 has the same layout,
//! but its state is in the extensible encoding, and it may have no GeoIP files. In format 5, the secrets include all
//! that monitors send.
//!
//! Every format, including all future ones, starts with the magic bytes and ends with the SHA-256 of all preceding
//! bytes. A client can therefore verify a backup that it cannot read.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use aws_lc_rs::digest::{Context, SHA256, SHA256_OUTPUT_LEN};

use super::file::MAGIC;
use super::{Backup, BackupError};
use gslb_identity::PendingFile;
use gslb_model::digest::hex;
use gslb_state::Generation;
use gslb_state::feed::GeoIpFileInfo;

/// The first format with this layout. The older ones hold only the state.
const WITH_GEOIP: u8 = 3;
const NEWEST_FORMAT: u8 = Generation::NEWEST.formats().backup;

/// File mode of a backup. Only the owner may read the file, because it contains the whole configuration.
const MODE: u32 = 0o600;

const BUFFER_BYTES: usize = 256 << 10;

/// The contents of a backup that is about to be written.
#[derive(Debug)]
pub struct Archive {
    pub backup: Backup,
    /// The GeoIP files to include. They are already open, so a concurrent rollout that deletes them does not affect the
    /// backup.
    pub geoip: Vec<(GeoIpFileInfo, File)>,
}

impl Archive {
    pub fn write_to(self, out: &mut impl Write) -> io::Result<()> {
        let state = self.backup.encode().map_err(io::Error::other)?;
        let format = self.backup.state.generation.max(Generation::FLOOR).formats().backup;
        let mut out = Hashed::new(out);
        out.write_all(MAGIC)?;
        out.write_all(&[b'0' + format])?;
        write_part(&mut out, &state)?;
        drop(state);
        out.write_all(&(self.geoip.len() as u64).to_le_bytes())?;
        for (file, content) in self.geoip {
            out.write_all(&file.sha256)?;
            write_part(&mut out, file.name.as_bytes())?;
            out.write_all(&file.bytes.to_le_bytes())?;
            let mut content = BufReader::with_capacity(BUFFER_BYTES, content.take(file.bytes));
            if io::copy(&mut content, &mut out)? != file.bytes {
                return Err(io::Error::other(format!("{} is truncated", file.name)));
            }
        }
        let hash = out.hash();
        out.write_all(&hash)
    }
}

fn write_part(out: &mut impl Write, part: &[u8]) -> io::Result<()> {
    out.write_all(&(part.len() as u64).to_le_bytes())?;
    out.write_all(part)
}

/// A backup file whose checksum was verified.
#[derive(Debug)]
pub struct BackupFile {
    pub backup: Backup,
    pub bytes: u64,
    /// The checksum at the end of the file, in hexadecimal.
    pub sha256: String,
    pub format: u8,
    /// The GeoIP files with the offsets of their contents.
    geoip: Vec<(GeoIpFileInfo, u64)>,
    file: File,
}

impl BackupFile {
    /// Reads and verifies a backup of any format.
    pub fn open(path: &Path) -> Result<Self, BackupError> {
        let io_error = |source: io::Error| match source.kind() {
            io::ErrorKind::UnexpectedEof => BackupError::Damaged("it is incomplete".to_owned()),
            io::ErrorKind::InvalidData => BackupError::Damaged(source.to_string()),
            _ => BackupError::File { path: path.to_path_buf(), source },
        };
        let file = File::open(path).map_err(io_error)?;
        let mut input = Hashed::new(BufReader::with_capacity(BUFFER_BYTES, &file));
        let Parts { format, state, geoip, checksum } = read_parts(&mut input).map_err(io_error)?;
        let backup = Backup::decode(&state)?;
        Ok(Self { backup, bytes: input.bytes, sha256: hex(&checksum), format, geoip, file })
    }

    /// Returns the GeoIP files that the backup contains.
    pub fn geoip_files(&self) -> impl Iterator<Item = &GeoIpFileInfo> {
        self.geoip.iter().map(|(file, _)| file)
    }

    /// Returns the files of the active GeoIP rollout that are missing from the backup.
    pub fn missing_geoip_files(&self) -> impl Iterator<Item = &GeoIpFileInfo> {
        let active = self.backup.state.places.active.files.iter();
        active.filter(|wanted| !self.geoip_files().any(|file| file == *wanted))
    }

    /// Calls `extract` with each GeoIP file and its content.
    pub fn extract_geoip_files(
        &self,
        mut extract: impl FnMut(&GeoIpFileInfo, &mut dyn Read) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut input = &self.file;
        for (file, offset) in &self.geoip {
            input.seek(SeekFrom::Start(*offset))?;
            extract(file, &mut BufReader::with_capacity(BUFFER_BYTES, input.take(file.bytes)))?;
        }
        Ok(())
    }
}

struct Parts {
    format: u8,
    /// A backup of format 1 or 2, which has its own checksum.
    state: Vec<u8>,
    geoip: Vec<(GeoIpFileInfo, u64)>,
    checksum: [u8; SHA256_OUTPUT_LEN],
}

fn read_parts(input: &mut Hashed<impl Read>) -> io::Result<Parts> {
    let damaged = |reason: &str| io::Error::new(io::ErrorKind::InvalidData, reason);
    let head: [u8; 8] = read_array(input)?;
    let Some([digit]) = head.strip_prefix(MAGIC) else {
        return Err(damaged("it is not a backup file"));
    };
    let format = digit.wrapping_sub(b'0');
    if !(WITH_GEOIP..=NEWEST_FORMAT).contains(&format) {
        let mut state = head.to_vec();
        input.read_to_end(&mut state)?;
        let checksum = state.last_chunk().copied().ok_or(io::ErrorKind::UnexpectedEof)?;
        return Ok(Parts { format, state, geoip: Vec::new(), checksum });
    }

    let state = read_part(input)?;
    let mut geoip = Vec::new();
    for _ in 0..u64::from_le_bytes(read_array(input)?) {
        let sha256 = read_array(input)?;
        let name = String::from_utf8_lossy(&read_part(input)?).into_owned();
        let bytes = u64::from_le_bytes(read_array(input)?);
        geoip.push((GeoIpFileInfo { sha256, bytes, name }, input.bytes));
        io::copy(&mut input.take(bytes), &mut io::sink())?;
    }
    let checksum = input.hash();
    if read_array(input)? != checksum || input.read(&mut [0])? > 0 {
        return Err(damaged("its checksum does not match"));
    }
    Ok(Parts { format, state, geoip, checksum })
}

fn read_array<const N: usize>(input: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    input.read_exact(&mut bytes).map(|()| bytes)
}

/// Reads a length and that many bytes. The length may be corrupt, so nothing is allocated in advance.
fn read_part(input: &mut impl Read) -> io::Result<Vec<u8>> {
    let length = u64::from_le_bytes(read_array(input)?);
    let mut part = Vec::new();
    input.take(length).read_to_end(&mut part)?;
    Ok(part)
}

/// A backup file that is being written. It replaces its target only if it is complete and intact.
#[derive(Debug)]
pub struct PendingBackup {
    file: PendingFile,
    path: PathBuf,
}

impl PendingBackup {
    pub fn create(path: &Path) -> io::Result<Self> {
        Ok(Self { file: PendingFile::create(path, MODE)?, path: path.to_path_buf() })
    }

    /// Verifies the written bytes and moves the file into place. Returns `None` for an intact backup that only a newer
    /// version can read.
    pub fn commit(self) -> Result<Option<BackupFile>, BackupError> {
        let written = match BackupFile::open(self.file.path()) {
            Err(BackupError::UnknownFormat(_)) => None,
            opened => Some(opened?),
        };
        self.file.commit().map_err(|source| BackupError::File { path: self.path, source })?;
        Ok(written)
    }
}

impl Write for PendingBackup {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Counts and hashes the bytes that pass through a reader or writer.
struct Hashed<T> {
    inner: T,
    context: Context,
    bytes: u64,
}

impl<T> Hashed<T> {
    fn new(inner: T) -> Self {
        Self { inner, context: Context::new(&SHA256), bytes: 0 }
    }

    fn update(&mut self, buffer: &[u8], length: usize) -> usize {
        self.context.update(buffer.get(..length).unwrap_or_default());
        self.bytes += length as u64;
        length
    }

    fn hash(&self) -> [u8; SHA256_OUTPUT_LEN] {
        let mut hash = [0; SHA256_OUTPUT_LEN];
        hash.copy_from_slice(self.context.clone().finish().as_ref());
        hash
    }
}

impl<R: Read> Read for Hashed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.inner.read(buffer).map(|length| self.update(buffer, length))
    }
}

impl<W: Write> Write for Hashed<W> {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        self.inner.write(buffer).map(|length| self.update(buffer, length))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::tests::backup;
    use gslb_model::digest::sha256;
    use std::assert_matches;
    use std::fs;

    fn encoded(contents: &[&str]) -> Vec<u8> {
        let open = |content: &&str| {
            let mut file = tempfile::tempfile().unwrap();
            file.write_all(content.as_bytes()).unwrap();
            file.rewind().unwrap();
            let (sha256, bytes) = (sha256(content.as_bytes()), content.len() as u64);
            (GeoIpFileInfo { sha256, bytes, name: format!("{content}.mmdb") }, file)
        };
        let archive = Archive { backup: backup(), geoip: contents.iter().map(open).collect() };
        let mut bytes = Vec::new();
        archive.write_to(&mut bytes).unwrap();
        bytes
    }

    fn save(path: &Path, bytes: &[u8]) -> Result<BackupFile, BackupError> {
        let mut pending = PendingBackup::create(path).unwrap();
        pending.write_all(bytes).unwrap();
        pending.commit().map(Option::unwrap)
    }

    #[test]
    fn geoip_files_round_trip() {
        let (dir, bytes) = (tempfile::tempdir().unwrap(), encoded(&["city", "asn"]));
        assert!(bytes.starts_with(b"GSLBBAK4"));
        let read = save(&dir.path().join("lab.gslb"), &bytes).unwrap();
        assert_eq!((&read.backup, read.format, read.bytes), (&backup(), 4, bytes.len() as u64));
        assert_eq!(read.sha256, hex(&sha256(&bytes[..bytes.len() - 32])));
        let mut extracted = Vec::new();
        let extract = |file: &GeoIpFileInfo, content: &mut dyn Read| {
            extracted.push(format!("{}: {}", file.name, io::read_to_string(content)?));
            Ok(())
        };
        read.extract_geoip_files(extract).unwrap();
        assert_eq!(extracted, ["city.mmdb: city", "asn.mmdb: asn"]);
    }

    #[test]
    fn backup_of_format_1_opens() {
        let (dir, bytes) = (tempfile::tempdir().unwrap(), backup().encode().unwrap());
        let read = save(&dir.path().join("lab.gslb"), &bytes).unwrap();
        assert_eq!((&read.backup, read.format, read.bytes), (&backup(), 1, bytes.len() as u64));
        assert_eq!(read.sha256, hex(&bytes[bytes.len() - 32..]));
    }

    #[test]
    fn every_changed_missing_or_extra_byte_is_detected() {
        let (dir, good) = (tempfile::tempdir().unwrap(), encoded(&["city", "asn"]));
        let path = dir.path().join("lab.gslb");
        let is_refused = |bytes: &[u8]| {
            fs::write(&path, bytes).unwrap();
            BackupFile::open(&path).is_err()
        };
        for offset in 0..good.len() {
            let mut changed = good.clone();
            changed[offset] ^= 1;
            assert!(is_refused(&changed) && is_refused(&good[..offset]), "byte {offset}");
        }
        assert!(is_refused(&[&good[..], b"x"].concat()) && !is_refused(&good));
    }

    #[test]
    fn incomplete_backup_keeps_previous_file() {
        use std::os::unix::fs::PermissionsExt;
        let (dir, good) = (tempfile::tempdir().unwrap(), encoded(&["city"]));
        let path = dir.path().join("lab.gslb");
        save(&path, &good).unwrap();
        assert_matches!(save(&path, &good[..good.len() - 1]), Err(BackupError::Damaged(_)));
        assert_eq!(fs::read(&path).unwrap(), good);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn intact_backup_of_a_newer_version_is_stored() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("future.gslb");
        let content = b"GSLBBAK9 a layout that this version does not know";
        let intact = [&content[..], &gslb_model::digest::sha256(content)].concat();
        for (bytes, is_stored) in [(&intact[..intact.len() - 1], false), (&intact, true)] {
            let mut pending = PendingBackup::create(&path).unwrap();
            pending.write_all(bytes).unwrap();
            assert_eq!(
                (matches!(pending.commit(), Ok(None)), path.exists()),
                (is_stored, is_stored)
            );
        }
        assert_eq!(std::fs::read(&path).unwrap(), intact);
    }
}
