//! Human-readable formats for times and durations.

pub(crate) use gslb_model::moment::{format_timestamps, utc};

pub(crate) fn now_ms() -> u64 {
    u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or_default()
}

/// Formats a timestamp in ms as HH:MM in UTC.
pub(crate) fn minute(ms: u64) -> String {
    utc(ms).get(11..16).unwrap_or("-").to_owned()
}

/// Formats a timestamp in ms as YYYY-MM-DD in UTC.
pub(crate) fn date(ms: u64) -> String {
    utc(ms).get(..10).unwrap_or("-").to_owned()
}

/// Formats a duration in ms with its two largest units, such as `3m 20s`.
pub(crate) fn span(ms: u64) -> String {
    let seconds = ms / 1000;
    let units = [(86_400, "d"), (3_600, "h"), (60, "m"), (1, "s")];
    let Some(first) = units.iter().position(|(scale, _)| seconds >= *scale) else {
        return format!("{ms}ms");
    };
    let mut left = seconds;
    let mut parts = Vec::new();
    for (scale, unit) in units.iter().skip(first).take(2) {
        if left >= *scale {
            parts.push(format!("{}{unit}", left / scale));
            left %= scale;
        }
    }
    parts.join(" ")
}

pub(crate) fn ago(then_ms: u64, now_ms: u64) -> String {
    match now_ms.saturating_sub(then_ms) {
        0..1000 => "just now".to_owned(),
        ms => format!("{} ago", span(ms)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_have_at_most_two_units() {
        for (ms, text) in [
            (7, "7ms"),
            (1_999, "1s"),
            (60_000, "1m"),
            (200_000, "3m 20s"),
            (3_601_000, "1h"),
            (90_000_000, "1d 1h"),
        ] {
            assert_eq!(span(ms), text);
        }
        assert_eq!(utc(0), "1970-01-01 00:00:00Z");
    }
}
