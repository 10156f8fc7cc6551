//! Tracks the client networks that are rate-limited. They are reported to operators, because one of them may be a
//! legitimate resolver.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::{Duration, Instant};

/// How long a network is reported after it was last rate-limited.
const REPORT_DURATION: Duration = Duration::from_secs(60);
/// Maximum number of tracked networks. Spoofed queries can come from any number of networks.
const NETWORKS_MAX: usize = 1_024;
const REPORTED_MAX: usize = 5;

/// A network whose answers were recently rate-limited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitedNetwork {
    /// First address of the network's /24 or /56.
    pub network: IpAddr,
    /// Percentage of answers that were truncated or dropped in the last second in which the network exceeded the limit.
    pub percent: u8,
}

#[derive(Debug)]
struct LimitEvent {
    at: Instant,
    percent: u8,
}

#[derive(Debug, Default)]
pub(super) struct LimitedNetworks(Mutex<HashMap<IpAddr, LimitEvent>>);

impl LimitedNetworks {
    /// Records that `source` was rate-limited. `answers` is its number of answers within one second, and `unlimited` is
    /// how many of them were sent in full. Skips the update if the lock is busy, so that workers never block.
    pub(super) fn record(&self, source: IpAddr, answers: u32, unlimited: u32, at: Instant) {
        let Some(mut networks) = self.0.try_lock() else { return };
        let network = network_of(source);
        if networks.len() >= NETWORKS_MAX && !networks.contains_key(&network) {
            networks.retain(|_, event| at.saturating_duration_since(event.at) < REPORT_DURATION);
            if networks.len() >= NETWORKS_MAX {
                return;
            }
        }
        let percent = 100 * answers.saturating_sub(unlimited) / answers.max(1);
        networks.insert(network, LimitEvent { at, percent: u8::try_from(percent).unwrap_or(100) });
    }

    /// Returns the recently rate-limited networks, highest percentage first.
    pub(super) fn report(&self, now: Instant) -> Vec<LimitedNetwork> {
        let networks = self.0.lock();
        let recent = networks
            .iter()
            .filter(|(_, event)| now.saturating_duration_since(event.at) < REPORT_DURATION);
        let mut report: Vec<LimitedNetwork> = recent
            .map(|(network, event)| LimitedNetwork { network: *network, percent: event.percent })
            .collect();
        report.sort_by_key(|network| (std::cmp::Reverse(network.percent), network.network));
        report.truncate(REPORTED_MAX);
        report
    }
}

/// Returns the network that counts as one source: an IPv4 /24 or an IPv6 /56.
pub(super) fn network_of(source: IpAddr) -> IpAddr {
    match source.to_canonical() {
        IpAddr::V4(v4) => IpAddr::V4(Ipv4Addr::from_bits(v4.to_bits() >> 8 << 8)),
        IpAddr::V6(v6) => IpAddr::V6(Ipv6Addr::from_bits(v6.to_bits() >> 72 << 72)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_expire_and_table_is_bounded() {
        let (limited, start) = (LimitedNetworks::default(), Instant::now());
        let at = |text: &str| text.parse::<IpAddr>().unwrap();
        limited.record(at("192.0.2.77"), 2_000, 1_200, start);
        limited.record(at("2001:db8:0:12ff::1"), 1_000, 500, start);
        let report_after = |seconds| {
            let report = limited.report(start + Duration::from_secs(seconds));
            report
                .iter()
                .map(|network| format!("{} {}", network.network, network.percent))
                .collect::<Vec<_>>()
        };
        assert_eq!(report_after(59), ["2001:db8:0:1200:: 50", "192.0.2.0 40"]);
        assert_eq!(report_after(60), [""; 0]);
        for n in 0..5_000 {
            limited.record(IpAddr::V4(Ipv4Addr::from_bits(n << 8)), 600, 500, start);
        }
        assert_eq!(limited.0.lock().len(), NETWORKS_MAX);
        assert_eq!(report_after(1).len(), REPORTED_MAX);
    }
}
