//! Searches the query log files for the clients that queried a name.

use super::files::{LogDirectory, written_ms};
use super::writer::Log;
use gslb_api::{Asker, Askers, LogGap, LoggedQueries, QUERY_SOURCES_MAX};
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
const SEARCH_TIME_LIMIT: Duration = Duration::from_secs(10);
/// Maximum number of distinct addresses that are counted. Spoofed queries can come from any number of addresses.
const COUNTED_MAX: usize = 100_000;

pub struct QueryLog {
    directory: Arc<LogDirectory>,
    log: Arc<Log>,
    sample: u32,
    started_ms: u64,
}

pub struct SearchFilter {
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
struct Matches {
    queries: u64,
    sample: u32,
    dropped: u64,
    resolvers: Tally,
    subnets: Tally,
}

impl QueryLog {
    pub(super) fn new(directory: Arc<LogDirectory>, log: Arc<Log>, sample: u32) -> Self {
        Self { directory, log, sample, started_ms: clock::unix_ms() }
    }

    /// Counts the logged queries that match `filter`. Blocks on file I/O.
    ///
    /// # Errors
    /// Fails if a log file cannot be read.
    pub fn search(&self, filter: &SearchFilter) -> io::Result<LoggedQueries> {
        self.search_until(filter, Instant::now() + SEARCH_TIME_LIMIT)
    }

    fn search_until(&self, filter: &SearchFilter, deadline: Instant) -> io::Result<LoggedQueries> {
        let mut found =
            Matches { sample: self.sample, dropped: self.log.unmarked(), ..Matches::default() };
        // Report the node's start time as a gap in the log. Older files may exist, but logging may have been off
        // between those files and the start.
        let mut gaps = vec![(self.started_ms, "the node started then")];
        for file in self.directory.newest_first()? {
            let file = file?;
            let written_ms = written_ms(&file.metadata()?);
            if written_ms < filter.since_ms {
                break;
            }
            if Instant::now() >= deadline {
                gaps.push((written_ms, "the search took too long"));
                break;
            }
            found.add_file(file, filter)?;
        }
        gaps.push((
            *self.directory.removed_until_ms(),
            "older files were removed to stay within size_mib",
        ));
        let gap = gaps.into_iter().max().filter(|(until_ms, _)| *until_ms > filter.since_ms);
        Ok(LoggedQueries {
            queries: found.queries,
            resolvers: found.resolvers.into_top(),
            subnets: found.subnets.into_top(),
            sample: found.sample,
            dropped: found.dropped,
            gap: gap.map(|(until_ms, reason)| LogGap { until_ms, why: reason.to_owned() }),
        })
    }
}

impl Matches {
    fn add_file(&mut self, file: File, filter: &SearchFilter) -> io::Result<()> {
        // Parse only lines that may match, since most are about other names. The pattern omits the opening quote, so
        // that it also matches subdomains.
        let name = serde_json::to_string(&filter.name)?.split_off(1);
        let pattern = format!("{}|\"dropped\"", regex::escape(&name));
        let may_match = regex::bytes::Regex::new(&pattern).map_err(io::Error::other)?;
        let (mut file, mut line) = (BufReader::with_capacity(64 << 10, file), Vec::new());
        while file.read_until(b'\n', &mut line)? > 0 {
            // Ignore parse errors, because the last line of a file may be truncated.
            if may_match.is_match(&line)
                && let Ok(line) = serde_json::from_slice(&line)
            {
                self.add(&line, filter);
            }
            line.clear();
        }
        Ok(())
    }

    fn add(&mut self, line: &Line<'_>, filter: &SearchFilter) {
        let time_ms = line.time.parse().map_or(0, |time: Timestamp| time.as_millisecond());
        let Some(time_ms) = u64::try_from(time_ms).ok().filter(|ms| *ms >= filter.since_ms) else {
            return;
        };
        self.dropped = self.dropped.saturating_add(line.dropped);
        let is_match =
            |name: &DnsName| *name == filter.name || filter.below && name.is_in(&filter.name);
        if line.name.as_ref().is_some_and(is_match) {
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

    fn into_top(self) -> Askers {
        Askers::top(self.by_address.into_values().collect(), self.others, QUERY_SOURCES_MAX)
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
        let directory = LogDirectory::new(config, "queries", "jsonl");
        for text in [OLD, NEW] {
            Files::new(Arc::clone(&directory), Vec::new(), Vec::new())
                .write(text.as_bytes())
                .unwrap();
        }
        QueryLog { started_ms: 500, ..QueryLog::new(directory, Log::new(1), 1) }
    }

    fn www(below: bool) -> SearchFilter {
        SearchFilter { name: "WWW.a.example".parse().unwrap(), below, since_ms: 2_000 }
    }

    fn rows(askers: &Askers) -> Vec<(&str, u64, u64)> {
        askers
            .listed
            .iter()
            .map(|client| (&*client.address, client.queries, client.last_ms))
            .collect()
    }

    #[test]
    fn search_counts_sampled_queries_since_time() {
        let dir = tempfile::tempdir().unwrap();
        let (log, end) = (log(&dir), Instant::now() + Duration::from_secs(3_600));
        let found = log.search_until(&www(false), end).unwrap();
        assert_eq!((found.queries, found.sample, found.dropped, &found.gap), (12, 10, 7, &None));
        assert_eq!(rows(&found.resolvers), [("192.0.2.1", 11, 5_000), ("192.0.2.2", 1, 5_000)]);
        assert_eq!(rows(&found.subnets), [("10.1.0.0/24", 11, 5_000)]);
        assert_eq!(log.search_until(&www(true), end).unwrap().queries, 13);
    }

    #[test]
    fn latest_gap_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let (log, end) = (log(&dir), Instant::now() + Duration::from_secs(3_600));
        let gap = |log: &QueryLog, end| log.search_until(&www(false), end).unwrap().gap.unwrap();
        assert!(gap(&log, Instant::now()).why.contains("too long"));
        let log = QueryLog { started_ms: 4_500, ..log };
        assert_eq!(gap(&log, end), LogGap { until_ms: 4_500, why: "the node started then".into() });
        *log.directory.removed_until_ms() = 4_600;
        assert!(gap(&log, end).why.contains("size_mib"));
    }

    #[test]
    fn addresses_beyond_limits_count_as_others() {
        let mut tally = Tally::default();
        (0..=COUNTED_MAX).for_each(|number| tally.add(&number.to_string(), 1, 0));
        assert_eq!((tally.by_address.len(), tally.others), (COUNTED_MAX, 1));
        tally.add("7", 5, 0);
        let top = tally.into_top();
        assert_eq!((rows(&top)[0], top.listed.len()), (("7", 6, 0), QUERY_SOURCES_MAX));
        assert_eq!(top.others, (COUNTED_MAX + 1 - QUERY_SOURCES_MAX) as u64);
    }
}
