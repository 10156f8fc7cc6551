//! A statistical test of whether each record has the same share of the clients on both sides: the old servers and the
//! cluster.
//!
//! Each client queries both sides and picks one record from each answer. Consider the clients that got a record from
//! only one side. If the record has the same share on both sides, then half of these clients got it from the old side
//! and half from the new side (McNemar's test). This holds for any mix of locations, and also when one server returns
//! one of three addresses and the other returns all three.

use super::outcome::Outcome;
use gslb_data_path::wire::name::fold;
use std::collections::{BTreeMap, BTreeSet};

/// Log-likelihood threshold for reporting a difference. It gives one false alarm in 10^9 tests (e^21.4 / 2). For scale,
/// comparing ten thousand weighted names takes fewer than 10^6 tests.
const EVIDENCE: f64 = 21.4;
/// The safety margin, in standard deviations. Two shares count as equal if their difference plus this margin is below
/// the tolerance. A real difference as large as the tolerance is then missed in 1 of 700 evaluations.
const MARGIN: f64 = 3.0;
/// Number of clients needed to report a difference if each side always returns the same record and the two records
/// differ. The chance of a false alarm is then 2^-31, which is below the rate that `EVIDENCE` allows.
pub(super) const CLIENTS_MIN: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TestResult {
    Same,
    Different,
    /// More clients are needed to decide.
    Undecided,
}

#[derive(Debug, Default)]
pub(super) struct Shares {
    pub(super) clients: usize,
    pub(super) old: SideStats,
    pub(super) new: SideStats,
    /// For each record, the number of clients that got it from only one side.
    one_side_only: BTreeMap<String, Split>,
    more_records: Split,
}

/// Statistics about the answers of one side.
#[derive(Debug, Default)]
pub(super) struct SideStats {
    /// The number of clients that use each record.
    pub(super) taken: BTreeMap<String, f64>,
    pub(super) most_records: usize,
    first: Option<BTreeSet<String>>,
    pub(super) varies: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Split {
    old: f64,
    new: f64,
}

impl Split {
    /// Returns whether the counts of the old and the new side are too uneven to be chance. Uses the Chernoff bound for
    /// a fair coin.
    fn is_significant(self) -> bool {
        let half = (self.old + self.new) / 2.0;
        let term = |count: f64| if count > 0.0 { count * (count / half).ln() } else { 0.0 };
        term(self.old) + term(self.new) > EVIDENCE
    }

    fn gap(self) -> f64 {
        (self.old - self.new).abs()
    }
}

impl SideStats {
    fn add(&mut self, items: &BTreeSet<String>) {
        for item in items {
            *self.taken.entry(item.clone()).or_default() += 1.0 / items.len() as f64;
        }
        self.most_records = self.most_records.max(items.len());
        self.varies |= self.first.get_or_insert_with(|| items.clone()) != items;
    }
}

impl Shares {
    pub(super) fn add(&mut self, old: &Outcome, new: &Outcome) {
        let (old, new) = (&old.items, &new.items);
        self.clients += 1;
        self.old.add(old);
        self.new.add(new);
        self.more_records.old += f64::from(old.len() > new.len());
        self.more_records.new += f64::from(new.len() > old.len());
        // Pick the record that this client uses by hashing the client's sequence number. Without the hash, the pick
        // could stay in step with a server that rotates its records, which would bias the shares.
        let hash = fold(self.clients as u64 ^ 0xa076_1d64_78bd_642f, 0xe703_7ed1_a0b4_28db);
        let hash = fold(hash, 0x9e37_79b9_7f4a_7c15) as usize;
        let take = |items: &BTreeSet<String>| items.iter().nth(hash % items.len().max(1)).cloned();
        if let (Some(old_record), Some(new_record)) = (take(old), take(new))
            && old_record != new_record
        {
            self.one_side_only.entry(old_record).or_default().old += 1.0;
            self.one_side_only.entry(new_record).or_default().new += 1.0;
        }
    }

    pub(super) fn agree_so_far(&self) -> bool {
        self.one_side_only.is_empty() && self.old.taken.keys().eq(self.new.taken.keys())
    }

    /// Returns whether the sample is too small to print shares. With 256 clients, a share is accurate to 6 percentage
    /// points.
    pub(super) fn are_imprecise(&self) -> bool {
        (self.old.varies || self.new.varies) && self.clients < 256
    }

    pub(super) fn differ_in_length(&self) -> bool {
        self.more_records.is_significant()
    }

    /// Decides whether the two sides have the same shares. `tolerance` is the smallest difference, from 0 to 1, that
    /// must be detected.
    pub(super) fn evaluate(&self, tolerance: f64) -> TestResult {
        let clients = self.clients as f64;
        let is_fixed = !self.old.varies && !self.new.varies;
        if is_fixed && self.clients >= CLIENTS_MIN && self.old.first != self.new.first {
            return TestResult::Different;
        }
        let is_on_both =
            |item: &String| self.old.taken.contains_key(item) && self.new.taken.contains_key(item);
        // If both sides return a record, ignore a small difference in its shares. Both sides round weights, and with
        // enough clients even the rounding error becomes statistically significant.
        let counts =
            |item, split: Split| split.gap() > clients * tolerance / 4.0 || !is_on_both(item);
        let mut splits = self.one_side_only.iter();
        if splits.any(|(item, split)| split.is_significant() && counts(item, *split)) {
            return TestResult::Different;
        }
        let splits = self.one_side_only.values().copied().chain([Split::default()]);
        let at_most = |split: Split| split.gap() + MARGIN * (split.old + split.new + 4.0).sqrt();
        let is_close = splits.map(at_most).all(|gap| gap < clients * tolerance);
        // Do not stop early while only one side has returned some record. That record may be a canary with a share of a
        // few percent.
        let is_complete = self.old.taken.keys().eq(self.new.taken.keys());
        // Compute the number of clients that is always enough to detect a gap as large as the tolerance. The worst case
        // is shares near 50 %, which have the highest variance.
        let enough = ((2.0 * EVIDENCE).sqrt() + MARGIN).powi(2) / 2.0 / tolerance.powi(2);
        if (is_close && is_complete) || clients >= enough {
            TestResult::Same
        } else {
            TestResult::Undecided
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates clients until the test has a result, and returns the result and the statistics. `old` and `new` list
    /// the answers of each side with their weights. Each letter of an answer stands for one record.
    fn simulate(old: &[(&str, u64)], new: &[(&str, u64)], seed: u64) -> (TestResult, Shares) {
        let mut state = seed;
        let mut draw = |answers: &[(&str, u64)]| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let mut at = (state >> 33) % answers.iter().map(|(_, weight)| weight).sum::<u64>();
            let drawn = answers
                .iter()
                .find(|(_, weight)| at.checked_sub(*weight).map(|rest| at = rest).is_none());
            let items = drawn.unwrap().0.chars().map(String::from).collect();
            Outcome { items, ..Outcome::default() }
        };
        let mut shares = Shares::default();
        while shares.evaluate(0.1) == TestResult::Undecided {
            (0..CLIENTS_MIN).for_each(|_| shares.add(&draw(old), &draw(new)));
        }
        (shares.evaluate(0.1), shares)
    }

    fn alarms(old: &[(&str, u64)], new: &[(&str, u64)], runs: u64) -> u64 {
        (0..runs).map(|seed| u64::from(simulate(old, new, seed).0 == TestResult::Different)).sum()
    }

    #[test]
    fn equal_weights_raise_no_alarm() {
        let even = [("a", 1), ("b", 1)];
        let canary = [("a", 99), ("b", 1)];
        let three = [("ab", 6), ("c", 3), ("d", 1)];
        for weights in [&even[..], &canary, &three] {
            assert_eq!(alarms(weights, weights, 40), 0, "{weights:?}");
        }
    }

    #[test]
    fn detects_tolerance_gap_and_missing_canary() {
        assert_eq!(alarms(&[("a", 1), ("b", 1)], &[("a", 6), ("b", 4)], 10), 10);
        assert_eq!(alarms(&[("a", 90), ("b", 10)], &[("a", 1)], 10), 10);
        assert_eq!(alarms(&[("a", 50), ("b", 48), ("c", 2)], &[("a", 1), ("b", 1)], 5), 5);
    }

    #[test]
    fn one_of_three_addresses_equals_all_three() {
        let (verdict, shares) = simulate(&[("a", 1), ("b", 1), ("c", 1)], &[("abc", 1)], 1);
        assert!(verdict == TestResult::Same && shares.differ_in_length());
    }

    #[test]
    fn constant_answers_need_few_clients() {
        let (verdict, shares) = simulate(&[("abcdefgh", 1)], &[("abcdefg", 1)], 1);
        assert_eq!((verdict, shares.clients), (TestResult::Different, 32));
        let (verdict, shares) = simulate(&[("ab", 1)], &[("ab", 1)], 1);
        assert_eq!((verdict, shares.clients), (TestResult::Same, 64));
    }
}
