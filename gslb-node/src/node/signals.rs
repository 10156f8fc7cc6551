//! Waits for a request to shut down.

use std::io::{self, Read, stdin};
use std::thread;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

/// The events that shut down this process. The first event that occurs is reported by name.
pub(crate) struct Signals {
    sender: mpsc::Sender<&'static str>,
    first: mpsc::Receiver<&'static str>,
}

impl Signals {
    /// Listens for SIGINT (Ctrl-C) and SIGTERM.
    pub(crate) fn new() -> io::Result<Self> {
        let (sender, first) = mpsc::channel(1);
        let signals = Self { sender, first };
        signals.listen_for("SIGINT", SignalKind::interrupt())?;
        signals.listen_for("SIGTERM", SignalKind::terminate())?;
        Ok(signals)
    }

    pub(crate) fn listen_for(&self, name: &'static str, kind: SignalKind) -> io::Result<()> {
        let (mut signal, sender) = (signal(kind)?, self.sender.clone());
        tokio::spawn(async move {
            signal.recv().await;
            let _ = sender.try_send(name);
        });
        Ok(())
    }

    /// Adds an event that occurs when `is_over` returns true. `is_over` runs on a separate thread and may block.
    pub(crate) fn watch(
        &self,
        name: &'static str,
        is_over: impl FnOnce() -> bool + Send + 'static,
    ) -> io::Result<()> {
        let sender = self.sender.clone();
        let watch = move || {
            if is_over() {
                let _ = sender.try_send(name);
            }
        };
        thread::Builder::new().name("gslb-ending".to_owned()).spawn(watch).map(drop)
    }

    pub(crate) async fn wait(&mut self) -> &'static str {
        self.first.recv().await.unwrap_or_default()
    }
}

/// Reads standard input until end of file, then returns true.
pub(super) fn wait_for_stdin_eof() -> bool {
    let mut buffer = [0; 64];
    while matches!(stdin().lock().read(&mut buffer), Ok(read) if read > 0) {}
    true
}
