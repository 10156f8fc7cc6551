//! Keeps secondary zones up to date, triggered by NOTIFY and by the refresh, retry and expire timers of their SOA
//! records.

use super::commit::{Committer, holds_transfers};
use super::refresh::{Refreshed, refresh};
use super::survey::{Hints, Survey};
use crate::capacity::Capacity;
use crate::probe::TlsSettings;
use crate::trial::runner::Subject;
use crate::zones::Zones;
use crate::zones::schedule::Schedule;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use gslb_model::DnsName;
use gslb_model::limits::REASON_LEN_MAX;
use gslb_model::zone::Soa;
use gslb_state::secondary_zones::{NoteRefresh, SecondaryZone};
use gslb_state::{Command, Differing, State};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const CONCURRENT_REFRESHES: usize = 16;
/// Number of finished refreshes with running queries above which the queries to unresponsive primaries are dropped.
const UNANSWERED_MAX: usize = 64;
/// Minimum interval between two refreshes of a zone, however many NOTIFY messages arrive.
const REFRESH_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// Allowed range of the SOA refresh and retry timers, in seconds: one second to four weeks.
const SOA_TIMER_RANGE_S: (u32, u32) = (1, 28 * 86_400);
/// Maximum retry interval for a zone that has no SOA record yet, in seconds. The interval doubles up to this value.
const RETRY_MAX_S: u32 = 300;

struct Timer {
    due: Instant,
    /// Whether a NOTIFY or a state change requested the refresh. Urgent zones are refreshed before zones whose timer
    /// has merely expired.
    is_urgent: bool,
    /// Start time of the running refresh. `None` if no refresh is running.
    running: Option<Instant>,
    confirmed_ms: u64,
    failures: u32,
    hints: Hints,
}

/// The refresh timers of all zones. A zone is in the queue `urgent` or `regular`, except while its refresh is running.
#[derive(Default)]
struct Timers {
    by_zone: BTreeMap<DnsName, Timer>,
    urgent: Schedule,
    regular: Schedule,
}

pub(crate) async fn run(zones: &Zones, capacity: &Capacity) {
    let committer = Committer::new(zones, capacity);
    let (mut states, tls) = (zones.context.cluster.watch(), Arc::new(TlsSettings::default()));
    let (mut timers, mut running) = (Timers::default(), FuturesUnordered::new());
    let mut unanswered = FuturesUnordered::new();
    let mut previous = Arc::<State>::default();
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        timers.follow_state(&previous, &state);
        previous = state;
        let now = Instant::now();
        while running.len() < CONCURRENT_REFRESHES
            && let Some((apex, timer)) = timers.start_due(now)
        {
            let is_urgent = std::mem::take(&mut timer.is_urgent);
            let hints = std::mem::take(&mut timer.hints);
            let job = Job { apex, last_ms: timer.confirmed_ms, is_urgent, hints };
            running.push(refresh_and_commit(&committer, job, &tls));
        }
        let next = timers.next_due().filter(|_| running.len() < CONCURRENT_REFRESHES);
        tokio::select! {
            changed = states.changed() => if changed.is_err() { return },
            () = sleep_until(next.unwrap_or(now)), if next.is_some() => {}
            notified = zones.notified.take() => for (apex, senders) in notified {
                timers.update(&apex, |timer| {
                    timer.hints.senders.extend(senders);
                    timer.expedite();
                });
            },
            Some((apex, late)) = unanswered.next() => if let Some(late) = late {
                timers.update(&apex, |timer| {
                    timer.hints.late = Some(late);
                    timer.expedite();
                });
            },
            Some(Finished { apex, confirmed_ms, queries }) = running.next() => {
                if let Some((survey, serial)) = queries
                    && (survey.awaits_answers() || unanswered.len() < UNANSWERED_MAX)
                {
                    unanswered.push(late_answer(apex.clone(), survey, serial));
                }
                // The zone may have been removed during the refresh. Its timer is then removed when the next state is
                // processed.
                let zone = zones.context.cluster.state().secondary_zones.get(&apex).cloned().unwrap_or_default();
                timers.update(&apex, |timer| timer.reschedule(&zone, confirmed_ms, zones.context.cluster.time_ms()));
            }
        }
    }
}

impl Timers {
    /// Adds, expedites and removes the timers of the zones that changed between two states.
    ///
    /// A new leader passes an empty state as `old`, and therefore refreshes every zone immediately. That is intended,
    /// because a NOTIFY may have been lost with the previous leader.
    fn follow_state(&mut self, old: &State, new: &State) {
        for Differing { key, old, new } in old.secondary_zones.differing(&new.secondary_zones) {
            match (old, new) {
                (_, None) => {
                    self.by_zone.remove(key);
                    self.urgent.remove(key);
                    self.regular.remove(key);
                }
                (None, Some(_)) => {
                    let timer = Timer::new();
                    self.regular.set(key, timer.due);
                    self.by_zone.insert(key.clone(), timer);
                }
                (Some(old), Some(new)) if new.needs_full_transfer && old.index != new.index => {
                    self.update(key, Timer::expedite);
                }
                // An acceptance invalidates a running refresh, which builds on the previous version.
                (Some(old), Some(new)) if old.held.is_some() && new.held.is_none() => {
                    self.update(key, Timer::expedite);
                }
                (Some(_), Some(_)) => {}
            }
        }
        if holds_transfers(old) && !holds_transfers(new) {
            new.held_transfers().for_each(|(apex, _)| self.update(apex, Timer::expedite));
        }
        // Retry the failing zones when keys change, because a missing TSIG or DNSSEC key may now exist.
        if !(Arc::ptr_eq(&old.tsig_keys, &new.tsig_keys) && Arc::ptr_eq(&old.dnssec, &new.dnssec)) {
            let failing = new.secondary_zones.iter().filter(|(_, zone)| zone.failure.is_some());
            failing.for_each(|(apex, _)| self.update(apex, Timer::expedite));
        }
    }

    /// Applies `change` to the refresh timer of a zone. Then puts the zone into the urgent or the regular queue,
    /// depending on `is_urgent`. A zone whose refresh is running is put into neither queue.
    fn update(&mut self, apex: &DnsName, change: impl FnOnce(&mut Timer)) {
        let Some(timer) = self.by_zone.get_mut(apex) else { return };
        change(timer);
        self.urgent.remove(apex);
        self.regular.remove(apex);
        if timer.running.is_none() {
            let queue = if timer.is_urgent { &mut self.urgent } else { &mut self.regular };
            queue.set(apex, timer.due);
        }
    }

    /// Marks the most urgent zone that is due as running, and returns it.
    fn start_due(&mut self, now: Instant) -> Option<(DnsName, &mut Timer)> {
        let apex = self.urgent.pop_due(now).or_else(|| self.regular.pop_due(now))?;
        let timer = self.by_zone.get_mut(&apex)?;
        timer.running = Some(now);
        Some((apex, timer))
    }

    fn next_due(&self) -> Option<Instant> {
        self.urgent.next_due().into_iter().chain(self.regular.next_due()).min()
    }
}

impl Timer {
    fn new() -> Self {
        let due = Instant::now();
        Self {
            due,
            is_urgent: false,
            running: None,
            confirmed_ms: 0,
            failures: 0,
            hints: Hints::default(),
        }
    }

    /// Schedules a refresh immediately, or right after the running refresh.
    fn expedite(&mut self) {
        self.is_urgent = true;
        self.due = match self.running {
            Some(began) => began + REFRESH_INTERVAL_MIN,
            None => self.due.min(Instant::now()),
        };
    }

    /// Schedules the next refresh after a refresh has finished. `confirmed_ms` is `None` if the refresh failed.
    fn reschedule(&mut self, zone: &SecondaryZone, confirmed_ms: Option<u64>, now_ms: u64) {
        // A held zone counts as confirmed while a primary answers, even if the refresh fails.
        let has_failed = confirmed_ms.is_none() || (zone.held.is_some() && zone.failure.is_some());
        self.failures = if has_failed { self.failures + 1 } else { 0 };
        self.confirmed_ms = confirmed_ms.unwrap_or(self.confirmed_ms);
        if self.running.take().is_some_and(|began| self.due > began) {
            return;
        }
        let soa = zone.zone.as_ref().and_then(|zone| zone.soa());
        let expires_ms = zone.expires_ms().filter(|_| self.failures > 0);
        let left_s = expires_ms.map(|at_ms| at_ms.saturating_sub(now_ms).div_ceil(1_000));
        let pause_s = u64::from(pause_s(soa, self.failures)).min(left_s.unwrap_or(u64::MAX).max(1));
        self.due = Instant::now() + Duration::from_secs(pause_s);
    }
}

fn pause_s(soa: Option<Soa>, failures: u32) -> u32 {
    let (min, max) = SOA_TIMER_RANGE_S;
    match soa {
        Some(soa) if failures == 0 => soa.refresh.clamp(min, max),
        Some(soa) => soa.retry.clamp(min, max),
        None => 2_u32.saturating_pow(failures.saturating_sub(1)).min(RETRY_MAX_S),
    }
}

/// A refresh that is due.
struct Job {
    apex: DnsName,
    /// The time at which a primary last confirmed the zone as current.
    last_ms: u64,
    is_urgent: bool,
    hints: Hints,
}

struct Finished {
    apex: DnsName,
    /// The time of the new confirmation. `None` if the refresh failed.
    confirmed_ms: Option<u64>,
    /// See [`Refreshed::unanswered`].
    queries: Option<(Survey, u32)>,
}

/// Waits for the primaries that were too slow for a refresh. Returns the zone, and a primary with a newer serial.
async fn late_answer(
    apex: DnsName,
    survey: Survey,
    serial: u32,
) -> (DnsName, Option<(SocketAddr, u32)>) {
    (apex, survey.find_newer(serial).await)
}

/// Refreshes a zone from its primaries, and commits any change of its data or status. A zone with a held transfer is
/// confirmed by any answer of a primary, so that it does not expire.
async fn refresh_and_commit(
    committer: &Committer<'_>,
    Job { apex, last_ms, is_urgent, hints }: Job,
    tls: &Arc<TlsSettings>,
) -> Finished {
    let zones = committer.zones;
    let state = zones.context.cluster.state();
    let abandoned = |apex| Finished { apex, confirmed_ms: None, queries: None };
    let Some(known) = state.secondary_zones.get(&apex) else { return abandoned(apex) };
    // Do not fetch a zone that was recently refused as too large, because it would be refused again. A NOTIFY or an
    // operator's request still triggers the fetch.
    let is_too_large =
        !is_urgent && zones.trial_runner.refusals.is_recent(&Subject::Transfer(apex.clone()));
    let Refreshed { zone, mut failure, has_answered, unanswered } =
        match known.failure.clone().filter(|_| is_too_large) {
            Some(reason) => Refreshed::failed(reason, true),
            None => refresh(zones, &state, &apex, hints, tls).await,
        };
    // A held version is released once its safety rule has been removed.
    let released = known.held.as_ref().filter(|_| failure.is_none() && !holds_transfers(&state));
    if let Some(zone) = zone.map(Arc::new).or_else(|| Some(Arc::clone(&released?.zone))) {
        let error = committer.commit(known.clone(), zone).await.err();
        let index = zones.context.cluster.state().secondary_zones.get(&apex).map(|now| now.index);
        // An operator's change during the transfer refuses its commit, and starts the next refresh. Reporting that as a
        // failure could expire a zone whose primary has just answered.
        if error.is_some() && index != Some(known.index) {
            return abandoned(apex);
        }
        failure = error.or(failure);
    }
    let failure = failure.map(|reason| reason.chars().take(REASON_LEN_MAX).collect::<String>());
    let (state, now_ms) = (zones.context.cluster.state(), zones.context.cluster.time_ms());
    let confirmed_ms =
        (failure.is_none() || (has_answered && known.held.is_some())).then_some(now_ms);
    let Some(known) = state.secondary_zones.get(&apex) else { return abandoned(apex) };
    let is_due = known.expires_ms().is_some_and(|expires_ms| match confirmed_ms {
        None => expires_ms <= now_ms,
        Some(_) => {
            now_ms.saturating_sub(known.confirmed_ms) > (expires_ms - known.confirmed_ms) / 4
        }
    });
    if is_due || known.failure != failure {
        if let Some(reason) = &failure {
            tracing::warn!(zone = %apex, reason, "cannot refresh a secondary zone");
        }
        let note = NoteRefresh {
            zone: apex.clone(),
            confirmed_ms: confirmed_ms.unwrap_or(last_ms),
            failure,
        };
        zones.context.propose_automatic(Command::NoteRefresh(note)).await;
    }
    Finished { apex, confirmed_ms, queries: unanswered }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_model::zone::read::read;
    use gslb_state::Generation;
    use gslb_state::command::PutConfig;
    use gslb_test_traffic::TrafficFile;

    fn declaring(state: &State, zones: &[&str]) -> State {
        let mut file = TrafficFile::default();
        for zone in zones {
            file.zone(zone).string("primaries", "192.0.2.53");
        }
        let config = crate::probe::parse_config(&file.finish());
        state.dry_run(Command::PutConfig(PutConfig::new(config))).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn notified_zones_start_first_and_only_once() {
        let empty = State { generation: Generation::NEWEST, ..State::default() };
        let state = declaring(&empty, &["a.example", "b.example", "c.example"]);
        let (mut timers, notified) = (Timers::default(), "c.example".parse().unwrap());
        timers.follow_state(&empty, &state);
        timers.update(&notified, Timer::expedite);
        timers.follow_state(&state, &declaring(&state, &["a.example", "c.example"]));
        let now = Instant::now();
        let started = std::iter::from_fn(|| Some(timers.start_due(now)?.0.to_string()));
        assert_eq!(started.collect::<Vec<_>>(), ["c.example.", "a.example."]);
        timers.update(&notified, Timer::expedite);
        assert_eq!(timers.next_due(), None);
        timers.update(&notified, |timer| timer.reschedule(&SecondaryZone::default(), Some(0), 0));
        assert_eq!(timers.next_due(), Some(now + REFRESH_INTERVAL_MIN));
    }

    #[tokio::test(start_paused = true)]
    async fn rfc1034_section_4_3_5_soa_timers_schedule_refreshes() {
        let text = "@ 1 SOA ns host 1 3600 600 86400 1\n@ 1 NS ns\n";
        let zone = Some(Arc::new(read(&"a.example.".parse().unwrap(), text).unwrap()));
        let (zone, none) = (SecondaryZone { zone, ..Default::default() }, SecondaryZone::default());
        let now = Instant::now();
        let mut timer = Timer::new();
        let mut after = |zone: &SecondaryZone, confirmed_ms, now_s: u64, is_notified| {
            (timer.due, timer.running) = (now, Some(now));
            if is_notified {
                timer.expedite();
            }
            timer.reschedule(zone, confirmed_ms, now_s * 1_000);
            (timer.due - now).as_secs()
        };
        assert_eq!([(); 4].map(|()| after(&none, None, 0, false)), [1, 2, 4, 8]);
        assert_eq!(after(&zone, Some(0), 0, false), 3_600);
        assert_eq!(after(&zone, None, 3_600, false), 600);
        assert_eq!(
            after(&zone, None, 86_380, false),
            20,
            "the retry must not be later than the expiry"
        );
        assert_eq!(after(&zone, Some(0), 0, true), 0, "RFC 1996 4.4");
    }
}
