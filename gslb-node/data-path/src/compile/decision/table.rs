//! What each class of clients is answered, and with what weights.
//!
//! ```text
//! table --- row (class 0) --- answer: region 3, A and AAAA records, weight 70
//!       |                 `-- answer: region 5, A and AAAA records, weight 30
//!       `-- row (class 1) --- answer: region 5, ...
//! ```
//!
//! A and AAAA of one region stand in one answer, so both types are drawn together. The answers of a row lie side by side,
//! each as wide as its weight and those of a region together: so draws that are even over the row are even for each region.

use super::answer_bodies::AnswerId;
use super::sticky::StickyRow;
use crate::compile::ranked::Ranked;
use crate::wire::ede::Ede;
use std::cmp::Reverse;
use std::collections::HashMap;

/// What a drawn answer holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Answers {
    /// Addresses; a type that the name does not have is `None`.
    Addresses {
        a: Option<AnswerId>,
        aaaa: Option<AnswerId>,
    },
    /// One alias for every type.
    Alias(AnswerId),
    /// No records: see [`Names::nodata`](crate::compile::Names::nodata).
    Nodata {
        /// The TTL that records would have: for no longer may it hold.
        ttl_s: u32,
    },
    Servfail,
}

impl WeightedAnswer {
    /// The region of an answer that leads to none; it has no counter of its own.
    pub const NO_REGION: u16 = u16::MAX;
}

/// One of the answers of a row. Several may name the same region (subsets of its endpoints).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct WeightedAnswer {
    /// The index of the region in [`Published::regions`](crate::compile::Published::regions).
    pub region: u16,
    /// The same for AAAA queries: another one where that region does not serve IPv6.
    pub aaaa_region: u16,
    /// Its share, over the sum of the row. If all are 0, all are equal.
    pub weight: u32,
    pub answers: Answers,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableFault {
    /// A row has no answer: a name must never be left without one.
    EmptyRow,
    TooLarge,
    /// More than 2 GiB of bodies, or 2^32 answers.
    Full,
}

impl std::fmt::Display for TableFault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::EmptyRow => "some clients would get no answer",
            Self::TooLarge => "an answer has more records than fit into a DNS message",
            Self::Full => "the answers of one table need more memory than it can address",
        })
    }
}

impl std::error::Error for TableFault {}

/// The decisions of every class of one map, for one policy and pool.
#[derive(Debug, Default)]
pub struct Table {
    rows: Box<[Row]>,
    answers: Box<[Wide]>,
    /// The same classes again if each client keeps its region and endpoint; else empty.
    sticky: Box<[StickyRow]>,
    /// What all its answers say of themselves.
    ede: Option<&'static Ede>,
    /// Replaces the rows if the region set has no table of its own.
    ranked: Option<Box<Ranked>>,
}

/// Where the answers of a row stand, and how wide they are together.
#[derive(Clone, Copy, Debug)]
struct Row {
    first: u32,
    count: u32,
    width: u64,
}

/// An answer, and where in its row it ends.
#[derive(Clone, Copy, Debug)]
struct Wide {
    end: u64,
    drawn: Drawn,
}

/// What a query was given.
#[derive(Clone, Copy, Debug)]
pub struct Drawn {
    pub region: u16,
    pub aaaa_region: u16,
    pub answers: Answers,
}

impl Table {
    /// Whether the row of `class` has more than one answer, so that a draw is needed.
    #[inline]
    pub fn is_weighted(&self, class: u16) -> bool {
        self.row(class).is_some_and(|row| row.count > 1)
    }

    /// The answer of `class` if it is the only one.
    #[inline]
    pub fn only(&self, class: u16) -> Option<Drawn> {
        self.answers.get(self.row(class)?.first as usize).map(|of| of.drawn)
    }

    /// The answer of `class` that `draw`, spread evenly over all numbers, falls upon.
    ///
    /// A class past the end gets the last row; `None` only for a table without rows.
    #[inline]
    pub fn draw(&self, class: u16, draw: u64) -> Option<Drawn> {
        let row = self.row(class)?;
        let answers = self.answers.get(row.first as usize..)?.get(..row.count as usize)?;
        let at = (u128::from(draw) * u128::from(row.width)) >> 64;
        let position = answers.partition_point(|of| u128::from(of.end) <= at);
        answers.get(position).map(|of| of.drawn)
    }

    /// The likeliest answer of the region that most clients of `class` get; the first of equal ones.
    pub fn likeliest(&self, class: u16) -> Option<Drawn> {
        let row = self.row(class)?;
        let answers = self.answers.get(row.first as usize..)?.get(..row.count as usize)?;
        let starts = [0].into_iter().chain(answers.iter().map(|of| of.end));
        let widths = answers.iter().zip(starts).map(|(of, start)| (of.end - start, of.drawn));
        let mut regions: HashMap<u16, u64> = HashMap::new();
        widths.clone().for_each(|(width, of)| *regions.entry(of.region).or_default() += width);
        let widest = widths.min_by_key(|(width, of)| Reverse((regions.get(&of.region), *width)));
        widest.map(|(_, drawn)| drawn)
    }

    /// What clients of `class` keep, if they do.
    #[inline]
    pub fn sticky(&self, class: u16) -> Option<&StickyRow> {
        let row = self.sticky.get(usize::from(class)).or_else(|| self.sticky.last());
        row.filter(|row| !row.is_empty())
    }

    /// Returns the per-query ranking of a table that has no rows.
    pub fn ranked(&self) -> Option<&Ranked> {
        self.ranked.as_deref()
    }

    pub(super) fn with_ranked(self, ranked: Ranked) -> Self {
        Self { ranked: Some(Box::new(ranked)), ..self }
    }

    /// Reads what a query will read first. Only that it was read is of use.
    #[inline]
    pub fn warm(&self) -> u64 {
        let row = self.rows.first().map_or(0, |row| row.width);
        row ^ self.answers.first().map_or(0, |of| of.end)
    }

    /// Why its answers are as they are, if that needs telling.
    #[inline]
    pub fn ede(&self) -> Option<&'static Ede> {
        self.ede
    }

    /// The number of rows: the classes of its map.
    pub fn classes(&self) -> usize {
        self.rows.len()
    }

    /// The share of each region in the answers to `class`, in parts of the whole: as many AAAA as A queries.
    pub fn shares(&self, class: u16) -> Vec<(u16, f64)> {
        let Some(row) = self.row(class) else { return Vec::new() };
        let answers = self.answers.get(row.first as usize..).unwrap_or_default();
        let (mut shares, mut start): (Vec<(u16, f64)>, u64) = (Vec::new(), 0);
        for Wide { end, drawn } in answers.iter().take(row.count as usize) {
            let half = (end - start) as f64 / row.width as f64 / 2.0;
            start = *end;
            for region in [drawn.region, drawn.aaaa_region] {
                match shares.iter_mut().find(|(r, _)| *r == region) {
                    Some((_, share)) => *share += half,
                    None => shares.push((region, half)),
                }
            }
        }
        shares
    }

    #[inline]
    fn row(&self, class: u16) -> Option<&Row> {
        self.rows.get(usize::from(class)).or_else(|| self.rows.last())
    }
}

/// Builds a [`Table`]: one row per class, in the order of the classes.
#[derive(Debug, Default)]
pub struct TableBuilder {
    rows: Vec<Row>,
    answers: Vec<Wide>,
    known: HashMap<Vec<WeightedAnswer>, Row>,
    sticky: Vec<StickyRow>,
    ede: Option<&'static Ede>,
}

impl TableBuilder {
    /// Lets all answers of the table say why they are as they are.
    pub fn tell(&mut self, ede: &'static Ede) {
        self.ede = Some(ede);
    }

    /// Adds the row of the next class. Answers of weight 0 are left out unless all are 0.
    pub fn push_row(&mut self, answers: &[WeightedAnswer]) -> Result<(), TableFault> {
        let row = match self.known.get(answers) {
            Some(row) => *row,
            None => {
                let row = self.add_answers(answers)?;
                self.known.insert(answers.to_vec(), row);
                row
            }
        };
        self.rows.push(row);
        Ok(())
    }

    /// Gives the next class what an earlier one has, by its number.
    pub(super) fn repeat(&mut self, class: usize) {
        self.rows.extend(self.rows.get(class).copied());
        self.sticky.extend(self.sticky.get(class).cloned());
    }

    /// Adds what the clients of the next class keep.
    pub(super) fn push_sticky(&mut self, row: StickyRow) {
        self.sticky.push(row);
    }

    pub fn finish(self) -> Table {
        let Self { rows, answers, mut sticky, ede, .. } = self;
        if sticky.iter().all(StickyRow::is_empty) {
            sticky.clear();
        }
        Table {
            rows: rows.into(),
            answers: answers.into(),
            sticky: sticky.into(),
            ede,
            ranked: None,
        }
    }

    fn add_answers(&mut self, answers: &[WeightedAnswer]) -> Result<Row, TableFault> {
        let all_zero = answers.iter().all(|answer| answer.weight == 0);
        let width_of = |of: &WeightedAnswer| if all_zero { 1 } else { u64::from(of.weight) };
        let mut kept: Vec<&WeightedAnswer> = answers.iter().filter(|of| width_of(of) > 0).collect();
        kept.sort_by_key(|answer| answer.region);
        let first = u32::try_from(self.answers.len()).map_err(|_| TableFault::Full)?;
        let count = u32::try_from(kept.len()).map_err(|_| TableFault::Full)?;
        if count == 0 {
            return Err(TableFault::EmptyRow);
        }
        let mut width = 0;
        self.answers.extend(kept.into_iter().map(|answer| {
            width += width_of(answer);
            let WeightedAnswer { region, aaaa_region, answers, .. } = *answer;
            Wide { end: width, drawn: Drawn { region, aaaa_region, answers } }
        }));
        Ok(Row { first, count, width })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn answer(region: u16, weight: u32) -> WeightedAnswer {
        let answers = Answers::Addresses { a: None, aaaa: None };
        WeightedAnswer { region, aaaa_region: region, weight, answers }
    }

    fn table(rows: &[&[WeightedAnswer]]) -> Table {
        let mut builder = TableBuilder::default();
        for row in rows {
            builder.push_row(row).unwrap();
        }
        builder.finish()
    }

    proptest! {
        #[test]
        fn shares_are_the_weights_exactly(weights in prop::collection::vec(0_u32..=1000, 1..20)) {
            let row: Vec<_> = weights.iter().zip(0..).map(|(w, n)| answer(n, *w)).collect();
            let table = table(&[&row]);
            let sum: u32 = weights.iter().sum();
            let shares = table.shares(0);
            for (weight, region) in weights.iter().zip(0..) {
                let share = shares.iter().find(|(r, _)| *r == region).map_or(0.0, |(_, s)| *s);
                let expected = if sum == 0 {
                    1.0 / weights.len() as f64
                } else {
                    f64::from(*weight) / f64::from(sum)
                };
                prop_assert!((share - expected).abs() < 1e-12, "{region}: {share} {expected}");
            }
        }
    }

    #[test]
    fn even_draws_fall_by_weight() {
        let table = table(&[&[answer(1, 1), answer(2, 2), answer(3, 7), answer(4, 0)]]);
        let mut hits = [0_u32; 5];
        for n in 0..10_000_u64 {
            let drawn = table.draw(0, n.wrapping_mul(u64::MAX / 10_000)).unwrap();
            hits[usize::from(drawn.region)] += 1;
        }
        for (hit, expected) in hits.iter().zip([0_u32, 1000, 2000, 7000, 0]) {
            assert!(hit.abs_diff(expected) <= 4, "{hits:?}");
        }
    }

    #[test]
    fn the_few_draws_of_a_resolver_are_even_for_each_region_however_many_answers_it_has() {
        let answers = |(region, weight)| (0..64).map(move |_| answer(region, weight));
        let row: Vec<_> = [(3, 60), (1, 30), (2, 10)].into_iter().flat_map(answers).collect();
        let table = table(&[&row]);
        for start in 0..200_u64 {
            let mut hits = [0_u32; 4];
            // As many as in an hour.
            for n in 0..50_u64 {
                let draw = start
                    .wrapping_mul(91_823_457_123_456_789)
                    .wrapping_add(n.wrapping_mul(0x9e37_79b9_7f4a_7c15));
                hits[usize::from(table.draw(0, draw).unwrap().region)] += 1;
            }
            for (region, expected) in [(1, 15), (2, 5), (3, 30_u32)] {
                assert!(hits[region].abs_diff(expected) <= 2, "{start}: {hits:?}");
            }
        }
    }

    #[test]
    fn classes_have_their_rows_and_one_past_the_end_gets_the_last() {
        let table = table(&[&[answer(1, 1)], &[answer(2, 5), answer(3, 5)]]);
        assert!(!table.is_weighted(0) && table.is_weighted(1));
        assert_eq!(table.draw(0, u64::MAX).unwrap().region, 1);
        assert_eq!(table.draw(1, 0).unwrap().region, 2);
        assert_eq!(table.draw(9, u64::MAX).unwrap().region, 3);
        assert_eq!(TableBuilder::default().push_row(&[]), Err(TableFault::EmptyRow));
    }
}
