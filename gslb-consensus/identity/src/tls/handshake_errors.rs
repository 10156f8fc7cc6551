//! Explains why a TLS handshake failed and how to fix it.

use std::error::Error;

/// The reason for a failed TLS handshake, as seen by the local end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TlsTrouble {
    /// The peer's certificate is not valid yet by the local clock.
    #[error("its certificate is not valid yet by the clock here: this clock is behind")]
    PeerNotValidYet,
    /// The peer's certificate has expired by the local clock.
    #[error("its certificate has expired, or the clock here is ahead")]
    PeerExpired,
    /// The local certificate is outside its validity period by the peer's clock.
    #[error(
        "it rejects the certificate used here as expired or not valid yet: its clock is wrong, or the \
         certificate has expired"
    )]
    OwnExpired,
    /// The peer's certificate was issued by another CA.
    #[error("its certificate belongs to another cluster")]
    OtherCluster,
    /// The peer's certificate does not cover the address that the local end connected to.
    #[error("its certificate is not valid for this address")]
    WrongAddress,
    /// The peer does not speak TLS.
    #[error("this port does not speak TLS")]
    NotTls,
    /// The peer rejected the local certificate.
    #[error("it refuses the certificate used here")]
    OwnRejected,
}

/// Substrings of rustls errors, each with an explanation for the side that reports the error. The first match wins.
const EXPLANATIONS: [(&str, TlsTrouble); 9] = [
    ("certificate not valid yet", TlsTrouble::PeerNotValidYet),
    ("certificate expired", TlsTrouble::PeerExpired),
    ("alert: CertificateExpired", TlsTrouble::OwnExpired),
    ("UnknownIssuer", TlsTrouble::OtherCluster),
    ("BadSignature", TlsTrouble::OtherCluster),
    ("not valid for name", TlsTrouble::WrongAddress),
    ("NotValidForName", TlsTrouble::WrongAddress),
    ("InvalidContentType", TlsTrouble::NotTls),
    ("alert: ", TlsTrouble::OwnRejected),
];

pub fn classify_tls_error(error: &dyn Error) -> Option<TlsTrouble> {
    // Match on text, because some layers keep only the message of the underlying error.
    let causes = causes(error);
    EXPLANATIONS.iter().find(|(text, _)| causes.contains(text)).map(|(_, meaning)| *meaning)
}

/// Formats an error with its causes, or returns an explanation if it is a known TLS handshake failure.
pub fn with_causes(error: &dyn Error) -> String {
    classify_tls_error(error).map_or_else(|| causes(error), |trouble| trouble.to_string())
}

/// Joins the messages of an error and all its sources. An HTTP client's top-level message has no detail.
fn causes(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text = format!("{text}: {cause}");
        source = cause.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::{AlertDescription, CertificateError, Error as TlsError, InvalidMessage};
    use rustls_pki_types::UnixTime;
    use std::time::Duration;

    #[test]
    fn rustls_errors_are_explained() {
        let [before, after] = [1, 9].map(|s| UnixTime::since_unix_epoch(Duration::from_secs(s)));
        for (error, expected) in [
            (
                TlsError::InvalidCertificate(CertificateError::NotValidYetContext {
                    time: before,
                    not_before: after,
                }),
                "clock is behind",
            ),
            (
                TlsError::InvalidCertificate(CertificateError::ExpiredContext {
                    time: after,
                    not_after: before,
                }),
                "has expired, or the clock here is ahead",
            ),
            (TlsError::AlertReceived(AlertDescription::CertificateExpired), "its clock is wrong"),
            (TlsError::AlertReceived(AlertDescription::UnknownCA), "refuses the certificate"),
            (TlsError::InvalidCertificate(CertificateError::UnknownIssuer), "another cluster"),
            (TlsError::InvalidMessage(InvalidMessage::InvalidContentType), "does not speak TLS"),
        ] {
            assert!(
                classify_tls_error(&error)
                    .is_some_and(|explanation| explanation.to_string().contains(expected)),
                "{error}"
            );
        }
        let refused = std::io::Error::from_raw_os_error(111);
        assert_eq!(classify_tls_error(&refused), None);
    }
}
