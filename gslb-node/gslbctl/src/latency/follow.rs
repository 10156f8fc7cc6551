//! Follows a log file like `tail -F`, and continues with the new file after rotation.

use std::fs::{File, Metadata};
use std::io::{BufRead, BufReader, Seek, SeekFrom, stdin};
#[cfg(unix)]
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;
use tokio::sync::mpsc::Sender;
use tokio::time::sleep;

/// The interval for polling the file for new lines.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Sends each line that is appended to the log at `path` to `lines`. Without a path, sends the lines of standard input
/// until it ends.
pub(super) fn follow(path: Option<PathBuf>, lines: Sender<Vec<u8>>) {
    let Some(path) = path else {
        thread::spawn(move || {
            let all = stdin().lock().split(b'\n').map_while(Result::ok);
            let _ = all.map(|line| lines.blocking_send(line)).find(Result::is_err);
        });
        return;
    };
    tokio::spawn(async move { follow_file(&path, &lines).await });
}

async fn follow_file(path: &Path, lines: &Sender<Vec<u8>>) {
    let mut is_first = true;
    loop {
        // The file may be missing briefly during rotation.
        if let Ok(mut file) = File::open(path) {
            if is_first {
                let _ = file.seek(SeekFrom::End(0));
            }
            if !read_until_rotated(path, file, lines).await {
                return;
            }
        }
        is_first = false;
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns a file's identity, which changes when the log is rotated.
#[cfg(unix)]
fn id(metadata: Metadata) -> (u64, u64) {
    (metadata.dev(), metadata.ino())
}

#[cfg(not(unix))]
fn id(of: Metadata) -> Option<std::time::SystemTime> {
    of.created().ok()
}

/// Follows a file until it is replaced or truncated. Returns `false` if the receiver has been dropped.
async fn read_until_rotated(path: &Path, file: File, lines: &Sender<Vec<u8>>) -> bool {
    let own = file.metadata().ok();
    let mut reader = BufReader::new(file);
    let mut line = Vec::new();
    loop {
        // Check whether the log was rotated before reading from it. In this order, all lines that were written to the
        // old file before the rotation are still read.
        let current = std::fs::metadata(path).ok();
        while reader.read_until(b'\n', &mut line).is_ok_and(|read| read > 0) {
            if line.ends_with(b"\n") && lines.send(std::mem::take(&mut line)).await.is_err() {
                return false;
            }
        }
        let position = reader.stream_position().unwrap_or(0);
        let is_truncated = current.as_ref().is_some_and(|metadata| metadata.len() < position);
        if is_truncated || current.map(id) != own.clone().map(id) {
            return true;
        }
        sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;
    use tokio::sync::mpsc::channel;
    use tokio::task::yield_now;

    #[tokio::test(start_paused = true)]
    async fn log_is_followed_across_rotation_and_truncation() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("rtt.log");
        std::fs::write(&path, "old\n").unwrap();
        let (sender, mut lines) = channel(10);
        follow(Some(path.clone()), sender);
        // Let the task open the file.
        yield_now().await;
        let mut next = async || String::from_utf8(lines.recv().await.unwrap()).unwrap();
        let mut log = File::options().append(true).open(&path).unwrap();
        write!(log, "ne").unwrap();
        yield_now().await;
        writeln!(log, "w").unwrap();
        assert_eq!(next().await, "new\n");
        std::fs::rename(&path, dir.path().join("rtt.log.1")).unwrap();
        writeln!(log, "last").unwrap();
        std::fs::write(&path, "first line of the next\n").unwrap();
        assert_eq!([next().await, next().await], ["last\n", "first line of the next\n"]);
        std::fs::write(&path, "cut\n").unwrap();
        assert_eq!(next().await, "cut\n");
    }
}
