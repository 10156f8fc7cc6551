//! Prints the progress of the fault injection test, and detects pauses of the test process itself.

use crate::board::Board;
use crate::server::Server;
use gslb_tests::loopback;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

const TICK: Duration = Duration::from_millis(50);

/// If a watchdog tick is late by more than this, the test process counts as paused. The mock endpoints are threads of
/// this process, so they answer late or not at all during a pause.
const STALL_THRESHOLD: Duration = Duration::from_millis(500);

/// Interval between progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(60);

pub(crate) fn run(board: &Board, length_ms: u64) {
    let healthy = Server::start(loopback::fresh(), None);
    let (mut last, mut last_progress) = (Instant::now(), Instant::now());
    while !board.is_over() {
        std::thread::park_timeout(TICK);
        // Make a request like a probe does, so that a pause of the server threads is detected too.
        let _ = fetch(healthy.address());
        if last.elapsed() > TICK + STALL_THRESHOLD {
            board.tally.note("pause of the trial itself");
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            board.stalls_ms.lock().push(u64::try_from(now.as_millis()).unwrap_or(u64::MAX));
        }
        last = Instant::now();
        if last_progress.elapsed() >= PROGRESS_INTERVAL {
            last_progress = last;
            let (at, planned) = (board.elapsed_ms() / 60_000, length_ms.div_ceil(60_000));
            // A run can exceed its planned duration, because slow elections and restarts delay events and no event is
            // skipped.
            let late = if at > planned { ", finishing the delayed events" } else { "" };
            eprintln!("{at} of {planned} minutes: no violations{late}");
        }
    }
}

/// Sends a request to a healthy endpoint, and reads the response.
fn fetch(address: SocketAddr) -> std::io::Result<()> {
    let mut stream = TcpStream::connect(address)?;
    stream.write_all(b"GET / HTTP/1.1\r\nhost: well\r\n\r\n")?;
    stream.read_to_end(&mut Vec::new()).map(drop)
}
