//! Cluster time. A command's timestamp is the leader's wall clock, provided that the other voters' clocks agree with
//! it.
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
//! While the status is unknown, timestamps are computed as for a skewed clock. A leader whose clock is a year ahead
//! must not expire any override before the skew is detected.

use super::wall_clock::{WallClock, has_jumped, ms};
use gslb_sync::IgnorePoison;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;

/// Maximum allowed distance of a clock from the median of the voters' clocks, in ms.
const APART_MS: i64 = 2_000;

/// How long a reading of another node's clock stays valid.
const FRESH: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::raft) enum Verdict {
    /// Too few of the other voters' clocks have been read.
    Unknown,
    /// This node's clock may stamp commands until it is stepped. Holds the wall time in ms and the instant of the
    /// check.
    Agrees(u64, Instant),
    /// This node's clock is skewed and must not stamp commands. Holds the voter whose clock is the median, if that is
    /// known.
    Apart(Option<u64>),
}

pub(crate) struct Timekeeper {
    pub(in crate::raft) clock: WallClock,
    inner: Mutex<Inner>,
    /// Lock held while reading the other nodes' clocks.
    pub(in crate::raft) turn: tokio::sync::Mutex<()>,
}

struct Inner {
    /// The last known cluster time in ms, and the instant at which it was learnt.
    learnt: (u64, Instant),
    /// The latest clock reading of each peer. Offsets are computed only at evaluation, because the local clock may be
    /// stepped in between.
    readings: BTreeMap<u64, PeerClock>,
    verdict: Verdict,
    judged: Option<Instant>,
    apart_s: BTreeMap<u64, i64>,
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
            learnt: (0, Instant::now()),
            readings: BTreeMap::new(),
            verdict: Verdict::Unknown,
            judged: None,
            apart_s: BTreeMap::new(),
        };
        Self { clock, inner: Mutex::new(inner), turn: tokio::sync::Mutex::new(()) }
    }

    fn with<T>(&self, work: impl FnOnce(&mut Inner) -> T) -> T {
        work(&mut self.inner.lock().ignore_poison())
    }

    pub(in crate::raft) fn learn(&self, agreed_ms: u64, now: Instant) {
        self.with(|inner| {
            if agreed_ms > inner.elapsed_ms(now) {
                inner.learnt = (agreed_ms, now);
            }
        });
    }

    pub(in crate::raft) fn read(&self, id: u64, theirs_ms: i64, now: Instant) {
        let reading = PeerClock { theirs_ms, own_ms: self.clock.ms(), at: now };
        self.with(|inner| inner.readings.extend([(id, reading)]));
    }

    /// Evaluates this node's clock against the recent readings of the voters' clocks.
    pub(in crate::raft) fn judge(&self, own: u64, voters: &BTreeSet<u64>, now: Instant) -> Verdict {
        let wall = self.clock.ms();
        self.with(|inner| {
            let age = |read: &PeerClock| now.saturating_duration_since(read.at);
            inner.readings.retain(|id, read| voters.contains(id) && age(read) < FRESH);
            let ahead_of_own = |read: &PeerClock| {
                read.theirs_ms.saturating_add_unsigned(ms(age(read))).saturating_sub_unsigned(wall)
            };
            let mut ahead: BTreeMap<u64, i64> =
                inner.readings.iter().map(|(id, read)| (*id, ahead_of_own(read))).collect();
            ahead.insert(own, 0);
            inner.judged = Some(now);
            inner.apart_s = apart_s(&ahead);
            // Count only voters. A node that has not joined yet knows no voters, and a learner's own clock does not
            // count.
            let mut of_voters = ahead.clone();
            of_voters.retain(|id, _| voters.contains(id));
            let is_majority = of_voters.len() * 2 > voters.len();
            // If the local clock jumped because the machine was suspended, earlier readings lag by the same amount, so
            // discard them.
            let is_outdated = |read: &PeerClock| has_jumped(read.own_ms, age(read), wall);
            of_voters.retain(|id, _| !inner.readings.get(id).is_some_and(is_outdated));
            if of_voters.len() * 2 > voters.len() {
                let agreed_ms = inner.elapsed_ms(now);
                self.clock.correct(middle_ms(&of_voters, wall, agreed_ms).max(agreed_ms), now);
            }
            inner.verdict = match () {
                () if !is_majority => Verdict::Unknown,
                () if !inner.apart_s.contains_key(&own) => Verdict::Agrees(wall, now),
                () => Verdict::Apart(nearest(&ahead, own)),
            };
            inner.verdict
        })
    }

    /// Discards all clock readings. Called while another node is the leader.
    pub(in crate::raft) fn rest(&self) {
        self.with(|inner| {
            inner.readings.clear();
            (inner.verdict, inner.judged) = (Verdict::Unknown, None);
            inner.apart_s.clear();
        });
    }

    /// Returns whether the clock status is known or was just checked, so that the other clocks need not be read again.
    pub(in crate::raft) fn is_settled(&self, now: Instant) -> bool {
        let wall = self.clock.ms();
        let second = Duration::from_secs(1);
        self.with(|inner| {
            let lately = inner.judged.is_some_and(|at| now.saturating_duration_since(at) < second);
            match inner.trusted(wall, now) {
                Verdict::Unknown => lately && inner.verdict == Verdict::Unknown,
                _ => true,
            }
        })
    }

    /// Returns the timestamp for a command, which is never earlier than the current cluster time.
    pub(in crate::raft) fn stamp(&self, agreed_ms: u64, now: Instant) -> u64 {
        let wall = self.clock.ms();
        let stamp = self.with(|inner| match inner.trusted(wall, now) {
            // If all clocks were ahead and have been set back, pending expiries must not stall until the clocks catch
            // up. Cluster time therefore advances at half speed until it meets the wall clock.
            Verdict::Agrees(..) => wall.max(inner.learnt_and(now, 2)),
            Verdict::Unknown | Verdict::Apart(_) => inner.elapsed_ms(now),
        });
        stamp.max(agreed_ms)
    }

    pub(in crate::raft) fn apart_s(&self) -> BTreeMap<u64, i64> {
        self.with(|inner| inner.apart_s.clone())
    }
}

impl Inner {
    fn elapsed_ms(&self, now: Instant) -> u64 {
        self.learnt_and(now, 1)
    }

    /// Returns the last known cluster time plus the time elapsed since then, divided by `divisor`.
    fn learnt_and(&self, now: Instant, part: u32) -> u64 {
        let (agreed_ms, at) = self.learnt;
        match agreed_ms {
            0 => 0,
            learnt => learnt.saturating_add(ms(now.saturating_duration_since(at) / part)),
        }
    }

    /// Returns the clock status, or `Unknown` if the wall clock has been stepped since the evaluation.
    fn trusted(&self, wall: u64, now: Instant) -> Verdict {
        match self.verdict {
            Verdict::Agrees(was, at) => {
                let due = was.saturating_add(ms(now.saturating_duration_since(at)));
                let is_set = wall.abs_diff(due) > APART_MS.unsigned_abs();
                if is_set { Verdict::Unknown } else { self.verdict }
            }
            other => other,
        }
    }
}

/// Returns the median time of all clocks. With two middle values, returns the earlier unless cluster time has already
/// passed it. A clock that is behind cluster time was most likely never set.
fn middle_ms(ahead: &BTreeMap<u64, i64>, wall: u64, agreed_ms: u64) -> u64 {
    let [low, high] = middle(ahead).map(|by| wall.saturating_add_signed(by));
    if low < agreed_ms { high } else { low }
}

/// Returns the two middle clock offsets. For an odd number of clocks, both are the same.
fn middle(ahead: &BTreeMap<u64, i64>) -> [i64; 2] {
    let mut sorted: Vec<i64> = ahead.values().copied().collect();
    sorted.sort_unstable();
    let places = [sorted.len().saturating_sub(1) / 2, sorted.len() / 2];
    places.map(|at| sorted.get(at).copied().unwrap_or(0))
}

/// Returns the nodes whose clocks are too far from the median, each with its offset in seconds.
fn apart_s(ahead: &BTreeMap<u64, i64>) -> BTreeMap<u64, i64> {
    let [low, high] = middle(ahead);
    let from_median = |own: i64| {
        // With an even number of clocks, use the farther of the two middle values, because it is impossible to tell
        // which of two clocks is wrong.
        let (low, high) = (own.saturating_sub(low), own.saturating_sub(high));
        if low.unsigned_abs() > high.unsigned_abs() { low } else { high }
    };
    let all = ahead.iter().map(|(id, own)| (*id, from_median(*own)));
    all.filter(|(_, by)| by.abs() > APART_MS).map(|(id, by)| (id, by / 1_000)).collect()
}

/// Returns the voter with the median clock, if more than two clocks were read and that voter is not this node.
fn nearest(ahead: &BTreeMap<u64, i64>, own: u64) -> Option<u64> {
    let mut sorted: Vec<(i64, u64)> = ahead.iter().map(|(id, ahead)| (*ahead, *id)).collect();
    sorted.sort_unstable();
    let (_, id) = *sorted.get(sorted.len() / 2)?;
    (sorted.len() > 2 && id != own).then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    const FAR: i64 = 400 * 86_400_000;

    /// Returns a wall clock that the test can set, and a timekeeper that reads it.
    fn keeper(wall_ms: u64) -> (Arc<AtomicU64>, Timekeeper) {
        let wall = Arc::new(AtomicU64::new(wall_ms));
        let read = Arc::clone(&wall);
        (wall, Timekeeper::new(WallClock::of(move || read.load(Ordering::Relaxed))))
    }

    #[test]
    fn a_clock_is_judged_by_the_median_of_the_voters() {
        let now = Instant::now();
        let agrees = Verdict::Agrees(1_000, now);
        type Case = (&'static str, u64, &'static [(u64, i64)], Verdict);
        let cases: [Case; 12] = [
            ("alone", 1, &[], agrees),
            ("nobody read yet", 3, &[], Verdict::Unknown),
            ("two of five", 5, &[(2, 0)], Verdict::Unknown),
            ("a bare majority", 3, &[(2, 150)], agrees),
            ("at the limit", 3, &[(2, 2_000), (3, 2_000)], agrees),
            ("beyond it", 3, &[(2, 2_001), (3, 2_001)], Verdict::Apart(Some(2))),
            ("this one is ahead", 3, &[(2, -FAR), (3, -FAR)], Verdict::Apart(Some(3))),
            ("another one is ahead", 3, &[(2, FAR), (3, 0)], agrees),
            ("which of two is wrong?", 2, &[(2, FAR)], Verdict::Apart(None)),
            ("which of two that answer?", 3, &[(2, FAR)], Verdict::Apart(None)),
            ("one of four is wrong", 4, &[(2, 0), (3, 1), (4, FAR)], agrees),
            ("this one of four", 4, &[(2, FAR), (3, FAR), (4, FAR)], Verdict::Apart(Some(3))),
        ];
        for (what, voters, readings, wanted) in cases {
            let (_, keeper) = keeper(1_000);
            readings.iter().for_each(|(id, ahead)| keeper.read(*id, 1_000 + *ahead, now));
            assert_eq!(keeper.judge(1, &(1..=voters).collect(), now), wanted, "{what}");
        }
    }

    #[test]
    fn a_stamp_follows_the_clock_only_while_that_agrees() {
        let (wall, keeper) = keeper(50_000);
        let begin = Instant::now();
        let later = |s: u64| begin + Duration::from_secs(s);
        let voters: BTreeSet<u64> = (1..=3).collect();
        let read = |ahead: i64, at: Instant| {
            let theirs = ahead.saturating_add_unsigned(keeper.clock.ms());
            [2, 3].iter().for_each(|id| keeper.read(*id, theirs, at));
            keeper.judge(1, &voters, at)
        };
        assert_eq!(keeper.stamp(0, begin), 0, "no clock status and no cluster time yet");
        keeper.learn(40_000, begin);
        assert_eq!(keeper.stamp(40_000, later(3)), 43_000, "cluster time plus the elapsed time");
        read(0, later(3));
        assert_eq!(keeper.stamp(40_000, later(3)), 50_000, "the clock");
        assert_eq!(keeper.stamp(60_000, later(3)), 60_000, "never back");
        // All clocks were two hours ahead, and are set back together.
        let (wall_back, keeper_back) = self::keeper(7_250_000);
        keeper_back.learn(7_250_000, begin);
        wall_back.store(50_000, Ordering::Relaxed);
        [2, 3].iter().for_each(|id| keeper_back.read(*id, 50_000, begin));
        keeper_back.judge(1, &voters, begin);
        wall_back.store(60_000, Ordering::Relaxed);
        assert_eq!(keeper_back.stamp(7_250_000, later(10)), 7_255_000, "time goes on");
        // Step the clock 400 days ahead. The next timestamp detects the step before the other clocks are read.
        wall.store(50_000 + FAR.unsigned_abs(), Ordering::Relaxed);
        keeper.learn(51_000, later(4));
        assert!(!keeper.is_settled(later(4)));
        assert_eq!(keeper.stamp(51_000, later(5)), 52_000);
        assert!(matches!(read(-FAR, later(5)), Verdict::Apart(Some(_))));
        assert_eq!(keeper.apart_s(), BTreeMap::from([(1, FAR / 1_000)]));
        assert_eq!(keeper.stamp(51_000, later(9)), 56_000);
        // Step the clock 400 days back. Cluster time still advances.
        wall.store(0, Ordering::Relaxed);
        read(FAR, later(9));
        assert_eq!(keeper.stamp(51_000, later(10)), 57_000);
        // The clock readings expire.
        assert_eq!(keeper.judge(1, &voters, later(30)), Verdict::Unknown);
        assert!(keeper.apart_s().is_empty());
    }

    #[test]
    fn the_time_of_most_voters_goes_before_a_wrong_clock() {
        let far = FAR.unsigned_abs();
        let now_ms = 2 * far;
        type Case = (&'static str, u64, &'static [i64], u64, Option<u64>);
        let cases: [Case; 8] = [
            ("nobody read yet", 3, &[], 0, None),
            ("it has not joined yet", 0, &[], 0, None),
            ("right", 3, &[5, -5], 0, Some(now_ms)),
            ("this one is ahead", 3, &[-FAR, -FAR], 0, Some(far)),
            ("this one is behind", 3, &[FAR, FAR], 0, Some(3 * far)),
            ("another one is ahead", 3, &[FAR, 0], 0, Some(now_ms)),
            ("one of two is ahead", 2, &[-FAR], 0, Some(far)),
            ("one of two was never set", 2, &[-FAR], now_ms - 9, Some(now_ms)),
        ];
        for (what, voters, ahead, agreed_ms, wanted) in cases {
            let (wall, keeper) = keeper(now_ms);
            let (now, mut told) = (Instant::now(), keeper.clock.corrections());
            keeper.learn(agreed_ms, now);
            for (id, by) in (2..).zip(ahead) {
                keeper.read(id, i64::try_from(now_ms).unwrap() + by, now);
            }
            keeper.judge(1, &(1..=voters).collect(), now);
            assert_eq!(told.borrow_and_update().map(|of| of.voters_ms), wanted, "{what}");
            // Another node becomes leader, and then the local clock is stepped.
            keeper.rest();
            wall.store(0, Ordering::Relaxed);
            let since = keeper.clock.voters_ms().abs_diff(wanted.unwrap_or(0));
            assert!(since < 5_000, "{what}: {since} ms");
            assert!(!told.has_changed().unwrap());
        }
    }

    #[test]
    fn how_long_a_machine_slept_is_asked_of_the_other_clocks() {
        let (wall, keeper) = keeper(50_000);
        let clock = &keeper.clock;
        let voters = BTreeSet::from([1, 2, 3]);
        let read = |ahead: i64| {
            let now = Instant::now();
            let theirs = i64::try_from(clock.ms()).unwrap() + ahead;
            [2, 3].iter().for_each(|id| keeper.read(*id, theirs, now));
            keeper.judge(1, &voters, now);
        };
        assert_eq!(
            (clock.own_ms(9_000), clock.forget_if_set()),
            (9_000, false),
            "nothing is known"
        );
        read(100_000);
        assert_eq!((clock.own_ms(190_000), clock.forget_if_set()), (90_000, false));
        // Simulate a suspend: the wall clock jumps, while the monotonic clock does not.
        wall.store(50_000 + FAR.unsigned_abs(), Ordering::Relaxed);
        assert!(clock.voters_ms() < 200_000);
        assert!(clock.forget_if_set() && !clock.forget_if_set());
        assert!(clock.voters_ms() >= 50_000 + FAR.unsigned_abs(), "the local clock is used until the other clocks are read");
        read(100_000);
        assert!(clock.voters_ms() >= 150_000 + FAR.unsigned_abs());
    }

    #[test]
    fn readings_from_before_a_suspend_do_not_confirm_the_time() {
        let (wall, keeper) = keeper(50_000);
        let (now, voters) = (Instant::now(), BTreeSet::from([1, 2, 3]));
        [2, 3].iter().for_each(|id| keeper.read(*id, 50_000, now));
        keeper.judge(1, &voters, now);
        // This machine resumes first, before any other node responds.
        wall.store(50_000 + FAR.unsigned_abs(), Ordering::Relaxed);
        keeper.judge(1, &voters, now);
        assert_eq!(keeper.clock.own_ms(90_000), 90_000, "signatures expire by this clock");
        assert!(keeper.clock.forget_if_set());
        keeper.read(2, 50_000 + FAR, now);
        keeper.judge(1, &voters, now);
        assert!(keeper.clock.confirmed_ms() >= Some(50_000 + FAR.unsigned_abs()));
    }

    #[test]
    fn a_clock_that_was_set_after_the_others_were_read_is_found_out() {
        let (wall, keeper) = keeper(50_000);
        let begin = Instant::now();
        [2, 3].iter().for_each(|id| keeper.read(*id, 50_000, begin));
        let later = begin + Duration::from_secs(3);
        wall.store(53_000 + FAR.unsigned_abs(), Ordering::Relaxed);
        let verdict = keeper.judge(1, &(1..=3).collect(), later);
        assert!(matches!(verdict, Verdict::Apart(Some(_))), "{verdict:?}");
        wall.store(53_000, Ordering::Relaxed);
        let verdict = keeper.judge(1, &(1..=3).collect(), later);
        assert_eq!(verdict, Verdict::Agrees(53_000, later));
    }

    #[test]
    fn a_new_leader_reads_the_other_clocks_first() {
        let (_, keeper) = keeper(FAR.unsigned_abs());
        let now = Instant::now();
        keeper.learn(1_000, now);
        assert!(!keeper.is_settled(now));
        assert_eq!(keeper.stamp(1_000, now), 1_000);
        keeper.judge(1, &(1..=3).collect(), now);
        assert!(keeper.is_settled(now), "the clocks were just read");
        assert!(!keeper.is_settled(now + Duration::from_secs(1)));
        keeper.judge(1, &BTreeSet::from([1]), now);
        assert!(keeper.is_settled(now));
        keeper.rest();
        assert!(!keeper.is_settled(now));
    }
}
