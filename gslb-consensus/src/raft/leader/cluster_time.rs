//! Cluster time, which is set by the timestamps of commands. A command's timestamp is the leader's wall clock, provided
//! that the other voters' clocks agree with it. The diagram shows the three statuses of the leader's clock, and the
//! timestamp that each status produces.
//!
//! ```text
//!            clocks of a majority were read
//!  unknown ---- within 2 s of their median ----> agrees: the wall clock, never before cluster time
//!     ^  \                                         |
//!     |   +---- farther ----> skewed: last known cluster time plus the time elapsed on the
//!     |                         |      monotonic clock; log an error; transfer leadership
//!     +--- new leader, or clock was stepped ---+
//! ```
//!
//! While the clock status is unknown, timestamps are computed as for a skewed clock. Otherwise a leader whose clock is
//! a year ahead could expire overrides before the skew is detected.
//!
//! Cluster time never decreases, but the voters' time does when their clocks are set back. Cluster time then runs
//! 5 % slower until the two meet. After a large error they never do, so durations must stay nearly exact meanwhile.

use super::wall_clock::{CORRECTION_MS, WallClock, has_jumped, ms};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

/// Maximum allowed distance of a clock from the median of the voters' clocks, in ms.
const MAX_SKEW_MS: i64 = 2_000;

/// The speed of cluster time while it is ahead of the voters' clocks, in percent.
const SLOWED_PERCENT: u64 = 95;

/// How long a reading of another node's clock stays valid.
const READING_TTL: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::raft) enum ClockStatus {
    /// Too few of the other voters' clocks have been read.
    Unknown,
    /// This node's clock agrees with the voters' clocks. It may provide command timestamps until it is stepped (set to
    /// another time). The fields are the wall time in ms and the instant of the check.
    Agrees(u64, Instant),
    /// This node's clock is skewed and must not provide command timestamps. Holds the ID of the voter with the median
    /// clock, if known.
    Skewed(Option<u64>),
}

pub(crate) struct Timekeeper {
    pub(in crate::raft) clock: WallClock,
    inner: Mutex<Inner>,
    /// Lock held while reading the other nodes' clocks.
    pub(in crate::raft) reading_lock: tokio::sync::Mutex<()>,
}

struct Inner {
    /// The last known cluster time in ms, and the instant at which it was learnt.
    last_known: (u64, Instant),
    /// The latest clock reading of each peer. Offsets are computed only at evaluation, because the local clock may be
    /// stepped in between.
    readings: BTreeMap<u64, PeerClock>,
    status: ClockStatus,
    evaluated_at: Option<Instant>,
    skew_s: BTreeMap<u64, i64>,
    /// The recorded lead of cluster time over the voters' clocks, in ms.
    lead_ms: u64,
}

/// Simultaneous readings of another node's clock and the local clock, in ms since the Unix epoch.
struct PeerClock {
    theirs_ms: i64,
    own_ms: u64,
    at: Instant,
}

impl Timekeeper {
    pub(in crate::raft) fn new(clock: WallClock) -> Self {
        let inner = Inner {
            last_known: (0, Instant::now()),
            readings: BTreeMap::new(),
            status: ClockStatus::Unknown,
            evaluated_at: None,
            skew_s: BTreeMap::new(),
            lead_ms: 0,
        };
        Self { clock, inner: Mutex::new(inner), reading_lock: tokio::sync::Mutex::new(()) }
    }

    fn with<T>(&self, work: impl FnOnce(&mut Inner) -> T) -> T {
        work(&mut self.inner.lock())
    }

    pub(in crate::raft) fn observe_cluster_time(&self, cluster_ms: u64, now: Instant) {
        self.with(|inner| {
            if cluster_ms > inner.elapsed_ms(now) {
                inner.last_known = (cluster_ms, now);
            }
        });
    }

    pub(in crate::raft) fn set_lead(&self, lead_ms: u64) {
        self.with(|inner| inner.lead_ms = lead_ms);
    }

    pub(in crate::raft) fn record_reading(&self, id: u64, theirs_ms: i64, now: Instant) {
        let reading = PeerClock { theirs_ms, own_ms: self.clock.ms(), at: now };
        self.with(|inner| inner.readings.extend([(id, reading)]));
    }

    /// Evaluates this node's clock against the recent readings of the voters' clocks.
    pub(in crate::raft) fn evaluate(
        &self,
        own: u64,
        voters: &BTreeSet<u64>,
        now: Instant,
    ) -> ClockStatus {
        let wall = self.clock.ms();
        self.with(|inner| {
            let age = |read: &PeerClock| now.saturating_duration_since(read.at);
            inner.readings.retain(|id, read| voters.contains(id) && age(read) < READING_TTL);
            let ahead_of_own = |read: &PeerClock| {
                read.theirs_ms.saturating_add_unsigned(ms(age(read))).saturating_sub_unsigned(wall)
            };
            let mut ahead: BTreeMap<u64, i64> =
                inner.readings.iter().map(|(id, read)| (*id, ahead_of_own(read))).collect();
            ahead.insert(own, 0);
            inner.evaluated_at = Some(now);
            inner.skew_s = skewed_clocks_s(&ahead);
            // Use only the clocks of voters, which excludes this node's clock if it is a learner. A node that has not
            // joined yet has an empty voter set.
            let mut voter_offsets = ahead.clone();
            voter_offsets.retain(|id, _| voters.contains(id));
            let is_majority = voter_offsets.len() * 2 > voters.len();
            // When computing the voters' time, ignore readings from before a jump of the local clock. After a suspend
            // of the machine, those readings lag by the size of the jump.
            let is_outdated = |read: &PeerClock| has_jumped(read.own_ms, age(read), wall);
            voter_offsets.retain(|id, _| !inner.readings.get(id).is_some_and(is_outdated));
            if voter_offsets.len() * 2 > voters.len() {
                let expected_ms = inner.elapsed_ms(now).saturating_sub(inner.lead_ms);
                let voters_ms = median_ms(&voter_offsets, wall, expected_ms);
                self.clock.correct(voters_ms, now);
                // Otherwise the next timestamp of an unknown clock would make up for all the slowed time.
                if inner.slowed_ms(now) > voters_ms.saturating_add(CORRECTION_MS) {
                    inner.last_known = (inner.slowed_ms(now), now);
                }
            }
            inner.status = match () {
                () if !is_majority => ClockStatus::Unknown,
                () if !inner.skew_s.contains_key(&own) => ClockStatus::Agrees(wall, now),
                () => ClockStatus::Skewed(median_voter(&ahead, own)),
            };
            inner.status
        })
    }

    /// Discards all clock readings. Called while another node is the leader.
    pub(in crate::raft) fn reset(&self) {
        self.with(|inner| {
            inner.readings.clear();
            (inner.status, inner.evaluated_at) = (ClockStatus::Unknown, None);
            inner.skew_s.clear();
        });
    }

    /// Returns whether the clock status is known or was just checked, so that the other clocks need not be read again.
    pub(in crate::raft) fn is_settled(&self, now: Instant) -> bool {
        let wall = self.clock.ms();
        let second = Duration::from_secs(1);
        self.with(|inner| {
            let is_recent =
                inner.evaluated_at.is_some_and(|at| now.saturating_duration_since(at) < second);
            match inner.current_status(wall, now) {
                ClockStatus::Unknown => is_recent && inner.status == ClockStatus::Unknown,
                _ => true,
            }
        })
    }

    /// Returns the timestamp for a command, which is never earlier than the current cluster time.
    pub(in crate::raft) fn stamp(&self, cluster_ms: u64, now: Instant) -> u64 {
        let wall = self.clock.ms();
        let stamp = self.with(|inner| match inner.current_status(wall, now) {
            ClockStatus::Agrees(..) => wall.max(inner.slowed_ms(now)),
            ClockStatus::Unknown | ClockStatus::Skewed(_) => inner.elapsed_ms(now),
        });
        stamp.max(cluster_ms)
    }

    /// Estimates the current cluster time on any node, given the time of its state. Advances without a leader too.
    pub(in crate::raft) fn estimate(&self, cluster_ms: u64, now: Instant) -> u64 {
        self.observe_cluster_time(cluster_ms, now);
        self.with(|inner| inner.slowed_ms(now)).max(cluster_ms).max(self.clock.voters_ms())
    }

    pub(in crate::raft) fn skew_s(&self) -> BTreeMap<u64, i64> {
        self.with(|inner| inner.skew_s.clone())
    }
}

impl Inner {
    fn elapsed_ms(&self, now: Instant) -> u64 {
        self.extrapolate(now, 100)
    }

    fn slowed_ms(&self, now: Instant) -> u64 {
        self.extrapolate(now, SLOWED_PERCENT)
    }

    /// Returns the last known cluster time plus a percentage of the time elapsed since then.
    fn extrapolate(&self, now: Instant, percent: u64) -> u64 {
        let (cluster_ms, at) = self.last_known;
        match cluster_ms {
            0 => 0,
            learnt => learnt.saturating_add(ms(now.saturating_duration_since(at)) * percent / 100),
        }
    }

    /// Returns the clock status, or `Unknown` if the wall clock has been stepped since the evaluation.
    fn current_status(&self, wall: u64, now: Instant) -> ClockStatus {
        match self.status {
            ClockStatus::Agrees(was, at) => {
                let due = was.saturating_add(ms(now.saturating_duration_since(at)));
                let was_stepped = wall.abs_diff(due) > MAX_SKEW_MS.unsigned_abs();
                if was_stepped { ClockStatus::Unknown } else { self.status }
            }
            other => other,
        }
    }
}

/// Returns the median time of all clocks. An even number of clocks has two middle values, and the earlier value is
/// preferred. If it is far behind the expected time, returns the later value, because such a clock was most likely
/// never set. A right clock can be slightly behind, because the expected time comes from the fastest leader.
fn median_ms(ahead: &BTreeMap<u64, i64>, wall: u64, expected_ms: u64) -> u64 {
    let [low, high] = middle_offsets(ahead).map(|by| wall.saturating_add_signed(by));
    if low.saturating_add(CORRECTION_MS) < expected_ms { high } else { low }
}

/// Returns the two middle clock offsets. For an odd number of clocks, both are the same.
fn middle_offsets(ahead: &BTreeMap<u64, i64>) -> [i64; 2] {
    let mut sorted: Vec<i64> = ahead.values().copied().collect();
    sorted.sort_unstable();
    let indexes = [sorted.len().saturating_sub(1) / 2, sorted.len() / 2];
    indexes.map(|index| sorted.get(index).copied().unwrap_or(0))
}

/// Returns the nodes whose clocks are too far from the median, each with its offset in seconds.
fn skewed_clocks_s(ahead: &BTreeMap<u64, i64>) -> BTreeMap<u64, i64> {
    let [low, high] = middle_offsets(ahead);
    let from_median = |own: i64| {
        // An even number of clocks has two middle values, and either could be wrong. Measure each clock's skew from the
        // middle value that is farther from that clock.
        let (low, high) = (own.saturating_sub(low), own.saturating_sub(high));
        if low.unsigned_abs() > high.unsigned_abs() { low } else { high }
    };
    let all = ahead.iter().map(|(id, own)| (*id, from_median(*own)));
    all.filter(|(_, by)| by.abs() > MAX_SKEW_MS).map(|(id, by)| (id, by / 1_000)).collect()
}

/// Returns the voter with the median clock. Returns `None` if that voter is this node, or if fewer than three clocks
/// are known.
fn median_voter(ahead: &BTreeMap<u64, i64>, own: u64) -> Option<u64> {
    let mut sorted: Vec<(i64, u64)> = ahead.iter().map(|(id, ahead)| (*ahead, *id)).collect();
    sorted.sort_unstable();
    let (_, id) = *sorted.get(sorted.len() / 2)?;
    (sorted.len() > 2 && id != own).then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    const FAR_MS: i64 = 400 * 86_400_000;

    /// Returns a wall clock that the test can set, and a timekeeper that reads it.
    fn keeper(wall_ms: u64) -> (Arc<AtomicU64>, Timekeeper) {
        let wall = Arc::new(AtomicU64::new(wall_ms));
        let read = Arc::clone(&wall);
        (wall, Timekeeper::new(WallClock::from_fn(move || read.load(Ordering::Relaxed))))
    }

    #[test]
    fn clock_is_compared_with_voter_median() {
        let now = Instant::now();
        let agrees = ClockStatus::Agrees(1_000, now);
        type Case = (&'static str, u64, &'static [(u64, i64)], ClockStatus);
        let cases: [Case; 12] = [
            ("alone", 1, &[], agrees),
            ("nobody read yet", 3, &[], ClockStatus::Unknown),
            ("two of five", 5, &[(2, 0)], ClockStatus::Unknown),
            ("a bare majority", 3, &[(2, 150)], agrees),
            ("at the limit", 3, &[(2, 2_000), (3, 2_000)], agrees),
            ("beyond it", 3, &[(2, 2_001), (3, 2_001)], ClockStatus::Skewed(Some(2))),
            ("this one is ahead", 3, &[(2, -FAR_MS), (3, -FAR_MS)], ClockStatus::Skewed(Some(3))),
            ("another one is ahead", 3, &[(2, FAR_MS), (3, 0)], agrees),
            ("which of two is wrong?", 2, &[(2, FAR_MS)], ClockStatus::Skewed(None)),
            ("which of two that answer?", 3, &[(2, FAR_MS)], ClockStatus::Skewed(None)),
            ("one of four is wrong", 4, &[(2, 0), (3, 1), (4, FAR_MS)], agrees),
            (
                "this one of four",
                4,
                &[(2, FAR_MS), (3, FAR_MS), (4, FAR_MS)],
                ClockStatus::Skewed(Some(3)),
            ),
        ];
        for (case, voters, readings, wanted) in cases {
            let (_, keeper) = keeper(1_000);
            readings.iter().for_each(|(id, ahead)| keeper.record_reading(*id, 1_000 + *ahead, now));
            assert_eq!(keeper.evaluate(1, &(1..=voters).collect(), now), wanted, "{case}");
        }
    }

    #[test]
    fn stamp_uses_wall_clock_only_while_it_agrees() {
        let (wall, keeper) = keeper(50_000);
        let begin = Instant::now();
        let later = |s: u64| begin + Duration::from_secs(s);
        let voters: BTreeSet<u64> = (1..=3).collect();
        let read = |ahead: i64, at: Instant| {
            let theirs = ahead.saturating_add_unsigned(keeper.clock.ms());
            [2, 3].iter().for_each(|id| keeper.record_reading(*id, theirs, at));
            keeper.evaluate(1, &voters, at)
        };
        assert_eq!(keeper.stamp(0, begin), 0, "no clock status and no cluster time yet");
        keeper.observe_cluster_time(40_000, begin);
        assert_eq!(keeper.stamp(40_000, later(3)), 43_000, "cluster time plus the elapsed time");
        read(0, later(3));
        assert_eq!(keeper.stamp(40_000, later(3)), 50_000, "the clock");
        assert_eq!(keeper.stamp(60_000, later(3)), 60_000, "never back");
        // All clocks were two hours ahead, and are set back together.
        let (wall_back, keeper_back) = self::keeper(7_250_000);
        keeper_back.observe_cluster_time(7_250_000, begin);
        wall_back.store(50_000, Ordering::Relaxed);
        [2, 3].iter().for_each(|id| keeper_back.record_reading(*id, 50_000, begin));
        keeper_back.evaluate(1, &voters, begin);
        wall_back.store(60_000, Ordering::Relaxed);
        assert_eq!(keeper_back.stamp(7_250_000, later(10)), 7_259_500, "time goes on");
        // Step the clock 400 days ahead. The next timestamp detects the step before the other clocks are read.
        wall.store(50_000 + FAR_MS.unsigned_abs(), Ordering::Relaxed);
        keeper.observe_cluster_time(51_000, later(4));
        assert!(!keeper.is_settled(later(4)));
        assert_eq!(keeper.stamp(51_000, later(5)), 52_000);
        assert_matches!(read(-FAR_MS, later(5)), ClockStatus::Skewed(Some(_)));
        assert_eq!(keeper.skew_s(), BTreeMap::from([(1, FAR_MS / 1_000)]));
        assert_eq!(keeper.stamp(51_000, later(9)), 56_000);
        // Step the clock 400 days back. Cluster time still advances.
        wall.store(0, Ordering::Relaxed);
        read(FAR_MS, later(9));
        assert_eq!(keeper.stamp(51_000, later(10)), 57_000);
        // The clock readings expire.
        assert_eq!(keeper.evaluate(1, &voters, later(30)), ClockStatus::Unknown);
        assert!(keeper.skew_s().is_empty());
    }

    #[test]
    fn voter_majority_time_overrides_wrong_clock() {
        let far = FAR_MS.unsigned_abs();
        let now_ms = 2 * far;
        type Case = (&'static str, u64, &'static [i64], u64, Option<u64>);
        let cases: [Case; 8] = [
            ("nobody read yet", 3, &[], 0, None),
            ("it has not joined yet", 0, &[], 0, None),
            ("right", 3, &[5, -5], 0, Some(now_ms)),
            ("this one is ahead", 3, &[-FAR_MS, -FAR_MS], 0, Some(far)),
            ("this one is behind", 3, &[FAR_MS, FAR_MS], 0, Some(3 * far)),
            ("another one is ahead", 3, &[FAR_MS, 0], 0, Some(now_ms)),
            ("one of two is ahead", 2, &[-FAR_MS], 0, Some(far)),
            ("one of two was never set", 2, &[-FAR_MS], now_ms - 9, Some(now_ms)),
        ];
        for (case, voters, ahead, cluster_ms, wanted) in cases {
            let (wall, keeper) = keeper(now_ms);
            let (now, mut corrections) = (Instant::now(), keeper.clock.corrections());
            keeper.observe_cluster_time(cluster_ms, now);
            for (id, by) in (2..).zip(ahead) {
                keeper.record_reading(id, i64::try_from(now_ms).unwrap() + by, now);
            }
            keeper.evaluate(1, &(1..=voters).collect(), now);
            assert_eq!(
                corrections.borrow_and_update().map(|correction| correction.voters_ms),
                wanted,
                "{case}"
            );
            // Another node becomes leader, and then the local clock is stepped.
            keeper.reset();
            wall.store(0, Ordering::Relaxed);
            let since = keeper.clock.voters_ms().abs_diff(wanted.unwrap_or(0));
            assert!(since < 5_000, "{case}: {since} ms");
            assert!(!corrections.has_changed().unwrap());
        }
    }

    #[test]
    fn voters_time_returns_while_cluster_time_slows_down() {
        let (far, begin) = (FAR_MS.unsigned_abs(), Instant::now());
        let (wall, keeper) = keeper(far);
        keeper.observe_cluster_time(far, begin);
        keeper.evaluate(1, &[1].into(), begin);
        wall.store(50_000, Ordering::Relaxed);
        let later = begin + Duration::from_secs(3_600);
        keeper.evaluate(1, &[1].into(), later);
        assert_eq!(keeper.clock.voters_ms(), 50_000);
        assert_eq!(keeper.estimate(far, later), far + 3_420_000);
        keeper.reset();
        assert_eq!(keeper.stamp(far, later), far + 3_420_000, "a new leader makes no jump");
    }

    #[test]
    fn suspend_requires_new_clock_readings() {
        let (wall, keeper) = keeper(50_000);
        let clock = &keeper.clock;
        let voters = BTreeSet::from([1, 2, 3]);
        let read = |ahead: i64| {
            let now = Instant::now();
            let theirs = i64::try_from(clock.ms()).unwrap() + ahead;
            [2, 3].iter().for_each(|id| keeper.record_reading(*id, theirs, now));
            keeper.evaluate(1, &voters, now);
        };
        assert_eq!(
            (clock.own_ms(9_000), clock.invalidate_if_stepped()),
            (9_000, false),
            "nothing is known"
        );
        read(100_000);
        assert_eq!((clock.own_ms(190_000), clock.invalidate_if_stepped()), (90_000, false));
        // Simulate a suspend: the wall clock jumps, while the monotonic clock does not.
        wall.store(50_000 + FAR_MS.unsigned_abs(), Ordering::Relaxed);
        assert!(clock.voters_ms() < 200_000);
        assert!(clock.invalidate_if_stepped() && !clock.invalidate_if_stepped());
        assert!(
            clock.voters_ms() >= 50_000 + FAR_MS.unsigned_abs(),
            "the local clock is used until the other clocks are read"
        );
        read(100_000);
        assert!(clock.voters_ms() >= 150_000 + FAR_MS.unsigned_abs());
    }

    #[test]
    fn readings_from_before_a_suspend_do_not_confirm_the_time() {
        let (wall, keeper) = keeper(50_000);
        let (now, voters) = (Instant::now(), BTreeSet::from([1, 2, 3]));
        [2, 3].iter().for_each(|id| keeper.record_reading(*id, 50_000, now));
        keeper.evaluate(1, &voters, now);
        // This machine resumes from a suspend, and no other node has responded since.
        wall.store(50_000 + FAR_MS.unsigned_abs(), Ordering::Relaxed);
        keeper.evaluate(1, &voters, now);
        assert_eq!(keeper.clock.own_ms(90_000), 90_000, "signatures expire by this clock");
        assert!(keeper.clock.invalidate_if_stepped());
        keeper.record_reading(2, 50_000 + FAR_MS, now);
        keeper.evaluate(1, &voters, now);
        assert!(keeper.clock.confirmed_ms() >= Some(50_000 + FAR_MS.unsigned_abs()));
    }

    #[test]
    fn clock_step_after_readings_is_detected() {
        let (wall, keeper) = keeper(50_000);
        let begin = Instant::now();
        [2, 3].iter().for_each(|id| keeper.record_reading(*id, 50_000, begin));
        let later = begin + Duration::from_secs(3);
        wall.store(53_000 + FAR_MS.unsigned_abs(), Ordering::Relaxed);
        let status = keeper.evaluate(1, &(1..=3).collect(), later);
        assert_matches!(status, ClockStatus::Skewed(Some(_)));
        wall.store(53_000, Ordering::Relaxed);
        let status = keeper.evaluate(1, &(1..=3).collect(), later);
        assert_eq!(status, ClockStatus::Agrees(53_000, later));
    }

    #[test]
    fn a_new_leader_reads_the_other_clocks_first() {
        let (_, keeper) = keeper(FAR_MS.unsigned_abs());
        let now = Instant::now();
        keeper.observe_cluster_time(1_000, now);
        assert!(!keeper.is_settled(now));
        assert_eq!(keeper.stamp(1_000, now), 1_000);
        keeper.evaluate(1, &(1..=3).collect(), now);
        assert!(keeper.is_settled(now), "the clocks were just read");
        assert!(!keeper.is_settled(now + Duration::from_secs(1)));
        keeper.evaluate(1, &BTreeSet::from([1]), now);
        assert!(keeper.is_settled(now));
        keeper.reset();
        assert!(!keeper.is_settled(now));
    }

    #[test]
    fn right_clock_of_two_wins_although_cluster_time_is_ahead_of_it() {
        const NOW_MS: u64 = 1_800_000_000_000;
        const MONTH_MS: u64 = 30 * 86_400_000;
        for (ahead_ms, lead_ms) in
            [(50, 0), (CORRECTION_MS, 0), (12 * MONTH_MS + 50, 12 * MONTH_MS)]
        {
            let (time, now) = (Timekeeper::new(WallClock::from_fn(|| NOW_MS)), Instant::now());
            time.observe_cluster_time(NOW_MS + ahead_ms, now);
            time.set_lead(lead_ms);
            time.record_reading(3, (NOW_MS + MONTH_MS).cast_signed(), now);
            time.evaluate(2, &[1, 2, 3].into(), now);
            assert!(time.clock.voters_ms() < NOW_MS + MONTH_MS / 2, "{ahead_ms}");
        }
    }
}
