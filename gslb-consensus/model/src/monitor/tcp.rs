//! The `tcp` check: opens a TCP connection, and optionally sends and expects text.

use super::fields::{number, optional, port, text};
use super::table::{CheckInfo, Kind};
use crate::document::input::Fields;
use crate::document::write::quoted;
use serde::{Deserialize, Serialize};
use std::fmt::Write as _;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TcpCheck {
    /// The port to probe, unless the endpoint has its own probe port.
    pub port: u16,
    /// Text to send after connecting.
    pub send: Option<String>,
    /// Text that must occur in the first 64 KiB of the response.
    pub expect: Option<String>,
    /// Further send and expect steps, performed in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<TcpStep>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TcpStep {
    pub send: Option<String>,
    pub expect: Option<String>,
}

const STEPS_MAX: usize = 16;

pub(super) const FIELDS: &[&str] = &["port", "send", "expect", "steps"];

pub(super) fn read(fields: &Fields<'_, '_>) -> Option<TcpCheck> {
    let (send, expect) = (text(fields, "send"), text(fields, "expect"));
    let mut steps = Vec::new();
    for step in fields.tables("steps", "expect") {
        steps.push(TcpStep { send: text(&step, "send"), expect: text(&step, "expect") });
        step.finish();
    }
    if steps.len() > STEPS_MAX {
        fields.error("steps", format!("at most {STEPS_MAX} steps are possible"));
    }
    port(fields, None).map(|port| TcpCheck { port, send, expect, steps })
}

impl Kind for TcpCheck {
    fn info(&self) -> CheckInfo<'_> {
        CheckInfo { keyword: "tcp", port: Some(self.port), tls: None, sends_probes: true }
    }

    fn write(&self, out: &mut String) {
        number(out, "port", self.port);
        optional(out, "send", self.send.as_ref());
        optional(out, "expect", self.expect.as_ref());
        if self.steps.is_empty() {
            return;
        }
        out.push_str("steps = [\n");
        for step in &self.steps {
            let parts = [("send", &step.send), ("expect", &step.expect)];
            let parts = parts
                .into_iter()
                .filter_map(|(key, text)| Some(format!("{key} = {}", quoted(text.as_ref()?))));
            let _ = writeln!(out, "  {{ {} }},", parts.collect::<Vec<_>>().join(", "));
        }
        out.push_str("]\n");
    }
}
