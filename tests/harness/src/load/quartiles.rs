//! Summarises the measurements of many short time slices by their median and quartiles.

/// The median of a set of measurements, with the quartiles that show their spread.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Quartiles {
    /// The first quartile: a quarter of the measurements are lower.
    pub low: f64,
    pub median: f64,
    pub high: f64,
}

impl Quartiles {
    /// Computes the quartiles by linear interpolation, ignoring non-finite values. Returns zeros if there are no
    /// values.
    pub fn from_values(mut values: Vec<f64>) -> Self {
        values.retain(|f| f.is_finite());
        values.sort_by(f64::total_cmp);
        let at = |share: f64| {
            let position = share * values.len().saturating_sub(1) as f64;
            let below = values.get(position.floor() as usize).copied().unwrap_or_default();
            let above = values.get(position.ceil() as usize).copied().unwrap_or_default();
            below + (above - below) * position.fract()
        };
        Self { low: at(0.25), median: at(0.5), high: at(0.75) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quartiles_are_interpolated() {
        assert_eq!(Quartiles::from_values(Vec::new()), Quartiles::default());
        let one = Quartiles::from_values(vec![3.0]);
        assert_eq!((one.low, one.median, one.high), (3.0, 3.0, 3.0));
        let four = Quartiles::from_values(vec![4.0, 1.0, f64::NAN, 3.0, 2.0]);
        assert_eq!((four.low, four.median, four.high), (1.75, 2.5, 3.25));
    }
}
