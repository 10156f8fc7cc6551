//! A certificate that is not of the cluster: for DNS over TLS, or for servers that ask health checks for one.

use crate::crypto::provider;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::path::PathBuf;
use std::sync::Arc;

/// Two PEM files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl CertificateFiles {
    /// # Errors
    /// Which of the files cannot be used, and why.
    pub fn load(&self) -> Result<CertifiedKey, String> {
        let failed = |path: &PathBuf, why: String| format!("{}: {why}", path.display());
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

/// The files are read whenever a server asks, so that they can be replaced while the node runs.
impl ResolvesClientCert for CertificateFiles {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        // Without one the server says what it misses; `gslb-node check` says why.
        self.load().map(Arc::new).ok()
    }

    fn has_certs(&self) -> bool {
        true
    }
}
