//! Ends the settings that expire without a leader: those of emergency changes, and each `force up`.
//!
//! Only a leader expires a committed setting. A committed emergency change must also end on time during a second loss of
//! the quorum, so the history of its target records the expiry, and the overlay ends the setting. The overlay also ends
//! a `force up`, which would otherwise keep clients at a failed endpoint for as long as the quorum is lost.

use super::{EmergencyId, EmergencyTarget};
use crate::traffic::PreviousWeight;
use crate::{OverrideKind, OverrideTarget, Revision, RuntimeWeight, State, WeightKey};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The end of a setting that an emergency change has made. Observers receive it, unlike the expiry of a weight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SettingExpiry {
    /// The expiry in ms since 1970.
    at_ms: u64,
    /// The revision of the setting. The expiry does not apply to any other setting of the target.
    set_at: Revision,
    next_weight: Option<NextWeight>,
}

/// The runtime weight that returns when a temporary weight expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct NextWeight {
    weight: u16,
    is_dial: bool,
}

impl SettingExpiry {
    pub(super) fn new(at_ms: u64, set_at: Revision, previous: Option<&PreviousWeight>) -> Self {
        let next_weight =
            previous.map(|it| NextWeight { weight: it.runtime.weight, is_dial: it.is_dial });
        Self { at_ms, set_at, next_weight }
    }
}

impl State {
    /// Returns the first of the expiries that need no leader, in ms since 1970.
    pub fn next_local_expiry(&self) -> Option<u64> {
        self.local_expiries().min()
    }

    /// Iterates over the expiries that each node applies by its own clock, in ms since 1970.
    pub(super) fn local_expiries(&self) -> impl Iterator<Item = u64> {
        let force_ups = self.force_up_expiries().map(|(_, at_ms)| at_ms);
        self.emergency_expiries().map(|(_, at_ms)| at_ms).chain(force_ups)
    }

    fn force_up_expiries(&self) -> impl Iterator<Item = (&OverrideTarget, u64)> {
        // A force-up is always alone on its target.
        let force_ups =
            self.overrides.iter().filter(|(_, entry)| entry.kind == OverrideKind::ForceUp);
        force_ups.filter_map(|(target, entry)| Some((target, entry.expires_ms?)))
    }

    fn emergency_expiries(&self) -> impl Iterator<Item = (&EmergencyTarget, u64)> {
        self.emergencies.targets.iter().filter_map(|(target, history)| {
            let expiry = history.expiry.filter(|it| target.set_at(self) == Some(it.set_at))?;
            Some((target, expiry.at_ms))
        })
    }

    /// Ends the force-ups and the settings of emergency changes that have expired at `now_ms`, in the order of their
    /// expiries. The settings of the changes in `running` stay.
    pub(super) fn expire_locally(&mut self, now_ms: u64, running: &BTreeSet<EmergencyId>) {
        let mut expiries = BTreeMap::new();
        for (target, at_ms) in self.force_up_expiries() {
            expiries.insert(EmergencyTarget::Override(target.clone()), at_ms);
        }
        for (target, at_ms) in self.emergency_expiries() {
            let id = self.emergencies.targets.get(target).and_then(|history| history.emergency);
            if id.is_some_and(|id| running.contains(&id)) {
                expiries.remove(target);
            } else {
                expiries.insert(target.clone(), at_ms);
            }
        }

        let mut due: BTreeMap<u64, Vec<EmergencyTarget>> = BTreeMap::new();
        for (target, at_ms) in expiries {
            if at_ms <= now_ms {
                due.entry(at_ms).or_default().push(target);
            }
        }
        for (at_ms, targets) in due {
            self.end_settings(&targets, at_ms, now_ms);
        }
    }

    /// Ends the settings of `targets` as of `at_ms`, and updates the state that is derived from them.
    pub(super) fn end_settings(&mut self, targets: &[EmergencyTarget], at_ms: u64, now_ms: u64) {
        for target in targets {
            self.end_setting(target);
            let histories = Arc::make_mut(&mut Arc::make_mut(&mut self.emergencies).targets);
            if let Some(history) = histories.get_mut(target) {
                history.expiry = None;
            }
        }
        let pools = self.pools_of_targets(targets);
        self.reconcile_as_of(&pools, at_ms, now_ms);
    }

    /// Removes an override, or replaces a temporary weight with the weight that follows it.
    fn end_setting(&mut self, target: &EmergencyTarget) {
        match target {
            EmergencyTarget::Override(target) => {
                Arc::make_mut(&mut self.overrides).remove(target);
            }
            EmergencyTarget::Weight(key) => {
                let previous = self.weight_to_restore(key);
                let is_dial = previous.as_ref().is_some_and(|previous| previous.is_dial);
                let runtime = previous.map(|previous| previous.runtime);
                Arc::make_mut(&mut self.weights).set(key.clone(), runtime, is_dial, None);
            }
        }
    }

    /// Returns the runtime weight that follows a temporary weight for `key`. Unlike [`State::lasting_weight`], this
    /// also recognizes a committed emergency weight as temporary on an observer.
    pub(super) fn weight_to_restore(&self, key: &WeightKey) -> Option<PreviousWeight> {
        let current = self.weights.get(key)?;
        let history = self.emergencies.targets.get(&EmergencyTarget::Weight(key.clone()));
        let expiry = history.and_then(|it| it.expiry).filter(|it| it.set_at == current.changed);
        let Some(expiry) = expiry.filter(|_| current.expiry.is_none()) else {
            return self.lasting_weight(key);
        };
        let NextWeight { weight, is_dial } = expiry.next_weight?;
        Some(PreviousWeight { runtime: RuntimeWeight { weight, ..current.plain() }, is_dial })
    }
}
