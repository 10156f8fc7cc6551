//! Collects the benchmark results, and formats them as a table or as JSON.

use serde_json::{Map, Value, json};
use std::fmt::Write as _;

#[derive(Debug, Default)]
pub(crate) struct Figures(Vec<(String, String, f64)>);

impl Figures {
    pub(crate) fn add(&mut self, label: impl Into<String>, unit: &str, value: f64) {
        self.0.push((label.into(), unit.to_owned(), value));
    }

    /// Records the median and the 99th percentile of durations given in ms.
    pub(crate) fn add_percentiles(&mut self, label: &str, times_ms: &[f64]) {
        self.add(format!("{label}, median"), "ms", quantile(times_ms, 50));
        self.add(format!("{label}, p99"), "ms", quantile(times_ms, 99));
    }

    pub(crate) fn table(&self) -> String {
        let width = self.0.iter().map(|(label, ..)| label.len()).max().unwrap_or(0);
        let mut text = String::new();
        for (label, unit, value) in &self.0 {
            let _ = writeln!(text, "{label:<width$}  {value:>10.2} {unit}");
        }
        text
    }

    pub(crate) fn json(&self) -> Value {
        let entry = |(label, unit, value): &(String, String, f64)| {
            (label.clone(), json!({ "value": value, "unit": unit }))
        };
        Value::Object(self.0.iter().map(entry).collect::<Map<_, _>>())
    }
}

/// Returns the given percentile (0 to 100) of `values`, by the nearest-rank method.
pub(crate) fn quantile(values: &[f64], percent: usize) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let at = (sorted.len() * percent).div_ceil(100).max(1) - 1;
    sorted[at]
}

pub(crate) fn ms(since: std::time::Instant) -> f64 {
    since.elapsed().as_secs_f64() * 1_000.0
}
