//! The bare responder: a minimal UDP server that only receives and sends packets. It is the baseline for the
//! benchmarks.

use crate::batch::{BATCH, DATAGRAM_BYTES_MAX, inbox, is_transient, slices};
use gslb_tests::hosts::Hosts;
use gslb_tests::load::reply::reply;
use nix::sys::socket::{ControlMessage, MsgFlags, MultiHeaders, SockaddrIn, recvmmsg, sendmmsg};
use nix::sys::socket::{setsockopt, sockopt};
use std::io::{IoSlice, Read as _};
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsRawFd as _;
use std::process::ExitCode;

/// Requested size of the socket receive buffer, in bytes. The node requests the same size.
const RECEIVE_BUFFER: usize = 4 << 20;

/// Answers queries on `listen` until stdin is closed, which happens however the benchmark process exits.
pub(crate) fn serve(listen: SocketAddr) -> ExitCode {
    assert!(
        listen.ip().is_loopback() || Hosts::is_inside(),
        "{listen} may be reachable from outside"
    );
    let udp = match UdpSocket::bind(listen) {
        Ok(udp) => udp,
        Err(error) => {
            eprintln!("{listen}: {error}");
            return ExitCode::FAILURE;
        }
    };
    let _ = setsockopt(&udp, sockopt::RcvBuf, &RECEIVE_BUFFER);
    std::thread::spawn(|| {
        let _ = std::io::stdin().read_to_end(&mut Vec::new());
        std::process::exit(0);
    });
    println!("ready on {listen}");
    let mut buffers = inbox();
    let (mut incoming, mut outgoing) =
        (MultiHeaders::preallocate(BATCH, None), MultiHeaders::preallocate(BATCH, None));
    let mut sources = [None; BATCH];
    let mut lengths = [0; BATCH];
    loop {
        let count = receive(&udp, &mut incoming, &mut buffers, &mut sources, &mut lengths);
        let mut replies = 0;
        for n in 0..count {
            let Some(length) = reply(&mut buffers[n], lengths[n]) else { continue };
            // Move the replies to the front, so that the buffers to send are contiguous.
            if replies < n {
                buffers.swap(replies, n);
            }
            (sources[replies], lengths[replies]) = (sources[n], length);
            replies += 1;
        }
        send(&udp, &mut outgoing, &buffers, &sources[..replies], &lengths);
    }
}

/// Blocks until a datagram arrives, then reads all queued datagrams that fit into the batch. Returns their number.
fn receive(
    udp: &UdpSocket,
    headers: &mut MultiHeaders<SockaddrIn>,
    buffers: &mut Box<[[u8; DATAGRAM_BYTES_MAX]; BATCH]>,
    sources: &mut [Option<SockaddrIn>; BATCH],
    lengths: &mut [usize; BATCH],
) -> usize {
    let mut vectors = slices(buffers);
    match recvmmsg(udp.as_raw_fd(), headers, &mut vectors, MsgFlags::MSG_WAITFORONE, None) {
        Ok(received) => {
            let rows = sources.iter_mut().zip(lengths).zip(received);
            rows.map(|((source, length), message)| {
                (*source, *length) = (message.address, message.bytes);
            })
            .count()
        }
        Err(error) if is_transient(error) => 0,
        Err(error) => panic!("recvmmsg: {error}"),
    }
}

/// Sends one buffer to each address in `sources`. Replies that the kernel rejects are not retried, so the client counts
/// them as lost.
fn send(
    udp: &UdpSocket,
    headers: &mut MultiHeaders<SockaddrIn>,
    buffers: &[[u8; DATAGRAM_BYTES_MAX]; BATCH],
    sources: &[Option<SockaddrIn>],
    lengths: &[usize; BATCH],
) {
    if sources.is_empty() {
        return;
    }
    let vectors: [[IoSlice<'_>; 1]; BATCH] =
        std::array::from_fn(|n| [IoSlice::new(&buffers[n][..lengths[n]])]);
    let no_control_messages: [ControlMessage<'_>; 0] = [];
    let vectors = &vectors[..sources.len()];
    let sent = sendmmsg(
        udp.as_raw_fd(),
        headers,
        vectors,
        sources,
        no_control_messages,
        MsgFlags::empty(),
    );
    if let Err(error) = sent {
        assert!(is_transient(error), "sendmmsg: {error}");
    }
}
