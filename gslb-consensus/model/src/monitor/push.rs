//! The `push` check: the endpoint sends heartbeats, and is down after `fall` intervals without a heartbeat.

use super::table::{CheckInfo, Kind};

pub(super) struct Push;

impl Kind for Push {
    fn info(&self) -> CheckInfo<'_> {
        CheckInfo { keyword: "push", port: None, tls: None, sends_probes: false }
    }

    fn write(&self, _: &mut String) {}
}
