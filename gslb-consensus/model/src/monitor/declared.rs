//! The configuration of a monitor, which checks the endpoints of a pool.

use super::degrade::DegradeLimits;
use super::quorum::Quorum;
use super::table::Check;
use crate::AppId;
use crate::document::input::choice;
use crate::id::MonitorId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

/// A monitor, which defines how endpoints are probed and when their health verdict changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Monitor {
    pub id: MonitorId,
    pub check: Check,
    /// Whether the result is inverted, so that a failed check means up and a passed check means down.
    pub invert: bool,
    /// Maximum time between probes of one endpoint, in ms.
    pub interval_ms: u64,
    /// Time after which a probe fails, in ms.
    pub timeout_ms: u64,
    /// Time between probes after a first failure, until the verdict is decided, in ms.
    pub recheck_ms: u64,
    /// Number of consecutive successes after which an endpoint is up.
    pub rise: u8,
    /// Number of consecutive failures after which an endpoint is down.
    pub fall: u8,
    /// Minimum time for which a failed or degraded endpoint is avoided, in ms.
    pub cooldown_ms: u64,
    /// Maximum time for which a flapping endpoint is avoided, in ms. Each flap doubles the cooldown up to this limit.
    pub hold_ms: u64,
    /// The restricted address classes that this monitor may probe.
    pub allow: BTreeSet<Allowed>,
    /// Number of nodes that probe each endpoint. `None` means all nodes.
    pub vantages: Option<u16>,
    pub quorum: Quorum,
    #[serde(default, skip_serializing_if = "DegradeLimits::is_default")]
    pub degrade: DegradeLimits,
    /// The apps that may use this monitor of the main file although it has secrets or `allow`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub apps: BTreeSet<AppId>,
    /// The sites whose nodes probe. Empty for all sites.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub sites: BTreeSet<String>,
}

/// A class of addresses that a monitor may probe only if it explicitly allows the class. This keeps the author of a
/// configuration from using probes to reach a node's local services (SSRF).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Allowed {
    /// 169.254.0.0/16 and fe80::/10 (RFC 3927, RFC 4291 2.5.6).
    LinkLocal,
    /// Cloud metadata services, which expose a machine's secrets. A metadata address belongs to this class even if it
    /// is also link-local.
    Metadata,
}

/// The addresses of cloud instance metadata services.
const METADATA: [IpAddr; 4] = [
    IpAddr::V4(Ipv4Addr::new(169, 254, 169, 254)),
    IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)),
    IpAddr::V4(Ipv4Addr::new(192, 0, 0, 192)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254)),
];

impl Allowed {
    /// Returns the class that a monitor must allow in order to probe `address`, or `None` if the address is
    /// unrestricted.
    pub fn needed_for(address: IpAddr) -> Option<Self> {
        let address = address.to_canonical();
        let link_local = match address {
            IpAddr::V4(v4) => v4.is_link_local(),
            IpAddr::V6(v6) => v6.is_unicast_link_local(),
        };
        if METADATA.contains(&address) {
            Some(Self::Metadata)
        } else {
            link_local.then_some(Self::LinkLocal)
        }
    }

    pub fn keyword(self) -> &'static str {
        match self {
            Self::LinkLocal => "link-local",
            Self::Metadata => "metadata",
        }
    }
}

impl fmt::Display for Allowed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.keyword())
    }
}

impl FromStr for Allowed {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        choice(text, &[Self::LinkLocal, Self::Metadata].map(|kind| (kind.keyword(), kind)))
    }
}

impl Monitor {
    /// Default cooldown of a monitor, in ms.
    pub const COOLDOWN_MS: u64 = 30_000;
    /// Default maximum hold-down time of a monitor, in ms.
    pub const HOLD_MS: u64 = 600_000;

    /// Creates a monitor with the default timing and quorum, and with `degrade = "20%"`.
    pub fn new(id: MonitorId, check: Check) -> Self {
        Self {
            id,
            check,
            invert: false,
            interval_ms: 10_000,
            timeout_ms: 3_000,
            recheck_ms: 1_000,
            rise: 2,
            fall: 3,
            cooldown_ms: Self::COOLDOWN_MS,
            hold_ms: Self::HOLD_MS,
            allow: BTreeSet::new(),
            vantages: None,
            quorum: Quorum::default(),
            degrade: DegradeLimits::default(),
            apps: BTreeSet::new(),
            sites: BTreeSet::new(),
        }
    }

    /// Returns whether only some nodes may probe each endpoint.
    pub fn limits_probers(&self) -> bool {
        self.vantages.is_some() || !self.sites.is_empty()
    }

    pub fn probes_from(&self, site: &str) -> bool {
        self.sites.is_empty() || self.sites.iter().any(|it| it.eq_ignore_ascii_case(site))
    }

    /// Returns the maximum time between the down verdicts of two endpoints that fail at the same moment, in ms.
    ///
    /// In the worst case, one endpoint is probed immediately and refuses the connection. The second endpoint is probed
    /// a full interval later, and each of its probes times out. With a `push` check, the last heartbeats of the two
    /// endpoints may be one interval apart.
    pub fn verdict_spread_ms(&self) -> u64 {
        let each = self.recheck_ms.max(self.timeout_ms);
        let falls = if self.check == Check::Push { 0 } else { u64::from(self.fall) };
        self.interval_ms.saturating_add(each.saturating_mul(falls))
    }

    /// Returns the port to probe unless the endpoint has its own, or `None` if the check uses no port.
    pub fn port(&self) -> Option<u16> {
        self.check.port()
    }

    /// Checks whether this monitor may probe `address`. The error is the address class that the monitor would have to
    /// allow.
    pub fn may_probe(&self, address: IpAddr) -> Result<(), Allowed> {
        match Allowed::needed_for(address) {
            Some(kind) if !self.allow.contains(&kind) => Err(kind),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::TcpCheck;

    #[test]
    fn restricted_addresses_require_allow() {
        for (address, needed) in [
            ("192.0.2.1", None),
            ("127.0.0.1", None),
            ("10.0.0.1", None),
            ("169.254.1.1", Some(Allowed::LinkLocal)),
            ("fe80::1", Some(Allowed::LinkLocal)),
            ("::ffff:169.254.1.1", Some(Allowed::LinkLocal)),
            ("169.254.169.254", Some(Allowed::Metadata)),
            ("::ffff:169.254.169.254", Some(Allowed::Metadata)),
            ("fd00:ec2::254", Some(Allowed::Metadata)),
            ("100.100.100.200", Some(Allowed::Metadata)),
        ] {
            let address: IpAddr = address.parse().unwrap();
            assert_eq!(Allowed::needed_for(address), needed, "{address}");
            let tcp = TcpCheck { port: 1, send: None, expect: None, steps: Vec::new() };
            let mut monitor = Monitor::new("m".parse().unwrap(), Check::Tcp(tcp));
            assert_eq!(monitor.may_probe(address).err(), needed);
            monitor.allow.extend(needed);
            assert_eq!(monitor.may_probe(address), Ok(()));
        }
        let allows_other = Allowed::LinkLocal;
        assert_ne!(Allowed::needed_for(METADATA[0]), Some(allows_other));
    }
}
