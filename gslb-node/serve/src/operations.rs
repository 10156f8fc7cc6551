//! Requests other than queries.

use crate::Protocol;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::pin::Pin;
use tokio::sync::mpsc;

/// An answer to come.
pub type Answering = Pin<Box<dyn Future<Output = Option<Vec<u8>>> + Send>>;

/// Signs an answer, which may have so many bytes.
pub type SignAnswer = Box<dyn FnOnce(&mut Vec<u8>, usize) + Send>;

/// Carries out what is no query: the sockets know no agreed state.
pub trait Operations: Debug + Send + Sync {
    /// Carries out an update of a zone (RFC 2136), and gives the answer.
    fn update(&self, message: Vec<u8>, source: SocketAddr) -> Answering;

    /// Takes word that a zone has changed at its primary (RFC 1996), and gives the answer.
    fn notify(&self, message: Vec<u8>, source: SocketAddr) -> Answering;

    /// Checks the signature of a query (RFC 8945), and gives what signs its answer.
    ///
    /// # Errors
    /// The answer that says what is wrong with the signature.
    fn authenticate(&self, message: &[u8]) -> Result<SignAnswer, Vec<u8>>;

    /// The messages by which a zone is transferred (RFC 5936, 1995), or the one that refuses it.
    fn transfer(
        &self,
        message: Vec<u8>,
        source: SocketAddr,
        protocol: Protocol,
    ) -> mpsc::Receiver<Vec<u8>>;
}
