//! `agent`: a one-line status, as from the agents of HAProxy (`up 75%`, `drain`, `maint`).

use super::fields::{number, optional, port, text};
use super::table::{About, Kind};
use crate::document::input::Fields;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AgentCheck {
    /// Port; an endpoint's own probe port goes before it.
    pub port: u16,
    /// What it is told first, if it waits for that.
    pub send: Option<String>,
}

pub(super) const FIELDS: &[&str] = &["port", "send"];

pub(super) fn read(fields: &Fields<'_, '_>) -> Option<AgentCheck> {
    let send = text(fields, "send");
    port(fields, None).map(|port| AgentCheck { port, send })
}

impl Kind for AgentCheck {
    fn about(&self) -> About<'_> {
        About { word: "agent", port: Some(self.port), tls: None, is_sent: true }
    }

    fn write(&self, out: &mut String) {
        number(out, "port", self.port);
        optional(out, "send", self.send.as_ref());
    }
}
