//! HTTP clients that use the node's current certificate.

use parking_lot::Mutex;
use std::sync::Arc;

use reqwest::Client;

use gslb_identity::{Identity, IdentityError, NodeTls};

/// A function that builds the HTTP clients for a certificate.
type ClientFactory<T> = Box<dyn Fn(&NodeTls) -> Result<T, IdentityError> + Send + Sync>;

/// One or more HTTP clients (`T`) that are rebuilt when the node's certificate is replaced.
pub(crate) struct CurrentClients<T> {
    identity: Arc<Identity>,
    factory: ClientFactory<T>,
    current: Mutex<(Arc<NodeTls>, T)>,
}

impl<T> CurrentClients<T> {
    pub(crate) fn new(
        identity: &Arc<Identity>,
        factory: ClientFactory<T>,
    ) -> Result<Self, IdentityError> {
        let tls = identity.tls();
        let clients = factory(&tls)?;
        Ok(Self { identity: Arc::clone(identity), factory, current: Mutex::new((tls, clients)) })
    }

    /// Returns the client that `pick` selects, after rebuilding the clients if the certificate has changed. Requests in
    /// flight finish on the old connections.
    pub(crate) fn get(&self, pick: impl FnOnce(&T) -> &Client) -> Client {
        let tls = self.identity.tls();
        let mut current = self.current.lock();
        if !Arc::ptr_eq(&current.0, &tls) {
            match (self.factory)(&tls) {
                Ok(new) => *current = (tls, new),
                Err(error) => {
                    tracing::error!(%error, "cannot use the new certificate for connections")
                }
            }
        }
        pick(&current.1).clone()
    }
}
