//! A TCP proxy for tests, which is slow or stalls after a given number of bytes.
//!
//! ```text
//!  other node --TCP--> SlowLink --each connection at its own pace--> the node's listener
//! ```

use std::future::pending;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// Size of one forwarded chunk and of the socket send buffer, in bytes. It is small, to mimic a low-bandwidth link.
const CHUNK_BYTES: usize = 16 << 10;

#[derive(Clone, Copy, Debug)]
pub(in crate::raft) enum Pace {
    /// Forwards this many bytes per second.
    BytesPerSecond(usize),
    /// Stalls after this many bytes, until the link is released.
    StallsAfter(usize),
    /// Closes each connection after this many bytes.
    BreaksAfter(usize),
    /// Stalls a connection for ever once this many bytes arrive at once, as an MTU black hole does.
    StallsAtReadOf(usize),
}

/// A proxied link to one node. It stops accepting connections when dropped.
pub(in crate::raft) struct SlowLink {
    pub(in crate::raft) address: SocketAddr,
    released: watch::Sender<bool>,
    stalled: Arc<AtomicUsize>,
    accepting: JoinHandle<()>,
}

impl SlowLink {
    pub(in crate::raft) async fn to(to: SocketAddr, pace: Pace) -> Self {
        let socket = TcpListener::bind((to.ip(), 0)).await.unwrap();
        let address = socket.local_addr().unwrap();
        let (released, stalled) = (watch::Sender::new(false), Arc::new(AtomicUsize::new(0)));
        let (gate, count) = (released.clone(), Arc::clone(&stalled));
        let accepting = tokio::spawn(async move {
            while let Ok((near, _)) = socket.accept().await {
                let (gate, count) = (gate.subscribe(), Arc::clone(&count));
                tokio::spawn(async move {
                    let socket = TcpSocket::new_v4().unwrap();
                    socket.set_send_buffer_size(CHUNK_BYTES as u32).unwrap();
                    let Ok(far) = socket.connect(to).await else { return };
                    proxy(near, far, pace, gate, count).await;
                });
            }
        });
        Self { address, released, stalled, accepting }
    }

    pub(in crate::raft) fn stalled(&self) -> usize {
        self.stalled.load(Ordering::Relaxed)
    }

    pub(in crate::raft) fn release(&self) {
        self.released.send_replace(true);
    }
}

impl Drop for SlowLink {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

/// Copies bytes in both directions until one side closes. Only the direction towards the node is throttled.
async fn proxy(
    near: TcpStream,
    far: TcpStream,
    pace: Pace,
    gate: watch::Receiver<bool>,
    stalled: Arc<AtomicUsize>,
) {
    near.set_nodelay(true).unwrap();
    far.set_nodelay(true).unwrap();
    let ((from_near, mut to_near), (mut from_far, to_far)) = (near.into_split(), far.into_split());
    tokio::select! {
        () = forward(from_near, to_far, pace, gate, stalled) => {}
        _ = tokio::io::copy(&mut from_far, &mut to_near) => {}
    }
}

async fn forward(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    pace: Pace,
    mut gate: watch::Receiver<bool>,
    stalled: Arc<AtomicUsize>,
) {
    let (mut piece, mut carried) = (vec![0; CHUNK_BYTES], 0);
    while let Ok(count @ 1..) = from.read(&mut piece).await {
        match pace {
            Pace::BytesPerSecond(rate) => {
                let takes = Duration::from_secs_f64(count as f64 / rate as f64);
                let _ = timeout(takes, pending::<()>()).await;
            }
            Pace::StallsAfter(bytes) if carried > bytes && !*gate.borrow() => {
                stalled.fetch_add(1, Ordering::Relaxed);
                let _ = gate.wait_for(|released| *released).await;
                stalled.fetch_sub(1, Ordering::Relaxed);
            }
            Pace::BreaksAfter(bytes) if carried > bytes => return,
            Pace::StallsAtReadOf(bytes) if count >= bytes => pending().await,
            Pace::StallsAfter(_) | Pace::BreaksAfter(_) | Pace::StallsAtReadOf(_) => {}
        }
        if to.write_all(&piece[..count]).await.is_err() {
            return;
        }
        carried += count;
    }
}
