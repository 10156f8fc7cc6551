//! Loads GeoIP files into one table.

use crate::address::runs::{Key, Runs};
use crate::checkpoint;
use crate::database::edition::{Edition, EditionId, SourceFile};
use crate::database::merge::{Interner, fill};
use crate::database::mmdb;
use crate::error::{LoadError, LoadFault};
use crate::places::PlaceTable;
use std::collections::HashMap;
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;

/// Maximum size of a GeoIP file, ten times the size of the largest commercial database.
pub const MAX_FILE_BYTES: u64 = 1 << 30;

/// The MaxMind DB format stores the metadata within this many bytes of the end of the file.
const METADATA_BYTES_MAX: u64 = 128 << 10;

impl PlaceTable {
    /// Loads MaxMind DB files (City, Country, ASN, Enterprise and the like) into one table.
    ///
    /// The first file takes precedence. Later files only fill in missing fields, and their geographic fields are used
    /// only if they do not contradict earlier files. Files are read into memory rather than memory-mapped, so
    /// overwriting a file in place is safe.
    ///
    /// # Errors
    ///
    /// Fails on the first file that is unreadable or corrupt in any part. No data from that file is used.
    pub fn load<P: AsRef<Path>>(files: &[P]) -> Result<Self, LoadError> {
        let mut loader = Loader::new();
        for path in files {
            let path = path.as_ref();
            let file = path.display().to_string();
            checkpoint::begin("file", &path.file_name().unwrap_or_default().display());
            let added = read_file(path).and_then(|bytes| loader.add(&file, &bytes));
            added.map_err(|cause| LoadError { file, fault: cause })?;
        }
        Ok(loader.finish())
    }

    /// Like [`PlaceTable::load`], but takes the name and contents of each file.
    ///
    /// # Errors
    ///
    /// Fails on the first file that is corrupt in any part.
    pub fn from_bytes(files: &[(&str, &[u8])]) -> Result<Self, LoadError> {
        let mut loader = Loader::new();
        for (file, bytes) in files {
            let added = loader.add(file, bytes);
            added.map_err(|cause| LoadError { file: (*file).to_owned(), fault: cause })?;
        }
        Ok(loader.finish())
    }
}

/// Reads a GeoIP file. Rejects an oversized file, or a large file that is not in MaxMind DB format, without reading all
/// of it.
fn read_file(path: &Path) -> Result<Vec<u8>, LoadFault> {
    let mut file = File::open(path).map_err(LoadFault::Read)?;
    // A pipe reports a length of 0, so the size limit is checked again after reading.
    let length = file.metadata().map_err(LoadFault::Read)?.len();
    if length > MAX_FILE_BYTES {
        return Err(LoadFault::TooLarge(MAX_FILE_BYTES));
    }
    if length > METADATA_BYTES_MAX {
        let (mut head, mut tail) = ([0; 2], Vec::new());
        file.read_exact(&mut head)
            .and_then(|()| file.seek(SeekFrom::Start(length - METADATA_BYTES_MAX)))
            .and_then(|_| (&file).take(METADATA_BYTES_MAX).read_to_end(&mut tail))
            .and_then(|_| file.rewind())
            .map_err(LoadFault::Read)?;
        mmdb::check_ends(&head, &tail)?;
    }
    checkpoint::reserve(length);
    let mut bytes = Vec::with_capacity(length as usize);
    file.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes).map_err(LoadFault::Read)?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(LoadFault::TooLarge(MAX_FILE_BYTES));
    }
    Ok(bytes)
}

/// Accumulates the merged contents of several GeoIP files.
struct Loader {
    interner: Interner,
    v4: Runs<u32, u32>,
    v6: Runs<u64, u32>,
    id: EditionId,
    files: Vec<SourceFile>,
    kinds: Vec<String>,
}

impl Loader {
    fn new() -> Self {
        Self {
            interner: Interner::new(),
            v4: Runs::whole(0),
            v6: Runs::whole(0),
            id: EditionId::default(),
            files: Vec::new(),
            kinds: Vec::new(),
        }
    }

    /// Merges a file into the table, with lower precedence than the files added before.
    fn add(&mut self, name: &str, bytes: &[u8]) -> Result<(), LoadFault> {
        let layer = mmdb::read(bytes, &mut self.interner)?;
        if self.kinds.is_empty() {
            (self.v4, self.v6) = (layer.v4, layer.v6);
        } else {
            let mut merged = HashMap::new();
            self.v4 = merge(&self.v4, &layer.v4, &mut self.interner, &mut merged);
            self.v6 = merge(&self.v6, &layer.v6, &mut self.interner, &mut merged);
        }
        self.id = self.id.with(bytes);
        let name = Path::new(name).file_name().unwrap_or_default().to_string_lossy().into_owned();
        self.kinds.push(format!("{} ({name})", layer.kind));
        self.files.push(SourceFile { name, build_epoch_s: layer.build_epoch_s });
        Ok(())
    }

    fn finish(self) -> PlaceTable {
        let edition = Edition {
            id: self.id,
            build_epoch_s: self.files.iter().map(|file| file.build_epoch_s).min().unwrap_or(0),
            label: self.kinds.join(" + "),
        };
        if self.kinds.is_empty() {
            return PlaceTable::empty();
        }
        let mut table = PlaceTable::assemble(edition, &self.interner, &self.v4, &self.v6);
        table.files = self.files;
        table
    }
}

/// Merges two range tables, with `first` taking precedence. `merged` caches the result for each pair of location
/// numbers.
fn merge<K: Key>(
    first: &Runs<K, u32>,
    later: &Runs<K, u32>,
    interner: &mut Interner,
    merged: &mut HashMap<(u32, u32), u32>,
) -> Runs<K, u32> {
    first.zip(later, |a, b| {
        checkpoint::step();
        *merged.entry((a, b)).or_insert_with(|| {
            let (Some(place), Some(filler)) = (interner.get(a), interner.get(b)) else { return a };
            let filled = fill(place, filler);
            interner.intern(filled)
        })
    })
}
