//! Chooses the source addresses of the requests to a primary, and remembers the attempts that timed out.

use crate::config::NodeConfig;
use crate::zones::primary::notify::source_for;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::Duration;
use tokio::time::Instant;

/// Duration from which a failed attempt counts as a timeout. A refusal is much faster.
const SLOW_FAILURE: Duration = Duration::from_secs(2);
/// How long a timeout is remembered. Otherwise every zone of a primary would wait for the same timeout.
const TIMEOUT_MEMORY: Duration = Duration::from_secs(300);

#[derive(Default)]
pub(crate) struct TransferSources {
    /// The addresses of `transfer_source` in `node.toml`.
    configured: Vec<IpAddr>,
    /// The unicast addresses at which this node answers DNS.
    own: Vec<IpAddr>,
    anycast: Vec<IpAddr>,
    /// The time of the last timeout, by primary and source address.
    timeouts: Mutex<BTreeMap<(SocketAddr, IpAddr), Instant>>,
}

impl TransferSources {
    pub(crate) fn new(config: &NodeConfig) -> Self {
        Self {
            configured: config.dns.transfer_source.clone(),
            own: config.own_dns_addresses(),
            anycast: config.anycast_addresses(),
            timeouts: Mutex::default(),
        }
    }

    /// Returns the source addresses to try for a primary, in order. An address that timed out recently comes last.
    pub(super) fn for_primary(&self, primary: SocketAddr) -> Vec<IpAddr> {
        let mut sources = self.candidates(primary.ip(), default_source(primary));
        sources.sort_by_key(|source| self.has_timed_out(primary, *source));
        sources
    }

    /// Returns whether the recent requests to a primary timed out from every source address.
    pub(super) fn is_unresponsive(&self, primary: SocketAddr) -> bool {
        let has_any = self.timeouts.lock().keys().any(|(known, _)| *known == primary);
        has_any && self.for_primary(primary).iter().all(|at| self.has_timed_out(primary, *at))
    }

    /// Records the result of an attempt. `failed_after` is `None` if the attempt succeeded.
    pub(super) fn record(&self, primary: SocketAddr, from: IpAddr, failed_after: Option<Duration>) {
        let mut timeouts = self.timeouts.lock();
        timeouts.retain(|key, at| *key != (primary, from) && at.elapsed() < TIMEOUT_MEMORY);
        if failed_after.is_some_and(|duration| duration >= SLOW_FAILURE) {
            timeouts.insert((primary, from), Instant::now());
        }
    }

    fn has_timed_out(&self, primary: SocketAddr, source: IpAddr) -> bool {
        self.timeouts.lock().get(&(primary, source)).is_some_and(|at| at.elapsed() < TIMEOUT_MEMORY)
    }

    /// Returns the configured address. Without one, returns the node's DNS address and the system's `default` address.
    fn candidates(&self, primary: IpAddr, default: IpAddr) -> Vec<IpAddr> {
        let configured = self.configured.iter().find(|at| at.is_ipv4() == primary.is_ipv4());
        let first = configured.copied().unwrap_or_else(|| source_for(primary, &self.own));
        if first.is_unspecified() {
            return vec![default];
        }
        let falls_back =
            configured.is_none() && default != first && !self.anycast.contains(&default);
        if falls_back { vec![first, default] } else { vec![first] }
    }
}

/// Returns the source address that the system chooses for a primary, or the unspecified address if there is no route.
fn default_source(primary: SocketAddr) -> IpAddr {
    let any: IpAddr =
        if primary.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    // Connecting a UDP socket only looks up the route, and sends nothing.
    let socket = UdpSocket::bind((any, 0));
    let local =
        socket.and_then(|socket| socket.connect(primary).and_then(|()| socket.local_addr()));
    local.map_or(any, |local| local.ip())
}

/// Describes the failed attempts of one request. The text is independent of their order, because a changed text is
/// written to the Raft log.
pub(super) fn describe_attempts(mut attempts: Vec<(String, IpAddr)>) -> String {
    attempts.sort();
    let describe = |same: &[(String, IpAddr)]| {
        let (reason, _) = same.first()?;
        let name = |(_, source): &(String, IpAddr)| match source.is_unspecified() {
            true => "the default address".to_owned(),
            false => source.to_string(),
        };
        let sources: Vec<String> = same.iter().map(name).collect();
        Some(format!("{reason} (requested from {})", sources.join(" and ")))
    };
    attempts.chunk_by(|a, b| a.0 == b.0).filter_map(describe).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    fn sources(dns: &str) -> TransferSources {
        let config = crate::config::read(&format!("[dns]\n{dns}\n"), Path::new("node.toml"));
        TransferSources::new(&config.unwrap())
    }

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn own_address_precedes_the_default_unless_one_is_configured() {
        let listen = "listen = [\"127.0.0.1:53\", \"192.0.2.2:53\", \"[2001:db8::2]:53\"]";
        let with = |source: &str| format!("{listen}\ntransfer_source = \"{source}\"");
        for (dns, default, expected) in [
            (listen.to_owned(), "192.0.2.1", &["192.0.2.2", "192.0.2.1"][..]),
            (listen.to_owned(), "192.0.2.2", &["192.0.2.2"]),
            (String::new(), "192.0.2.1", &["192.0.2.1"]),
            (with("192.0.2.3"), "192.0.2.1", &["192.0.2.3"]),
            (with("0.0.0.0"), "192.0.2.1", &["192.0.2.1"]),
            (with("192.0.2.3"), "2001:db8::1", &["2001:db8::2", "2001:db8::1"]),
            (with("2001:db8::3"), "2001:db8::1", &["2001:db8::3"]),
        ] {
            let primary = ip(if ip(default).is_ipv4() { "198.51.100.1" } else { "2001:db8:1::1" });
            let expected: Vec<IpAddr> = expected.iter().copied().map(ip).collect();
            assert_eq!(sources(&dns).candidates(primary, ip(default)), expected, "{dns}");
        }
        let anycast = TransferSources { anycast: vec![ip("192.0.2.53")], ..sources(listen) };
        assert_eq!(anycast.candidates(ip("198.51.100.1"), ip("192.0.2.53")), [ip("192.0.2.2")]);
    }

    #[tokio::test(start_paused = true)]
    async fn timeouts_are_remembered_for_a_while() {
        let (sources, primary) =
            (sources("listen = \"127.0.0.2:53\""), ([127, 0, 0, 3], 53).into());
        let (own, default) = (ip("127.0.0.2"), ip("127.0.0.1"));
        sources.record(primary, own, Some(SLOW_FAILURE / 2));
        assert_eq!(sources.for_primary(primary), [own, default]);
        sources.record(primary, own, Some(SLOW_FAILURE));
        assert_eq!(sources.for_primary(primary), [default, own]);
        assert!(!sources.is_unresponsive(primary));
        sources.record(primary, default, Some(SLOW_FAILURE));
        assert!(sources.is_unresponsive(primary));
        sources.record(primary, default, None);
        assert!(!sources.is_unresponsive(primary));
        tokio::time::advance(TIMEOUT_MEMORY).await;
        assert_eq!(sources.for_primary(primary), [own, default]);
    }

    #[test]
    fn error_names_every_source_address() {
        let describe = |attempts: [(&str, &str); 2]| {
            describe_attempts(attempts.map(|(reason, from)| (reason.to_owned(), ip(from))).into())
        };
        assert_eq!(describe([("no", "::2"), ("no", "::1")]), "no (requested from ::1 and ::2)");
        assert_eq!(
            describe([("b", "::2"), ("a", "::")]),
            "a (requested from the default address), b (requested from ::2)"
        );
    }
}
