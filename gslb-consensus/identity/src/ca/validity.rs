//! Certificate lifetimes.

use rustls_pki_types::CertificateDer;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::IdentityError;
use crate::error::refused;

/// Validity period of a node's certificates, in seconds since the Unix epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Validity {
    pub begins_s: i64,
    /// The earliest expiry time of the node's certificate and its intermediates.
    pub ends_s: i64,
    /// The latest expiry time of the trusted CAs.
    pub authority_ends_s: i64,
}

impl Validity {
    /// Computes the validity period of a certificate chain and its trusted CAs.
    ///
    /// # Errors
    ///
    /// Fails if a certificate cannot be parsed.
    pub fn from_chain(
        chain: &[CertificateDer<'_>],
        authorities: &[CertificateDer<'_>],
    ) -> Result<Self, IdentityError> {
        let spans = |all: &[CertificateDer<'_>]| {
            all.iter().map(validity_period).collect::<Result<Vec<_>, IdentityError>>()
        };
        let (chain_periods, ca_periods) = (spans(chain)?, spans(authorities)?);
        Ok(Self {
            begins_s: chain_periods.first().map_or(0, |(begins, _)| *begins),
            ends_s: chain_periods.iter().map(|(_, ends)| *ends).min().unwrap_or(0),
            authority_ends_s: ca_periods.iter().map(|(_, ends)| *ends).max().unwrap_or(0),
        })
    }
}

/// Returns the start and end of a certificate's validity, in seconds since the Unix epoch.
pub(super) fn validity_period(
    certificate: &CertificateDer<'_>,
) -> Result<(i64, i64), IdentityError> {
    let (_, parsed) = X509Certificate::from_der(certificate).map_err(refused)?;
    let validity = parsed.validity();
    Ok((validity.not_before.timestamp(), validity.not_after.timestamp()))
}
