//! Parsing and formatting of durations. Input can be `1500ms`, `30 s`, `1h30m`, `2 hours` or `0.5h`. Output uses a
//! single unit, such as `90m`.

use jiff::{Span, SpanRelativeTo};

pub fn parse_ms(text: &str) -> Result<u64, String> {
    let text = text.trim();
    let plain = text.to_ascii_lowercase();
    if !plain.is_empty() && plain.bytes().all(|b| b.is_ascii_digit() || b == b'.') {
        // Zero needs no unit.
        if plain.bytes().all(|b| b == b'0') {
            return Ok(0);
        }
        return Err(format!("{text:?} has no unit: write {text}s, {text}m or {text}h"));
    }
    let is_thousand = |rest: &str| rest.find(|c: char| !c.is_ascii_digit()) == Some(3);
    if plain.split(',').skip(1).any(is_thousand) {
        return Err(format!(
            "{text:?} is ambiguous (thousands or a fraction): write it without the comma"
        ));
    }
    let span: Option<Span> = plain.parse().ok();
    let duration = span.and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()).ok());
    let whole = duration.filter(|duration| duration.subsec_nanos() % 1_000_000 == 0);
    let ms = whole.and_then(|duration| u64::try_from(duration.as_millis()).ok());
    ms.ok_or_else(|| format!("{text:?} is not a duration, such as 500ms, 10s, 5m, 1h30m or 2d"))
}

/// Formats a duration in ms, using the largest unit that represents it exactly.
pub fn format_ms(ms: u64) -> String {
    for (scale, unit) in [(86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1_000, "s")] {
        if ms > 0 && ms.is_multiple_of(scale) {
            return format!("{}{unit}", ms / scale);
        }
    }
    format!("{ms}ms")
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn durations_parse_in_common_formats() {
        for (text, ms) in [
            ("1500ms", 1_500),
            ("30s", 30_000),
            ("1m", 60_000),
            ("2h", 7_200_000),
            ("7d", 604_800_000),
            (" 30 s ", 30_000),
            ("30 Sec", 30_000),
            ("5 MIN", 300_000),
            ("5M", 300_000),
            ("1h30m", 5_400_000),
            ("1 hour, 30 minutes", 5_400_000),
            ("1.5h", 5_400_000),
            ("0,5s", 500),
            ("01:30:00", 5_400_000),
            ("PT30S", 30_000),
            ("2w", 1_209_600_000),
            ("0", 0),
            ("0ms", 0),
        ] {
            assert_eq!(parse_ms(text), Ok(ms), "{text}");
        }
    }

    #[test]
    fn invalid_durations_give_helpful_errors() {
        for (text, reason) in [
            ("5", "\"5\" has no unit: write 5s, 5m or 5h"),
            ("1.5", "has no unit"),
            ("1,500ms", "thousands or a fraction"),
            ("", "is not a duration"),
            ("s", "is not a duration"),
            ("-1s", "is not a duration"),
            ("5s ago", "is not a duration"),
            ("1 month", "is not a duration"),
            ("0.1ms", "is not a duration"),
            ("99999999999999999999s", "is not a duration"),
            ("10 x", "is not a duration"),
        ] {
            let error = parse_ms(text).unwrap_err().to_string();
            assert!(error.contains(reason), "{text}: {error}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(13),
            ..ProptestConfig::default()
        })]

        /// Formatting and parsing round-trip for durations of up to a hundred years, in every unit.
        #[test]
        fn what_is_written_is_read_as_the_same(
            number in 0_u64..36_525,
            scale in prop::sample::select(vec![1, 1_000, 60_000, 3_600_000, 86_400_000]),
        ) {
            let ms: u64 = number * scale;
            let text = format_ms(ms);
            prop_assert_eq!(parse_ms(&text), Ok(ms), "{}", text);
            let spaced = text.replace(|c: char| c.is_ascii_alphabetic(), "") + " "
                + text.trim_start_matches(|c: char| c.is_ascii_digit());
            prop_assert_eq!(parse_ms(&spaced.to_uppercase()), Ok(ms), "{}", spaced);
        }

        /// A duration written with several units is the sum of its parts.
        #[test]
        fn units_add_up(d in 0_u64..400, h in 0_u64..24, m in 0_u64..60, s in 0_u64..60) {
            let ms = ((d * 24 + h) * 60 + m) * 60_000 + s * 1_000;
            prop_assert_eq!(parse_ms(&format!("{d}d{h}h{m}m{s}s")), Ok(ms));
            prop_assert_eq!(parse_ms(&format!("{d} days {h} hours {m} min {s} sec")), Ok(ms));
        }

        /// Parsing never panics, and every error message starts with the input.
        #[test]
        fn any_text_is_read_or_refused(text in "[0-9a-zA-Z .,:+-]{0,12}") {
            if let Err(error) = parse_ms(&text) {
                let typed = format!("{:?}", text.trim());
                prop_assert!(error.to_string().starts_with(&typed), "{}", error);
            }
        }
    }
}
