//! Finds the scores that the topology records give to a pool or member. Thousands of records can match thousands of
//! members, so equal lists of scores are stored once and are identified by a number.

use std::collections::HashMap;

/// The index of a client set, and the score that a topology record gives for those clients.
pub(super) type Score = (usize, u32);

/// The topology records that have the same `server:` side, in order. Each score is paired with the position of its
/// record among all records.
pub(super) type Side = Vec<(usize, Score)>;

/// Identifies a list of scores in [`Scores`].
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct ScoresId(usize);

/// A list of scores and further scores, each with the position in the list before which it is inserted.
type Merge = (ScoresId, Vec<(usize, Score)>);

#[derive(Default)]
pub(super) struct Scores {
    sides: Vec<(Side, ScoresId)>,
    lists: Vec<Vec<Score>>,
    by_content: HashMap<Vec<Score>, ScoresId>,
    by_sides: HashMap<Vec<usize>, ScoresId>,
    by_merge: HashMap<Merge, ScoresId>,
}

impl Scores {
    pub(super) fn new(sides: Vec<Side>) -> Self {
        let mut scores = Self::default();
        for side in sides {
            let id = scores.id_of(side.iter().map(|(_, score)| *score).collect());
            scores.sides.push((side, id));
        }
        scores
    }

    pub(super) fn list(&self, id: ScoresId) -> &[Score] {
        self.lists.get(id.0).map_or(&[], Vec::as_slice)
    }

    /// Returns the scores of a candidate that matches the sides with these indexes, in the order of the records.
    pub(super) fn of_sides(&mut self, mut numbers: Vec<usize>) -> ScoresId {
        numbers.sort_unstable();
        numbers.dedup();
        if let Some(id) = self.by_sides.get(&numbers) {
            return *id;
        }
        let id = match self.merge(&numbers) {
            Some(merge) => self.merged(merge),
            None => self.id_of(Vec::new()),
        };
        self.by_sides.insert(numbers, id);
        id
    }

    /// Describes the records of several sides without a pass over the longest side. A member typically matches a few
    /// records of its own pool and the many records of its data centre.
    fn merge(&self, numbers: &[usize]) -> Option<Merge> {
        let mut sides: Vec<_> = numbers.iter().filter_map(|at| self.sides.get(*at)).collect();
        sides.sort_by_key(|(side, _)| side.len());
        let (longest, id) = sides.pop()?;
        let mut others: Side = sides.iter().flat_map(|(side, _)| side).copied().collect();
        others.sort_unstable();
        for (position, _) in &mut others {
            *position = longest.partition_point(|(record, _)| *record < *position);
        }
        Some((*id, others))
    }

    fn merged(&mut self, merge: Merge) -> ScoresId {
        if let Some(id) = self.by_merge.get(&merge) {
            return *id;
        }
        let (longest, others) = &merge;
        let longest = self.list(*longest).iter().copied().enumerate();
        let mut all: Vec<(usize, Score)> = others.iter().copied().chain(longest).collect();
        // The sort is stable, so a further score precedes the score whose position it has.
        all.sort_by_key(|(position, _)| *position);
        let id = self.id_of(all.into_iter().map(|(_, score)| score).collect());
        self.by_merge.insert(merge, id);
        id
    }

    fn id_of(&mut self, list: Vec<Score>) -> ScoresId {
        *self.by_content.entry(list).or_insert_with_key(|list| {
            self.lists.push(list.clone());
            ScoresId(self.lists.len() - 1)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::seeded;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn scores_are_in_record_order(
            records in prop::collection::vec((0..4_usize, (0..2_usize, 0..2_u32)), 0..12),
            candidates in prop::collection::vec(prop::collection::vec(0..4_usize, 0..4), 1..6),
        ) {
            let mut sides = vec![Side::new(); 4];
            for (position, (side, score)) in records.iter().enumerate() {
                sides[*side].push((position, *score));
            }
            let mut scores = Scores::new(sides);
            for numbers in candidates {
                let matching = records.iter().filter(|(side, _)| numbers.contains(side));
                let expected: Vec<Score> = matching.map(|(_, score)| *score).collect();
                let id = scores.of_sides(numbers);
                prop_assert_eq!(scores.list(id), expected.as_slice());
            }
        }
    }
}
