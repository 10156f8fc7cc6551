//! The certificates and tokens that a person must renew.

use serde::{Deserialize, Serialize};
use std::fmt;

const DAY_S: i64 = 86_400;

string_enum! {
    /// The kind of an [`Expiry`].
    pub enum ExpiryKind {
        Ca = "ca",
        Issuer = "issuer",
        Node = "node",
        User = "user",
        Token = "token",
        Dns = "dns",
        Probe = "probe",
        TrustedCa = "trusted_ca",
    }
}

/// A certificate or token that a person must renew.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Expiry {
    /// `ca`, `issuer`, `node`, `user`, `token`, `dns` (DNS over TLS), `probe` (a client certificate) or `trusted_ca`.
    pub kind: ExpiryKind,
    /// The owner, such as a node or user. For the CA, a node that trusts it. For the issuer, the cluster.
    pub name: String,
    /// The expiry time, in seconds since 1970.
    pub ends_s: i64,
    /// The remaining time in seconds; negative after the expiry.
    pub left_s: i64,
    /// The steps that renew it, with their command.
    pub renew: String,
}

impl ExpiryKind {
    /// Returns how long before an expiry it is announced, in seconds.
    pub fn notice_s(&self) -> i64 {
        match self {
            // Programs commonly renew these in their last 30 days.
            Self::Dns => 2 * DAY_S,
            Self::Probe | Self::Token => 14 * DAY_S,
            _ => 30 * DAY_S,
        }
    }
}

impl Expiry {
    /// Returns whether the expiry is near enough to be announced.
    pub fn is_due(&self) -> bool {
        self.left_s < self.kind.notice_s()
    }

    /// Names the certificate or token.
    pub fn subject(&self) -> String {
        let name = &self.name;
        match &self.kind {
            ExpiryKind::Ca => format!("the certificate authority that node {name} trusts"),
            ExpiryKind::Issuer => format!("the issuer key of cluster {name}"),
            ExpiryKind::Token => format!("the token {name}"),
            ExpiryKind::Dns => format!("the certificate of node {name} for DNS over TLS"),
            ExpiryKind::Probe => format!("the certificate of node {name} for probes"),
            ExpiryKind::TrustedCa => format!("the CA that {name} trusts"),
            kind => format!("the certificate of {kind} {name}"),
        }
    }

    /// Says when the certificate or token expires.
    pub fn problem(&self) -> String {
        let subject = self.subject();
        match self.left_s {
            ..=0 => format!("{subject} has expired"),
            left_s => format!("{subject} expires in {} days", left_s / DAY_S),
        }
    }
}

impl fmt::Display for Expiry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.problem(), self.renew)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expiry_is_announced_thirty_days_ahead() {
        let text = |left_s| {
            let (name, renew) = ("a".to_owned(), "act".to_owned());
            let expiry = Expiry { kind: ExpiryKind::Node, name, ends_s: 1, left_s, renew };
            expiry.is_due().then(|| expiry.to_string())
        };
        assert_eq!(text(30 * DAY_S), None);
        assert_eq!(
            text(30 * DAY_S - 1).unwrap(),
            "the certificate of node a expires in 29 days: act"
        );
        assert_eq!(text(0).unwrap(), "the certificate of node a has expired: act");
    }
}
