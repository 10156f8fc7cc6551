//! The `push` check: the endpoint sends heartbeats, and is down after `fall` intervals without a heartbeat.

use super::table::{About, Kind};

pub(super) struct Push;

impl Kind for Push {
    fn about(&self) -> About<'_> {
        About { word: "push", port: None, tls: None, is_sent: false }
    }

    fn write(&self, _: &mut String) {}
}
