//! Sends dnstap frames to a receiver on a Unix socket.

use super::frame_streams::{ACCEPT, FINISH, expect, ready, start, stop};
use super::writer::Output;
use std::io::{self, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Timeout for a control frame from the receiver. Writes have no timeout: while a write blocks, the tap drops and
/// counts queries.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Socket {
    path: PathBuf,
    stream: Option<UnixStream>,
}

impl Socket {
    pub(super) fn new(path: &Path) -> Self {
        Self { path: path.to_owned(), stream: None }
    }

    fn connect(&self) -> io::Result<UnixStream> {
        let mut stream = UnixStream::connect(&self.path)?;
        stream.set_read_timeout(Some(CONTROL_TIMEOUT))?;
        stream.write_all(&ready())?;
        expect(ACCEPT, &mut stream)?;
        stream.write_all(&start())?;
        Ok(stream)
    }

    fn send(&mut self, records: &[u8]) -> io::Result<()> {
        // A restart of the receiver is only detected when a write fails. Reconnect and send the records again.
        if self.stream.as_mut().is_none_or(|stream| stream.write_all(records).is_err()) {
            self.stream = None;
            let mut stream = self.connect()?;
            stream.write_all(records)?;
            self.stream = Some(stream);
        }
        Ok(())
    }
}

impl Output for Socket {
    fn write(&mut self, records: &[u8]) -> io::Result<()> {
        self.send(records)
            .map_err(|error| io::Error::other(format!("{}: {error}", self.path.display())))
    }

    fn close(&mut self) -> io::Result<()> {
        let Some(mut stream) = self.stream.take() else { return Ok(()) };
        stream.write_all(&stop())?;
        expect(FINISH, &mut stream)
    }
}
