//! Reports that it goes on, and when this process stood still itself.

use crate::board::{Board, lock};
use crate::server::Server;
use gslb_tests::loopback;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

const BEAT: Duration = Duration::from_millis(50);

/// A beat that takes so long was held up: the endpoints are threads of this process, and answered late or
/// nothing then.
const LATE: Duration = Duration::from_millis(500);

/// How often it is told that the run goes on.
const TOLD: Duration = Duration::from_secs(60);

pub(crate) fn run(board: &Board, length_ms: u64) {
    let well = Server::start(loopback::fresh(), None);
    let (mut last, mut told) = (Instant::now(), Instant::now());
    while !board.is_over() {
        std::thread::park_timeout(BEAT);
        // As a probe does it.
        let _ = fetch(well.address());
        if last.elapsed() > BEAT + LATE {
            board.tally.note("pause of the trial itself");
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            lock(&board.stalls_ms).push(u64::try_from(now.as_millis()).unwrap_or(u64::MAX));
        }
        last = Instant::now();
        if told.elapsed() >= TOLD {
            told = last;
            let (at, planned) = (board.elapsed_ms() / 60_000, length_ms.div_ceil(60_000));
            // Elections and restarts take longer than planned, and everything planned happens.
            let late = if at > planned { ", what is late is still to come" } else { "" };
            eprintln!("{at} minutes of {planned}: nothing is broken{late}");
        }
    }
}

/// Asks an endpoint that is well, and reads its answer.
fn fetch(address: SocketAddr) -> std::io::Result<()> {
    let mut stream = TcpStream::connect(address)?;
    stream.write_all(b"GET / HTTP/1.1\r\nhost: well\r\n\r\n")?;
    stream.read_to_end(&mut Vec::new()).map(drop)
}
