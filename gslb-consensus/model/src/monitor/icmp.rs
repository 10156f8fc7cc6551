//! The `icmp` check: sends an ICMP echo request.

use super::table::{About, Kind};

pub(super) struct Icmp;

impl Kind for Icmp {
    fn about(&self) -> About<'_> {
        About { word: "icmp", port: None, tls: None, is_sent: true }
    }

    fn write(&self, _: &mut String) {}
}
