//! Finds out whether the sites that get the moved requests fail them too.

use super::flow::{CLEAR_ERRORS, Flow};
use super::meter::Meter;
use super::shedding::{Shedding, Terms};
use std::collections::BTreeMap;

/// The time for which a receiver's errors must last, in seconds.
const HARM_S: f64 = 10.0;

/// The sites that may be getting the requests of one move. The *source* is the site that sheds them.
pub(super) struct Receivers<K> {
    by_site: BTreeMap<K, Receiver>,
    /// The totals of the source's meter from which its loss of requests counts.
    source_mark: Flow,
}

/// The finding that the receivers fail the moved requests at least half as often as the source did.
pub(super) struct Harm {
    /// The part of the moved requests that the receivers serve.
    pub(super) served_part: f64,
}

struct Receiver {
    /// Its requests before the move.
    before: Flow,
    /// The totals of its meter from which its failures count.
    mark: Flow,
}

/// The change at a receiver since the move began, per second.
struct Rise {
    requests: f64,
    /// The additional failures, if they have clearly risen and continue.
    errors: Option<f64>,
}

impl<K> Default for Receivers<K> {
    fn default() -> Self {
        Self { by_site: BTreeMap::new(), source_mark: Flow::default() }
    }
}

impl<K: Ord + Clone> Receivers<K> {
    /// Records the requests of the source and of its alternatives at the start of a move.
    pub(super) fn new<'m>(
        source: &Meter,
        alternatives: impl Iterator<Item = (K, &'m Meter)>,
    ) -> Self {
        let by_site = alternatives.map(|(key, meter)| (key, Receiver::new(meter))).collect();
        Self { by_site, source_mark: source.total }
    }

    /// Reads the meters of the alternatives, and returns the harm that the move does there, if any. `is_affected`
    /// selects the sites whose failures are an effect of the move. It is called only if the failures have risen.
    ///
    /// A move is harmful if the additional failures are at least half of what the moved requests would have had at the
    /// source's peak error rate. Each call also records new alternatives, and advances the marks from which requests
    /// count.
    pub(super) fn find_harm<'m>(
        &mut self,
        shedding: &Shedding,
        source: &Meter,
        alternatives: impl Iterator<Item = (K, &'m Meter)>,
        terms: Terms,
        is_affected: impl Fn(&K) -> bool,
    ) -> Option<Harm> {
        // Add up the requests and failures per second that the receivers have gained.
        let mut gained = 0.0;
        let mut failed = 0.0;
        for (key, meter) in alternatives {
            let receiver =
                self.by_site.entry(key.clone()).or_insert_with(|| Receiver::late(meter, terms));
            let rise = receiver.measure_rise(meter, terms);
            if rise.errors.is_some() && !is_affected(&key) {
                receiver.mark = meter.total;
                continue;
            }
            gained += rise.requests;
            failed += rise.errors.unwrap_or(0.0);
        }

        // The source's requests are measured over one to two periods, so that they follow its latest steps.
        let remaining = source.total - self.source_mark;
        if remaining.seconds >= terms.period().as_secs_f64() * 2.0 {
            self.source_mark = source.total - remaining.over(remaining.seconds / 2.0);
        }

        // A surge can hide the source's loss of requests.
        let lost = shedding.full_traffic.requests - remaining.per_second().requests;
        let moved = lost.max(gained).max(failed);
        let is_harmful = failed > 0.0 && failed >= moved * shedding.peak_rate / 2.0;
        is_harmful.then(|| Harm { served_part: 1.0 - failed / moved })
    }

    /// Ignores the failures so far.
    pub(super) fn restart<'m>(&mut self, meter_of: impl Fn(&K) -> Option<&'m Meter>) {
        for (key, receiver) in &mut self.by_site {
            if let Some(meter) = meter_of(key) {
                receiver.mark = meter.total;
            }
        }
    }
}

impl Receiver {
    /// Records a site at the start of a move.
    fn new(meter: &Meter) -> Self {
        Self { before: meter.present, mark: meter.total }
    }

    /// Records a site after the start of a move, such as one that another leader has started. The site's errors from
    /// before the move are unknown, so they are assumed to have been within the limit.
    fn late(meter: &Meter, terms: Terms) -> Self {
        let present = meter.present;
        let errors = present.errors.min(present.requests * terms.limit);
        Self { before: Flow { errors, ..present }, mark: meter.total }
    }

    /// Compares the requests since the mark with those before the move, and advances the mark if they are outdated.
    fn measure_rise(&mut self, meter: &Meter, terms: Terms) -> Rise {
        let since = meter.total - self.mark;
        // A few errors are likely even if there were none before.
        let before = Flow { errors: self.before.errors + 1.0, ..self.before };
        let extra_errors = since.errors - before.over(since.seconds).errors;
        let is_clear = since.seconds >= HARM_S
            && extra_errors >= CLEAR_ERRORS * 1.5
            && since.fails_more_than(before);
        let has_ended = meter.calm.seconds > 0.0
            && meter.present.per_second().errors < since.per_second().errors / 4.0;

        // Neither an earlier burst nor a long calm may count in a later judgement.
        let was_burst = is_clear && has_ended;
        let is_long_calm = extra_errors < 1.0 && since.seconds >= terms.period().as_secs_f64();
        if was_burst || is_long_calm {
            self.mark = meter.total;
        }

        let rise = since.per_second() - before.per_second();
        Rise {
            requests: rise.requests.max(0.0),
            errors: (is_clear && !has_ended).then_some(rise.errors),
        }
    }
}
