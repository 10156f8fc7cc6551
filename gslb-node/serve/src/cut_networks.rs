//! The networks that are rate-limited, so that a resolver among them can be reported.

use gslb_sync::IgnorePoison;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// What is older is over.
const LATELY: Duration = Duration::from_secs(60);
/// More are not told apart: forged queries come from everywhere.
const NETWORKS: usize = 1_024;
const TOLD: usize = 5;

/// A network that lately got less than all of its answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CutNetwork {
    /// The first address of its /24 or /56.
    pub network: IpAddr,
    /// How many of its answers were cut in the last second that it was above the limit, percent.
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
    /// Notes that of so many answers to a source within a second only so many were sent whole. Who answers never waits.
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

    /// Those that were cut lately, the most first.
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

/// The network that counts as one source: a /24 of IPv4, a /56 of IPv6.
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
