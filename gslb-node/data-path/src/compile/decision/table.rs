//! Decision tables: the weighted answers of each client class.
//!
//! ```text
//! table --- row (class 0) --- answer: region 3, A and AAAA records, weight 70
//!       |                 `-- answer: region 5, A and AAAA records, weight 30
//!       `-- row (class 1) --- answer: region 5, ...
//! ```
//!
//! The A and AAAA records of a region form one answer, so both types are drawn together. In a row, each answer occupies
//! a range as wide as its weight, and the answers of a region are adjacent. Draws that are evenly spread over the row
//! are therefore also evenly spread for each region.

use super::answer_bodies::AnswerId;
use super::pool_choice::PoolChoice;
use super::sticky::StickyRow;
use crate::compile::ranked::Ranked;
use crate::wire::ede::Ede;
use std::cmp::Reverse;
use std::collections::HashMap;

/// The contents of a drawn answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Answers {
    /// Address records. A type that the name does not have is `None`.
    Addresses {
        a: Option<AnswerId>,
        aaaa: Option<AnswerId>,
    },
    /// A single answer, usually a CNAME, that is returned for every query type.
    Alias(AnswerId),
    /// A NODATA answer. See [`Names::nodata`](crate::compile::Names::nodata).
    Nodata {
        /// The TTL of the name's normal records, in seconds, which limits the TTL of the negative answer.
        ttl_s: u32,
    },
    Servfail,
}

impl WeightedAnswer {
    /// The region index of an answer that belongs to no region. It has no counter of its own.
    pub const NO_REGION: u16 = u16::MAX;
}

/// An answer in a decision row. Several answers may belong to one region, each with a subset of its endpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct WeightedAnswer {
    /// The index of the region in [`Published::regions`](crate::compile::Published::regions).
    pub region: u16,
    /// The region index for AAAA queries. It differs from `region` if that region does not serve IPv6.
    pub aaaa_region: u16,
    /// The weight of the answer, relative to the sum of the row. If all weights are 0, the answers are equally likely.
    pub weight: u32,
    pub answers: Answers,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TableError {
    /// A row has no answer, although every name must always have one.
    #[error("some clients would get no answer")]
    EmptyRow,
    #[error("an answer has more records than fit into a DNS message")]
    TooLarge,
    /// The table needs more than 2 GiB of bodies, or more than 2^32 answers.
    #[error("the answers of one table need more memory than it can address")]
    Full,
}

/// The decision table of one pool and policy, with a row for each client class.
#[derive(Debug, Default)]
pub struct Table {
    rows: Box<[Row]>,
    answers: Box<[CumulativeAnswer]>,
    /// The sticky row of each class if the policy is sticky, otherwise empty.
    sticky: Box<[StickyRow]>,
    /// The Extended DNS Error that is attached to all answers from this table.
    ede: Option<&'static Ede>,
    /// The data for ranking regions at query time. It serves all clients if the region set has no class table, and
    /// otherwise the classes whose row has no answers.
    ranked: Option<Box<Ranked>>,
    /// The tables of the pools, if the name has several. This table then has no rows.
    pools: Option<Box<PoolChoice>>,
}

/// The range of a row's answers in the table, and the sum of their weights.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Row {
    first: u32,
    count: u32,
    width: u64,
}

impl Row {
    /// Returns whether the row has more than one answer, so that a draw is needed.
    #[inline(always)]
    pub(crate) fn is_weighted(&self) -> bool {
        self.count > 1
    }
}

/// An answer and the cumulative weight at which it ends in its row.
#[derive(Clone, Copy, Debug)]
struct CumulativeAnswer {
    end: u64,
    drawn: Drawn,
}

/// The answer that was drawn for a query, with its region indexes.
#[derive(Clone, Copy, Debug)]
pub struct Drawn {
    pub region: u16,
    pub aaaa_region: u16,
    pub answers: Answers,
}

impl Table {
    /// Returns whether the row of `class` has more than one answer.
    pub fn is_weighted(&self, class: u16) -> bool {
        self.row(class).is_some_and(Row::is_weighted)
    }

    /// Returns the answer of a row that has only one.
    #[inline(always)]
    pub(crate) fn only(&self, row: &Row) -> Option<Drawn> {
        self.answers.get(row.first as usize).map(|answer| answer.drawn)
    }

    /// Returns the answer of `class` that the uniformly distributed number `draw` selects.
    ///
    /// An out-of-range class uses the last row. Returns `None` if the clients of the class are ranked at query time.
    #[inline(always)]
    pub fn draw(&self, class: u16, draw: u64) -> Option<Drawn> {
        self.draw_from(self.row(class)?, draw)
    }

    /// Like [`Self::draw`], for a row that is already known.
    #[inline(always)]
    pub(crate) fn draw_from(&self, row: &Row, draw: u64) -> Option<Drawn> {
        let mut answers = self.answers.get(row.first as usize..)?.get(..row.count as usize)?;
        let at = ((u128::from(draw) * u128::from(row.width)) >> 64) as u64;
        // The compiler does not inline `partition_point` here, and the call costs more than the search.
        while answers.len() > 1 {
            let (low, high) = answers.split_at(answers.len() / 2);
            answers = if low.last()?.end <= at { high } else { low };
        }
        answers.first().map(|answer| answer.drawn)
    }

    /// Finds the region with the largest share for the client class `class`, and returns that region's most likely
    /// answer. In a tie, the first answer wins.
    pub fn likeliest(&self, class: u16) -> Option<Drawn> {
        let row = self.row(class)?;
        let answers = self.answers.get(row.first as usize..)?.get(..row.count as usize)?;
        let starts = [0].into_iter().chain(answers.iter().map(|answer| answer.end));
        let widths =
            answers.iter().zip(starts).map(|(answer, start)| (answer.end - start, answer.drawn));
        let mut regions: HashMap<u16, u64> = HashMap::new();
        widths
            .clone()
            .for_each(|(width, answer)| *regions.entry(answer.region).or_default() += width);
        let widest =
            widths.min_by_key(|(width, answer)| Reverse((regions.get(&answer.region), *width)));
        widest.map(|(_, drawn)| drawn)
    }

    /// Returns all answers that can be drawn for `class`.
    pub(super) fn drawable(&self, class: u16) -> impl Iterator<Item = Answers> {
        let (first, count) = self.row(class).map_or((0, 0), |row| (row.first, row.count));
        let row = self.answers.iter().skip(first as usize).take(count as usize);
        row.map(|answer| answer.drawn.answers)
    }

    /// Returns the sticky row of `class`, or `None` if its clients are not sticky.
    #[inline(always)]
    pub fn sticky(&self, class: u16) -> Option<&StickyRow> {
        if self.sticky.is_empty() {
            return None;
        }
        of_class(&self.sticky, class).filter(|row| !row.is_empty())
    }

    /// Returns the data for ranking regions at query time, or `None` if every class has a precomputed row.
    pub fn ranked(&self) -> Option<&Ranked> {
        self.ranked.as_deref()
    }

    pub fn pools(&self) -> Option<&PoolChoice> {
        self.pools.as_deref()
    }

    pub(in crate::compile) fn of_pools(pools: PoolChoice) -> Self {
        Self { pools: Some(Box::new(pools)), ..Self::default() }
    }

    pub(super) fn with_ranked(self, ranked: Option<Ranked>) -> Self {
        Self { ranked: ranked.map(Box::new), ..self }
    }

    /// Prefetches the first row and answer into the CPU cache. The returned value has no meaning.
    #[inline]
    pub fn warm(&self) -> u64 {
        let row = self.rows.first().map_or(0, |row| row.width);
        row ^ self.answers.first().map_or(0, |answer| answer.end)
    }

    /// Returns the Extended DNS Error that explains the table's answers, if there is one.
    #[inline]
    pub fn ede(&self) -> Option<&'static Ede> {
        self.ede
    }

    /// Returns the number of rows, which equals the number of client classes.
    pub fn classes(&self) -> usize {
        self.rows.len()
    }

    /// Returns the fraction of the answers to `class` that each region gets, assuming equal numbers of A and AAAA
    /// queries.
    pub fn shares(&self, class: u16) -> Vec<(u16, f64)> {
        let Some(row) = self.row(class) else { return Vec::new() };
        let answers = self.answers.get(row.first as usize..).unwrap_or_default();
        let (mut shares, mut start): (Vec<(u16, f64)>, u64) = (Vec::new(), 0);
        for CumulativeAnswer { end, drawn } in answers.iter().take(row.count as usize) {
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

    #[inline(always)]
    pub(crate) fn row(&self, class: u16) -> Option<&Row> {
        of_class(&self.rows, class)
    }
}

/// Returns the row of `class`, or the last row if the class is out of range.
#[inline(always)]
fn of_class<T>(rows: &[T], class: u16) -> Option<&T> {
    let last = rows.len().checked_sub(1)?;
    rows.get(usize::from(class).min(last))
}

/// Builds a [`Table`] one row at a time, in the order of the client classes.
#[derive(Debug, Default)]
pub struct TableBuilder {
    rows: Vec<Row>,
    answers: Vec<CumulativeAnswer>,
    known: HashMap<Vec<WeightedAnswer>, Row>,
    sticky: Vec<StickyRow>,
    ede: Option<&'static Ede>,
}

impl TableBuilder {
    /// Attaches an Extended DNS Error to all answers of the table.
    pub fn set_ede(&mut self, ede: &'static Ede) {
        self.ede = Some(ede);
    }

    /// Adds the row of the next class. Answers with weight 0 are omitted, unless all weights are 0.
    pub fn push_row(&mut self, answers: &[WeightedAnswer]) -> Result<(), TableError> {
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

    /// Adds a row without answers for the next class, whose clients are ranked at query time.
    pub(super) fn push_ranked_row(&mut self) {
        self.rows.push(Row { first: u32::MAX, count: 0, width: 0 });
        self.sticky.push(StickyRow::default());
    }

    /// Adds a row for the next class that is a copy of the row of the earlier `class`.
    pub(super) fn repeat(&mut self, class: usize) {
        self.rows.extend(self.rows.get(class).copied());
        self.sticky.extend(self.sticky.get(class).cloned());
    }

    /// Adds the sticky row of the next class.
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
            pools: None,
        }
    }

    fn add_answers(&mut self, answers: &[WeightedAnswer]) -> Result<Row, TableError> {
        let all_zero = answers.iter().all(|answer| answer.weight == 0);
        let width_of =
            |answer: &WeightedAnswer| if all_zero { 1 } else { u64::from(answer.weight) };
        let mut weighted: Vec<&WeightedAnswer> =
            answers.iter().filter(|answer| width_of(answer) > 0).collect();
        weighted.sort_by_key(|answer| answer.region);
        let first = u32::try_from(self.answers.len()).map_err(|_| TableError::Full)?;
        let count = u32::try_from(weighted.len()).map_err(|_| TableError::Full)?;
        if count == 0 {
            return Err(TableError::EmptyRow);
        }
        let mut width = 0;
        self.answers.extend(weighted.into_iter().map(|answer| {
            width += width_of(answer);
            let WeightedAnswer { region, aaaa_region, answers, .. } = *answer;
            CumulativeAnswer { end: width, drawn: Drawn { region, aaaa_region, answers } }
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
        fn shares_equal_weights(weights in prop::collection::vec(0_u32..=1000, 1..20)) {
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
    fn uniform_draws_follow_weights() {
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
    fn few_draws_are_even_per_region() {
        let answers = |(region, weight)| (0..64).map(move |_| answer(region, weight));
        let row: Vec<_> = [(3, 60), (1, 30), (2, 10)].into_iter().flat_map(answers).collect();
        let table = table(&[&row]);
        for start in 0..200_u64 {
            let mut hits = [0_u32; 4];
            // Make 50 draws, which is about the number of queries that one resolver sends in an hour.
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
    fn out_of_range_class_uses_last_row() {
        let table = table(&[&[answer(1, 1)], &[answer(2, 5), answer(3, 5)]]);
        assert!(!table.is_weighted(0) && table.is_weighted(1));
        assert_eq!(table.draw(0, u64::MAX).unwrap().region, 1);
        assert_eq!(table.draw(1, 0).unwrap().region, 2);
        assert_eq!(table.draw(9, u64::MAX).unwrap().region, 3);
        assert_eq!(TableBuilder::default().push_row(&[]), Err(TableError::EmptyRow));
    }
}
