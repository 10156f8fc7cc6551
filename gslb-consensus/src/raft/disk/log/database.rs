//! The redb file that stores the Raft log: its tables, the integrity check at opening, and group commit.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;

use redb::backends::InMemoryBackend;
use redb::{
    BackendError, Builder, CompactionMode, ReadableDatabase, ReadableTable, StorageBackend,
    TableDefinition,
};

use super::data_dir::DataDir;
use super::log_file::LogFile;
use super::record::{open_entry, open_meta, seal_entry, seal_meta};
use crate::raft::disk::log::OpenError;
use crate::raft::transport::wire::Wire;
use crate::raft::types::{Entry, LogId, Vote};
use gslb_identity::recreate_file;

const LOG: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log.v1");

/// The metadata table. It holds the vote, the last purged and last committed log IDs, and the UUID of the owning data
/// directory.
const META: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta.v1");

/// Offset of the flags byte in redb's header (format 3). The next two constants are flags in that byte. `PRIMARY_SLOT`
/// selects which of the header's two commit slots holds the last commit. `UNCLEAN` is set while the file is open.
const FLAGS_OFFSET: usize = 9;
const PRIMARY_SLOT: u8 = 1;
const UNCLEAN: u8 = 2;

/// Positions in redb's header: the offset of its two commit slots, the length of a slot, and the offset of the commit
/// ID within a slot.
const SLOTS_OFFSET: usize = 64;
const SLOT_LEN: usize = 128;
const COMMIT_ID_OFFSET: usize = 104;

const HEAD_LEN: usize = SLOTS_OFFSET + 2 * SLOT_LEN;

/// Size of redb's page cache. It is small because the log store caches the entries itself.
const PAGE_CACHE_BYTES: usize = 512 << 10;

/// An in-memory copy of the whole log, loaded at opening and then kept up to date.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::raft) struct Contents {
    pub(in crate::raft) vote: Option<Vote>,
    pub(in crate::raft) purged: Option<LogId>,
    pub(in crate::raft) committed: Option<LogId>,
    pub(in crate::raft) entries: BTreeMap<u64, Entry>,
}

impl Contents {
    /// Returns the ID of the last log entry, even if that entry has been purged.
    pub(in crate::raft) fn last(&self) -> Option<LogId> {
        self.entries.last_key_value().map(|(_, entry)| entry.log_id).or(self.purged)
    }

    /// Returns whether the log has the entry `id`, or has purged it.
    pub(in crate::raft) fn covers(&self, id: LogId) -> bool {
        self.entries.get(&id.index).is_some_and(|entry| entry.log_id == id)
            || self.purged.is_some_and(|purged| id.index <= purged.index)
    }
}

/// A change to the Raft log. Changes are applied in the order in which openraft requests them.
pub(in crate::raft) enum Change {
    Append(Vec<Entry>),
    /// Removes the entries from an index on.
    TruncateFrom(u64),
    /// Removes the entries up to a log id, inclusive.
    Purge(LogId),
    Vote(Vote),
    Committed(Option<LogId>),
}

pub(in crate::raft) struct Database(redb::Database);

impl Database {
    /// Opens the log in a data directory, then reads and verifies all of its contents.
    pub(in crate::raft) fn open(data_dir: &DataDir) -> Result<(Self, Contents), OpenError> {
        let (path, file) = (data_dir.log_path(), data_dir.log_file());
        let head = file.head(HEAD_LEN);
        let head = head.map_err(|source| OpenError::File { path: path.clone(), source })?;
        if data_dir.is_used() && head.is_none() {
            return Err(OpenError::Missing { path });
        }
        if let (None, LogFile::File(path)) = (&head, &file) {
            return Self::create(data_dir, path);
        }
        let damaged = |reason: String| OpenError::Damaged { path: path.clone(), reason };
        if let Some(head) = head {
            check_head(&head).map_err(damaged)?;
        }
        let db = file.open(&builder()).map_err(|error| classify_error(&path, &error.into()))?;
        let (contents, data_uuid) = read_all(&db).map_err(damaged)?;
        let database = Self(db);
        match data_uuid {
            Some(uuid) if data_dir.is_used() && uuid != data_dir.data_uuid() => {
                let reason = format!(
                    "the log belongs to data directory {uuid}, not {}",
                    data_dir.data_uuid()
                );
                return Err(OpenError::Foreign { dir: path, reason });
            }
            None if data_dir.is_used() => return Err(OpenError::Missing { path }),
            _ if !data_dir.is_used() => {
                // Accept a log without `data.toml` only if the log is empty. An interrupted first start leaves such a
                // log.
                if contents.vote.is_some() || !contents.entries.is_empty() {
                    let reason = "there is a log, but no data.toml".to_owned();
                    return Err(OpenError::Foreign { dir: path, reason });
                }
                database.claim(data_dir).map_err(|error| classify_error(&path, &error))?;
            }
            _ => {}
        }
        data_dir.check_age(&contents)?;
        Ok((database, contents))
    }

    /// Creates the log of a new data directory under a temporary name, and renames it once it is complete. After an
    /// interruption, the next start begins from scratch.
    fn create(data_dir: &DataDir, path: &Path) -> Result<(Self, Contents), OpenError> {
        let temp_path = data_dir.temp_log_path();
        let file = |source| OpenError::File { path: temp_path.clone(), source };
        recreate_file(&temp_path, 0o600).map_err(file)?;
        let made =
            builder().create(&temp_path).map_err(|error| classify_error(&temp_path, &error.into()));
        let database = Self(made?);
        database.write_owner(data_dir).map_err(|error| classify_error(&temp_path, &error))?;
        File::open(&temp_path).and_then(|log| log.sync_all()).map_err(file)?;
        std::fs::rename(&temp_path, path).map_err(file)?;
        let dir = path.parent().unwrap_or(path);
        File::open(dir).and_then(|dir| dir.sync_all()).map_err(file)?;
        data_dir.watermarks().write().map_err(file)?;
        Ok((database, Contents::default()))
    }

    /// Reads and verifies a log from the bytes of its file. Also returns the UUID of the log's data directory.
    ///
    /// Opening a database may write repairs after a crash. Here those writes go only to an in-memory copy.
    pub(in crate::raft) fn read(bytes: &[u8]) -> Result<(Contents, Option<String>), String> {
        check_head(bytes)?;
        let copy = InMemoryBackend::new();
        let text = |error: BackendError| error.to_string();
        copy.set_len(bytes.len() as u64).map_err(text)?;
        copy.write(0, bytes).map_err(text)?;
        let db = builder().create_with_backend(copy).map_err(|error| error.to_string())?;
        read_all(&db)
    }

    fn claim(&self, data_dir: &DataDir) -> Result<(), redb::Error> {
        self.write_owner(data_dir)?;
        data_dir.watermarks().write().map_err(redb::Error::Io)
    }

    fn write_owner(&self, data_dir: &DataDir) -> Result<(), redb::Error> {
        let mut txn = self.0.begin_write()?;
        txn.set_two_phase_commit(true);
        {
            txn.open_table(LOG)?;
            let uuid = data_dir.data_uuid().as_bytes();
            let mut meta = txn.open_table(META)?;
            meta.insert("data_uuid", seal_meta("data_uuid", uuid).as_slice())?;
        }
        txn.commit()?;
        Ok(())
    }

    /// Returns unused pages to the file system. Uses two-phase commit, like every other write.
    pub(in crate::raft) fn compact(&mut self) -> Result<(), redb::Error> {
        self.0.compact(CompactionMode::Balanced)?;
        Ok(())
    }

    /// Makes the changes durable in one atomic commit.
    pub(in crate::raft) fn commit<'a>(
        &self,
        changes: impl IntoIterator<Item = &'a Change>,
    ) -> Result<(), redb::Error> {
        let mut txn = self.0.begin_write()?;
        txn.set_two_phase_commit(true);
        {
            let mut log = txn.open_table(LOG)?;
            let mut meta = txn.open_table(META)?;
            for change in changes {
                match change {
                    Change::Append(entries) => {
                        for entry in entries {
                            let value = seal_entry(entry).map_err(invalid)?;
                            log.insert(entry.log_id.index, value.as_slice())?;
                        }
                    }
                    Change::TruncateFrom(index) => log.retain_in(*index.., |_, _| false)?,
                    Change::Purge(upto) => {
                        log.retain_in(..=upto.index, |_, _| false)?;
                        put(&mut meta, "purged", &Some(*upto))?;
                    }
                    Change::Vote(vote) => put(&mut meta, "vote", vote)?,
                    Change::Committed(committed) => put(&mut meta, "committed", committed)?,
                }
            }
        }
        txn.commit()?;
        Ok(())
    }
}

/// Writes the log for a restored data directory, starting after the snapshot at `last`. Also updates the vote term and
/// the purge index in `data.toml`.
///
/// The log stores a vote for the leader that wrote entry `last`, so that no later vote can be lower.
pub(crate) fn write_restored(data_dir: &DataDir, last: LogId) -> Result<(), OpenError> {
    let path = data_dir.log_path();
    let (database, _) = Database::open(data_dir)?;
    let vote = Vote { leader_id: last.leader_id, committed: false };
    let changes = [
        Change::TruncateFrom(0),
        Change::Vote(vote),
        Change::Purge(last),
        Change::Committed(Some(last)),
    ];
    database.commit(&changes).map_err(|error| classify_error(&path, &error))?;
    let raised = data_dir.watermarks().raise(Some(last.leader_id.term), Some(last.index + 1));
    raised.map_err(|source| OpenError::File { path, source })
}

/// Replaces a closed log with an empty one that starts after the snapshot at `last`, which belongs to another branch.
/// Terms and indexes start again on that branch, so the watermarks in `data.toml` are lowered first.
pub(crate) fn reset_log(data_dir: &mut DataDir, last: LogId) -> Result<(), OpenError> {
    data_dir.clear_watermarks()?;
    write_restored(data_dir, last)
}

/// Returns whether a log is unchanged since [`write_restored`]. A node votes when it starts, so an unchanged log means
/// that the node has not started.
pub(crate) fn is_as_restored(dir: &Path, term: u64) -> bool {
    let read = std::fs::read(dir.join("log.redb")).ok().map(|bytes| Database::read(&bytes));
    let Some(Ok((contents, _))) = read else { return false };
    let vote = contents.vote.filter(|vote| !vote.committed && vote.leader_id.term == term);
    contents.entries.is_empty() && vote.is_some()
}

/// Returns the index of the last entry in a log that is not in use, or `None` if the log is missing, empty or corrupt.
pub(crate) fn last_entry(dir: &Path) -> Option<u64> {
    let bytes = std::fs::read(dir.join("log.redb")).ok()?;
    let (contents, _) = Database::read(&bytes).ok()?;
    contents.last().map(|id| id.index)
}

/// Returns the entries of a log that is not in use, by index. Returns no entries if the log is missing or corrupt.
pub(in crate::raft) fn read_entries(dir: &Path) -> BTreeMap<u64, Entry> {
    let bytes = std::fs::read(dir.join("log.redb")).ok();
    let read = bytes.and_then(|bytes| Database::read(&bytes).ok());
    read.map(|(contents, _)| contents.entries).unwrap_or_default()
}

/// Returns the redb builder for logs, which verifies every page at opening.
fn builder() -> Builder {
    let mut builder = Builder::new();
    builder.set_cache_size(PAGE_CACHE_BYTES).set_check_integrity_on_open(true);
    builder
}

/// Rejects a cleanly closed log whose header selects the older of its two commit slots.
///
/// redb has no checksum for the selecting bit (see "Super-header" in its design document). If the bit flips, an
/// acknowledged commit is silently undone. After a crash either slot can be correct, and only the watermarks in
/// `data.toml` can detect a rollback.
fn check_head(head: &[u8]) -> Result<(), String> {
    let Some(flags) = head.get(FLAGS_OFFSET) else { return Err("it is incomplete".to_owned()) };
    let commit_of = |slot: usize| -> Option<u64> {
        let offset = SLOTS_OFFSET + slot * SLOT_LEN + COMMIT_ID_OFFSET;
        Some(u64::from_le_bytes(head.get(offset..offset + 8)?.try_into().ok()?))
    };
    let named = usize::from(flags & PRIMARY_SLOT);
    match (commit_of(named), commit_of(1 - named)) {
        (Some(named), Some(other)) if named < other && flags & UNCLEAN == 0 => {
            Err(format!("its last commit should be {named}, but is {other}"))
        }
        (Some(_), Some(_)) => Ok(()),
        _ => Err("it is incomplete".to_owned()),
    }
}

fn put(
    meta: &mut redb::Table<'_, &str, &[u8]>,
    name: &'static str,
    value: &impl Wire,
) -> Result<(), redb::Error> {
    let body = value.encode().map_err(|error| invalid(error.to_string()))?;
    meta.insert(name, seal_meta(name, &body).as_slice())?;
    Ok(())
}

/// Reads and verifies every value. Returns the log's contents and the data directory UUID stored in the file.
fn read_all(db: &redb::Database) -> Result<(Contents, Option<String>), String> {
    let text = |error: redb::Error| error.to_string();
    let txn = db.begin_read().map_err(|error| text(error.into()))?;
    let mut contents = Contents::default();
    let meta = match txn.open_table(META) {
        Ok(meta) => meta,
        Err(redb::TableError::TableDoesNotExist(_)) => return Ok((contents, None)),
        Err(error) => return Err(text(error.into())),
    };
    let get = |name: &'static str| -> Result<Option<Vec<u8>>, String> {
        let value = meta.get(name).map_err(|error| text(error.into()))?;
        value.map(|value| open_meta(name, value.value()).map(<[u8]>::to_vec)).transpose()
    };
    let data_uuid = match get("data_uuid")? {
        Some(bytes) => Some(String::from_utf8(bytes).map_err(|error| error.to_string())?),
        None => None,
    };
    contents.vote = get("vote")?.map(|bytes| decode(&bytes)).transpose()?;
    contents.purged = get("purged")?.map(|bytes| decode(&bytes)).transpose()?.flatten();
    contents.committed = get("committed")?.map(|bytes| decode(&bytes)).transpose()?.flatten();
    let log = txn.open_table(LOG).map_err(|error| text(error.into()))?;
    for item in log.iter().map_err(|error| text(error.into()))? {
        let (index, value) = item.map_err(|error| text(error.into()))?;
        let entry = open_entry(index.value(), value.value())?;
        contents.entries.insert(index.value(), entry);
    }
    check_order(&contents)?;
    Ok((contents, data_uuid))
}

/// Checks that the entries follow the last purged entry without a gap, and that their terms never decrease.
fn check_order(contents: &Contents) -> Result<(), String> {
    let mut last = contents.purged;
    for (index, entry) in &contents.entries {
        let wanted = last.map_or(0, |id| id.index + 1);
        if *index != wanted {
            return Err(format!("entry {wanted} is missing, the next one is {index}"));
        }
        if last.is_some_and(|id| entry.log_id.leader_id < id.leader_id) {
            return Err(format!("entry {index} has an older term than the one before it"));
        }
        last = Some(entry.log_id);
    }
    Ok(())
}

fn decode<T: Wire>(bytes: &[u8]) -> Result<T, String> {
    T::decode(bytes).map_err(|error| error.to_string())
}

fn invalid(reason: String) -> redb::Error {
    redb::Error::Io(std::io::Error::new(std::io::ErrorKind::InvalidInput, reason))
}

fn classify_error(path: &Path, error: &redb::Error) -> OpenError {
    match error {
        redb::Error::Io(source) if source.kind() != std::io::ErrorKind::InvalidData => {
            let source = std::io::Error::new(source.kind(), source.to_string());
            OpenError::File { path: path.to_path_buf(), source }
        }
        redb::Error::DatabaseAlreadyOpen => {
            OpenError::Locked { dir: path.parent().unwrap_or(path).to_path_buf() }
        }
        other => OpenError::Damaged { path: path.to_path_buf(), reason: other.to_string() },
    }
}

#[cfg(test)]
impl Database {
    pub(in crate::raft) fn with_backend(disk: impl StorageBackend) -> Result<Self, redb::Error> {
        Ok(Self(builder().create_with_backend(disk)?))
    }

    pub(in crate::raft) fn contents(&self) -> Result<Contents, String> {
        read_all(&self.0).map(|(contents, _)| contents)
    }
}
