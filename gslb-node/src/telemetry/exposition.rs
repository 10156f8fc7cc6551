//! Writes metric families whose values are read at scrape time.

use prometheus_client::encoding::{DescriptorEncoder, EncodeCounterValue, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use std::fmt;

pub type Labels = Vec<(&'static str, String)>;

/// Converts pairs of label value and number into samples with the single label `label`.
pub fn by<N>(
    label: &'static str,
    values: impl IntoIterator<Item = (impl ToString, N)>,
) -> impl Iterator<Item = (Labels, N)> {
    values.into_iter().map(move |(value, number)| (vec![(label, value.to_string())], number))
}

/// Writes metric families to one scrape response. Each name gets the prefix `gslb_`.
pub struct Exposition<'a>(pub(super) DescriptorEncoder<'a>);

/// A source of metrics that is read at each scrape.
pub trait Source: Send + Sync {
    fn read(&self, out: &mut Exposition<'_>) -> fmt::Result;
}

impl Exposition<'_> {
    /// Writes a gauge without labels. The gauge has no sample if `value` is `None`.
    pub fn gauge(&mut self, name: &str, help: &str, value: impl Into<Option<f64>>) -> fmt::Result {
        self.gauges(name, help, value.into().map(|value| (Labels::new(), value)))
    }

    /// Writes a family of labelled gauges.
    pub fn gauges(
        &mut self,
        name: &str,
        help: &str,
        values: impl IntoIterator<Item = (Labels, f64)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Gauge)?;
        for (labels, value) in values {
            ConstGauge::new(value).encode(family.encode_family(&labels)?)?;
        }
        Ok(())
    }

    /// Writes a counter without labels. `_total` is appended to the name.
    pub fn counter<N: EncodeCounterValue>(
        &mut self,
        name: &str,
        help: &str,
        value: N,
    ) -> fmt::Result {
        self.counters(name, help, [(Labels::new(), value)])
    }

    /// Writes a family of labelled counters. `_total` is appended to the name.
    pub fn counters<N: EncodeCounterValue>(
        &mut self,
        name: &str,
        help: &str,
        values: impl IntoIterator<Item = (Labels, N)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Counter)?;
        for (labels, value) in values {
            ConstCounter::new(value).encode(family.encode_family(&labels)?)?;
        }
        Ok(())
    }
}
