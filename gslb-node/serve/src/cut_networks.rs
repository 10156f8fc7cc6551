//! Tracks the networks that are rate-limited, so that a real resolver among them can be reported.

use gslb_sync::IgnorePoison;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// How long a network is reported after it was last rate-limited.
const LATELY: Duration = Duration::from_secs(60);
/// Maximum number of tracked networks. Spoofed queries can come from any number of networks.
const NETWORKS: usize = 1_024;
const TOLD: usize = 5;

/// A network whose answers were recently rate-limited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CutNetwork {
    /// First address of the network's /24 or /56.
    pub network: IpAddr,
    /// Percentage of answers that were truncated or dropped in the last second in which the network exceeded the limit.
    pub percent: u8,
}

#[derive(Debug)]
struct Cut {
    at: Instant,
    percent: u8,
}

#[derive(Debug, Default)]
pub(super) struct CutNetworks(Mutex<HashMap<IpAddr, Cut>>);

impl CutNetworks {
    /// Records that only `unlimited` of `answers` answers to `source` were sent in full within one second. Skips the
    /// update if the lock is busy, so that workers never block.
    pub(super) fn note(&self, source: IpAddr, answers: u32, whole: u32, at: Instant) {
        let Ok(mut networks) = self.0.try_lock() else { return };
        let network = network_of(source);
        if networks.len() >= NETWORKS && !networks.contains_key(&network) {
            networks.retain(|_, cut| at.saturating_duration_since(cut.at) < LATELY);
            if networks.len() >= NETWORKS {
                return;
            }
        }
        let percent = 100 * answers.saturating_sub(whole) / answers.max(1);
        networks.insert(network, Cut { at, percent: u8::try_from(percent).unwrap_or(100) });
    }

    /// Returns the recently rate-limited networks, highest percentage first.
    pub(super) fn told(&self, now: Instant) -> Vec<CutNetwork> {
        let networks = self.0.lock().ignore_poison();
        let lately =
            networks.iter().filter(|(_, cut)| now.saturating_duration_since(cut.at) < LATELY);
        let mut told: Vec<CutNetwork> = lately
            .map(|(network, cut)| CutNetwork { network: *network, percent: cut.percent })
            .collect();
        told.sort_by_key(|cut| (std::cmp::Reverse(cut.percent), cut.network));
        told.truncate(TOLD);
        told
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
    fn a_network_is_told_for_a_minute_and_a_flood_of_them_takes_no_memory() {
        let (cuts, start) = (CutNetworks::default(), Instant::now());
        let at = |text: &str| text.parse::<IpAddr>().unwrap();
        cuts.note(at("192.0.2.77"), 2_000, 1_200, start);
        cuts.note(at("2001:db8:0:12ff::1"), 1_000, 500, start);
        let told = |seconds| {
            let told = cuts.told(start + Duration::from_secs(seconds));
            told.iter().map(|cut| format!("{} {}", cut.network, cut.percent)).collect::<Vec<_>>()
        };
        assert_eq!(told(59), ["2001:db8:0:1200:: 50", "192.0.2.0 40"]);
        assert_eq!(told(60), [""; 0]);
        for n in 0..5_000 {
            cuts.note(IpAddr::V4(Ipv4Addr::from_bits(n << 8)), 600, 500, start);
        }
        assert_eq!(cuts.0.lock().unwrap().len(), NETWORKS);
        assert_eq!(told(1).len(), TOLD);
    }
}
