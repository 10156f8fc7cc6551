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
    fn authenticate(&self, message: &[u8]) -> Result<SignAnswer, Vec<u8>>;

    /// Returns the messages of a zone transfer (RFC 5936, RFC 1995), or a single message that refuses the transfer.
    fn transfer(
        &self,
        message: Vec<u8>,
        source: SocketAddr,
        protocol: Protocol,
    ) -> mpsc::Receiver<Vec<u8>>;
}
