//! Number and time formats for the console's pages.

use crate::print::utc;

/// Formats a rate in queries per second with at most three digits.
pub(in crate::console) fn rate(queries: f64) -> String {
    match queries {
        q if q >= 999_500.0 => format!("{:.1} M", q / 1e6),
        q if q >= 99_950.0 => format!("{:.0} k", q / 1e3),
        q if q >= 999.5 => format!("{:.1} k", q / 1e3),
        q if q >= 9.95 => format!("{q:.0}"),
        q if q >= 0.05 => format!("{q:.1}"),
        _ => "0".to_owned(),
    }
}

/// Formats a change in query rate like `rate`, but with a sign.
pub(in crate::console) fn difference(queries: f64) -> String {
    match rate(queries.abs()).as_str() {
        "0" => "0".to_owned(),
        size if queries < 0.0 => format!("\u{2212}{size}"),
        size => format!("+{size}"),
    }
}

/// Formats a response time in µs as whole milliseconds.
pub(in crate::console) fn response_time(us: u32) -> String {
    if us < 1_000 { "< 1 ms".to_owned() } else { format!("{} ms", us / 1_000) }
}

/// Formats a timestamp in ms as HH:MM:SS in UTC.
pub(in crate::console) fn clock(ms: u64) -> String {
    utc(ms).get(11..19).unwrap_or("-").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_have_at_most_three_digits() {
        for (queries, shown) in [
            (0.01, "0"),
            (0.44, "0.4"),
            (9.94, "9.9"),
            (9.96, "10"),
            (999.4, "999"),
            (999.6, "1.0 k"),
            (16_540.0, "16.5 k"),
            (108_200.0, "108 k"),
            (1_250_000.0, "1.2 M"),
        ] {
            assert_eq!(rate(queries), shown, "{queries}");
        }
        assert_eq!((difference(-9_800.0), difference(0.01)), ("\u{2212}9.8 k".into(), "0".into()));
        assert_eq!(clock(1_000_000_000_000), "01:46:40");
    }
}
