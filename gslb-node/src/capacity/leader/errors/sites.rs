//! Makes the decisions that depend on other sites: whether traffic can leave a site, and whether its move does harm.

use super::meter::Meter;
use super::receivers::{Harm, Receivers};
use super::shedding::{End, Shedding, Terms};
use super::site::{Facts, Share, Site};
use std::collections::BTreeMap;
use tokio::time::Instant;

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

/// All sites whose errors are measured.
pub(super) struct Sites<K> {
    by_key: BTreeMap<K, Site<K>>,
}

impl<K> Default for Sites<K> {
    fn default() -> Self {
        Self { by_key: BTreeMap::new() }
    }
}

impl<K: Ord + Clone> Sites<K> {
    /// Returns whether no site sheds traffic or remembers a move.
    pub(super) fn is_idle(&self) -> bool {
        self.by_key.values().all(Site::is_idle)
    }

    /// Drops the measurements, the move and the memory of a site.
    pub(super) fn forget(&mut self, site: &K) {
        self.by_key.remove(site);
    }

    /// Returns the share of each site that sheds traffic.
    pub(super) fn shares(&self) -> impl Iterator<Item = (&K, Share)> {
        self.by_key.iter().filter_map(|(key, site)| Some((key, site.share()?)))
    }

    /// Reads the facts of all sites, and then starts, advances or ends their moves. Sites without facts are forgotten.
    ///
    /// Reading can change a move too. A site that is new to this leader adopts its committed move, and a site without a
    /// limit drops its move.
    pub(super) fn adjust(
        &mut self,
        all_facts: &BTreeMap<K, Facts<'_>>,
        routes: &impl Routes<K>,
        now: Instant,
    ) {
        // All sites are read first, because each decision compares several of them.
        self.by_key.retain(|key, _| all_facts.contains_key(key));
        for (key, facts) in all_facts {
            let is_new = !self.by_key.contains_key(key);
            let site = self.by_key.entry(key.clone()).or_insert_with(Site::new);
            site.read(facts, is_new, now);
        }

        for (key, facts) in all_facts {
            // The site leaves the map meanwhile, so that it can change while the others are read.
            let Some(mut site) = self.take_if_involved(key) else { continue };
            let terms = facts.terms(now);
            if site.shedding.is_some() {
                self.steer_move(key, &mut site, routes, terms);
            } else {
                self.start_move_if_due(key, &mut site, routes, terms);
            }
            self.by_key.insert(key.clone(), site);
        }
    }

    /// Removes and returns a site if it fails, sheds traffic or remembers a move.
    fn take_if_involved(&mut self, key: &K) -> Option<Site<K>> {
        let site = self.by_key.get(key)?;
        if site.is_idle() && !site.is_failing() {
            return None;
        }
        self.by_key.remove(key)
    }

    /// Starts a move if a site keeps failing, and another site would serve its clients better. No move starts during
    /// the wait after a harmful one. Also forgets the outdated lessons of the site.
    fn start_move_if_due(
        &self,
        key: &K,
        site: &mut Site<K>,
        routes: &impl Routes<K>,
        terms: Terms,
    ) {
        site.forget_old_lessons(terms);
        if site.is_waiting(terms.now) || !site.is_failure_confirmed(terms.now) {
            return;
        }

        let alternatives = routes.alternatives(key);
        if self.any_can_take_traffic(&alternatives, routes, &site.meter, terms) {
            let receivers = Receivers::new(&site.meter, self.meters(&alternatives));
            site.start_move(receivers, terms);
        }
    }

    /// Ends the current move of a site if no alternative is left, and takes it back if it harms the receivers.
    /// Otherwise advances it. More traffic can leave only if the site is not waiting, and an alternative can take it.
    fn steer_move(&self, key: &K, site: &mut Site<K>, routes: &impl Routes<K>, terms: Terms) {
        let alternatives = routes.alternatives(key);
        if alternatives.is_empty() {
            site.end_move(End::Recovered, terms.now);
            return;
        }

        if let Some(harm) = self.find_harm(key, site, &alternatives, routes, terms) {
            site.retreat(harm, terms);
            return;
        }

        let may_shed_more = !site.is_waiting(terms.now)
            && self.any_can_take_traffic(&alternatives, routes, &site.meter, terms);
        site.advance_move(terms, may_shed_more);
    }

    /// Returns whether one of the `alternatives` has room, sheds no traffic itself, and has a steady, current error rate
    /// that would be at most half that of `source`. A site that is not measured needs only room.
    fn any_can_take_traffic(
        &self,
        alternatives: &[K],
        routes: &impl Routes<K>,
        source: &Meter,
        terms: Terms,
    ) -> bool {
        alternatives.iter().any(|key| {
            routes.has_room(key)
                && self.by_key.get(key).is_none_or(|site| site.can_take_traffic_from(source, terms))
        })
    }

    /// Returns the harm that a site's move does to its receivers, if any. Also updates the site's measurements of them.
    /// Failures do not count while a retreat takes effect, at a site that gets none of the traffic, or at one that may
    /// pass it on.
    fn find_harm(
        &self,
        key: &K,
        site: &mut Site<K>,
        alternatives: &[K],
        routes: &impl Routes<K>,
        terms: Terms,
    ) -> Option<Harm> {
        let shedding = site.shedding.as_ref()?;
        if shedding.is_retreating(terms) {
            site.receivers.restart(|receiver| self.meter(receiver));
        }

        let meters = self.meters(alternatives);
        site.receivers.find_harm(shedding, &site.meter, meters, terms, |receiver| {
            !self.may_pass_on(receiver, key, shedding, routes, terms)
                && routes.receives(key, receiver)
        })
    }

    /// Returns whether a failing `receiver` may first pass the traffic of `source` on to a third site. `shedding` and
    /// `terms` are the source's.
    ///
    /// It may if its own move can still have an effect, or if it has no move yet and a third site can take traffic. It
    /// may not while it waits, or fails over twice as often as the source did. An unmeasured receiver always may.
    fn may_pass_on(
        &self,
        receiver: &K,
        source: &K,
        shedding: &Shedding,
        routes: &impl Routes<K>,
        terms: Terms,
    ) -> bool {
        let Some(site) = self.by_key.get(receiver) else { return true };

        // An overload can end in a third site, but far worse errors must not spread.
        let is_far_worse = site.meter.present.error_rate() > shedding.peak_rate * 2.0;
        if site.is_waiting(terms.now) || is_far_worse {
            return false;
        }
        if let Some(own_move) = &site.shedding {
            return own_move.can_pass_on(terms);
        }

        let mut third_sites = routes.alternatives(receiver);
        third_sites.retain(|key| key != source);
        site.is_failing() && self.any_can_take_traffic(&third_sites, routes, &site.meter, terms)
    }

    fn meter(&self, key: &K) -> Option<&Meter> {
        self.by_key.get(key).map(|site| &site.meter)
    }

    /// Returns the meters of those of the given sites that are measured.
    fn meters<'a>(&'a self, keys: &'a [K]) -> impl Iterator<Item = (K, &'a Meter)> {
        keys.iter().filter_map(|key| Some((key.clone(), self.meter(key)?)))
    }
}
