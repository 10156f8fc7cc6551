//! The writer thread of a log. It takes queries from the tap, encodes and writes them, and counts the queries that are
//! lost.

use gslb_consensus::background::lower_priority;
use gslb_serve::{Exchange, Tap};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use tokio::time::timeout;

/// Interval at which the tap is polled. The DNS threads never wake the writer.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Delay after a failed write before the next attempt.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How long a node waits at shutdown for a log to close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);
/// Number of bytes that are buffered for one write.
const WRITE_BATCH_BYTES: usize = 32 << 10;

pub(super) trait Format: Send + 'static {
    fn exchange(&self, exchange: &Exchange<'_>, out: &mut Vec<u8>);

    /// Encodes a marker for `count` dropped queries, if the format supports it.
    fn dropped(&self, count: u64, out: &mut Vec<u8>);
}

pub(super) trait Output: Send + 'static {
    /// Writes complete records, and may block. After an error, the next call starts a new file or connection.
    fn write(&mut self, records: &[u8]) -> io::Result<()>;

    fn close(&mut self) -> io::Result<()>;
}

/// The state of a log that its writer thread shares with the rest of the node.
#[derive(Debug)]
pub struct Log {
    pub(super) tap: Arc<Tap>,
    written: AtomicU64,
    /// Number of queries that were taken from the tap but could not be written.
    failed: AtomicU64,
    /// Number of dropped queries for which a marker has been written to the log.
    marked: AtomicU64,
    is_closing: AtomicBool,
    closed: Notify,
}

impl Log {
    pub(super) fn new(sample: u32) -> Arc<Self> {
        let (written, failed, marked, is_closing, closed) = Default::default();
        Arc::new(Self { tap: Tap::new(sample), written, failed, marked, is_closing, closed })
    }

    pub(super) fn start(
        name: &'static str,
        sample: u32,
        format: impl Format,
        output: impl Output,
    ) -> io::Result<Arc<Self>> {
        let log = Self::new(sample);
        let writer = Writer { name, log: Arc::clone(&log), format, output, failed_at: None };
        thread::Builder::new().name(name.to_owned()).spawn(move || {
            gslb_serve::leave_real_time_class();
            writer.run();
        })?;
        Ok(log)
    }

    pub fn written(&self) -> u64 {
        self.written.load(Relaxed)
    }

    /// Returns the number of sampled queries that were lost because the log was too slow or could not be written.
    pub fn dropped(&self) -> u64 {
        self.tap.dropped() + self.failed.load(Relaxed)
    }

    /// Returns the number of dropped queries for which no marker has been written yet.
    pub(super) fn unmarked(&self) -> u64 {
        self.dropped().saturating_sub(self.marked.load(Relaxed))
    }

    pub(super) async fn close(&self) {
        self.is_closing.store(true, Relaxed);
        let _ = timeout(CLOSE_TIMEOUT, self.closed.notified()).await;
    }
}

struct Writer<F, O> {
    name: &'static str,
    log: Arc<Log>,
    format: F,
    output: O,
    failed_at: Option<Instant>,
}

impl<F: Format, O: Output> Writer<F, O> {
    fn run(mut self) {
        lower_priority();
        let (mut taken, mut is_last) = (Vec::new(), false);
        while !is_last {
            if taken.len() < WRITE_BATCH_BYTES {
                thread::park_timeout(POLL_INTERVAL);
            }
            is_last = self.log.is_closing.load(Relaxed);
            taken.clear();
            self.log.tap.take(&mut taken);
            self.write_all(Exchange::all(&taken));
        }
        if let Err(error) = self.output.close() {
            tracing::warn!(log = self.name, %error, "cannot close a query log");
        }
        self.log.closed.notify_one();
    }

    fn write_all<'m>(&mut self, mut exchanges: impl Iterator<Item = Exchange<'m>>) {
        let mut records = Vec::new();
        while self.failed_at.is_none_or(|at| at.elapsed() >= RETRY_DELAY) {
            records.clear();
            let (unmarked, mut count) = (self.log.unmarked(), 0);
            if unmarked > 0 {
                self.format.dropped(unmarked, &mut records);
            }
            while records.len() < WRITE_BATCH_BYTES
                && let Some(exchange) = exchanges.next()
            {
                self.format.exchange(&exchange, &mut records);
                count += 1;
            }
            if records.is_empty() {
                return;
            }
            if self.write(&records) {
                self.log.marked.fetch_add(unmarked, Relaxed);
                self.log.written.fetch_add(count, Relaxed);
            } else {
                self.log.failed.fetch_add(count, Relaxed);
            }
            if records.len() < WRITE_BATCH_BYTES {
                return;
            }
        }
        self.log.failed.fetch_add(exchanges.count() as u64, Relaxed);
    }

    /// Writes the records and returns whether that succeeded. Logs only the first of consecutive failures, and the
    /// recovery.
    fn write(&mut self, records: &[u8]) -> bool {
        let (written, log) = (self.output.write(records), self.name);
        match (&written, self.failed_at) {
            (Ok(()), Some(_)) => tracing::info!(log, "queries are logged again"),
            (Err(error), None) => tracing::warn!(log, %error, "cannot log queries; dropping them"),
            _ => {}
        }
        self.failed_at = written.is_err().then(Instant::now);
        written.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query_log::lines::{Lines, tests::example_exchange};

    /// A fake disk that holds the written bytes. `None` simulates a full disk.
    impl Output for Option<Vec<u8>> {
        fn write(&mut self, records: &[u8]) -> io::Result<()> {
            self.as_mut().ok_or(io::ErrorKind::StorageFull)?.extend(records);
            Ok(())
        }

        fn close(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn failed_writes_are_counted_and_marked_after_recovery() {
        let (log, format) = (Log::new(1), Lines { sample: 1 });
        let output = None::<Vec<u8>>;
        let mut writer = Writer { name: "test", log: log.clone(), format, output, failed_at: None };
        writer.write_all(std::iter::repeat_n(example_exchange(), 1_000));
        assert_eq!((log.written(), log.dropped(), log.unmarked()), (0, 1_000, 1_000));
        (writer.output, writer.failed_at) =
            (Some(Vec::new()), Instant::now().checked_sub(RETRY_DELAY));
        writer.write_all(std::iter::repeat_n(example_exchange(), 500));
        assert_eq!((log.written(), log.dropped(), log.unmarked()), (500, 1_000, 0));
        let text = String::from_utf8(writer.output.unwrap()).unwrap();
        assert!(text.lines().next().unwrap().ends_with("\"dropped\":1000}"), "{text}");
        assert_eq!(text.lines().count(), 501);
    }
}
