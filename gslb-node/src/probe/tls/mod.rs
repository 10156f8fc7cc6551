//! TLS client configurations that the checks share: one for the system's CAs, and one for each custom `ca` of a
//! monitor.

mod errors;
mod trust;

use gslb_identity::CertificateFiles;
use gslb_model::monitor::TlsOptions;
use parking_lot::Mutex;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use std::collections::HashMap;
use std::fmt::Display;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;

use super::check::Alpn;
pub(super) use errors::describe;
use trust::Trust;

/// Common paths of the system's CA bundle. The first readable file is used.
const BUNDLES: &[&str] = &[
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/cert.pem",
    "/etc/ssl/ca-bundle.pem",
];

/// A cache of TLS client configurations. Checks with the same trust settings and ALPN protocol share one configuration.
#[derive(Default)]
pub struct TlsSettings {
    cache: Mutex<HashMap<Key, Result<Arc<ClientConfig>, String>>>,
    client_certificate: Option<Arc<CertificateFiles>>,
}

/// The cache key: the options in which TLS configurations differ.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Key {
    verify: bool,
    ca: Option<String>,
    /// Certificates in PEM format that are trusted besides `ca` or the system's CAs.
    extra_ca: Option<String>,
    alpn: Alpn,
    /// The version of the system's CA bundle, if that bundle is used. The file may be replaced at run time.
    bundle: Bundle,
}

/// Identifies a version of the CA bundle without reading it: the file's size and modification time.
pub(super) type Bundle = Option<(u64, Option<SystemTime>)>;

/// Returns the current version of the system's CA bundle, or `None` if the system has no bundle.
pub(in crate::probe) fn system_bundle() -> Bundle {
    let version = |metadata: fs::Metadata| (metadata.len(), metadata.modified().ok());
    bundles().find_map(|path| fs::metadata(path).ok()).map(version)
}

impl TlsSettings {
    /// Creates an empty cache. `client_certificate` is presented to servers that request one.
    pub fn new(client_certificate: Option<CertificateFiles>) -> Self {
        Self { client_certificate: client_certificate.map(Arc::new), ..Self::default() }
    }

    pub(crate) fn for_transfers(&self, options: &TlsOptions) -> Result<Arc<ClientConfig>, String> {
        self.client_config(options, Alpn::Dns)
    }

    pub(crate) fn for_services(
        &self,
        ca: Option<&str>,
        extra_ca: Option<&str>,
    ) -> Result<Arc<ClientConfig>, String> {
        let [ca, extra_ca] = [ca, extra_ca].map(|it| it.map(str::to_owned));
        self.cached(Key { verify: true, ca, extra_ca, alpn: Alpn::Http1, bundle: None })
    }

    /// Returns the TLS configuration for a check, which trusts the monitor's own `ca`, the system's CAs, or any
    /// certificate.
    pub(super) fn client_config(
        &self,
        options: &TlsOptions,
        alpn: Alpn,
    ) -> Result<Arc<ClientConfig>, String> {
        self.cached(Key {
            verify: options.verify,
            ca: options.ca.clone(),
            extra_ca: None,
            alpn,
            bundle: None,
        })
    }

    /// Returns the configuration for a key, with the current version of the system's CAs.
    fn cached(&self, key: Key) -> Result<Arc<ClientConfig>, String> {
        let bundle = if key.ca.is_none() { system_bundle() } else { None };
        let key = Key { bundle, ..key };
        let mut cache = self.cache.lock();
        if let Some(found) = cache.get(&key) {
            return found.clone();
        }
        let result = settings(&key).map(|mut config| {
            if let Some(own) = &self.client_certificate {
                config.client_auth_cert_resolver = Arc::<CertificateFiles>::clone(own);
            }
            Arc::new(config)
        });
        if key.ca.is_none() {
            cache.retain(|cached, _| cached.ca.is_some() || cached.bundle == bundle);
        }
        cache.insert(key, result.clone());
        result
    }
}

fn settings(key: &Key) -> Result<ClientConfig, String> {
    let failed = |error: &dyn Display| format!("TLS settings: {error}");
    let provider = gslb_identity::crypto::provider();
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| failed(&error))?;
    let with_extra = |mut roots: RootCertStore| {
        let pem = key.extra_ca.as_deref().unwrap_or_default();
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
        roots
    };
    let builder = if key.verify && key.ca.is_none() {
        builder.with_root_certificates(with_extra(system_roots()))
    } else {
        let mut trust = Trust { verifier: None, pinned: Vec::new(), provider };
        if let Some(pem) = key.ca.as_ref().filter(|_| key.verify) {
            let (roots, known) = own_roots(pem)?;
            let provider = Arc::clone(&trust.provider);
            let authorities =
                WebPkiServerVerifier::builder_with_provider(with_extra(roots).into(), provider);
            trust.verifier = Some(authorities.build().map_err(|error| failed(&error))?);
            trust.pinned = known;
        }
        builder.dangerous().with_custom_certificate_verifier(Arc::new(trust))
    };
    let mut config = builder.with_no_client_auth();
    // Disable session resumption. Each probe acts as a new client, so tickets would be stored but never used.
    config.resumption = Resumption::disabled();
    config.alpn_protocols = match key.alpn {
        Alpn::Unspecified => Vec::new(),
        Alpn::Http1 => vec![b"http/1.1".to_vec()],
        Alpn::Dns => vec![b"dot".to_vec()],
        Alpn::Http2 => vec![b"h2".to_vec()],
    };
    Ok(config)
}

/// Parses a PEM file. Returns its certificates both as trust anchors and as a list for exact matching.
fn own_roots(pem: &str) -> Result<(RootCertStore, Vec<CertificateDer<'static>>), String> {
    let broken = |reason: &dyn Display| format!("cannot use `ca`: {reason}");
    let (mut roots, mut known) = (RootCertStore::empty(), Vec::new());
    for certificate in CertificateDer::pem_slice_iter(pem.as_bytes()) {
        let certificate = certificate.map_err(|error| broken(&error))?;
        roots.add(certificate.clone()).map_err(|error| broken(&error))?;
        known.push(certificate);
    }
    if roots.is_empty() {
        return Err("`ca` contains no certificate".to_owned());
    }
    Ok((roots, known))
}

/// Returns the candidate paths of the CA bundle, in order of priority.
fn bundles() -> impl Iterator<Item = PathBuf> {
    let named = std::env::var_os("SSL_CERT_FILE").map(PathBuf::from);
    named.into_iter().chain(BUNDLES.iter().map(PathBuf::from))
}

/// Loads the system's CAs. Without a bundle the store is empty, and no public certificate can be verified.
fn system_roots() -> RootCertStore {
    let mut roots = RootCertStore::empty();
    if let Some(pem) = bundles().find_map(|path| fs::read(path).ok()) {
        // Skip certificates in the bundle that cannot be parsed, and use the rest.
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&pem).flatten());
    }
    roots
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_ca_is_reported() {
        let settings = TlsSettings::default();
        let config_for = |ca: Option<&str>| {
            let options = TlsOptions { ca: ca.map(str::to_owned), ..TlsOptions::default() };
            settings.client_config(&options, Alpn::Unspecified)
        };
        assert!(config_for(Some("nothing")).unwrap_err().contains("contains no certificate"));
        let broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        assert!(config_for(Some(broken)).unwrap_err().contains("cannot use `ca`"));
        assert!(config_for(None).is_ok());
    }
}
