//! Decides when a site starts to shed traffic, and how long it waits after a move that did not help.

use super::meter::{Flow, Meter};
use super::receivers::Receivers;
use super::shedding::{DOUBLINGS_MAX, End, FIRST_STEP_MIN, Shedding, Terms};
use crate::capacity::balancers::ProbeResult;
use crate::probe::error_rate::{Count, clearly_exceeds_limit};
use gslb_data_path::steer::blend::WHOLE;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// The time for which errors must last. A reload can cause a shorter burst.
const CONFIRM_TIME: Duration = Duration::from_secs(3);
/// The number of periods without a move after which a site's relapses and harmful moves are forgotten.
const QUIET_PERIODS: u32 = 32;
/// The time within the limit after which a site's background failures are forgotten, in seconds.
const BACKGROUND_S: f64 = 120.0;

/// The current facts about a site.
pub(super) struct Facts<'p> {
    /// The highest acceptable error rate, per mille. A site without one only receives traffic.
    pub(super) limit: Option<u16>,
    /// The TTL of the answers before a move, and while it lasts.
    pub(super) ttls: [Duration; 2],
    /// The results of all nodes for each of its load balancers.
    pub(super) balancers: Vec<Vec<&'p ProbeResult>>,
    /// The committed share, and the error rate that led to it. Both are per mille.
    pub(super) committed: Option<(u16, u16)>,
}

/// The ways that traffic can take between sites.
pub(super) trait Routes<K> {
    /// Returns the working sites that could take traffic from `site`.
    fn alternatives(&self, site: &K) -> Vec<K>;
    /// Returns whether a site is within its other limits, so that it may get more traffic.
    fn has_room(&self, _site: &K) -> bool {
        true
    }
    /// Returns whether `other` really gets the traffic that `site` sheds.
    fn receives(&self, site: &K, other: &K) -> bool;
}

struct Site<K> {
    meter: Meter,
    shedding: Option<Shedding>,
    receivers: Receivers<K>,
    failing_since: Option<Instant>,
    memory: Memory,
}

/// The lessons of a site's earlier moves.
#[derive(Clone, Copy, Default)]
struct Memory {
    /// The end of the last move.
    ended_at: Option<Instant>,
    relapses: u32,
    harmful_moves: u32,
    /// The time until which no more traffic leaves, unless the error rate exceeds the given one.
    wait: Option<(Instant, f64)>,
    /// The failures that stayed behind when the clients left.
    background: Option<Flow>,
}

pub(super) struct Sites<K>(BTreeMap<K, Site<K>>);

impl<K> Default for Sites<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K> Site<K> {
    fn new() -> Self {
        let (meter, shedding, receivers, failing_since, memory) = Default::default();
        Self { meter, shedding, receivers, failing_since, memory }
    }

    fn is_waiting(&self, now: Instant) -> bool {
        self.memory
            .wait
            .is_some_and(|(until, rate)| now < until && self.meter.present.error_rate() <= rate)
    }

    /// Returns whether the site has more errors than its limit and its background allow.
    fn is_failing(&self, limit: u16) -> bool {
        let Meter { latest, present, calm, .. } = &self.meter;
        clearly_exceeds_limit(latest, limit)
            && self.memory.background.is_none_or(|known| present.fails_more_than(known))
            // The error rate of a quiet site can still include the errors before its last move.
            && (self.memory.ended_at.is_none() || calm.seconds == 0.0)
    }

    /// Returns whether the site would fail the requests of `source` at most half as often. Its present failures are
    /// spread over its own requests and the moved ones, because a scanner can be the only client of a standby.
    fn is_refuge_for(&self, source: &Meter, terms: Terms) -> bool {
        let (Meter { latest, present, failing, .. }, rate) =
            (&self.meter, source.present.error_rate());
        // A failure that all sites share starts at different times in their reports.
        let is_current =
            latest.is_idle || source.latest.changed_ms_ago.is_none_or(|ago| latest.age_ms <= ago);
        let moved = source.present.over(1.0).requests * FIRST_STEP_MIN;
        let estimate = |own: Flow| own.over(1.0).errors / (own.over(1.0).requests + moved);
        let is_sure = estimate(*present) < terms.limit * 0.9
            || present.error_rate() > rate
            || Count::of(&source.latest).clearly_exceeds(Count::of(latest));
        self.shedding.is_none()
            && is_current
            && latest.changed_ms_ago.is_none()
            && is_sure
            && estimate(*present) <= rate / 2.0
            && (failing.errors < 3.0 || estimate(*failing) <= rate / 2.0)
    }
}

impl<K: Ord + Clone> Sites<K> {
    /// Returns whether no site sheds traffic or remembers a move.
    pub(super) fn is_idle(&self) -> bool {
        self.0.values().all(|it| it.shedding.is_none() && it.memory.ended_at.is_none())
    }

    pub(super) fn forget(&mut self, site: &K) {
        self.0.remove(site);
    }

    /// Returns the share that each shedding site keeps, and its error rate. Both are per mille.
    pub(super) fn shares(&self) -> impl Iterator<Item = (&K, u16, u16)> {
        let per_mille = |share: f64| (share * f64::from(WHOLE)).round() as u16;
        self.0.iter().filter_map(move |(key, site)| {
            let shedding = site.shedding.as_ref()?;
            Some((key, per_mille(shedding.kept).min(WHOLE - 1), per_mille(shedding.peak_rate)))
        })
    }

    /// Takes the steps that are due. Sites without facts are forgotten.
    pub(super) fn adjust(
        &mut self,
        facts: &BTreeMap<K, Facts<'_>>,
        routes: &impl Routes<K>,
        now: Instant,
    ) {
        let terms = |it: &Facts<'_>| Terms {
            limit: f64::from(it.limit.unwrap_or(WHOLE).max(1)) / 1e3,
            ttls: it.ttls,
            now,
        };
        self.0.retain(|key, _| facts.contains_key(key));
        for (key, it) in facts {
            let is_new = !self.0.contains_key(key);
            let site = self.0.entry(key.clone()).or_insert_with(Site::new);
            site.meter.read(&it.balancers, terms(it).limit);
            if let Some((kept, rate)) = it.committed.filter(|_| is_new) {
                let [kept, rate] = [kept, rate].map(|it| f64::from(it) / 1e3);
                let shedding = Shedding::continuing(kept, rate, &site.meter, terms(it));
                // A move that has stopped above its trial share probably relieves an overload.
                site.memory.relapses = u32::from(!shedding.is_at_trial_share());
                site.shedding = Some(shedding);
            }
            site.shedding.take_if(|_| it.limit.is_none());
            let is_failing = it.limit.is_some_and(|limit| site.is_failing(limit));
            site.failing_since = is_failing.then(|| site.failing_since.unwrap_or(now));
        }
        for (key, it) in facts {
            let is_involved = |site: &Site<K>| {
                site.shedding.is_some()
                    || site.failing_since.is_some()
                    || site.memory.ended_at.is_some()
            };
            if self.0.get(key).is_some_and(is_involved)
                && let Some(mut site) = self.0.remove(key)
            {
                self.advance(key, &mut site, routes, terms(it));
                self.0.insert(key.clone(), site);
            }
        }
    }

    fn has_refuge(
        &self,
        alternatives: &[K],
        routes: &impl Routes<K>,
        source: &Meter,
        terms: Terms,
    ) -> bool {
        let is_refuge = |key: &K| self.0.get(key).is_none_or(|it| it.is_refuge_for(source, terms));
        alternatives.iter().any(|key| routes.has_room(key) && is_refuge(key))
    }

    fn advance(&self, key: &K, site: &mut Site<K>, routes: &impl Routes<K>, terms: Terms) {
        if site.shedding.is_none() {
            return self.start(key, site, routes, terms);
        }
        let alternatives = routes.alternatives(key);
        let may_leave = !site.is_waiting(terms.now)
            && self.has_refuge(&alternatives, routes, &site.meter, terms);
        let useful = self.harm(key, site, &alternatives, routes, terms);
        let Site { meter, shedding: Some(shedding), memory, .. } = site else { return };
        let end = match useful {
            _ if alternatives.is_empty() => Some(End::Recovered),
            Some(useful) => {
                let wait = terms.period() * (8 << memory.harmful_moves.min(DOUBLINGS_MAX));
                memory.wait = Some((terms.now + wait, shedding.peak_rate * 2.0 + 0.05));
                memory.harmful_moves += 1;
                shedding.retreat(useful, meter, terms);
                (shedding.kept >= 1.0).then_some(End::Recovered)
            }
            None => shedding.advance(meter, terms, &mut memory.relapses, may_leave),
        };
        if let Some(end) = end {
            memory.background = if let End::Background(flow) = end { Some(flow) } else { None };
            (memory.ended_at, site.shedding, site.failing_since) = (Some(terms.now), None, None);
            site.receivers = Receivers::default();
        }
    }

    fn start(&self, key: &K, site: &mut Site<K>, routes: &impl Routes<K>, terms: Terms) {
        let is_waiting = site.is_waiting(terms.now);
        let Site { meter, memory, failing_since, .. } = site;
        memory.background.take_if(|_| meter.calm.seconds >= BACKGROUND_S);
        let last = memory.ended_at.max(memory.wait.map(|(until, _)| until));
        if memory.background.is_none()
            && last.is_some_and(|at| terms.now >= at + terms.period() * QUIET_PERIODS)
        {
            *memory = Memory::default();
        }
        if is_waiting || failing_since.is_none_or(|at| terms.now - at < CONFIRM_TIME) {
            return;
        }
        let alternatives = routes.alternatives(key);
        if !self.has_refuge(&alternatives, routes, meter, terms) {
            return;
        }
        let is_relapse =
            memory.ended_at.is_some() && memory.background.is_none() && memory.harmful_moves == 0;
        memory.relapses = DOUBLINGS_MAX.min(memory.relapses + u32::from(is_relapse));
        site.receivers = Receivers::new(meter, self.meters(&alternatives));
        site.shedding = Some(Shedding::start(meter, terms));
    }

    fn meters<'a>(&'a self, keys: &'a [K]) -> impl Iterator<Item = (K, &'a Meter)> {
        keys.iter().filter_map(|key| Some((key.clone(), &self.0.get(key)?.meter)))
    }

    /// Returns the useful part of a site's move, if the move harms its receivers.
    fn harm(
        &self,
        key: &K,
        site: &mut Site<K>,
        alternatives: &[K],
        routes: &impl Routes<K>,
        terms: Terms,
    ) -> Option<f64> {
        let shedding = site.shedding.as_ref()?;
        if shedding.is_retreating(terms) {
            site.receivers.restart(|key| Some(&self.0.get(key)?.meter));
        }
        // An overload can end in a third site, but far worse errors must not spread.
        let passes_on = |id: &K, other: &Site<K>| match &other.shedding {
            _ if other.is_waiting(terms.now)
                || other.meter.present.error_rate() > shedding.peak_rate * 2.0 =>
            {
                false
            }
            Some(own) => own.can_pass_on(terms),
            None => {
                let further =
                    Vec::from_iter(routes.alternatives(id).into_iter().filter(|it| it != key));
                other.failing_since.is_some()
                    && self.has_refuge(&further, routes, &other.meter, terms)
            }
        };
        let counts = |id: &K| {
            self.0.get(id).is_some_and(|it| !passes_on(id, it)) && routes.receives(key, id)
        };
        site.receivers.harm((shedding, &site.meter), self.meters(alternatives), terms, counts)
    }
}
