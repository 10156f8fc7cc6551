//! Formats timestamps for display. The replicated state stores them in ms since the Unix epoch.

use jiff::Timestamp;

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
}
