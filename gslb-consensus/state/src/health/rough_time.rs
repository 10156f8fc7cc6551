//! A response time in one byte. It fits into the padding of votes and verdicts, of which a node holds many.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A time of up to 65 s, rounded down to one or two significant digits. The encoding is part of the stored formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RoughTime(u8);

impl RoughTime {
    pub const fn from_ms(ms: u16) -> Self {
        let code = match ms {
            ..20 => ms,
            20..1_000 => 18 + ms / 10,
            1_000..8_000 => 108 + ms / 100,
            _ => 180 + ms / 1_000,
        };
        Self(code as u8)
    }

    pub fn ms(self) -> u16 {
        match u16::from(self.0) {
            code @ ..20 => code,
            code @ 20..118 => (code - 18) * 10,
            code @ 118..188 => (code - 108) * 100,
            code => (code - 180).saturating_mul(1_000),
        }
    }
}

impl fmt::Display for RoughTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.ms() {
            ms @ ..1_000 => write!(f, "{ms} ms"),
            ms => write!(f, "{}.{} s", ms / 1_000, ms % 1_000 / 100),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::RoughTime;

    #[test]
    fn time_loses_at_most_an_eighth_or_9_ms_and_keeps_a_degradation_small() {
        for ms in 0..=u16::MAX {
            assert!(ms - RoughTime::from_ms(ms).ms() <= (ms / 8).max(9), "{ms}");
        }
        assert!(size_of::<Option<crate::Degradation>>() <= 5);
        assert!(size_of::<Option<crate::VoteCause>>() <= 5);
    }
}
