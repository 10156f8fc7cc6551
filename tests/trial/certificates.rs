//! A CA for the mock endpoints, with one valid and one expired server certificate.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls_pki_types::PrivateKeyDer;
use std::sync::Arc;

/// The server name that probes request.
pub(crate) const NAME: &str = "www.shop.example";

#[derive(Clone)]
pub(crate) struct Certificates {
    pub(crate) ca_pem: String,
    pub(crate) valid: Arc<ServerConfig>,
    pub(crate) expired: Arc<ServerConfig>,
}

impl Certificates {
    pub(crate) fn generate() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().expect("a key");
        let issuer = CertifiedIssuer::self_signed(params, key).expect("a CA certificate");
        let server = |expiry_year: i32| {
            let key = KeyPair::generate().expect("a key");
            let mut params = CertificateParams::new([NAME.to_owned()]).expect("a name");
            params.not_after = rcgen::date_time_ymd(expiry_year, 1, 1);
            let leaf = params.signed_by(&key, &issuer).expect("a certificate");
            let private = PrivateKeyDer::try_from(key.serialize_der()).expect("a private key");
            let server = ServerConfig::builder_with_provider(default_provider().into())
                .with_safe_default_protocol_versions()
                .expect("versions")
                .with_no_client_auth()
                .with_single_cert(vec![leaf.der().clone()], private);
            Arc::new(server.expect("the key matches the certificate"))
        };
        Self { valid: server(2100), expired: server(2001), ca_pem: issuer.pem() }
    }
}
