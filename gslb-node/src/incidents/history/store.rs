//! Stores the history in `events/` of the data directory.
//!
//! Each kind of record has its own directory and size limit, so that flapping endpoints cannot evict incidents.
//! `recorded/` lists the periods for which the records are complete.

use super::DAY_MS;
use super::flapping::{Subject, Summaries};
use super::record::{Fact, Record};
use super::spans::{Span, Spans};
use crate::age_guard::AgeGuard;
use crate::day_files::DayFiles;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::Semaphore;

pub(super) const RETENTION_DAYS: u64 = 400;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Changes,
    Endpoints,
    Incidents,
    Names,
}

impl Kind {
    /// The kinds, in the order in which simultaneous records are listed: causes first.
    const ALL: [Self; 4] = [Self::Changes, Self::Endpoints, Self::Incidents, Self::Names];

    fn of(fact: &Fact) -> Self {
        match fact {
            Fact::Change { .. } => Self::Changes,
            Fact::Endpoint { .. } => Self::Endpoints,
            Fact::Incident { .. } | Fact::Drill { .. } => Self::Incidents,
            Fact::Baseline(_) | Fact::Name { .. } => Self::Names,
        }
    }

    fn directory(self) -> &'static str {
        match self {
            Self::Changes => "changes",
            Self::Endpoints => "endpoints",
            Self::Incidents => "incidents",
            Self::Names => "names",
        }
    }

    /// Returns the size above which the oldest days are deleted.
    pub(super) fn bytes_max(self) -> u64 {
        if self == Self::Names { 256 << 20 } else { 64 << 20 }
    }
}

/// The size up to which the records of a file stay in memory, in bytes of the file.
const PARSED_BYTES_MAX: u64 = 8 << 20;

/// The records of one file. A file only grows, so its size identifies its content.
#[derive(Clone)]
struct ParsedFile {
    day: u64,
    bytes: u64,
    records: Arc<[Record]>,
}

pub(crate) struct History {
    directory: Box<Path>,
    /// The recorded periods, including the part of the current one that is not on disk yet.
    recorded: Mutex<Spans>,
    /// The periods for which this node has already copied the records of all other members.
    requested: Mutex<Vec<Span>>,
    summaries: Mutex<Summaries>,
    /// The start of the oldest day that the size limit leaves room for, in ms since 1970.
    floor_ms: Mutex<u64>,
    /// The newest file of each kind that was read, because an open console page reads it every few seconds.
    parsed: Mutex<BTreeMap<Kind, ParsedFile>>,
    /// Serialises the writers.
    writing: Mutex<()>,
    /// Limits the concurrent requests that read the files.
    pub(super) readers: Arc<Semaphore>,
}

impl History {
    pub(crate) fn new(directory: &Path) -> Self {
        Self {
            directory: directory.into(),
            recorded: Mutex::default(),
            requested: Mutex::default(),
            summaries: Mutex::default(),
            floor_ms: Mutex::default(),
            parsed: Mutex::default(),
            writing: Mutex::default(),
            readers: Arc::new(Semaphore::new(2)),
        }
    }

    pub(super) fn files(&self, kind: Kind) -> DayFiles {
        DayFiles::new(&self.directory.join(kind.directory()))
    }

    fn span_files(&self) -> DayFiles {
        DayFiles::new(&self.directory.join("recorded"))
    }

    /// Reads the recorded periods from the files.
    pub(crate) fn load(&self, now_ms: u64) -> io::Result<()> {
        let today = now_ms / DAY_MS;
        for day in today.saturating_sub(RETENTION_DAYS)..=today {
            self.span_files().read(day)?.into_iter().for_each(|span| self.extend(span));
        }
        Ok(())
    }

    pub(crate) fn age_guard(&self) -> AgeGuard {
        AgeGuard::new(&self.directory)
    }

    /// Deletes the days that exceed the size limit of their kind, and with `by_age` those that are too old. Today is
    /// always kept.
    pub(crate) fn expire(&self, now_ms: u64, by_age: bool) -> io::Result<()> {
        let today = now_ms / DAY_MS;
        let oldest = today.saturating_sub(RETENTION_DAYS);
        for kind in Kind::ALL {
            let (files, mut bytes) = (self.files(kind), 0);
            let excess = (oldest..=today).rev().find(|day| {
                bytes += files.bytes(*day);
                bytes > kind.bytes_max()
            });
            let first = excess.map_or(if by_age { oldest } else { 0 }, |day| today.min(day + 1));
            // Without the records of the names, a day is unknown. That is noted first, in case of a crash.
            if kind == Kind::Names {
                let mut floor_ms = self.floor_ms.lock();
                *floor_ms = (first * DAY_MS).max(*floor_ms).min(today * DAY_MS);
                self.span_files().remove_before(first)?;
            }
            files.remove_before(first)?;
        }
        Ok(())
    }

    pub(super) fn floor_ms(&self) -> u64 {
        *self.floor_ms.lock()
    }

    pub(super) fn recorded(&self) -> Spans {
        let kept = Span(self.floor_ms(), u64::MAX);
        self.recorded.lock().within(kept)
    }

    /// Notes that no other member has further records of these periods.
    pub(super) fn note_missing_everywhere(&self, periods: Vec<Span>) {
        *self.requested.lock() = periods;
    }

    /// Returns whether every other member has confirmed that it has no records for a gap either.
    pub(super) fn is_missing_everywhere(&self, gap: Span) -> bool {
        self.requested.lock().iter().any(|period| period.overlap(gap) == Some(gap))
    }

    /// Notes in memory that a period is recorded.
    pub(crate) fn extend(&self, span: Span) {
        self.recorded.lock().add(span);
    }

    /// Returns the records that are to be stored now, and summarises the others. `ends_summaries` returns all summaries.
    pub(crate) fn summarise(
        &self,
        records: Vec<(Option<Subject>, Record)>,
        now_ms: u64,
        ends_summaries: bool,
    ) -> Vec<Record> {
        let mut summaries = self.summaries.lock();
        let mut due = summaries.take_due(now_ms, ends_summaries);
        due.extend(records.into_iter().filter_map(|(subject, record)| match subject {
            Some(subject) => summaries.admit(subject, record),
            None => Some(record),
        }));
        due
    }

    /// Stores records, and then notes that `span` is recorded.
    pub(crate) fn append(&self, records: &[Record], span: Option<Span>) -> io::Result<()> {
        let _writing = self.writing.lock();
        let mut by_file: BTreeMap<(Kind, u64), Vec<&Record>> = BTreeMap::new();
        for record in records {
            by_file
                .entry((Kind::of(&record.fact), record.at_ms / DAY_MS))
                .or_default()
                .push(record);
        }
        for ((kind, day), records) in by_file {
            let files = self.files(kind);
            if files.bytes(day) > kind.bytes_max() / 2 {
                // Only the names decide whether a period counts as recorded.
                if kind == Kind::Names {
                    return Err(io::Error::other("the records of one day exceed the size limit"));
                }
                continue;
            }
            files.append(day, records)?;
        }
        let Some(span) = span else { return Ok(()) };
        for day in span.0 / DAY_MS..=span.1 / DAY_MS {
            self.span_files().append(day, span.overlap(Span(day * DAY_MS, (day + 1) * DAY_MS)))?;
        }
        self.extend(span);
        Ok(())
    }

    fn read_file(&self, kind: Kind, day: u64) -> io::Result<Arc<[Record]>> {
        let files = self.files(kind);
        let bytes = files.bytes(day);
        let known = self.parsed.lock().get(&kind).cloned();
        if let Some(known) = &known
            && (known.day, known.bytes) == (day, bytes)
        {
            return Ok(Arc::clone(&known.records));
        }

        let records: Arc<[Record]> = files.read(day)?.into();
        if bytes <= PARSED_BYTES_MAX && known.is_none_or(|known| known.day <= day) {
            let parsed = ParsedFile { day, bytes, records: Arc::clone(&records) };
            self.parsed.lock().insert(kind, parsed);
        }
        Ok(records)
    }

    /// Returns the records of a day in chronological order, including the summaries that are not stored yet.
    pub(super) fn day(&self, day: u64) -> io::Result<Vec<Record>> {
        let mut records: Vec<Record> = Vec::new();
        for kind in Kind::ALL {
            records.extend_from_slice(&self.read_file(kind, day)?);
        }
        let summaries = self.summaries.lock();
        records.extend(summaries.pending().filter(|it| it.at_ms / DAY_MS == day).cloned());
        records.sort_by_key(|record| record.at_ms);
        Ok(records)
    }
}
