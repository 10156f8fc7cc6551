//! Certificate lifetimes.

use rcgen::CertificateParams;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use std::time::Duration;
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

    /// Computes the validity of PEM text that is either a chain or a list of CAs. Returns `None` if it is invalid or empty.
    pub fn from_pem(pem: &[u8]) -> Option<Self> {
        let all: Vec<_> = CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>().ok()?;
        Self::from_chain(all.get(..1)?, &all).ok()
    }
}

/// Gives a new certificate the validity period of the first certificate in `pem`.
pub(super) fn copy_validity(
    params: &mut CertificateParams,
    pem: &str,
) -> Result<(), IdentityError> {
    let (begins_s, ends_s) =
        validity_period(&CertificateDer::from_pem_slice(pem.as_bytes()).map_err(refused)?)?;
    let time = |s: i64| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(s.unsigned_abs());
    (params.not_before, params.not_after) = (time(begins_s), time(ends_s));
    Ok(())
}

/// Returns the start and end of a certificate's validity, in seconds since the Unix epoch.
pub(super) fn validity_period(
    certificate: &CertificateDer<'_>,
) -> Result<(i64, i64), IdentityError> {
    let (_, parsed) = X509Certificate::from_der(certificate).map_err(refused)?;
    let validity = parsed.validity();
    Ok((validity.not_before.timestamp(), validity.not_after.timestamp()))
}
