//! Finds out whether the sites that get the moved requests fail them too.

use super::meter::{CLEAR_ERRORS, Flow, Meter};
use super::shedding::{Shedding, Terms};
use std::collections::BTreeMap;

/// The time for which a receiver's errors must last, in seconds.
const HARM_S: f64 = 10.0;

struct Receiver {
    /// Its requests before the move.
    before: Flow,
    /// The totals of its meter from which its failures count.
    mark: Flow,
}

/// The sites that may be getting the requests of one move.
pub(super) struct Receivers<K> {
    all: BTreeMap<K, Receiver>,
    /// The totals of the source's meter from which its loss of requests counts.
    mark: Flow,
}

impl<K> Default for Receivers<K> {
    fn default() -> Self {
        Self { all: BTreeMap::new(), mark: Flow::default() }
    }
}

impl Receiver {
    /// Returns the rise of the requests per second, and of the failures per second if these have clearly risen.
    fn rise(&mut self, meter: &Meter, terms: Terms) -> (f64, Option<f64>) {
        let since = meter.total - self.mark;
        // A few errors are likely even if there were none before.
        let before = Flow { errors: self.before.errors + 1.0, ..self.before };
        let (rise, excess) =
            (since.over(1.0) - before.over(1.0), (since - before.over(since.seconds)).errors);
        let is_clear = since.seconds >= HARM_S
            && excess >= CLEAR_ERRORS * 1.5
            && since.fails_more_than(before);
        let has_ended = meter.calm.seconds > 0.0
            && meter.present.over(1.0).errors < since.over(1.0).errors / 4.0;
        // Neither a long calm nor an earlier burst may count in a later judgement.
        if (is_clear && has_ended)
            || (excess < 1.0 && since.seconds >= terms.period().as_secs_f64())
        {
            self.mark = meter.total;
        }
        (rise.requests.max(0.0), (is_clear && !has_ended).then_some(rise.errors))
    }
}

impl<K: Ord + Clone> Receivers<K> {
    /// Records the requests of the source and of its alternatives at the start of a move.
    pub(super) fn new<'m>(source: &Meter, others: impl Iterator<Item = (K, &'m Meter)>) -> Self {
        let all = others.map(|(key, it)| (key, Receiver { before: it.present, mark: it.total }));
        Self { all: all.collect(), mark: source.total }
    }

    /// Returns the part of the moved requests that the receivers serve, if they fail these requests at least half as
    /// often as the source did. `counts` selects the receivers whose failures are an effect of the move.
    pub(super) fn harm<'m>(
        &mut self,
        (shedding, source): (&Shedding, &Meter),
        others: impl Iterator<Item = (K, &'m Meter)>,
        terms: Terms,
        counts: impl Fn(&K) -> bool,
    ) -> Option<f64> {
        let (mut gained, mut failed) = (0.0, 0.0);
        for (key, meter @ &Meter { present, total, .. }) in others {
            // The errors of a site from before the move are unknown if another leader has started it.
            let errors = present.errors.min(present.requests * terms.limit);
            let unknown = Receiver { before: Flow { errors, ..present }, mark: total };
            let receiver = self.all.entry(key.clone()).or_insert(unknown);
            match receiver.rise(meter, terms) {
                (_, Some(_)) if !counts(&key) => receiver.mark = total,
                (requests, errors) => {
                    (gained, failed) = (gained + requests, failed + errors.unwrap_or(0.0))
                }
            }
        }
        let own = source.total - self.mark;
        if own.seconds >= terms.period().as_secs_f64() * 2.0 {
            self.mark = source.total - own.over(own.seconds / 2.0);
        }
        // A surge can hide the source's loss of requests.
        let moved = (shedding.full.requests - own.over(1.0).requests).max(gained).max(failed);
        (failed > 0.0 && failed >= moved * shedding.peak_rate / 2.0).then(|| 1.0 - failed / moved)
    }

    /// Ignores the failures so far.
    pub(super) fn restart<'m>(&mut self, meter_of: impl Fn(&K) -> Option<&'m Meter>) {
        for (key, receiver) in &mut self.all {
            receiver.mark = meter_of(key).map_or(receiver.mark, |it| it.total);
        }
    }
}
