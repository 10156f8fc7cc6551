//! The result of one probe.

use super::failure::{Evidence, Failure};
use gslb_api::BalancerLoad;
use std::time::Duration;

/// Maximum length of a reason, in bytes. The reason is replicated and stored with each vote. A certificate error
/// with the longest host name must fit.
pub(crate) const REASON_LEN_MAX: usize = 300;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Passed {
    pub reason: String,
    /// A warning despite the successful check, such as a certificate that expires soon.
    pub warning: Option<String>,
    /// Share of the target's backend servers that are up, in percent, if the target reports it.
    pub level: Option<u8>,
    /// The load of a load balancer, if it reports one.
    pub load: Option<BalancerLoad>,
    /// The time that the check waited for optional pages after it had its result. It is no part of the response time.
    pub optional_wait: Duration,
}

impl Passed {
    pub fn with_reason(reason: impl Into<String>) -> Self {
        let optional_wait = Duration::ZERO;
        Self { reason: reason.into(), warning: None, level: None, load: None, optional_wait }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observation {
    pub ok: bool,
    pub reason: String,
    pub took: Duration,
    pub warning: Option<String>,
    /// For a failed probe, how strongly the failure indicates that the endpoint is down.
    pub evidence: Evidence,
    pub level: Option<u8>,
    pub load: Option<BalancerLoad>,
}

impl Observation {
    pub fn passed(passed: Passed, took: Duration) -> Self {
        let Passed { reason, warning, level, load, optional_wait } = passed;
        let took = took.saturating_sub(optional_wait);
        let (reason, warning, evidence) =
            (shorten(reason), warning.map(shorten), Evidence::Doubtful);
        Self { ok: true, reason, took, warning, evidence, level, load }
    }

    pub fn failed(failure: impl Into<Failure>, took: Duration) -> Self {
        let Failure { reason, evidence } = failure.into();
        let (reason, warning, level, load) = (shorten(reason), None, None, None);
        Self { ok: false, reason, took, warning, evidence, level, load }
    }

    /// Swaps success and failure, for a monitor with `invert`. A probe that was not sent is no success.
    pub fn inverted(self) -> Self {
        if !self.ok && self.evidence <= Evidence::NotTried {
            return self;
        }
        let (reason, evidence) =
            (shorten(format!("inverted: {}", self.reason)), Evidence::Doubtful);
        Self { ok: !self.ok, reason, evidence, ..self }
    }
}

/// Reduces a reason to a single line of at most [`REASON_LEN_MAX`] bytes.
fn shorten(reason: String) -> String {
    let reason = strip_os_error_codes(&reason);
    let mut line: String = reason.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    if line.len() > REASON_LEN_MAX {
        let end = (0..=REASON_LEN_MAX).rev().find(|at| line.is_char_boundary(*at)).unwrap_or(0);
        line.truncate(end);
    }
    line
}

/// Removes the "(os error N)" suffixes from a reason, because the number only repeats the message.
fn strip_os_error_codes(reason: &str) -> String {
    let mut stripped = String::with_capacity(reason.len());
    let mut rest = reason;
    while let Some((before, after)) = rest.split_once(" (os error ") {
        stripped.push_str(before);
        let number = after.trim_start_matches(|c: char| c.is_ascii_digit());
        match number.strip_prefix(')') {
            Some(after) => rest = after,
            None => {
                stripped.push_str(" (os error ");
                rest = after;
            }
        }
    }
    stripped + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_is_truncated_to_one_line() {
        let long = format!("a\nb{}", "\u{e9}".repeat(REASON_LEN_MAX));
        let observation = Observation::failed(long, Duration::ZERO);
        assert!(observation.reason.starts_with("a b\u{e9}"));
        assert!(observation.reason.len() <= REASON_LEN_MAX);
        assert!(observation.reason.len() >= REASON_LEN_MAX - 1);
    }

    #[test]
    fn os_error_codes_are_stripped() {
        for (error, expected) in [
            ("Connection refused (os error 111)", "Connection refused"),
            ("a: b (os error 1); c: d (os error 22)", "a: b; c: d"),
            ("HTTP 200 (os error x)", "HTTP 200 (os error x)"),
        ] {
            assert_eq!(Observation::failed(error, Duration::ZERO).reason, expected);
        }
    }
}
