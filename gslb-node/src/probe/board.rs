//! The board: this node's own health verdicts, derived from its probes.

use super::schedule::TaskId;
use gslb_model::monitor::{Monitor, Need};
use gslb_model::{Check, EndpointId, MonitorId, PoolId, RegionId};
use gslb_state::health::{CheckOutcome, Relearned};
use gslb_state::hosts::PreviousTargets;
use gslb_state::served::{Failure, OwnResult, OwnResults};
use gslb_state::{Degradation, DownCause, Revision, State, Subject, VoteCause};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::watch;

use super::failure::Evidence;

/// This node's own verdict on an endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnVerdict {
    pub up: bool,
    /// The reason reported by the probe that last changed the verdict.
    pub reason: String,
    /// The strongest evidence among the failures since the endpoint went down, or last kept replying. Only meaningful
    /// while it is down.
    pub evidence: Evidence,
    /// The cause, if the endpoint is degraded, a standby or unreachable.
    pub degraded: Option<VoteCause>,
}

impl OwnVerdict {
    fn abstains(&self) -> bool {
        self.degraded == Some(Degradation::NoVerdict.into())
    }
}

/// The rule that combines the verdicts of an endpoint's probes into one verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    need: Need,
    invert: bool,
    total: usize,
    /// Whether the monitor has a single probe, whose verdict and reason are used unchanged.
    is_single: bool,
}

impl Rule {
    pub fn from_monitor(monitor: &Monitor) -> Self {
        match &monitor.check {
            Check::Calculated(calculated) => Self {
                need: calculated.need,
                invert: monitor.invert,
                total: calculated.of.len(),
                is_single: false,
            },
            // Do not invert the verdict of a monitor with a single probe, because the prober has already applied
            // `invert` to the probe result.
            _ => Self { need: Need::All, invert: false, total: 1, is_single: true },
        }
    }

    /// Combines the probes' verdicts. Returns `None` while the missing results could still change the outcome.
    pub(super) fn verdict(&self, probes: &BTreeMap<MonitorId, OwnVerdict>) -> Option<OwnVerdict> {
        if self.is_single {
            return probes.values().next().cloned();
        }
        if let Some((monitor, abstention)) = probes.iter().find(|(_, it)| it.abstains()) {
            let mut others = probes.clone();
            others.remove(monitor);
            return self
                .verdict(&others)
                .or_else(|| (probes.len() == self.total).then(|| abstention.clone()));
        }
        let ups = probes.values().filter(|verdict| verdict.up).count();
        let decides = |ups: usize| self.need.decides(ups, probes.len() - ups, self.total);
        let up = decides(ups)? != self.invert;
        // Determine how strong the evidence for a down verdict is. For each evidence level, strongest first, count all
        // failures with weaker evidence as successes. Use the first level at which the endpoint is still down.
        let is_down_by = |minimum: &Evidence| {
            let others =
                probes.values().filter(|verdict| verdict.up || verdict.evidence < *minimum);
            !up && !self.invert && decides(others.count()) == Some(false)
        };
        let evidence = [Evidence::ServerError, Evidence::Refusal, Evidence::Silence]
            .into_iter()
            .find(is_down_by);
        let has_only_rejections = !up
            && !self.invert
            && probes.values().all(|verdict| verdict.up || verdict.evidence.is_rejection());
        let evidence = evidence.or(has_only_rejections.then_some(Evidence::Rejection));
        // The endpoint is degraded if it would be down without its degraded probes.
        let causes = probes
            .values()
            .filter(|verdict| verdict.up)
            .filter_map(|verdict| verdict.degraded?.degradation());
        let needs_degraded =
            up && !self.invert && decides(ups - causes.clone().count()) == Some(false);
        let reached = probes
            .values()
            .filter(|probe| probe.degraded != Some(DownCause::Unreachable.into()))
            .count();
        let unreachable =
            (!self.invert && decides(reached) == Some(false)).then_some(DownCause::Unreachable);
        let seen = probes
            .values()
            .filter(|probe| probe.degraded != Some(DownCause::NeverReached.into()))
            .count();
        let unseen = (!self.invert && seen == 0).then_some(DownCause::NeverReached);
        let degraded = causes
            .max_by_key(Degradation::rank)
            .filter(|_| needs_degraded)
            .map(VoteCause::from)
            .or(unseen.or(unreachable).map(VoteCause::Down));
        let reason = self.reason(probes, up, degraded.is_some());
        Some(OwnVerdict { up, reason, evidence: evidence.unwrap_or_default(), degraded })
    }

    /// Returns the reason for a combined verdict. A failure or degradation names the checks that cause it.
    fn reason(
        &self,
        probes: &BTreeMap<MonitorId, OwnVerdict>,
        is_up: bool,
        is_degraded: bool,
    ) -> String {
        let mut causes = Vec::new();
        for (monitor, probe) in probes {
            let problem = match (is_up, self.invert) {
                (false, false) if !probe.up => "fails",
                (false, true) if probe.up => "passes, but must fail",
                (true, false) if is_degraded && !probe.up => "fails",
                (true, false) if is_degraded && probe.degraded.is_some() => "is degraded",
                _ => continue,
            };
            causes.push(format!("check {monitor} {problem}: {}", probe.reason));
        }
        if !causes.is_empty() {
            return causes.join("; ");
        }

        let ups = probes.values().filter(|probe| probe.up).count();
        let mut parts = vec![format!("{ups} of {} up", self.total)];
        for (monitor, probe) in probes {
            if !probe.up || probe.degraded.is_some() {
                parts.push(format!("{monitor}: {}", probe.reason));
            }
        }
        parts.join("; ")
    }
}

/// This node's own verdicts on all endpoints, with a notification for changes.
#[derive(Debug, Default)]
pub struct Board {
    endpoints: Mutex<BTreeMap<EndpointId, Entry>>,
    /// The endpoints that have changed since each reader last read them. Locked after `endpoints`.
    unread: Mutex<Vec<BTreeSet<EndpointId>>>,
    changes: watch::Sender<u64>,
    renewals: watch::Sender<Renewals>,
    /// Revision of the configuration that the verdicts refer to. `None` until a scheduler has set it.
    config: Mutex<Option<Revision>>,
    /// The previous targets that the verdicts refer to. `None` until a scheduler has set them.
    previous_targets: Mutex<Option<RuntimeTargets>>,
}

/// Counters of requested and completed resets of all verdicts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Renewals {
    pub wanted: u64,
    /// The sequence number of the last completed reset request. A reset is complete once all probes have been
    /// restarted.
    pub done: u64,
}

#[derive(Debug)]
struct Entry {
    rule: Rule,
    probes: BTreeMap<MonitorId, OwnVerdict>,
    /// The result of `rule` for `probes`.
    verdict: Option<OwnVerdict>,
    /// The verdicts of the probes of each address behind the endpoint's host name.
    addresses: BTreeMap<IpAddr, BTreeMap<MonitorId, OwnVerdict>>,
}

impl Entry {
    fn new(rule: Rule) -> Self {
        Self { rule, probes: BTreeMap::new(), verdict: None, addresses: BTreeMap::new() }
    }

    fn verdicts(&self, id: &EndpointId) -> impl Iterator<Item = (Subject, OwnVerdict)> {
        let addresses = self
            .addresses
            .iter()
            .filter_map(|(at, probes)| Some((Subject::at(id, *at), self.rule.verdict(probes)?)));
        self.verdict.clone().map(|it| (id.into(), it)).into_iter().chain(addresses)
    }

    /// Applies `change` to the entry, and then combines its probes again.
    fn update<T>(&mut self, change: impl FnOnce(&mut Self) -> T) -> T {
        let result = change(self);
        self.verdict = self.rule.verdict(&self.probes);
        result
    }
}

/// The parts of the state, other than the configuration, whose change outdates verdicts.
type RuntimeTargets = (Arc<PreviousTargets>, Arc<BTreeMap<(PoolId, RegionId), Relearned>>);

fn runtime_targets(state: &State) -> RuntimeTargets {
    (Arc::clone(&state.previous_targets), Arc::clone(&state.relearned))
}

impl Board {
    /// Sets the rule of every probed endpoint. Endpoints without a rule are removed from the board.
    pub fn set_rules(&self, rules: BTreeMap<EndpointId, Rule>) {
        self.replace_rules(|_| true, rules);
    }

    /// Like `set_rules`, but keeps the endpoints for which `is_replaced` returns `false`.
    pub(super) fn replace_rules(
        &self,
        is_replaced: impl Fn(&EndpointId) -> bool,
        rules: BTreeMap<EndpointId, Rule>,
    ) {
        self.with(|endpoints| {
            endpoints.retain(|id, _| !is_replaced(id) || rules.contains_key(id));
            for (id, rule) in rules {
                self.mark(&id);
                let entry = endpoints.entry(id).or_insert_with(|| Entry::new(rule.clone()));
                entry.update(|entry| entry.rule = rule);
            }
        });
        // Notify the watchers, because a changed rule may change a verdict.
        self.changes.send_modify(|count| *count += 1);
    }

    /// Sets the verdicts of some probes. Readers see all of them together.
    pub fn set_verdicts(&self, verdicts: impl IntoIterator<Item = (TaskId, OwnVerdict)>) {
        self.with(|endpoints| {
            for ((Subject { endpoint, address }, monitor), verdict) in verdicts {
                let Some(entry) = endpoints.get_mut(&endpoint) else { continue };
                self.mark(&endpoint);
                match address {
                    None => entry.update(|entry| entry.probes.insert(monitor, verdict)),
                    Some(at) => entry.addresses.entry(at).or_default().insert(monitor, verdict),
                };
            }
        });
        self.changes.send_modify(|count| *count += 1);
    }

    /// Records another failure of a probe that is already down. The new evidence replaces the recorded evidence only if
    /// it is stronger.
    pub fn confirm_failure(&self, endpoint: &EndpointId, monitor: &MonitorId, evidence: Evidence) {
        self.replace_evidence(endpoint, monitor, evidence, |known| known < evidence);
    }

    /// Records that a probe that is down keeps getting replies, which outdates any stronger evidence.
    pub(super) fn note_replies(&self, endpoint: &EndpointId, monitor: &MonitorId) {
        self.replace_evidence(endpoint, monitor, Evidence::Rejection, |known| {
            !known.is_rejection()
        });
    }

    fn replace_evidence(
        &self,
        endpoint: &EndpointId,
        monitor: &MonitorId,
        evidence: Evidence,
        is_outdated: impl Fn(Evidence) -> bool,
    ) {
        let replaced = self.with(|endpoints| {
            endpoints.get_mut(endpoint)?.update(|entry| {
                let probe = entry.probes.get_mut(monitor)?;
                (!probe.up && is_outdated(probe.evidence)).then(|| probe.evidence = evidence)
            })
        });
        if replaced.is_some() {
            self.mark(endpoint);
            self.changes.send_modify(|count| *count += 1);
        }
    }

    /// Removes the verdict of a probe that was stopped or reconfigured.
    pub fn forget(&self, subject: impl Into<Subject>, monitor: &MonitorId) {
        let Subject { endpoint, address } = subject.into();
        self.with(|endpoints| {
            self.mark(&endpoint);
            let entry = endpoints.get_mut(&endpoint)?;
            let Some(address) = address else {
                return entry.update(|entry| entry.probes.remove(monitor));
            };
            let verdict = entry.addresses.get_mut(&address)?.remove(monitor);
            entry.addresses.retain(|_, probes| !probes.is_empty());
            verdict
        });
    }

    /// Records that the board holds verdicts only on the targets of `state`.
    pub fn set_targets_of(&self, state: &State) {
        let current = runtime_targets(state);
        let known = self.previous_targets.lock().replace(current);
        if known.is_some_and(|known| known != runtime_targets(state)) {
            self.changes.send_modify(|count| *count += 1);
        }
        self.set_config(state.config_revision());
    }

    /// Returns whether the verdicts may refer to other targets than those of `state`.
    pub fn is_outdated(&self, state: &State) -> bool {
        let known = self.previous_targets.lock().clone();
        known.is_some_and(|known| known != runtime_targets(state))
            || self.is_older_than(state.config_revision())
    }

    /// Records that the board no longer holds verdicts on the targets of configurations before `revision`.
    fn set_config(&self, revision: Revision) {
        if self.config.lock().replace(revision) != Some(revision) {
            self.changes.send_modify(|count| *count += 1);
        }
    }

    /// Returns whether the verdicts refer to a configuration before the one at `revision`.
    fn is_older_than(&self, revision: Revision) -> bool {
        self.config.lock().is_some_and(|own| own < revision)
    }

    pub fn all(&self) -> BTreeMap<EndpointId, OwnVerdict> {
        self.with(|all| {
            all.iter()
                .filter_map(|(id, entry)| Some((id.clone(), entry.verdict.clone()?)))
                .collect()
        })
    }

    /// Returns the verdicts as results. They must refer to the targets of `state`.
    pub(crate) fn results(&self, state: &State) -> OwnResults {
        let result = |(subject, verdict): (Subject, OwnVerdict)| {
            let OwnVerdict { up, reason, evidence, degraded } = verdict;
            let failure = match evidence {
                Evidence::ServerError => Failure::ServerError,
                Evidence::Refusal => Failure::Refusal,
                Evidence::Silence => Failure::Timeout,
                _ if evidence.is_rejection() => Failure::Rejection,
                _ => Failure::Doubtful,
            };
            let outcome = if up {
                state.outcome_if_up(&subject.endpoint, degraded)
            } else {
                CheckOutcome::Fails(failure, degraded.and_then(VoteCause::down_cause))
            };
            (subject, OwnResult { outcome, reason })
        };
        self.with(|all| all.iter().flat_map(|(id, entry)| entry.verdicts(id)).map(result).collect())
    }

    /// Returns whether each endpoint and address with a verdict is up.
    pub fn verdicts(&self) -> BTreeMap<Subject, bool> {
        self.with(|all| {
            all.iter()
                .flat_map(|(id, entry)| entry.verdicts(id))
                .filter(|(_, it)| !it.abstains())
                .map(|(id, it)| (id, it.up))
                .collect()
        })
    }

    /// Registers a reader of changes, and returns its number.
    pub(super) fn add_reader(&self) -> usize {
        let mut unread = self.unread.lock();
        unread.push(BTreeSet::new());
        unread.len() - 1
    }

    /// Returns the verdicts that have changed since a reader's last call, and those on `wanted`. `None` selects all.
    pub(super) fn read(
        &self,
        reader: usize,
        wanted: Option<BTreeSet<EndpointId>>,
    ) -> Vec<(Subject, OwnVerdict)> {
        self.with(|all| {
            let changed =
                self.unread.lock().get_mut(reader).map(std::mem::take).unwrap_or_default();
            let entries: Vec<_> = match wanted {
                Some(wanted) => {
                    wanted.union(&changed).filter_map(|id| all.get_key_value(id)).collect()
                }
                None => all.iter().collect(),
            };
            entries.into_iter().flat_map(|(id, entry)| entry.verdicts(id)).collect()
        })
    }

    fn mark(&self, id: &EndpointId) {
        self.unread.lock().iter_mut().for_each(|ids| _ = ids.insert(id.clone()));
    }

    /// Requests a reset of all verdicts, and waits until the scheduler has discarded the old ones.
    pub async fn renew(&self) {
        let mut renewals = self.renewals.subscribe();
        self.renewals.send_modify(|renewals| renewals.wanted += 1);
        let wanted = renewals.borrow_and_update().wanted;
        // This cannot fail, because the board itself owns the sender.
        let _ = renewals.wait_for(|renewals| renewals.done >= wanted).await;
    }

    /// Subscribes to the reset requests made by [`Board::renew`]. Used by the scheduler.
    pub fn renewals(&self) -> watch::Receiver<Renewals> {
        self.renewals.subscribe()
    }

    /// Records that all probes have been restarted for the reset requests up to number `done`.
    pub fn renewed(&self, done: u64) {
        self.renewals.send_modify(|renewals| renewals.done = done);
    }

    /// Returns a receiver that is notified whenever a verdict may have changed.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    fn with<T>(&self, act: impl FnOnce(&mut BTreeMap<EndpointId, Entry>) -> T) -> T {
        act(&mut self.endpoints.lock())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn board_is_outdated_until_the_scheduler_has_caught_up() {
        let board = Board::default();
        let changes = board.watch();
        let at = |history, index| Revision { history, index };
        assert!(!board.is_older_than(at(0, 7)), "no scheduler runs");
        board.set_config(at(0, 6));
        assert!(board.is_older_than(at(0, 7)) && !board.is_older_than(at(0, 6)));
        assert!(board.is_older_than(at(1, 5)), "the index can fall when a node changes sides");
        assert!(changes.has_changed().unwrap());
    }

    impl Board {
        /// Sets the verdict of a probe, with inconclusive evidence.
        pub fn set(&self, endpoint: &EndpointId, monitor: &MonitorId, up: bool, reason: &str) {
            let verdict = OwnVerdict {
                up,
                reason: reason.to_owned(),
                evidence: Evidence::Doubtful,
                degraded: None,
            };
            self.set_verdicts([((endpoint.into(), monitor.clone()), verdict)]);
        }
    }

    fn board(need: Need, invert: bool, total: usize) -> (Board, EndpointId) {
        let board = Board::default();
        let id: EndpointId = "e".parse().unwrap();
        let rule = Rule { need, invert, total, is_single: false };
        board.set_rules(BTreeMap::from([(id.clone(), rule)]));
        (board, id)
    }

    #[test]
    fn calculated_verdict_waits_until_decided() {
        let (board, id) = board(Need::Count(2), false, 3);
        let set = |monitor: &str, up, reason| {
            board.set(&id, &monitor.parse().unwrap(), up, reason);
            board.all().remove(&id).map(|verdict| (verdict.up, verdict.reason))
        };
        assert_eq!(set("a", true, "HTTP 200"), None);
        assert_eq!(set("b", false, "refused"), None);
        let up = (true, "2 of 3 up; b: refused".to_owned());
        assert_eq!(set("c", true, "connected"), Some(up));
        let down = (false, "check a fails: HTTP 500; check b fails: refused".to_owned());
        assert_eq!(set("a", false, "HTTP 500"), Some(down));
        board.forget(&id, &"a".parse().unwrap());
        assert!(board.all().is_empty());
    }

    #[test]
    fn calculated_evidence_follows_deciding_failures() {
        use Evidence::{Doubtful, Refusal, Silence};
        for (need, invert, failures, evidence) in [
            (Need::All, false, [Some(Refusal), None], Refusal),
            (Need::All, false, [Some(Doubtful), Some(Refusal)], Refusal),
            (Need::All, false, [Some(Doubtful), None], Doubtful),
            (Need::Any, false, [Some(Refusal), Some(Refusal)], Refusal),
            (Need::Any, false, [Some(Silence), Some(Refusal)], Silence),
            (Need::Any, false, [Some(Doubtful), Some(Refusal)], Doubtful),
            (Need::Any, true, [None, Some(Refusal)], Doubtful),
        ] {
            let (board, id) = board(need, invert, 2);
            for (monitor, failure) in ["a", "b"].into_iter().zip(failures) {
                let monitor = monitor.parse().unwrap();
                board.set(&id, &monitor, failure.is_none(), "x");
                board.confirm_failure(&id, &monitor, failure.unwrap_or_default());
            }
            let verdict = &board.all()[&id];
            assert_eq!((verdict.up, verdict.evidence), (false, evidence), "{need:?} {failures:?}");
        }
    }

    #[test]
    fn later_failures_only_strengthen_evidence() {
        let (board, id) = board(Need::All, false, 1);
        let monitor = "a".parse().unwrap();
        let (changes, evidence) = (board.watch(), || board.all()[&id].evidence);
        board.set(&id, &monitor, false, "no answer within 2s");
        for (seen, expected, signals) in [
            (Evidence::Silence, Evidence::Silence, 3),
            (Evidence::Refusal, Evidence::Refusal, 4),
            (Evidence::Doubtful, Evidence::Refusal, 4),
        ] {
            board.confirm_failure(&id, &monitor, seen);
            assert_eq!((evidence(), *changes.borrow()), (expected, signals));
        }
        board.set(&id, &monitor, true, "connected");
        board.confirm_failure(&id, &monitor, Evidence::Refusal);
        assert_eq!(evidence(), Evidence::Doubtful, "one failure changes nothing");
    }

    #[test]
    fn calculated_failure_is_a_rejection_only_if_all_failed_checks_reply() {
        let (board, id) = board(Need::Any, false, 2);
        let [a, b]: [MonitorId; 2] = ["a", "b"].map(|monitor| monitor.parse().unwrap());
        for monitor in [&a, &b] {
            board.set(&id, monitor, false, "refused");
            board.confirm_failure(&id, monitor, Evidence::Refusal);
        }
        board.note_replies(&id, &a);
        assert_eq!(board.all()[&id].evidence, Evidence::Doubtful);
        board.note_replies(&id, &b);
        assert_eq!(board.all()[&id].evidence, Evidence::Rejection);
    }

    #[test]
    fn unprobed_endpoint_is_removed() {
        let (board, id) = board(Need::All, false, 1);
        let other: EndpointId = "other".parse().unwrap();
        board.set(&other, &"a".parse().unwrap(), true, "x");
        assert!(board.all().is_empty(), "the endpoint has no rule");
        board.set(&id, &"a".parse().unwrap(), true, "x");
        board.set_rules(BTreeMap::new());
        assert!(board.all().is_empty());
    }
}
