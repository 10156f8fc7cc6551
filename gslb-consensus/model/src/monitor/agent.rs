//! The `agent` check: reads a one-line status in the format of HAProxy's agent check (`up 75%`, `drain`, `maint`).

use super::fields::{number, optional, port, text};
use super::table::{CheckInfo, Kind};
use crate::document::input::Fields;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AgentCheck {
    /// The port to probe, unless the endpoint has its own probe port.
    pub port: u16,
    /// Text to send first, for agents that wait for a request.
    pub send: Option<String>,
}

pub(super) const FIELDS: &[&str] = &["port", "send"];

pub(super) fn read(fields: &Fields<'_, '_>) -> Option<AgentCheck> {
    let send = text(fields, "send");
    port(fields, None).map(|port| AgentCheck { port, send })
}

impl Kind for AgentCheck {
    fn info(&self) -> CheckInfo<'_> {
        CheckInfo { keyword: "agent", port: Some(self.port), tls: None, sends_probes: true }
    }

    fn write(&self, out: &mut String) {
        number(out, "port", self.port);
        optional(out, "send", self.send.as_ref());
    }
}
