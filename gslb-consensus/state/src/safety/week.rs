//! Weekly times and spans, evaluated in cluster time at a fixed UTC offset.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

const MINUTE_MS: u64 = 60_000;
pub const WEEK_MS: u64 = 7 * 24 * 60 * MINUTE_MS;
/// Offset of the Unix epoch within its week: 1970 began on a Thursday, three days after Monday.
const EPOCH_MS: u64 = 3 * 24 * 60 * MINUTE_MS;
const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// A UTC offset in minutes. Operators must adjust it for daylight saving time themselves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offset(i16);

/// A time of the week, in ms since Monday 00:00.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WeekTime(u64);

/// A weekly time span, which may wrap around from Sunday to Monday.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WeekSpan {
    pub from: WeekTime,
    pub until: WeekTime,
}

impl Offset {
    /// Converts a timestamp to the local time of the week at this offset, in ms.
    pub fn week_ms(self, at_ms: u64) -> u64 {
        let ahead = i64::from(self.0) * MINUTE_MS as i64;
        (at_ms % WEEK_MS + EPOCH_MS + WEEK_MS).saturating_add_signed(ahead) % WEEK_MS
    }
}

impl WeekTime {
    /// Returns the time from this point of the week forward to `week_ms`, in ms.
    fn until(self, week_ms: u64) -> u64 {
        (week_ms + WEEK_MS - self.0) % WEEK_MS
    }

    /// Returns the latest occurrence of this weekly time at or before `at_ms`.
    pub fn last_before(self, at_ms: u64, offset: Offset) -> u64 {
        at_ms.saturating_sub(self.until(offset.week_ms(at_ms)))
    }
}

impl WeekSpan {
    fn length(self) -> u64 {
        match self.from.until(self.until.0) {
            0 => WEEK_MS,
            length => length,
        }
    }

    /// Returns whether the span contains the whole period of `duration_ms` that starts at `at_ms`.
    pub fn contains(self, at_ms: u64, duration_ms: u64, offset: Offset) -> bool {
        self.from.until(offset.week_ms(at_ms)).saturating_add(duration_ms) < self.length()
    }
}

impl fmt::Display for Offset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (sign, minutes) = (if self.0 < 0 { '-' } else { '+' }, self.0.unsigned_abs());
        write!(f, "{sign}{:02}:{:02}", minutes / 60, minutes % 60)
    }
}

impl FromStr for Offset {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let expected = "expected a distance from UTC, as +01:00 or -05:30";
        let (sign, rest) = match text.trim().split_at_checked(1) {
            Some(("+", rest)) => (1, rest),
            Some(("-", rest)) => (-1, rest),
            _ => return Err(expected),
        };
        let (hours, minutes) =
            parse_clock(rest).filter(|(hours, _)| *hours <= 14).ok_or(expected)?;
        i16::try_from(hours * 60 + minutes).map(|ahead| Self(sign * ahead)).map_err(|_| expected)
    }
}

/// Parses `HH:MM` or `H:MM` into hours and minutes.
fn parse_clock(text: &str) -> Option<(u64, u64)> {
    let (hours, minutes) = text.trim().split_once(':')?;
    let hours = if hours.len() == 1 { format!("0{hours}") } else { hours.to_owned() };
    Some((parse_two_digits(&hours, 23)?, parse_two_digits(minutes, 59)?))
}

/// Parses a day name or its first three letters, ignoring case.
fn day(text: &str) -> Option<usize> {
    let name = text.to_ascii_lowercase();
    let ends = ["day", "sday", "nesday", "rsday", "day", "urday", "day"];
    let mut known = DAYS.iter().zip(ends);
    known.position(|(day, end)| {
        name.strip_prefix(day).is_some_and(|rest| rest.is_empty() || rest == end)
    })
}

/// Parses a two-digit number that is at most `max`.
fn parse_two_digits(text: &str, max: u64) -> Option<u64> {
    let fits = text.len() == 2 && text.bytes().all(|b| b.is_ascii_digit());
    text.parse::<u64>().ok().filter(|number| fits && *number <= max)
}

impl fmt::Display for WeekTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let minutes = self.0 / MINUTE_MS;
        let day = usize::try_from(minutes / (24 * 60)).ok().and_then(|day| DAYS.get(day));
        let (day, of_day) = (day.unwrap_or(&"mon"), minutes % (24 * 60));
        write!(f, "{day} {:02}:{:02}", of_day / 60, of_day % 60)?;
        match self.0 % MINUTE_MS / 1_000 {
            0 => Ok(()),
            seconds => write!(f, ":{seconds:02}"),
        }
    }
}

impl FromStr for WeekTime {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let expected = "expected a day and a time, as `tue 10:00`";
        let (day, time) = text.trim().split_once(' ').ok_or(expected)?;
        let day = self::day(day).ok_or(expected)?;
        let (time, seconds) = match time.rsplit_once(':') {
            Some((time, seconds)) if time.contains(':') => (time, parse_two_digits(seconds, 59)),
            _ => (time, Some(0)),
        };
        let (hours, minutes) = parse_clock(time).ok_or(expected)?;
        let seconds = seconds.ok_or(expected)?;
        Ok(Self(((day as u64 * 24 + hours) * 60 + minutes) * MINUTE_MS + seconds * 1_000))
    }
}

impl fmt::Display for WeekSpan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.from, self.until)
    }
}

impl FromStr for WeekSpan {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (from, until) = text
            .split_once('-')
            .ok_or_else(|| format!("{text:?}: expected a span, as `fri 16:00-mon 06:00`"))?;
        let time = |text: &str| text.parse().map_err(|reason| format!("{text:?}: {reason}"));
        Ok(Self { from: time(from)?, until: time(until)? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Tuesday, 24 November 2026, 10:00 UTC.
    const TUESDAY: u64 = 1_795_514_400_000;

    #[test]
    fn week_times_round_trip_and_errors_explain_syntax() {
        for text in ["fri 16:00-mon 06:00", "mon 00:00-mon 00:00", "sun 23:59-tue 10:05:07"] {
            assert_eq!(text.parse::<WeekSpan>().unwrap().to_string(), text);
        }
        let typed: WeekSpan = "Friday 4:00 - MON 06:00".parse().unwrap();
        assert_eq!(typed.to_string(), "fri 04:00-mon 06:00");
        for (number, name) in (0..).zip([
            "Monday",
            "Tuesday",
            "Wednesday",
            "Thursday",
            "Friday",
            "Saturday",
            "sunday",
        ]) {
            assert_eq!(day(name), Some(number), "{name}");
        }
        for text in ["fri 16:00", "fri-mon", "fri 24:00-mon 06:00", "frid 04:00-mon 06:00", ""] {
            assert!(text.parse::<WeekSpan>().unwrap_err().contains("expected"), "{text}");
        }
        for text in ["+00:00", "-05:30", "+14:00"] {
            assert_eq!(text.parse::<Offset>().unwrap().to_string(), text);
        }
        assert_eq!("+1:00".parse::<Offset>().unwrap().to_string(), "+01:00");
        for text in ["", "1", "+15:00", "+1", "01:00"] {
            assert!(text.parse::<Offset>().is_err(), "{text}");
        }
    }

    #[test]
    fn span_contains_periods_across_week_boundary() {
        let holds = |span: &str, at_ms, duration_ms, offset: &str| {
            let span: WeekSpan = span.parse().unwrap();
            span.contains(at_ms, duration_ms, offset.parse().unwrap())
        };
        assert!(holds("tue 10:00-tue 10:01", TUESDAY, 0, "+00:00"));
        assert!(!holds("tue 10:01-tue 10:00", TUESDAY, 0, "+00:00"));
        assert!(!holds("tue 09:00-tue 10:00", TUESDAY, 0, "+00:00"), "the end is exclusive");
        assert!(holds("tue 11:00-tue 12:00", TUESDAY, 59 * 60_000, "+01:00"));
        assert!(!holds("tue 11:00-tue 12:00", TUESDAY, 60 * 60_000, "+01:00"));
        assert!(holds("sun 22:00-wed 00:00", TUESDAY, 0, "-11:00"));
        assert!(holds("mon 00:00-mon 00:00", TUESDAY, 5 * 86_400_000, "+00:00"), "always");
    }

    #[test]
    fn last_occurrence_is_within_one_week() {
        let last = |text: &str| {
            let time: WeekTime = text.parse().unwrap();
            time.last_before(TUESDAY, Offset::default())
        };
        assert_eq!(last("tue 10:00"), TUESDAY);
        assert_eq!(last("tue 09:59"), TUESDAY - 60_000);
        assert_eq!(last("tue 10:01"), TUESDAY + 60_000 - WEEK_MS);
    }
}
