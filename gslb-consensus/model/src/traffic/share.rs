//! Shares, expressed as percentages.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// A share, as a whole percentage from 0 to 100.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "u8", into = "u8")]
pub struct Share(u8);

impl Share {
    pub const FIFTH: Self = Self(20);
    pub const HALF: Self = Self(50);
    pub const WHOLE: Self = Self(100);

    pub fn percent(self) -> u8 {
        self.0
    }

    pub fn is_none(&self) -> bool {
        self.0 == 0
    }

    /// Returns this share of `count`, rounded up.
    pub fn ceil_of(self, count: usize) -> usize {
        (count * usize::from(self.0)).div_ceil(100)
    }
}

impl TryFrom<u8> for Share {
    type Error = &'static str;

    fn try_from(percent: u8) -> Result<Self, Self::Error> {
        if percent <= 100 { Ok(Self(percent)) } else { Err("a share can be at most 100 %") }
    }
}

impl From<Share> for u8 {
    fn from(share: Share) -> Self {
        share.0
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", self.0)
    }
}

impl FromStr for Share {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match percent(text)? {
            0 => Err(EXPECTED),
            percent => Ok(Self(percent)),
        }
    }
}

const EXPECTED: &str = "expected a share from 1% to 100%, such as \"50%\"";

/// Parses a percentage from 0 to 100, written as `50%`, `50 %`, `50`, or as the fraction `0.5`.
///
/// # Errors
///
/// Returns a message with the expected format. A bare `1` is rejected as ambiguous.
pub fn percent(text: &str) -> Result<u8, &'static str> {
    let text = text.trim();
    let (number, is_percent) = match text.strip_suffix('%') {
        Some(number) => (number.trim_end(), true),
        None => (text, false),
    };
    let (whole, part) = number.split_once(['.', ',']).unwrap_or((number, ""));
    let is_digits = |text: &str| text.bytes().all(|b| b.is_ascii_digit());
    if !is_digits(whole) || !is_digits(part) || (whole.is_empty() && part.is_empty()) {
        return Err(EXPECTED);
    }
    let part = part.trim_end_matches('0');
    match (whole, part) {
        ("1", "") if !is_percent => Err("1 could mean 1% or all of it: write \"1%\" or \"100%\""),
        ("" | "0", _) if !is_percent && part.len() <= 2 => {
            format!("{part:0<2}").parse().map_err(|_| EXPECTED)
        }
        (_, "") => whole.parse().ok().filter(|percent| *percent <= 100).ok_or(EXPECTED),
        _ => Err("expected a whole percentage, such as \"50%\""),
    }
}

/// Parses a percentage such as `0.5%` or `2 %`, and returns it in thousandths, from 1 to 1000.
///
/// # Errors
///
/// Returns a message with the expected format.
pub fn per_mille(text: &str) -> Result<u16, &'static str> {
    let expected = "expected a percentage from 0.1% to 100%, such as \"2%\"";
    let tenths = |text: &str| {
        let (whole, part) = text.trim().strip_suffix('%')?.trim_end().split_once(['.', ','])?;
        let part = part.trim_end_matches('0');
        let whole: u16 = if whole.is_empty() { 0 } else { whole.parse().ok()? };
        let is_digit = part.len() == 1 && whole < 100;
        is_digit.then(|| part.parse().ok().map(|part: u16| whole * 10 + part))?
    };
    let found = percent(text).ok().map(|percent| u16::from(percent) * 10).or_else(|| tenths(text));
    found.filter(|found| *found > 0).ok_or(expected)
}

/// Formats a number of thousandths in the form that [`per_mille`] reads.
pub fn write_per_mille(per_mille: u16) -> String {
    format!("{}%", f64::from(per_mille) / 10.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn share_parses_and_rounds_up() {
        assert_eq!("50%".parse(), Ok(Share::HALF));
        assert_eq!(Share::WHOLE.to_string(), "100%");
        for half in ["50 %", " 50%", "50", "0.5", ".50", "0,5", "50.0%"] {
            assert_eq!(half.parse(), Ok(Share::HALF), "{half}");
        }
        assert_eq!(("0.07".parse(), percent("0%")), (Ok(Share(7)), Ok(0)));
        assert!("1".parse::<Share>().unwrap_err().contains("could mean"));
        for bad in ["0%", "101%", "101", "-1%", "%", "5.5%", "0.125", "1.5", "0", "half", ""] {
            assert!(bad.parse::<Share>().is_err(), "{bad}");
        }
        let half_of = |count| Share::HALF.ceil_of(count);
        assert_eq!((half_of(0), half_of(1), half_of(3), half_of(4)), (0, 1, 2, 2));
        assert_eq!(Share::default().ceil_of(7), 0);
        assert_eq!(Share::WHOLE.ceil_of(7), 7);
    }
}
