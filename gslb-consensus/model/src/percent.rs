//! Formats percentages for messages and tables.

/// The rule that decides whether a percentage has one decimal or none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rounding {
    /// Always one decimal.
    Tenths,
    /// One decimal below 10 %, unless the value is within 0.05 of a whole number.
    TenthsIfSmall,
    /// One decimal for fractional values below 10 % and between 99 % and 100 %.
    TenthsNearLimits,
}

impl Rounding {
    /// Formats `percent`, for example as `12 %` or `2.5 %`.
    pub fn format(self, percent: f64) -> String {
        let digits = usize::from(match self {
            Self::Tenths => true,
            Self::TenthsIfSmall => percent < 9.95 && (percent - percent.round()).abs() > 0.05,
            Self::TenthsNearLimits => {
                percent < 10.0 && percent.fract() != 0.0 || percent > 99.0 && percent < 100.0
            }
        });
        format!("{percent:.digits$} %")
    }
}

/// Formats a number of thousandths as a percentage with one decimal.
pub fn format_per_mille(per_mille: u16) -> String {
    format!("{}.{} %", per_mille / 10, per_mille % 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounding_selects_the_number_of_decimals() {
        let rules = [Rounding::Tenths, Rounding::TenthsIfSmall, Rounding::TenthsNearLimits];
        for (percent, expected) in [
            (2.0, ["2.0 %", "2 %", "2 %"]),
            (2.01, ["2.0 %", "2 %", "2.0 %"]),
            (2.5, ["2.5 %", "2.5 %", "2.5 %"]),
            (12.3, ["12.3 %", "12 %", "12 %"]),
            (99.7, ["99.7 %", "100 %", "99.7 %"]),
        ] {
            assert_eq!(rules.map(|rule| rule.format(percent)), expected);
        }
        assert_eq!(format_per_mille(995), "99.5 %");
    }
}
