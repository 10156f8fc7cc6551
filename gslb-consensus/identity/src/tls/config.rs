//! TLS configuration: TLS 1.3 only, with both ends presenting a certificate from the cluster's CA.

use std::path::Path;
use std::sync::Arc;

use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, UnixTime};

use crate::IdentityError;
use crate::crypto::provider;
use crate::error::{crypto, refused};
use crate::files::read;

#[derive(Debug)]
struct FixedTime(UnixTime);

impl rustls::time_provider::TimeProvider for FixedTime {
    fn current_time(&self) -> Option<UnixTime> {
        Some(self.0)
    }
}

/// A certificate chain, its private key and the trusted CAs, in the form that rustls needs.
pub(crate) struct Credentials {
    /// The end-entity certificate, followed by any intermediate certificates.
    pub(crate) chain: Vec<CertificateDer<'static>>,
    /// The trusted CA certificates. There are two during a CA rotation.
    pub(crate) authorities: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    roots: Arc<RootCertStore>,
}

impl Credentials {
    /// Loads `ca.pem` and the named certificate and key files from `dir`.
    pub(crate) fn load(dir: &Path, cert: &str, key: &str) -> Result<Self, IdentityError> {
        let key_pem = read(dir, key)?;
        let key = PrivateKeyDer::from_pem_slice(key_pem.as_bytes())
            .map_err(|error| IdentityError::broken(&dir.join(key), error))?;
        let authorities = load_certificates(dir, "ca.pem")?;
        let mut roots = RootCertStore::empty();
        for authority in &authorities {
            roots
                .add(authority.clone())
                .map_err(|error| IdentityError::broken(&dir.join("ca.pem"), error))?;
        }
        let chain = load_certificates(dir, cert)?;
        Ok(Self { chain, authorities, key, roots: Arc::new(roots) })
    }

    pub(crate) fn certificate(&self) -> Result<&CertificateDer<'static>, IdentityError> {
        self.chain.first().ok_or_else(|| refused("there is none"))
    }

    /// Checks that a certificate chain leads to a trusted CA and that all its certificates are valid at time `at`.
    pub(crate) fn check_chain(
        &self,
        chain: &[CertificateDer<'_>],
        at: UnixTime,
    ) -> Result<(), IdentityError> {
        let (certificate, intermediates) =
            chain.split_first().ok_or_else(|| refused("there is none"))?;
        self.verifier(false)?
            .verify_client_cert(certificate, intermediates, at)
            .map(drop)
            .map_err(|error| refused(describe_error(&error)))
    }

    /// Builds a TLS server configuration. With `allow_anonymous`, the client certificate is optional.
    pub(crate) fn server_config(
        &self,
        allow_anonymous: bool,
    ) -> Result<ServerConfig, IdentityError> {
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(crypto)?
            .with_client_cert_verifier(self.verifier(allow_anonymous)?)
            .with_single_cert(self.chain.clone(), self.key.clone_key())
            .map_err(crypto)?;
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(config)
    }

    pub(crate) fn client_config(&self) -> Result<ClientConfig, IdentityError> {
        let mut config = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(crypto)?
            .with_root_certificates(Arc::clone(&self.roots))
            .with_client_auth_cert(self.chain.clone(), self.key.clone_key())
            .map_err(crypto)?;
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(config)
    }

    /// Returns a configuration without a client certificate, which checks the server's certificate as of `time`.
    pub(crate) fn anonymous_config(&self, time: UnixTime) -> Result<ClientConfig, IdentityError> {
        let builder = ClientConfig::builder_with_details(provider(), Arc::new(FixedTime(time)));
        let builder = builder.with_protocol_versions(&[&rustls::version::TLS13]).map_err(crypto)?;
        Ok(builder.with_root_certificates(Arc::clone(&self.roots)).with_no_client_auth())
    }

    fn verifier(
        &self,
        allow_anonymous: bool,
    ) -> Result<Arc<dyn ClientCertVerifier>, IdentityError> {
        let roots = Arc::clone(&self.roots);
        let builder = WebPkiClientVerifier::builder_with_provider(roots, provider());
        let builder = if allow_anonymous { builder.allow_unauthenticated() } else { builder };
        builder.build().map_err(crypto)
    }
}

/// Reads all certificates from a PEM file. Fails if the file contains no certificate.
fn load_certificates(
    dir: &Path,
    name: &str,
) -> Result<Vec<CertificateDer<'static>>, IdentityError> {
    let pem = read(dir, name)?;
    let broken = |reason: &dyn std::fmt::Display| IdentityError::broken(&dir.join(name), reason);
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    match read {
        Ok(all) if all.is_empty() => Err(broken(&"it contains no certificate")),
        Ok(all) => Ok(all),
        Err(error) => Err(broken(&error)),
    }
}

fn describe_error(error: &rustls::Error) -> String {
    use rustls::CertificateError::{
        BadSignature, Expired, ExpiredContext, NotValidYet, NotValidYetContext, UnknownIssuer,
    };
    match error {
        rustls::Error::InvalidCertificate(Expired | ExpiredContext { .. }) => {
            "it has expired".to_owned()
        }
        rustls::Error::InvalidCertificate(NotValidYet | NotValidYetContext { .. }) => {
            "it is not valid yet, or the clock of this machine is behind".to_owned()
        }
        rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature) => {
            "it is not signed by an authority in ca.pem".to_owned()
        }
        other => other.to_string(),
    }
}
