//! Sets of periods, which tell the recorded time from the unknown time.

use serde::{Deserialize, Serialize};

/// A period from its start up to, but not including, its end, in ms since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Span(pub(crate) u64, pub(crate) u64);

impl Span {
    pub(super) fn contains(self, at_ms: u64) -> bool {
        (self.0..self.1).contains(&at_ms)
    }

    pub(super) fn overlap(self, other: Self) -> Option<Self> {
        Some(Self(self.0.max(other.0), self.1.min(other.1))).filter(|span| span.0 < span.1)
    }
}

/// Periods that are sorted, and neither overlap nor touch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Spans(Vec<Span>);

impl Spans {
    pub(super) fn add(&mut self, new: Span) {
        if new.0 >= new.1 {
            return;
        }
        let first = self.0.partition_point(|span| span.1 < new.0);
        let end = self.0.partition_point(|span| span.0 <= new.1);
        let joined = self.0.drain(first..end).fold(new, |a, b| Span(a.0.min(b.0), a.1.max(b.1)));
        self.0.insert(first, joined);
    }

    /// Returns the parts that lie in `period`.
    pub(super) fn within(&self, period: Span) -> Self {
        Self(self.0.iter().filter_map(|span| span.overlap(period)).collect())
    }

    pub(super) fn contains(&self, at_ms: u64) -> bool {
        let position = self.0.partition_point(|span| span.1 <= at_ms);
        self.0.get(position).is_some_and(|span| span.contains(at_ms))
    }

    pub(super) fn count(&self) -> u64 {
        self.0.len() as u64
    }

    pub(super) fn first(&self) -> Option<Span> {
        self.0.first().copied()
    }

    /// Returns the time that the periods share with `period`, in ms.
    pub(super) fn duration_in(&self, period: Span) -> u64 {
        self.0.iter().filter_map(|span| span.overlap(period)).map(|span| span.1 - span.0).sum()
    }

    /// Returns the parts of `period` that the periods do not cover.
    pub(super) fn gaps(&self, period: Span) -> Vec<Span> {
        let inside = self.within(period).0;
        let starts = [period.0].into_iter().chain(inside.iter().map(|span| span.1));
        let ends = inside.iter().map(|span| span.0).chain([period.1]);
        starts.zip(ends).filter(|(from, to)| from < to).map(|(from, to)| Span(from, to)).collect()
    }
}
