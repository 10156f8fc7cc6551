//! Verifies the server certificates that probes receive.

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::sync::Arc;
use std::time::Duration;
use x509_parser::prelude::{ASN1Time, FromDer, X509Certificate};

/// Trusts certificates signed by the configured CAs, and also a server that presents one of the configured certificates
/// itself.
///
/// `openssl req -x509` creates a CA certificate, which is not valid as an end-entity certificate, and puts the host
/// name only in the Common Name, which verifiers ignore. An operator who sets such a certificate as `ca` intends to
/// trust that server.
#[derive(Debug)]
pub(super) struct Trust {
    /// The verifier for the configured CAs. `None` accepts any certificate, for monitors with `verify = false`.
    pub(super) verifier: Option<Arc<WebPkiServerVerifier>>,
    pub(super) pinned: Vec<CertificateDer<'static>>,
    pub(super) provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match &self.verifier {
            None => Ok(ServerCertVerified::assertion()),
            Some(_) if self.pinned.iter().any(|known| known == leaf) => {
                check_validity_period(leaf, now).map(|()| ServerCertVerified::assertion())
            }
            Some(authorities) => authorities.verify_server_cert(leaf, chain, name, ocsp, now),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, leaf, signed, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, leaf, signed, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

fn check_validity_period(leaf: &CertificateDer<'_>, time: UnixTime) -> Result<(), Error> {
    let Ok((_, certificate)) = X509Certificate::from_der(leaf) else {
        return Err(Error::InvalidCertificate(CertificateError::BadEncoding));
    };
    let at = |time: ASN1Time| {
        let seconds = u64::try_from(time.timestamp()).unwrap_or(0);
        UnixTime::since_unix_epoch(Duration::from_secs(seconds))
    };
    let validity = certificate.validity();
    let (not_before, not_after) = (at(validity.not_before), at(validity.not_after));
    Err(Error::InvalidCertificate(if time > not_after {
        CertificateError::ExpiredContext { time, not_after }
    } else if time < not_before {
        CertificateError::NotValidYetContext { time, not_before }
    } else {
        return Ok(());
    }))
}
