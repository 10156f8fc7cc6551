//! A TCP proxy for tests, which counts connections and closes each after a given number of bytes.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::io::{AsyncReadExt, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

/// A proxy in front of one node. It stops accepting connections when dropped.
pub(super) struct Proxy {
    pub(super) address: SocketAddr,
    connections: Arc<AtomicUsize>,
    accepting: JoinHandle<()>,
}

impl Proxy {
    /// Starts a proxy. Each connection carries at most `bytes_max` towards the node.
    pub(super) async fn start(node: SocketAddr, bytes_max: u64) -> Self {
        let listener = TcpListener::bind((node.ip(), 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let connections = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&connections);
        let accepting = tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                count.fetch_add(1, Ordering::SeqCst);
                tokio::spawn(forward(client, node, bytes_max));
            }
        });
        Self { address, connections, accepting }
    }

    /// Returns the number of connections that the proxy has accepted.
    pub(super) fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

/// Copies bytes in both directions, until one side closes or the client has sent `bytes_max`.
async fn forward(mut client: TcpStream, node: SocketAddr, bytes_max: u64) {
    let Ok(mut node) = TcpStream::connect(node).await else { return };
    client.set_nodelay(true).unwrap();
    node.set_nodelay(true).unwrap();

    let (from_client, mut to_client) = client.split();
    let (mut from_node, mut to_node) = node.split();
    let mut from_client = from_client.take(bytes_max);
    tokio::select! {
        _ = copy(&mut from_client, &mut to_node) => {}
        _ = copy(&mut from_node, &mut to_client) => {}
    }
}
