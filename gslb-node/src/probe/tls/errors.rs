//! Describes failed TLS handshakes in plain words.

use gslb_model::moment::utc;
use rustls::{
    AlertDescription, CertificateError, Error as TlsError, InvalidMessage, PeerMisbehaved,
};
use rustls_pki_types::UnixTime;
use std::error::Error;
use std::io;
use std::iter::successors;

use super::system_bundle;
use crate::probe::failure::{Evidence, Failure};
use crate::probe::observation::REASON_LEN_MAX;

/// The part of a reason that a list of names must leave free for "and 12 more" and "inverted: ", in bytes.
const RESERVED_LEN: usize = 30;

/// Returns the failure for an error of the TLS library, or `None` if `error` has another cause.
pub(in crate::probe) fn describe(error: &(dyn Error + 'static)) -> Option<Failure> {
    let mut chain = successors(Some(error), |error| (*error).source());
    let error = chain.find_map(|error| {
        error.downcast_ref::<io::Error>()?.get_ref()?.downcast_ref::<TlsError>()
    })?;
    let unable = |reason: &str| Failure { reason: reason.to_owned(), evidence: Evidence::Unable };
    Some(match error {
        // Servers such as IIS 8 and Java 7 only support ciphers that are no longer secure. TLS 1.2 has no
        // separate alert for the other two causes.
        TlsError::AlertReceived(AlertDescription::HandshakeFailure) => unable(
            "no TLS cipher in common (TLS 1.3, or 1.2 with ECDHE and GCM), or the server needs a \
             client certificate or has an unsupported key; kind = \"tcp\" checks the port",
        ),
        // The TLS library rejects the schemes that only `verify = false` offers, unless the version is 1.3.
        TlsError::PeerMisbehaved(PeerMisbehaved::SignedKxWithWrongAlgorithm) => {
            unable("the key type of its certificate, such as RSA-PSS, needs TLS 1.3")
        }
        TlsError::AlertReceived(alert) => Failure {
            reason: alert_reason(*alert).map_or_else(|| error.to_string(), str::to_owned),
            evidence: Evidence::TlsAlert,
        },
        TlsError::InvalidMessage(InvalidMessage::InvalidContentType) => Failure::rejection(
            "the server does not speak TLS at this port, or only after `starttls`",
        ),
        TlsError::InvalidCertificate(CertificateError::UnknownIssuer)
            if system_bundle().is_none() =>
        {
            unable("this node trusts no CAs: install ca-certificates")
        }
        TlsError::InvalidCertificate(error) => Failure::rejection(certificate_reason(error)),
        TlsError::NoCertificatesPresented => Failure::rejection("the server sent no certificate"),
        _ => return None,
    })
}

fn alert_reason(alert: AlertDescription) -> Option<&'static str> {
    Some(match alert {
        AlertDescription::CertificateRequired => {
            "the server requires a client certificate: set one under [probes] in node.toml"
        }
        AlertDescription::BadCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::CertificateRevoked
        | AlertDescription::UnsupportedCertificate
        | AlertDescription::UnknownCA => "the server rejects this node's client certificate",
        AlertDescription::CertificateExpired => "this node's client certificate has expired",
        AlertDescription::UnrecognisedName => {
            "the server has no certificate for this name: set `host` or `server_name`"
        }
        AlertDescription::ProtocolVersion => {
            "no TLS version in common: probes need TLS 1.2 or 1.3, and a certificate that suits it"
        }
        _ => return None,
    })
}

fn certificate_reason(error: &CertificateError) -> String {
    let date = |time: &UnixTime| utc(time.as_secs().saturating_mul(1_000));
    let problem = match error {
        CertificateError::ExpiredContext { not_after, .. } => {
            return format!("its certificate expired on {}", date(not_after));
        }
        CertificateError::NotValidYetContext { not_before, .. } => {
            return format!("its certificate is not valid before {}", date(not_before));
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            return wrong_name(&expected.to_str(), presented);
        }
        CertificateError::Expired => "has expired",
        CertificateError::NotValidYet => "is not valid yet",
        CertificateError::NotValidForName => "is not valid for this name",
        CertificateError::UnknownIssuer => {
            "is not signed by a trusted CA: put the issuer in `ca`, or have the server send its \
             intermediate certificates"
        }
        CertificateError::BadEncoding => "is malformed",
        CertificateError::Revoked => "is revoked",
        CertificateError::BadSignature => {
            "has a signature that does not match the key of its CA, or an RSA key of less than \
             2048 bits, which needs verify = false"
        }
        CertificateError::UnhandledCriticalExtension => UNKNOWN_EXTENSION,
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "uses an unsupported key type or signature algorithm, such as SHA-1"
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "is not issued for TLS servers: its extended key usage lacks serverAuth"
        }
        CertificateError::Other(other) => match other.0.downcast_ref().and_then(path_problem) {
            Some(problem) => problem,
            None => return format!("its certificate is not valid ({other})"),
        },
        other => return format!("its certificate is not valid ({other})"),
    };
    format!("its certificate {problem}")
}

const UNKNOWN_EXTENSION: &str =
    "has an unknown critical extension: put the certificate in `ca`, or set verify = false";

/// Describes the errors of path validation for which rustls has no variant.
fn path_problem(error: &webpki::Error) -> Option<&'static str> {
    use webpki::Error as Path;
    Some(match error {
        Path::CaUsedAsEndEntity => "is self-signed: put it in `ca`",
        Path::UnsupportedCertVersion => {
            "is not X.509 version 3, so it names no host: put the certificate in `ca`, or set \
             verify = false"
        }
        Path::UnsupportedCriticalExtension => UNKNOWN_EXTENSION,
        Path::EndEntityUsedAsCa => "is signed by a certificate that is not a CA",
        Path::NameConstraintViolation => "has a name that its CA may not sign",
        Path::EmptyEkuExtension => "has an empty extended key usage",
        Path::PathLenConstraintViolated
        | Path::MaximumPathDepthExceeded
        | Path::MaximumPathBuildCallsExceeded
        | Path::MaximumSignatureChecksExceeded => "has too many intermediate CAs",
        Path::ExtensionValueInvalid
        | Path::InvalidSerialNumber
        | Path::MalformedDnsIdentifier
        | Path::MalformedExtensions
        | Path::MalformedNameConstraint
        | Path::SignatureAlgorithmMismatch => "is malformed",
        _ => return None,
    })
}

/// Describes a name mismatch. Lists as many of the certificate's names as fit into a reason, and counts the others.
fn wrong_name(expected: &str, presented: &[String]) -> String {
    let mut reason = format!("its certificate is not valid for {expected}");
    if presented.is_empty() {
        return reason + ": the certificate has no subject alternative name";
    }
    let mut listed = 0;
    for name in presented {
        // The library writes a name as `DnsName("a.example")` or `IpAddress(192.0.2.1)`.
        let name = name.split_once('(').map_or(name.as_str(), |(_, inner)| inner);
        let separator = if listed == 0 { ", only for " } else { ", " };
        let name = name.trim_matches(['"', ')']);
        if reason.len() + separator.len() + name.len() + RESERVED_LEN > REASON_LEN_MAX {
            break;
        }
        reason.extend([separator, name]);
        listed += 1;
    }
    match presented.len() - listed {
        more if more > 0 && listed > 0 => format!("{reason} and {more} more"),
        _ => reason,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::observation::Observation;
    use rustls::OtherError;
    use std::sync::Arc;
    use std::time::Duration;

    fn reason(error: impl Into<TlsError>) -> String {
        let error = io::Error::new(io::ErrorKind::InvalidData, error.into());
        Observation::failed(error, Duration::ZERO).reason
    }

    #[test]
    fn certificate_errors_are_plain_words() {
        let at = |seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        let expired = CertificateError::ExpiredContext { time: at(90_000), not_after: at(86_400) };
        assert_eq!(reason(expired), "its certificate expired on 1970-01-02 00:00:00Z");
        let early = CertificateError::NotValidYetContext { time: at(0), not_before: at(60) };
        assert_eq!(reason(early), "its certificate is not valid before 1970-01-01 00:01:00Z");
        let other = |error| CertificateError::Other(OtherError(Arc::new(error)));
        for (error, words) in [
            (webpki::Error::UnsupportedCertVersion, "is not X.509 version 3"),
            (webpki::Error::CaUsedAsEndEntity, "is self-signed"),
            (webpki::Error::UnsupportedCriticalExtension, "unknown critical extension"),
            (webpki::Error::UnsupportedNameType, "is not valid (UnsupportedNameType)"),
        ] {
            let reason = reason(other(error));
            assert!(reason.contains(words), "{reason}");
        }
        assert!(
            reason(CertificateError::BadSignature)
                .contains("2048 bits, which needs verify = false")
        );
        let old_version = TlsError::from(PeerMisbehaved::SignedKxWithWrongAlgorithm);
        assert_eq!(Failure::from(io::Error::other(old_version)).evidence, Evidence::Unable);
        let wrong_name = TlsError::InvalidCertificate(CertificateError::NotValidForName);
        assert_eq!(Failure::from(io::Error::other(wrong_name)).evidence, Evidence::Rejection);
        let required = reason(TlsError::AlertReceived(AlertDescription::CertificateRequired));
        assert!(required.contains("requires a client certificate"), "{required}");
    }

    #[test]
    fn names_are_listed_whole_or_counted() {
        let mismatch = |expected: &str, presented: Vec<String>| {
            let expected = expected.to_owned().try_into().unwrap();
            reason(CertificateError::NotValidForNameContext { expected, presented })
        };
        let two = vec!["DnsName(\"*.b.example\")".to_owned(), "IpAddress(192.0.2.1)".to_owned()];
        assert_eq!(
            mismatch("a.example", two.clone()),
            "its certificate is not valid for a.example, only for *.b.example, 192.0.2.1"
        );
        let many = (100..200).map(|number| format!("DnsName(\"host-{number}.example\")"));
        let many = mismatch("a.example", many.collect());
        assert!(many.ends_with(", host-111.example and 88 more"), "{many}");
        let longest = format!("{}.{}", vec!["a".repeat(63); 3].join("."), "b".repeat(61));
        assert!(mismatch(&longest, two).ends_with(&longest));
        assert!(mismatch("a.example", Vec::new()).ends_with("no subject alternative name"));
    }
}
