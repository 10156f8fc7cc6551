//! Formats and parses timestamps. The replicated state stores them in ms since the Unix epoch.

use crate::document::units::parse_ms;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

/// Parses a point in time, given as a duration before `now_ms` or as an ISO 8601 date with an optional time. A time
/// without an offset is in UTC.
pub fn parse_moment(text: &str, now_ms: u64) -> Result<u64, String> {
    let text = text.trim();
    let in_utc = || TimeZone::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok();
    match text.parse::<Timestamp>().ok().or_else(in_utc) {
        Some(moment) => Ok(u64::try_from(moment.as_millisecond()).unwrap_or(0)),
        None => parse_ms(text).map(|ago_ms| now_ms.saturating_sub(ago_ms)).map_err(|_| {
            format!("expected a duration such as 2h or 90d, or a time in UTC such as 2026-12-30T04:15, not {text:?}")
        }),
    }
}

pub fn utc(ms: u64) -> String {
    let moment = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    moment.map_or_else(|| "-".to_owned(), |t| t.strftime("%Y-%m-%d %H:%M:%SZ").to_string())
}

/// Replaces the timestamps in a text with UTC dates. Replicated texts contain a timestamp as `1792130400000 ms`, and a
/// freeze period as `1792130400000/1792140400000`.
pub fn format_timestamps(text: &str) -> String {
    /// Number of digits in a timestamp. Shorter numbers are durations, and longer numbers are not plausible dates.
    const DIGITS: std::ops::RangeInclusive<usize> = 12..=14;
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find(|c: char| c.is_ascii_digit()) {
        let (before, from) = rest.split_at(at);
        let length = from.find(|c: char| !c.is_ascii_digit()).unwrap_or(from.len());
        let (digits, after) = from.split_at(length);
        out.push_str(before);
        let in_range = before.ends_with('/') || after.starts_with('/');
        let unit = after.strip_prefix(" ms");
        match digits.parse().ok().filter(|_| DIGITS.contains(&length)) {
            Some(ms) if unit.is_some() || in_range => {
                out.push_str(&utc(ms));
                rest = unit.unwrap_or(after);
            }
            _ => {
                out.push_str(digits);
                rest = after;
            }
        }
    }
    out + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_are_formatted_but_durations_are_not() {
        for (text, expected) in [
            ("until 1000000000000 ms, by ann", "until 2001-09-09 01:46:40Z, by ann"),
            ("every 300 ms until 1000000000000 ms", "every 300 ms until 2001-09-09 01:46:40Z"),
            (
                "freeze 1000000000000/1000000060000",
                "freeze 2001-09-09 01:46:40Z/2001-09-09 01:47:40Z",
            ),
            ("10.0.0.0/8 and 1000000000000", "10.0.0.0/8 and 1000000000000"),
            ("", ""),
        ] {
            assert_eq!(format_timestamps(text), expected);
        }
    }

    #[test]
    fn moments_are_durations_or_dates() {
        const NOON: u64 = 1_797_768_000_000;
        for text in ["2026-12-20T12:00", "2026-12-20 12:00:00Z", "2026-12-20T13:00+01:00", " 2h"] {
            assert_eq!(parse_moment(text, NOON + 7_200_000), Ok(NOON), "{text}");
        }
        assert_eq!(parse_moment("2026-12-20", 0), Ok(NOON - 43_200_000));
        assert_eq!(parse_moment(&utc(NOON), 0), Ok(NOON));
        assert!(parse_moment("yesterday", NOON).unwrap_err().contains("such as 2h"));
    }
}
