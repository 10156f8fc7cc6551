//! A directory with one file of JSON lines per day, such as `2026-12-20.jsonl`.
//!
//! Appending does not wait for the disk. Reading therefore skips lines that a crash has truncated.

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const DAY_S: u64 = 86_400;

/// The files of one directory. A day is the number of days since 1970, in UTC.
#[derive(Clone, Debug)]
pub(crate) struct DayFiles(Arc<Path>);

impl DayFiles {
    pub(crate) fn new(directory: &Path) -> Self {
        Self(Arc::from(directory))
    }

    pub(crate) fn file(&self, day: u64) -> PathBuf {
        let at = i64::try_from(day * DAY_S).ok().and_then(|s| jiff::Timestamp::from_second(s).ok());
        self.0.join(format!("{}.jsonl", at.unwrap_or_default().strftime("%Y-%m-%d")))
    }

    /// Returns the size of a day's file in bytes, or 0 if there is no such file.
    pub(crate) fn bytes(&self, day: u64) -> u64 {
        fs::metadata(self.file(day)).map_or(0, |metadata| metadata.len())
    }

    pub(crate) fn append(
        &self,
        day: u64,
        values: impl IntoIterator<Item: Serialize>,
    ) -> io::Result<()> {
        fs::create_dir_all(&self.0)?;
        let mut file =
            OpenOptions::new().create(true).read(true).append(true).open(self.file(day))?;
        let mut text = Vec::new();
        let mut last = *b"\n";
        if let Some(end) = file.metadata()?.len().checked_sub(1) {
            file.read_exact_at(&mut last, end)?;
        }
        // End a truncated line, so that it does not swallow the next one.
        text.extend((last != *b"\n").then_some(b'\n'));
        for value in values {
            serde_json::to_writer(&mut text, &value)?;
            text.push(b'\n');
        }
        file.write_all(&text)
    }

    /// Returns the valid lines of a day, in the order in which they were written.
    pub(crate) fn read<T: DeserializeOwned>(&self, day: u64) -> io::Result<Vec<T>> {
        let text = match fs::read(self.file(day)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read?,
        };
        let lines = text.split(|byte| *byte == b'\n');
        Ok(lines.filter_map(|line| serde_json::from_slice(line).ok()).collect())
    }

    pub(crate) fn remove_before(&self, day: u64) -> io::Result<()> {
        // The file names are ISO dates, which sort chronologically.
        let oldest = self.file(day);
        let entries = match fs::read_dir(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            entries => entries?,
        };
        for entry in entries {
            let path = entry?.path();
            if path.extension().is_some_and(|extension| extension == "jsonl") && path < oldest {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }
}
