//! The reason for a failed check, and how strongly the failure points to the endpoint rather than to this node's
//! network.

use gslb_api::Shortage;
use gslb_dns_client::{look_up_route, shortage, shortage_towards};
use std::error::Error;
use std::io::{self, ErrorKind};
use std::iter::successors;
use std::net::SocketAddr;

use super::tls;

/// How strongly a failed check indicates that the endpoint is down. The variants are ordered from weakest to strongest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Evidence {
    /// No evidence: this node cannot open a socket.
    Shortage(Shortage),
    /// No evidence: this node cannot run the check, for example without permission to send ICMP.
    NotTried,
    /// This node has no route to the endpoint's network. Regular probes treat this like `Unable`.
    NoRoute,
    /// This node has no compatible TLS setup. Such a failure only counts against
    /// the endpoint if the check has passed from this node before.
    Unable,
    /// The endpoint is rate limiting the probes (HTTP 429).
    TooSoon,
    /// A route of this node declares the endpoint unreachable.
    HostUnreachable,
    /// The endpoint ended the TLS handshake with an alert. It may still serve its clients.
    TlsAlert,
    /// The endpoint replies, for example with HTTP 404 or a wrong certificate. It may still serve its clients.
    Rejection,
    /// The failure shows neither an outage nor a working server. A planned stop is an example.
    #[default]
    Doubtful,
    /// The check timed out, or a router cannot reach the endpoint. The endpoint is down if this node's own network works.
    Silence,
    /// The endpoint is down: it, or a firewall, refused or reset the connection.
    Refusal,
    /// The endpoint is down, and has reported that itself, for example with an HTTP 5xx status.
    ServerError,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub reason: String,
    pub evidence: Evidence,
}

impl Failure {
    /// Builds the failure for an HTTP response whose status is not accepted.
    pub(super) fn status(status: u16, reason: String) -> Self {
        let evidence = match status {
            429 => Evidence::TooSoon,
            500..600 => Evidence::ServerError,
            _ => Evidence::Rejection,
        };
        Self { reason, evidence }
    }

    /// Builds the failure for a reply that a broken check could explain.
    pub(super) fn rejection(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), evidence: Evidence::Rejection }
    }

    /// Builds a failure from an error. The reason is the message of its root cause, usually from the operating system.
    /// Errors of the TLS library are put into plain words.
    pub(super) fn from_error(error: &(dyn Error + 'static)) -> Self {
        if let Some(failure) = tls::describe(error) {
            return failure;
        }
        let chain = || successors(Some(error), |error| (*error).source());
        let reason = chain().last().map(ToString::to_string).unwrap_or_default();
        let io_errors = chain().filter_map(|error| error.downcast_ref::<io::Error>());
        if let Some(shortage) = io_errors.clone().find_map(shortage) {
            return Self::from_shortage(shortage);
        }
        let evidence = io_errors.map(|it| Evidence::from_kind(it.kind())).max().unwrap_or_default();
        Self { reason, evidence }
    }

    /// Refines the errors of the kernel that have several causes, by looking up the route to `address`.
    pub(super) fn towards(self, address: SocketAddr) -> Self {
        match self.evidence {
            Evidence::Shortage(shortage) => {
                Self::from_shortage(shortage_towards(shortage, address))
            }
            // This node has a route, so the error comes from further away.
            Evidence::NoRoute | Evidence::HostUnreachable if look_up_route(address).is_ok() => {
                Self { evidence: Evidence::Silence, ..self }
            }
            _ => self,
        }
    }

    fn from_shortage(shortage: Shortage) -> Self {
        let reason = format!("this node has {}", shortage.describe());
        Self { reason, evidence: Evidence::Shortage(shortage) }
    }

    /// Returns this failure with the step that succeeded before it, as in "HTTP 200, then connection reset".
    pub(super) fn after(self, step: &str) -> Self {
        Self { reason: format!("{step}, then {}", self.reason), ..self }
    }
}

impl Evidence {
    /// Returns whether the server itself has replied.
    pub(super) fn is_reply(self) -> bool {
        matches!(self, Self::Doubtful | Self::ServerError) || self.is_rejection()
    }

    /// Returns whether the server has replied in a way that a broken check could explain.
    pub(super) fn is_rejection(self) -> bool {
        matches!(self, Self::TooSoon | Self::TlsAlert | Self::Rejection)
    }

    pub(super) fn shortage(self) -> Option<Shortage> {
        if let Self::Shortage(shortage) = self { Some(shortage) } else { None }
    }

    fn from_kind(kind: ErrorKind) -> Self {
        match kind {
            ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset => Self::Refusal,
            ErrorKind::TimedOut => Self::Silence,
            // These errors occur, for example, on a machine without IPv6.
            ErrorKind::NetworkUnreachable => Self::NoRoute,
            ErrorKind::HostUnreachable => Self::HostUnreachable,
            _ => Self::Doubtful,
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::from_error(&error)
    }
}

impl From<String> for Failure {
    fn from(reason: String) -> Self {
        Self { reason, evidence: Evidence::Doubtful }
    }
}

impl From<&str> for Failure {
    fn from(reason: &str) -> Self {
        reason.to_owned().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::Observation;
    use rustix::io::Errno;

    #[test]
    fn errors_and_statuses_map_to_evidence() {
        for (kind, evidence) in [
            (ErrorKind::ConnectionRefused, Evidence::Refusal),
            (ErrorKind::ConnectionReset, Evidence::Refusal),
            (ErrorKind::TimedOut, Evidence::Silence),
            (ErrorKind::HostUnreachable, Evidence::HostUnreachable),
            (ErrorKind::NetworkUnreachable, Evidence::NoRoute),
            (ErrorKind::AddrNotAvailable, Evidence::Shortage(Shortage::Ports)),
            // `InvalidData` is the error kind of a rejected certificate.
            (ErrorKind::InvalidData, Evidence::Doubtful),
        ] {
            let error = || io::Error::new(kind, "why");
            assert_eq!(Failure::from(error()).evidence, evidence, "{kind}");
            assert_eq!(Failure::from_error(&error()).evidence, evidence, "{kind}");
        }
        for (errno, shortage) in [
            (Errno::MFILE, Shortage::Descriptors),
            (Errno::NFILE, Shortage::Descriptors),
            (Errno::ADDRINUSE, Shortage::Ports),
            (Errno::AGAIN, Shortage::Ports),
            (Errno::NOBUFS, Shortage::Memory),
            (Errno::NOMEM, Shortage::Memory),
            (Errno::AFNOSUPPORT, Shortage::AddressFamily),
        ] {
            let failed = Observation::failed(io::Error::from(errno), std::time::Duration::ZERO);
            assert_eq!(failed.evidence, Evidence::Shortage(shortage), "{errno}");
            assert!(!failed.inverted().ok, "{errno} passes an inverted check");
        }
        for (status, evidence) in [
            (403, Evidence::Rejection),
            (429, Evidence::TooSoon),
            (499, Evidence::Rejection),
            (500, Evidence::ServerError),
            (599, Evidence::ServerError),
            (600, Evidence::Rejection),
        ] {
            assert_eq!(Failure::status(status, String::new()).evidence, evidence, "{status}");
        }
    }

    #[test]
    fn missing_route_is_silence_only_if_this_node_has_a_route() {
        for errno in [Errno::NETUNREACH, Errno::HOSTUNREACH] {
            let failure = Failure::from(io::Error::from(errno));
            let evidence =
                |address: &str| failure.clone().towards(address.parse().unwrap()).evidence;
            assert_eq!(evidence("127.0.0.1:0"), Evidence::Silence);
            // A link-local address without an interface has no route.
            assert_eq!(evidence("[fe80::1]:80"), failure.evidence);
        }
    }
}
