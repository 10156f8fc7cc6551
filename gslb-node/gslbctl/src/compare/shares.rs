//! Whether answers that vary have the same shares on both sides.
//!
//! Each client asks both sides, and takes one record of each answer. If a record has the same share on both, then of the
//! clients that got it on one side only, as many got it from the old as from the new (McNemar's test). That holds for
//! any mix of places, and for a server that gives one of three addresses against one that gives all three.

use super::outcome::Outcome;
use gslb_data_path::wire::name::fold;
use std::collections::{BTreeMap, BTreeSet};

/// Chance passes for a difference once in e^21.4 / 2 = 10^9 tests; ten thousand weighted names take fewer than 10^6.
const EVIDENCE: f64 = 21.4;
/// Standard deviations by which a difference must lie below the tolerance: 1 in 700 of that size is missed at a look.
const MARGIN: f64 = 3.0;
/// Clients by which two answers that never vary are different beyond chance: 2^-31 is less than the above.
pub(super) const CLIENTS_MIN: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Same,
    Different,
    /// It takes more clients.
    Open,
}

#[derive(Debug, Default)]
pub(super) struct Shares {
    pub(super) clients: usize,
    pub(super) old: Seen,
    pub(super) new: Seen,
    /// By record.
    one_side_only: BTreeMap<String, Split>,
    more_records: Split,
}

/// The answers of one side.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// How many clients take each record.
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
    /// Chernoff's bound for a fair coin.
    fn is_beyond_chance(self) -> bool {
        let half = (self.old + self.new) / 2.0;
        let term = |count: f64| if count > 0.0 { count * (count / half).ln() } else { 0.0 };
        term(self.old) + term(self.new) > EVIDENCE
    }

    fn gap(self) -> f64 {
        (self.old - self.new).abs()
    }
}

impl Seen {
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
        // By a hash: counting would fall in step with servers that rotate their records.
        let luck = fold(self.clients as u64 ^ 0xa076_1d64_78bd_642f, 0xe703_7ed1_a0b4_28db);
        let luck = fold(luck, 0x9e37_79b9_7f4a_7c15) as usize;
        let take = |items: &BTreeSet<String>| items.iter().nth(luck % items.len().max(1)).cloned();
        if let (Some(of_old), Some(of_new)) = (take(old), take(new))
            && of_old != of_new
        {
            self.one_side_only.entry(of_old).or_default().old += 1.0;
            self.one_side_only.entry(of_new).or_default().new += 1.0;
        }
    }

    pub(super) fn agree_so_far(&self) -> bool {
        self.one_side_only.is_empty() && self.old.taken.keys().eq(self.new.taken.keys())
    }

    /// Whether they are too few to show: with 256 clients a share is right within 6 points.
    pub(super) fn are_rough(&self) -> bool {
        (self.old.varies || self.new.varies) && self.clients < 256
    }

    pub(super) fn differ_in_length(&self) -> bool {
        self.more_records.is_beyond_chance()
    }

    /// `tolerance`: the difference of two shares, from 0 to 1, that must not be missed.
    pub(super) fn verdict(&self, tolerance: f64) -> Verdict {
        let clients = self.clients as f64;
        let is_fixed = !self.old.varies && !self.new.varies;
        if is_fixed && self.clients >= CLIENTS_MIN && self.old.first != self.new.first {
            return Verdict::Different;
        }
        let is_on_both =
            |item: &String| self.old.taken.contains_key(item) && self.new.taken.contains_key(item);
        // Weights are rounded on both sides, which shows after enough clients.
        let counts =
            |item, split: Split| split.gap() > clients * tolerance / 4.0 || !is_on_both(item);
        let mut splits = self.one_side_only.iter();
        if splits.any(|(item, split)| split.is_beyond_chance() && counts(item, *split)) {
            return Verdict::Different;
        }
        let splits = self.one_side_only.values().copied().chain([Split::default()]);
        let at_most = |split: Split| split.gap() + MARGIN * (split.old + split.new + 4.0).sqrt();
        let is_close = splits.map(at_most).all(|gap| gap < clients * tolerance);
        // A record that only one side has shown may be a canary of a few percent.
        let is_complete = self.old.taken.keys().eq(self.new.taken.keys());
        // By then a gap of the tolerance stands out between two shares of a half, which vary the most.
        let enough = ((2.0 * EVIDENCE).sqrt() + MARGIN).powi(2) / 2.0 / tolerance.powi(2);
        if (is_close && is_complete) || clients >= enough { Verdict::Same } else { Verdict::Open }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The verdict, and the clients that it took; an answer is a word of one letter for each record.
    fn judged(old: &[(&str, u64)], new: &[(&str, u64)], seed: u64) -> (Verdict, Shares) {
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
        while shares.verdict(0.1) == Verdict::Open {
            (0..CLIENTS_MIN).for_each(|_| shares.add(&draw(old), &draw(new)));
        }
        (shares.verdict(0.1), shares)
    }

    fn alarms(old: &[(&str, u64)], new: &[(&str, u64)], runs: u64) -> u64 {
        (0..runs).map(|seed| u64::from(judged(old, new, seed).0 == Verdict::Different)).sum()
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
    fn a_gap_of_the_tolerance_and_a_lost_canary_are_found() {
        assert_eq!(alarms(&[("a", 1), ("b", 1)], &[("a", 6), ("b", 4)], 10), 10);
        assert_eq!(alarms(&[("a", 90), ("b", 10)], &[("a", 1)], 10), 10);
        assert_eq!(alarms(&[("a", 50), ("b", 48), ("c", 2)], &[("a", 1), ("b", 1)], 5), 5);
    }

    #[test]
    fn one_of_three_addresses_is_the_same_load_as_all_three() {
        let (verdict, shares) = judged(&[("a", 1), ("b", 1), ("c", 1)], &[("abc", 1)], 1);
        assert!(verdict == Verdict::Same && shares.differ_in_length());
    }

    #[test]
    fn answers_that_never_vary_take_few_clients() {
        let (verdict, shares) = judged(&[("abcdefgh", 1)], &[("abcdefg", 1)], 1);
        assert_eq!((verdict, shares.clients), (Verdict::Different, 32));
        let (verdict, shares) = judged(&[("ab", 1)], &[("ab", 1)], 1);
        assert_eq!((verdict, shares.clients), (Verdict::Same, 64));
    }
}
