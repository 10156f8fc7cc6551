//! DNS requests other than plain queries: updates, notifications and zone transfers.

use crate::Protocol;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::pin::Pin;
use tokio::sync::mpsc;

/// A future that resolves to the response message, or to `None` if no response is sent.
pub type ResponseFuture = Pin<Box<dyn Future<Output = Option<Vec<u8>>> + Send>>;

/// A function that signs a response. The second argument is the maximum size of the response in bytes.
pub type SignAnswer = Box<dyn FnOnce(&mut Vec<u8>, usize) + Send>;

/// The reason why a listener refuses a request that it would otherwise pass to the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListenerRefusal {
    /// AXFR requires TCP or TLS (RFC 5936 4.2).
    AxfrOverUdp,
    /// The request is dropped, because too many requests over UDP are waiting for the node.
    Overload,
}

/// Handles requests other than plain queries. The node implements this trait, because the socket layer has no access to
/// the replicated state.
pub trait Operations: Debug + Send + Sync {
    /// Applies a dynamic update (RFC 2136) and returns the response.
    fn update(&self, message: Vec<u8>, source: SocketAddr) -> ResponseFuture;

    /// Handles a NOTIFY message from the primary of a zone (RFC 1996) and returns the response.
    fn notify(&self, message: Vec<u8>, source: SocketAddr) -> ResponseFuture;

    /// Verifies the TSIG signature of a query (RFC 8945) and returns a function that signs the response.
    ///
    /// # Errors
    /// Returns the error response to send if verification fails.
    fn authenticate(&self, message: &[u8], source: SocketAddr) -> Result<SignAnswer, Vec<u8>>;

    /// Records a request that the listener has refused.
    fn note_refusal(&self, message: &[u8], source: SocketAddr, refusal: ListenerRefusal);

    /// Returns the messages of a zone transfer (RFC 5936, RFC 1995), or a single message that refuses the transfer.
    fn transfer(
        &self,
        message: Vec<u8>,
        source: SocketAddr,
        protocol: Protocol,
    ) -> mpsc::Receiver<Vec<u8>>;
}
