//! Limits on the load that a region's load balancers report. Above a limit, traffic is moved away from the region.

use crate::document::input::Fields;
use crate::document::units::format_ms;
use crate::limits;
use crate::traffic::share;
use serde::{Deserialize, Serialize};

/// The load limits of a region. At least one limit is set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoadLimits {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connections: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub response_time_ms: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub errors_per_mille: Option<u16>,
}

impl LoadLimits {
    /// Reads the `limits` of a region, such as `{ connections = 20000, response_time = "300ms", errors = "2%" }`.
    pub(crate) fn read(region: &Fields<'_, '_>) -> Option<Self> {
        let fields = region.table("limits")?;
        let max = i64::from(limits::CONNECTIONS_MAX);
        let connections = fields.has("connections");
        let response_time = fields.has("response_time");
        let errors = fields.text("errors").and_then(|text| {
            share::per_mille(text).map_err(|expected| fields.error("errors", expected)).ok()
        });
        let found = Self {
            connections: connections.then(|| fields.number("connections", 1, max, 1) as u32),
            response_time_ms: response_time
                .then(|| fields.duration_ms("response_time", 1, limits::TIMEOUT_MS_MAX, 1) as u32),
            errors_per_mille: errors,
        };
        fields.finish();
        if found == Self::default() && !fields.has_errors() {
            fields.error("", "needs at least one limit: connections, response_time or errors");
        }
        Some(found)
    }

    pub(crate) fn write(&self) -> String {
        let connections = self.connections.map(|max| format!("connections = {max}"));
        let time = self.response_time_ms.map(|max| format_ms(max.into()));
        let time = time.map(|time| format!("response_time = \"{time}\""));
        let errors = self.errors_per_mille.map(share::write_per_mille);
        let errors = errors.map(|max| format!("errors = \"{max}\""));
        let all: Vec<String> = [connections, time, errors].into_iter().flatten().collect();
        format!("limits = {{ {} }}\n", all.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document;

    fn read(limits: &str) -> Result<Option<LoadLimits>, String> {
        let text = format!("regions = [{{ id = \"fra\", limits = {limits} }}]");
        let config = document::read(&text, None, &|_| Err(String::new()));
        let config = config.map_err(|errors| errors.to_string())?;
        let written = document::read(&document::write(&config), None, &|_| Err(String::new()));
        assert_eq!(written.unwrap(), config);
        Ok(config.regions.values().next().unwrap().limits)
    }

    #[test]
    fn load_limits_parse_and_round_trip() {
        let all = LoadLimits {
            connections: Some(20_000),
            response_time_ms: Some(300),
            errors_per_mille: Some(20),
        };
        let written = "{ connections = 20000, response_time = \"300ms\", errors = \"2%\" }";
        assert_eq!(read(written), Ok(Some(all)));
        let one = |errors_per_mille| LoadLimits { errors_per_mille, ..LoadLimits::default() };
        assert_eq!(read("{ errors = \"0.5 %\" }"), Ok(Some(one(Some(5)))));
        assert_eq!(read("{ errors = \"0,02\" }"), Ok(Some(one(Some(20)))));
        for (invalid, reason) in [
            ("{}", "needs at least one limit"),
            ("{ connections = 0 }", "is not within 1"),
            ("{ errors = \"0.25%\" }", "errors"),
            ("{ errors = \"0%\" }", "errors"),
            ("{ latency = \"1s\" }", "unknown field"),
            ("{ response_time = \"2m\" }", "is not within"),
        ] {
            let error = read(invalid).unwrap_err();
            assert!(error.contains(reason), "{invalid}: {error}");
        }
    }
}
