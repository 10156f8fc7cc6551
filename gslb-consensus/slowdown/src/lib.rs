//! The factor by which tests extend their deadlines on a slow machine.
//!
//! Nodes that a test starts inherit the environment variable `GSLB_TEST_SLOWDOWN`. They apply the factor to their Raft
//! timers if they use the `patient` test profile. Nothing else in the product depends on the factor.

use std::sync::OnceLock;
use std::time::Duration;

/// The environment variable that holds the slowdown factor.
pub const VARIABLE: &str = "GSLB_TEST_SLOWDOWN";

/// The largest allowed slowdown factor.
pub const MAX: u32 = 10;

/// Returns the slowdown factor from the environment, or `None` if the variable is not set.
///
/// # Errors
/// Fails if the value is not a whole number from 1 to [`MAX`].
pub fn configured() -> Result<Option<u32>, String> {
    std::env::var_os(VARIABLE).map(|value| parse(&value.to_string_lossy())).transpose()
}

fn parse(text: &str) -> Result<u32, String> {
    let factor = text.parse().ok().filter(|factor| (1..=MAX).contains(factor));
    factor
        .ok_or_else(|| format!("{VARIABLE} is {text:?}: set it to a whole number from 1 to {MAX}"))
}

/// Returns the slowdown factor, which is 1 if the environment variable is missing or invalid.
pub fn factor() -> u32 {
    static FACTOR: OnceLock<u32> = OnceLock::new();
    *FACTOR.get_or_init(|| configured().ok().flatten().unwrap_or(1))
}

/// Multiplies a timeout by the slowdown factor.
pub fn scaled(timeout: Duration) -> Duration {
    timeout * factor()
}

/// Multiplies a timeout by the slowdown factor. The result has the unit of the argument.
pub fn scaled_count(timeout: u64) -> u64 {
    timeout * u64::from(factor())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_numbers_within_the_limits_are_accepted() {
        assert_eq!([parse("1"), parse("10")], [Ok(1), Ok(MAX)]);
        for text in ["0", "11", "1.5", "-2", "", "slow"] {
            assert!(parse(text).unwrap_err().contains(VARIABLE), "{text}");
        }
    }
}
