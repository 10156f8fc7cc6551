//! Searches the query log files for the clients that queried a name.

use super::files::{Folder, written_ms};
use super::writer::Log;
use gslb_api::{ASKERS_MAX, Asker, Askers, LogGap, LoggedQueries};
use gslb_clock as clock;
use gslb_model::DnsName;
use jiff::Timestamp;
use serde::Deserialize;
use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Time after which a search opens no further file.
const SEARCH_WITHIN: Duration = Duration::from_secs(10);
/// Maximum number of distinct addresses that are counted. Spoofed queries can come from any number of addresses.
const COUNTED_MAX: usize = 100_000;

pub struct QueryLog {
    folder: Arc<Folder>,
    log: Arc<Log>,
    sample: u32,
    started_ms: u64,
}

pub struct Wanted {
    pub name: DnsName,
    /// Whether names below `name` match too.
    pub below: bool,
    pub since_ms: u64,
}

/// The fields that a search reads from a log line, which records either a query or a number of dropped queries.
#[derive(Deserialize)]
struct Line<'l> {
    time: &'l str,
    name: Option<DnsName>,
    client: Option<&'l str>,
    subnet: Option<&'l str>,
    #[serde(default)]
    sample: u32,
    #[serde(default)]
    dropped: u64,
}

#[derive(Default)]
struct Found {
    queries: u64,
    sample: u32,
    dropped: u64,
    resolvers: Tally,
    subnets: Tally,
}

impl QueryLog {
    pub(super) fn new(folder: Arc<Folder>, log: Arc<Log>, sample: u32) -> Self {
        Self { folder, log, sample, started_ms: clock::unix_ms() }
    }

    /// Counts the logged queries that match `filter`. Blocks on file I/O.
    ///
    /// # Errors
    /// Fails if a log file cannot be read.
    pub fn search(&self, wanted: &Wanted) -> io::Result<LoggedQueries> {
        self.search_until(wanted, Instant::now() + SEARCH_WITHIN)
    }

    fn search_until(&self, wanted: &Wanted, end: Instant) -> io::Result<LoggedQueries> {
        let mut found =
            Found { sample: self.sample, dropped: self.log.unmarked(), ..Found::default() };
        // Report the start of the node as a gap. Older files may exist, but logging may have been off in between.
        let mut gaps = vec![(self.started_ms, "the node started then")];
        for file in self.folder.newest_first()? {
            let file = file?;
            let written_ms = written_ms(&file.metadata()?);
            if written_ms < wanted.since_ms {
                break;
            }
            if Instant::now() >= end {
                gaps.push((written_ms, "the search took too long"));
                break;
            }
            found.add_file(file, wanted)?;
        }
        gaps.push((
            *self.folder.removed_until_ms(),
            "older files were removed to stay within size_mib",
        ));
        let gap = gaps.into_iter().max().filter(|(until_ms, _)| *until_ms > wanted.since_ms);
        Ok(LoggedQueries {
            queries: found.queries,
            resolvers: found.resolvers.most(),
            subnets: found.subnets.most(),
            sample: found.sample,
            dropped: found.dropped,
            gap: gap.map(|(until_ms, why)| LogGap { until_ms, why: why.to_owned() }),
        })
    }
}

impl Found {
    fn add_file(&mut self, file: File, wanted: &Wanted) -> io::Result<()> {
        // Parse only lines that may match, since most are about other names. The pattern omits the opening quote, so
        // that it also matches subdomains.
        let name = serde_json::to_string(&wanted.name)?.split_off(1);
        let pattern = format!("{}|\"dropped\"", regex::escape(&name));
        let may_count = regex::bytes::Regex::new(&pattern).map_err(io::Error::other)?;
        let (mut file, mut line) = (BufReader::with_capacity(64 << 10, file), Vec::new());
        while file.read_until(b'\n', &mut line)? > 0 {
            // Ignore parse errors, because the last line of a file may be truncated.
            if may_count.is_match(&line)
                && let Ok(line) = serde_json::from_slice(&line)
            {
                self.add(&line, wanted);
            }
            line.clear();
        }
        Ok(())
    }

    fn add(&mut self, line: &Line<'_>, wanted: &Wanted) {
        let time_ms = line.time.parse().map_or(0, |time: Timestamp| time.as_millisecond());
        let Some(time_ms) = u64::try_from(time_ms).ok().filter(|ms| *ms >= wanted.since_ms) else {
            return;
        };
        self.dropped = self.dropped.saturating_add(line.dropped);
        let fits =
            |name: &DnsName| *name == wanted.name || wanted.below && name.is_in(&wanted.name);
        if line.name.as_ref().is_some_and(fits) {
            self.queries += u64::from(line.sample);
            self.sample = self.sample.max(line.sample);
            for (tally, address) in
                [(&mut self.resolvers, line.client), (&mut self.subnets, line.subnet)]
            {
                address.inspect(|address| tally.add(address, line.sample.into(), time_ms));
            }
        }
    }
}

#[derive(Default)]
struct Tally {
    by_address: HashMap<String, Asker>,
    others: u64,
}

impl Tally {
    fn add(&mut self, address: &str, queries: u64, time_ms: u64) {
        if let Some(known) = self.by_address.get_mut(address) {
            known.queries += queries;
            known.last_ms = known.last_ms.max(time_ms);
        } else if self.by_address.len() < COUNTED_MAX {
            let asker = Asker { address: address.to_owned(), queries, last_ms: time_ms };
            self.by_address.insert(address.to_owned(), asker);
        } else {
            self.others += queries;
        }
    }

    fn most(self) -> Askers {
        Askers::most(self.by_address.into_values().collect(), self.others, ASKERS_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::LogFiles;
    use crate::query_log::files::Files;
    use crate::query_log::writer::Output;

    const OLD: &str = r#"{"time":"1970-01-01T00:00:01.000Z","client":"192.0.2.9","name":"www.a.example.","sample":1}
{"time":"1970-01-01T00:00:01.000Z","dropped":1000}
{"time":"1970-01-01T00:00:03.000Z","client":"192.0.2.1","name":"www.a.example.","subnet":"10.1.0.0/24","sample":10}
{"time":"1970-01-01T00:00:04.000Z","client":"192.0.2.9","name":"www.a.example.","sam"#;
    const NEW: &str = r#"{"time":"1970-01-01T00:00:05.000Z","client":"192.0.2.1","name":"www.a.example.","sample":1}
{"time":"1970-01-01T00:00:05.000Z","client":"192.0.2.2","name":"www.a.example.","subnet":"10.1.0.0/24","sample":1}
{"time":"1970-01-01T00:00:05.000Z","dropped":7}
{"time":"1970-01-01T00:00:06.000Z","client":"192.0.2.3","name":"x.www.a.example.","sample":1}
{"time":"1970-01-01T00:00:06.000Z","client":"192.0.2.4","name":"xwww.a.example.","sample":1}
{"time":"1970-01-01T00:00:06.000Z","client":"192.0.2.5","name":"b.example.","answers":["www.a.example."],"sample":1}
"#;

    /// Creates a log with two files, as if the node had been started twice.
    fn log(dir: &tempfile::TempDir) -> QueryLog {
        let config = LogFiles { dir: dir.path().to_owned(), size_bytes: 1 << 20 };
        let folder = Folder::new(config, "queries", "jsonl");
        for text in [OLD, NEW] {
            Files::new(Arc::clone(&folder), Vec::new(), Vec::new()).write(text.as_bytes()).unwrap();
        }
        QueryLog { started_ms: 500, ..QueryLog::new(folder, Log::new(1), 1) }
    }

    fn www(below: bool) -> Wanted {
        Wanted { name: "WWW.a.example".parse().unwrap(), below, since_ms: 2_000 }
    }

    fn rows(askers: &Askers) -> Vec<(&str, u64, u64)> {
        askers.listed.iter().map(|of| (&*of.address, of.queries, of.last_ms)).collect()
    }

    #[test]
    fn the_queries_for_a_name_since_a_time_are_counted_with_their_samples() {
        let dir = tempfile::tempdir().unwrap();
        let (log, end) = (log(&dir), Instant::now() + Duration::from_secs(3_600));
        let found = log.search_until(&www(false), end).unwrap();
        assert_eq!((found.queries, found.sample, found.dropped, &found.gap), (12, 10, 7, &None));
        assert_eq!(rows(&found.resolvers), [("192.0.2.1", 11, 5_000), ("192.0.2.2", 1, 5_000)]);
        assert_eq!(rows(&found.subnets), [("10.1.0.0/24", 11, 5_000)]);
        assert_eq!(log.search_until(&www(true), end).unwrap().queries, 13);
    }

    #[test]
    fn the_latest_reason_for_which_queries_may_be_missing_is_told() {
        let dir = tempfile::tempdir().unwrap();
        let (log, end) = (log(&dir), Instant::now() + Duration::from_secs(3_600));
        let gap = |log: &QueryLog, end| log.search_until(&www(false), end).unwrap().gap.unwrap();
        assert!(gap(&log, Instant::now()).why.contains("too long"));
        let log = QueryLog { started_ms: 4_500, ..log };
        assert_eq!(gap(&log, end), LogGap { until_ms: 4_500, why: "the node started then".into() });
        *log.folder.removed_until_ms() = 4_600;
        assert!(gap(&log, end).why.contains("size_mib"));
    }

    #[test]
    fn addresses_beyond_those_that_are_told_apart_or_listed_still_count() {
        let mut tally = Tally::default();
        (0..=COUNTED_MAX).for_each(|number| tally.add(&number.to_string(), 1, 0));
        assert_eq!((tally.by_address.len(), tally.others), (COUNTED_MAX, 1));
        tally.add("7", 5, 0);
        let most = tally.most();
        assert_eq!((rows(&most)[0], most.listed.len()), (("7", 6, 0), ASKERS_MAX));
        assert_eq!(most.others, (COUNTED_MAX + 1 - ASKERS_MAX) as u64);
    }
}
