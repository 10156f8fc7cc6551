//! HTTP clients that use the node's current certificate.

use gslb_sync::IgnorePoison;
use std::sync::{Arc, Mutex};

use reqwest::Client;

use gslb_identity::{Identity, IdentityError, NodeTls};

/// A function that builds the HTTP clients for a certificate.
type Make<T> = Box<dyn Fn(&NodeTls) -> Result<T, IdentityError> + Send + Sync>;

/// One or more HTTP clients (`T`) that are rebuilt when the node's certificate is replaced.
pub(crate) struct CurrentClients<T> {
    identity: Arc<Identity>,
    make: Make<T>,
    made: Mutex<(Arc<NodeTls>, T)>,
}

impl<T> CurrentClients<T> {
    pub(crate) fn new(identity: &Arc<Identity>, make: Make<T>) -> Result<Self, IdentityError> {
        let tls = identity.tls();
        let made = make(&tls)?;
        Ok(Self { identity: Arc::clone(identity), make, made: Mutex::new((tls, made)) })
    }

    /// Returns the client that `pick` selects, after rebuilding the clients if the certificate has changed. Requests in
    /// flight finish on the old connections.
    pub(crate) fn get(&self, pick: impl FnOnce(&T) -> &Client) -> Client {
        let tls = self.identity.tls();
        let mut made = self.made.lock().ignore_poison();
        if !Arc::ptr_eq(&made.0, &tls) {
            match (self.make)(&tls) {
                Ok(new) => *made = (tls, new),
                Err(error) => {
                    tracing::error!(%error, "cannot use the new certificate for connections")
                }
            }
        }
        pick(&made.1).clone()
    }
}
