//! Certificates from outside the cluster's CA, used for DNS over TLS and as client certificates of health checks.

use crate::crypto::provider;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::path::PathBuf;
use std::sync::Arc;

/// Paths of a certificate chain and its private key, both in PEM format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl CertificateFiles {
    /// Loads the certificate chain and its private key.
    ///
    /// # Errors
    ///
    /// Returns a message with the path of the unusable file and the reason.
    pub fn load(&self) -> Result<CertifiedKey, String> {
        let failed = |path: &PathBuf, reason: String| format!("{}: {reason}", path.display());
        let chain = CertificateDer::pem_file_iter(&self.certificate)
            .and_then(Iterator::collect::<Result<Vec<_>, _>>)
            .map_err(|error| failed(&self.certificate, error.to_string()))?;
        if chain.is_empty() {
            return Err(failed(&self.certificate, "contains no certificate".to_owned()));
        }
        let key = PrivateKeyDer::from_pem_file(&self.key);
        let key = key.map_err(|error| failed(&self.key, error.to_string()))?;
        CertifiedKey::from_der(chain, key, &provider()).map_err(|error| match error {
            rustls::Error::InconsistentKeys(_) => {
                failed(&self.key, format!("is not the key of {}", self.certificate.display()))
            }
            error => failed(&self.key, error.to_string()),
        })
    }
}

/// Reads the files each time a server requests a client certificate, so they can be replaced while the node runs.
impl ResolvesClientCert for CertificateFiles {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        // Send no client certificate if loading fails. The server then reports the missing certificate, and `gslb-node
        // check` reports the cause.
        self.load().map(Arc::new).ok()
    }

    fn has_certs(&self) -> bool {
        true
    }
}
