//! The limits above which an endpoint that is up counts as degraded.

use super::Monitor;
use super::balancer::BalancerKind;
use super::fields::field;
use super::table::Check;
use crate::document::input::Fields;
use crate::document::units::format_ms;
use crate::limits;
use crate::traffic::share::{self, Share};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DegradeLimits {
    /// Share of the recent probes that must fail or be slow. `None` if failed probes degrade no endpoint.
    pub bad_probes: Option<Share>,
    /// Time after which a successful probe counts as slow, in ms.
    pub response_time_ms: Option<u32>,
    /// Share of a load balancer's requests that may fail, per mille.
    pub errors_per_mille: Option<u16>,
    /// Whether rare errors count, and the limits that are not set are automatic.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_auto: bool,
    /// Whether `is_auto` is set only because the file omits `degrade`. A pool with an elected leader then ignores it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_implied: bool,
}

/// The limits of `degrade = "20%"`, which the stored form omits.
impl Default for DegradeLimits {
    fn default() -> Self {
        Self {
            bad_probes: Some(Share::FIFTH),
            response_time_ms: None,
            errors_per_mille: None,
            is_auto: false,
            is_implied: false,
        }
    }
}

impl Monitor {
    pub fn learns_response_time(&self) -> bool {
        self.degrade.is_auto && self.degrade.response_time_ms.is_none()
    }

    /// Returns whether `degrade` is `"auto"` if the file omits it.
    pub(crate) fn is_auto_by_default(&self) -> bool {
        is_auto_by_default(&self.check, self.invert)
    }

    /// Returns whether pools shed the share of requests that this monitor's load balancer fails.
    pub fn sheds_errors(&self) -> bool {
        self.degrade.is_auto
            && self.degrade.errors_per_mille.is_none()
            && matches!(&self.check, Check::Balancer(it) if it.can_count_errors())
    }
}

/// The probes of an inverted check pass by failing, so their times and errors do not describe the endpoint.
fn is_auto_by_default(check: &Check, invert: bool) -> bool {
    check.sends_probes() && !invert
}

impl DegradeLimits {
    /// The share of failed requests above which a pool sheds traffic with `degrade = "auto"`, per mille.
    pub const AUTO_ERRORS_PER_MILLE: u16 = 20;

    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub fn declares_auto(&self) -> bool {
        self.is_auto && !self.is_implied
    }

    /// Returns these limits without an `"auto"` that is only the default.
    pub fn without_implied_auto(self) -> Self {
        Self { is_auto: self.declares_auto(), is_implied: false, ..self }
    }

    pub(crate) fn read(
        fields: &Fields<'_, '_>,
        check: Option<&Check>,
        invert: bool,
        timeout_ms: u64,
    ) -> Self {
        let is_implied =
            !fields.has("degrade") && check.is_some_and(|it| is_auto_by_default(it, invert));
        let mut is_auto = is_implied;
        let bad_probes = match fields.text("degrade") {
            Some(text) if text.trim().eq_ignore_ascii_case("auto") => {
                is_auto = true;
                Some(Share::FIFTH)
            }
            Some(text) if text.trim().eq_ignore_ascii_case("off") => None,
            Some(text) => {
                let expected =
                    "expected \"auto\", \"off\", or a share from 1% to 100% such as \"20%\"";
                text.parse().map_err(|_| fields.error("degrade", expected)).ok()
            }
            None => Some(Share::FIFTH),
        };
        let response_time_ms = fields
            .has("max_response_time")
            .then(|| fields.duration_ms("max_response_time", 1, limits::TIMEOUT_MS_MAX, 1) as u32);
        if response_time_ms.is_some_and(|ms| u64::from(ms) >= timeout_ms) {
            let timeout = format_ms(timeout_ms);
            let message =
                format!("must be shorter than timeout ({timeout}), at which a probe fails");
            fields.error("max_response_time", message);
        }
        let errors_per_mille = fields.text("max_errors").and_then(|text| {
            share::per_mille(text).map_err(|expected| fields.error("max_errors", expected)).ok()
        });
        if let Some(check) = check {
            check_kind(fields, check);
        }
        Self { bad_probes, response_time_ms, errors_per_mille, is_auto, is_implied }
    }

    pub(crate) fn write(monitor: &Monitor, out: &mut String) {
        let limits = &monitor.degrade;
        match limits.bad_probes {
            _ if limits.is_implied => {}
            _ if limits.is_auto => field(out, "degrade", &"auto"),
            Some(Share::FIFTH) if !monitor.is_auto_by_default() => {}
            Some(share) => field(out, "degrade", &share),
            None => field(out, "degrade", &"off"),
        }
        if let Some(ms) = limits.response_time_ms {
            field(out, "max_response_time", &format_ms(ms.into()));
        }
        if let Some(per_mille) = limits.errors_per_mille {
            field(out, "max_errors", &share::write_per_mille(per_mille));
        }
    }
}

/// Reports the limits that a check of this kind could never exceed.
fn check_kind(fields: &Fields<'_, '_>, check: &Check) {
    let refuse = |key: &'static str, message: &str| {
        if fields.has(key) {
            fields.error(key, message);
        }
    };
    match check {
        // The reader of monitors refuses all probe settings in a calculated monitor.
        Check::Calculated(_) => return,
        Check::Push => ["degrade", "max_response_time"]
            .into_iter()
            .for_each(|key| refuse(key, "not allowed in a push monitor, which sends no probes")),
        _ => {}
    }
    match check {
        Check::Balancer(check) if check.program == BalancerKind::Haproxy => {}
        Check::Balancer(check) if check.reads_default_page() => {
            let path = check.program.path_of_backends().unwrap_or_default();
            refuse("max_errors", &format!("needs a `path` that counts errors: {path}"));
        }
        Check::Balancer(_) => {}
        _ => refuse(
            "max_errors",
            "needs a monitor of kind haproxy, nginx or envoy. For failed probes, use `degrade`",
        ),
    }
}

#[cfg(test)]
mod tests {
    use crate::document;

    /// Returns the settings after a round trip through the canonical form, or the error.
    fn read(kind: &str, settings: &str) -> Result<(u8, u32, u16), String> {
        let parse = |text: &str| document::read(text, None, &|_| Err(String::new()));
        let text = format!("[[monitors]]\nid = \"m\"\nkind = \"{kind}\"\n{settings}\n");
        let config = parse(&text).map_err(|errors| errors.to_string())?;
        assert_eq!(parse(&document::write(&config)).unwrap(), config);
        let limits = config.monitors["m"].degrade;
        Ok((
            limits.bad_probes.map_or(0, |share| share.percent()),
            limits.response_time_ms.unwrap_or(0),
            limits.errors_per_mille.unwrap_or(0),
        ))
    }

    #[test]
    fn limits_survive_an_export() {
        for (kind, settings, expected) in [
            ("http", "", (20, 0, 0)),
            ("http", "degrade = \"20 %\"", (20, 0, 0)),
            ("http", "degrade = \"Auto\"\nmax_response_time = \"2s\"", (20, 2_000, 0)),
            ("http", "degrade = \"Off\"", (0, 0, 0)),
            ("http", "degrade = \"100%\"\nmax_response_time = \"2999ms\"", (100, 2_999, 0)),
            ("haproxy", "max_errors = \"0.5%\"", (20, 0, 5)),
            ("envoy", "path = \"/stats\"\nmax_errors = \"2%\"", (20, 0, 20)),
        ] {
            assert_eq!(read(kind, settings), Ok(expected), "{settings}");
        }
    }

    #[test]
    fn limits_without_an_effect_are_refused() {
        for (kind, settings, expected) in [
            ("http", "degrade = \"0%\"", "\"off\""),
            ("http", "degrade = \"101%\"", "1% to 100%"),
            ("http", "max_response_time = \"3s\"", "shorter than timeout (3s)"),
            ("http", "max_errors = \"2%\"", "haproxy, nginx or envoy"),
            ("envoy", "max_errors = \"2%\"", "/stats/prometheus"),
            ("push", "degrade = \"30%\"", "push monitor"),
        ] {
            let error = read(kind, settings).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
