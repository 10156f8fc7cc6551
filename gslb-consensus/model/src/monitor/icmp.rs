//! The `icmp` check: sends an ICMP echo request.

use super::table::{CheckInfo, Kind};

pub(super) struct Icmp;

impl Kind for Icmp {
    fn info(&self) -> CheckInfo<'_> {
        CheckInfo { keyword: "icmp", port: None, tls: None, sends_probes: true }
    }

    fn write(&self, _: &mut String) {}
}
