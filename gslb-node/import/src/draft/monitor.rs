//! A monitor, described by the fields in docs/reference/fields.md. Fields that `apply` would reject are dropped with a
//! note.

use crate::write::quoted;
use gslb_model::document::units::format_ms;
use gslb_model::limits::RISE_FALL_MAX;
use std::collections::BTreeMap;
use toml::Value;

#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Monitor {
    pub(crate) kind: &'static str,
    /// Field values by field name, formatted as TOML.
    pub(crate) fields: BTreeMap<&'static str, String>,
    /// The monitors that a calculated monitor combines.
    pub(crate) children: Vec<Self>,
    /// Name of the monitor in the source configuration.
    pub(crate) name: Option<String>,
}

impl Monitor {
    pub fn new(kind: &'static str) -> Self {
        Self { kind, fields: BTreeMap::new(), children: Vec::new(), name: None }
    }

    /// Builds a calculated monitor that is up while `need` of `children` are up. `need` is `all`, `any` or a number.
    /// The children must not be calculated monitors themselves.
    pub fn calculated(children: Vec<Self>, need: &str) -> Self {
        Self { children, ..Self::new("calculated") }.with("need", need)
    }

    #[must_use]
    pub fn named(self, name: impl Into<String>) -> Self {
        Self { name: Some(name.into()), ..self }
    }

    #[must_use]
    pub fn with(mut self, field: &'static str, value: impl Into<Value>) -> Self {
        self.fields.insert(field, format_toml(&value.into()));
        self
    }

    #[must_use]
    pub fn with_some(self, field: &'static str, value: Option<impl Into<Value>>) -> Self {
        match value {
            Some(value) => self.with(field, value),
            None => self,
        }
    }

    /// Sets the Host header as HTTP clients send it: with the port, unless that is the default of the scheme.
    #[must_use]
    pub(crate) fn with_authority(self, host: Option<&str>, port: Option<u16>) -> Self {
        let port = port.filter(|port| *port != if self.is_https() { 443 } else { 80 });
        let authority = |host: &str| port.map_or(host.to_owned(), |port| format!("{host}:{port}"));
        self.with_some("host", host.map(authority))
    }

    #[must_use]
    pub fn with_ms(self, field: &'static str, ms: u64) -> Self {
        self.with(field, format_ms(ms))
    }

    /// Sets the interval, `fall` and `rise`, so that a failure takes as long to detect as in the source. The interval
    /// therefore also applies after a failed probe, and grows if `fall` exceeds its limit.
    #[must_use]
    pub fn with_timing(self, interval_ms: u64, fall: u64, rise: u64) -> Self {
        let limit = u64::from(RISE_FALL_MAX);
        let span = fall.max(limit);
        let scaled = |probes: u64| (probes * limit).div_ceil(span).min(limit) as i64;
        let interval_ms = interval_ms.saturating_mul(span) / limit;
        self.with_ms("interval", interval_ms)
            .with_ms("recheck", interval_ms)
            .with("fall", scaled(fall))
            .with("rise", scaled(rise))
    }

    pub fn is_https(&self) -> bool {
        self.kind == "https"
    }

    pub fn is_calculated(&self) -> bool {
        self.kind == "calculated"
    }
}

fn format_toml(value: &Value) -> String {
    match value {
        Value::String(text) => quoted(text),
        Value::Array(all) => {
            format!("[{}]", all.iter().map(format_toml).collect::<Vec<_>>().join(", "))
        }
        Value::Table(all) => {
            let pairs = all.iter().map(|(key, value)| format!("{key} = {}", format_toml(value)));
            format!("{{ {} }}", pairs.collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interval_grows_if_fall_exceeds_its_limit() {
        for (fall, rise, expected) in [
            (20, 30, ["\"2s\"", "20", "20"]),
            (21, 1, ["\"2100ms\"", "20", "1"]),
            (60, 30, ["\"6s\"", "20", "10"]),
        ] {
            let fields = Monitor::new("icmp").with_timing(2_000, fall, rise).fields;
            assert_eq!(["interval", "fall", "rise"].map(|key| &fields[key]), expected);
            assert_eq!(fields["recheck"], fields["interval"]);
        }
    }
}
