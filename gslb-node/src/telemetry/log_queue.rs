//! Passes log lines to a thread that writes them, so that a blocked standard error delays nothing else.

use parking_lot::{Condvar, Mutex};
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The size of the unwritten lines from which further lines are dropped.
const QUEUE_BYTES: usize = 1 << 20;

#[derive(Default)]
pub(super) struct LogQueue {
    lines: Mutex<Lines>,
    changed: Condvar,
    dropped: AtomicU64,
}

#[derive(Default)]
struct Lines {
    waiting: Vec<u8>,
    is_writing: bool,
}

impl LogQueue {
    /// Starts the thread that writes to `output`.
    pub(super) fn start(mut output: impl Write + Send + 'static) -> io::Result<Arc<Self>> {
        let queue = Arc::new(Self::default());
        let (shared, mut reported) = (Arc::clone(&queue), 0);
        std::thread::Builder::new().name("gslb-stderr".to_owned()).spawn(move || {
            gslb_serve::leave_real_time_class();
            loop {
                // One write per line keeps the lines whole, if other processes share the pipe.
                for line in shared.take().split_inclusive(|byte| *byte == b'\n') {
                    if output.write_all(line).is_err() {
                        // A warning about these lines would fail too.
                        shared.dropped.fetch_add(1, Ordering::Relaxed);
                        reported += 1;
                    }
                }
                let lines = shared.dropped() - reported;
                if lines > 0 {
                    reported += lines;
                    tracing::warn!(lines, "dropped log lines while standard error was blocked");
                }
            }
        })?;
        Ok(queue)
    }

    /// Ends the previous write, and waits for more lines.
    fn take(&self) -> Vec<u8> {
        let mut lines = self.lines.lock();
        lines.is_writing = false;
        self.changed.notify_all();
        self.changed.wait_while(&mut lines, |it| it.waiting.is_empty());
        lines.is_writing = true;
        std::mem::take(&mut lines.waiting)
    }

    pub(super) fn push(&self, line: &[u8]) {
        let mut lines = self.lines.lock();
        if lines.waiting.len() < QUEUE_BYTES {
            lines.waiting.extend_from_slice(line);
            self.changed.notify_all();
        } else {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(super) fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// Waits until all lines are written, but no longer than `timeout`.
    pub(super) fn flush(&self, timeout: Duration) {
        let mut lines = self.lines.lock();
        let is_busy = |it: &mut Lines| it.is_writing || !it.waiting.is_empty();
        self.changed.wait_while_for(&mut lines, is_busy, timeout);
    }
}

/// The subscriber writes each event with one call.
impl Write for &LogQueue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.push(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead as _, BufReader};

    #[test]
    fn blocked_output_drops_and_counts_lines_but_keeps_the_others_in_order() {
        let (reader, writer) = io::pipe().unwrap();
        let (queue, total) = (LogQueue::start(writer).unwrap(), 40_000);
        (0..total).for_each(|number| queue.push(format!("{number:099}\n").as_bytes()));
        queue.flush(Duration::from_millis(1));
        let dropped = queue.dropped();
        assert!(dropped > total / 4, "{dropped}");
        let mut lines = BufReader::new(reader).lines().map(Result::unwrap);
        let kept = Vec::from_iter(lines.by_ref().take((total - dropped) as usize));
        assert!(kept.is_sorted() && kept.iter().all(|it| it.len() == 99));
        queue.push(b"last\n");
        queue.flush(Duration::from_secs(600));
        assert_eq!((lines.next().unwrap().as_str(), queue.dropped()), ("last", dropped));
    }
}
