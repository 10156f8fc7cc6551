//! Reads a log on a thread of its own, so that a slow node never delays the reading.
//!
//! ```text
//! standard input or a pipe ------------------------------------------+-> lines -> Log -> `Input::read_for`
//! a path -> rotation: the files that had this path -> file: new bytes -'
//!                                                     copies: bytes that `copytruncate` removed before they were read
//! ```

mod copies;
mod file;
mod lines;
mod rotation;
#[cfg(test)]
mod tests;

use super::log::Log;
use crate::print::Output;
use crate::{CtlError, Result};
use lines::Lines;
use parking_lot::Mutex;
use rotation::RotatedLog;
use std::fs::{self, File};
use std::io::{self, stdin};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use tokio::time::timeout;

/// The interval for polling the file for new lines.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a log may be missing or unreadable without a warning, as it is during a rotation.
const GRACE_PERIOD: Duration = Duration::from_secs(1);
/// Maximum interval between warnings about a log that stays unreadable.
const WARNING_INTERVAL_MAX: Duration = Duration::from_secs(60);

/// A function that receives each complete line.
type Sink<'s> = &'s mut dyn FnMut(&[u8]);

/// A log that is being read.
pub(super) struct Input {
    unreported: Arc<Mutex<Log>>,
    end: oneshot::Receiver<Result<()>>,
}

impl Input {
    /// Starts to read standard input until it ends.
    pub(super) fn stdin() -> Self {
        Self::spawn(|sink| {
            let mut lines = Lines::default();
            let result = lines.read_all(stdin().lock(), sink);
            result.map_err(|error| unreadable(Path::new("standard input"), &error))?;
            lines.finish(sink);
            Ok(())
        })
    }

    /// Starts to follow a file from its end. If the file becomes unreadable later, prints a warning at intervals of
    /// `every`.
    ///
    /// # Errors
    /// Fails if the file is not readable now.
    pub(super) fn file(path: PathBuf, every: Duration, output: Output) -> Result<Self> {
        if !fs::metadata(&path).map_err(|error| unreadable(&path, &error))?.is_file() {
            return Ok(Self::spawn(move |sink| {
                follow_pipe(&path, sink).map_err(|error| unreadable(&path, &error))
            }));
        }
        let mut log = RotatedLog::open(&path).map_err(|error| unreadable(&path, &error))?;
        let interval = every.min(WARNING_INTERVAL_MAX);
        Ok(Self::spawn(move |sink| {
            let (mut warn_at, mut has_warned) = (None, false);
            loop {
                let now = Instant::now();
                match log.poll(now, sink) {
                    Ok(()) => {
                        warn_at = None;
                        if std::mem::take(&mut has_warned) {
                            output.diagnostic(&format!("{} is readable again", path.display()));
                        }
                    }
                    Err(error) if now >= *warn_at.get_or_insert(now + GRACE_PERIOD) => {
                        let error = unreadable(&path, &error);
                        output.diagnostic(&format!("warning: {error}; trying again"));
                        (warn_at, has_warned) = (Some(now + interval), true);
                    }
                    Err(_) => {}
                }
                thread::park_timeout(POLL_INTERVAL);
            }
        }))
    }

    fn spawn(read: impl FnOnce(Sink<'_>) -> Result<()> + Send + 'static) -> Self {
        let (unreported, (ended, end)) = (Arc::<Mutex<Log>>::default(), oneshot::channel());
        let log = Arc::clone(&unreported);
        thread::spawn(move || {
            let _ = ended.send(read(&mut |line| log.lock().add(line)));
        });
        Self { unreported, end }
    }

    /// Waits for `time` or until the input ends. Returns the lines since the last call, and the result of reading if
    /// the input has ended. Must not be called again after the end.
    pub(super) async fn read_for(&mut self, time: Duration) -> (Log, Option<Result<()>>) {
        let stopped = |_| Err(CtlError::File("the thread that reads the log stopped".to_owned()));
        let end = timeout(time, &mut self.end).await.ok().map(|end| end.unwrap_or_else(stopped));
        (std::mem::take(&mut *self.unreported.lock()), end)
    }
}

/// Reads a named pipe, also after its writer has been replaced.
fn follow_pipe(path: &Path, sink: Sink<'_>) -> io::Result<()> {
    let pipe = File::open(path)?;
    loop {
        Lines::default().read_all(&pipe, sink)?;
        thread::park_timeout(POLL_INTERVAL);
    }
}

fn unreadable(path: &Path, error: &io::Error) -> CtlError {
    CtlError::File(format!("cannot read {}: {error}", path.display()))
}
