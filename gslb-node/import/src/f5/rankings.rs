//! Computes each ranking of pools or members once. A ranking has a row for every subnet and location of the topology
//! records, and most wide IPs choose among the same data centres.

use super::scores::ScoresId;
use crate::clients::Clients;
use crate::draft::Endpoint;
use crate::ranks::{Layout, Ranks, positions, site_numbers};
use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;

/// The topology rank of a pool or member that has no score for a client.
pub(super) const UNSCORED: u64 = u32::MAX as u64;

/// Ranks, and the properties that would otherwise need a pass over all rows for each wide IP.
pub(super) struct Ranking {
    id: usize,
    pub(super) ranks: Ranks,
    /// Whether some clients prefer one candidate to another.
    pub(super) has_order: bool,
    /// Whether some clients rank two candidates equally.
    pub(super) has_ties: bool,
    /// The positions of the candidates that some location ranks first.
    pub(super) first_choices: BTreeSet<usize>,
    /// Whether some candidate has no topology score for some clients.
    pub(super) has_unscored: bool,
    /// Whether a client could match both a subnet record and a location record.
    pub(super) mixes_kinds: bool,
}

/// The inputs that determine a ranking.
#[derive(PartialEq, Eq, Hash)]
enum Key {
    Fixed(Vec<u64>),
    Scored(Vec<ScoresId>),
    /// A ranking, and the order of its unscored candidates.
    UnscoredInOrder(usize, Vec<u64>),
    /// A ranking, and whether each candidate is a last resort.
    LastResorts(usize, Vec<bool>),
    /// The ranking of the pools, and the ranking of each pool's members.
    Members(usize, Vec<usize>),
}

#[derive(Default)]
pub(super) struct Rankings {
    known: HashMap<Key, Rc<Ranking>>,
    layouts: HashMap<(usize, Vec<u64>), Rc<Layout>>,
}

impl Rankings {
    /// Returns a ranking that is the same for all clients.
    pub(super) fn fixed(&mut self, ranks: Vec<u64>) -> Rc<Ranking> {
        self.get(Key::Fixed(ranks.clone()), || Ranks::for_all(ranks))
    }

    /// Returns the ranking of candidates with these topology scores. Calls `rank` only for new scores.
    pub(super) fn scored(
        &mut self,
        scores: &[ScoresId],
        rank: impl FnOnce() -> Ranks,
    ) -> Rc<Ranking> {
        self.get(Key::Scored(scores.to_vec()), rank)
    }

    /// Returns `scored` with its unscored candidates ranked by `order`.
    pub(super) fn with_unscored_in(&mut self, scored: &Ranking, order: &[u64]) -> Rc<Ranking> {
        self.get(Key::UnscoredInOrder(scored.id, order.to_vec()), || {
            let mut ranks = scored.ranks.clone();
            for (rank, position) in ranks.0.values_mut().flat_map(|row| row.iter_mut().zip(order)) {
                *rank += if *rank == UNSCORED { *position } else { 0 };
            }
            ranks
        })
    }

    /// Returns `pools` with the last-resort pools ranked after all others.
    pub(super) fn with_last_resorts(&mut self, pools: &Ranking, is_last: &[bool]) -> Rc<Ranking> {
        self.get(Key::LastResorts(pools.id, is_last.to_vec()), || {
            let mut ranks = pools.ranks.clone();
            let cells = ranks.0.values_mut().flat_map(|row| row.iter_mut().zip(is_last));
            cells.filter(|(_, is_last)| **is_last).for_each(|(rank, _)| *rank = u64::MAX);
            ranks
        })
    }

    /// Ranks all members, first by the rank of their pool and then by their rank within the pool.
    pub(super) fn of_members(&mut self, pools: &Ranking, members: &[&Ranking]) -> Rc<Ranking> {
        self.get(Key::Members(pools.id, members.iter().map(|pool| pool.id).collect()), || {
            let all = members.iter().copied().chain([pools]);
            let all: BTreeSet<&Clients> = all.flat_map(|ranking| ranking.ranks.0.keys()).collect();
            let row = |clients: &Clients| {
                let mut pairs = Vec::new();
                for (pool, rank) in members.iter().zip(pools.ranks.for_clients(clients)) {
                    let within = positions(pool.ranks.for_clients(clients));
                    pairs.extend(within.into_iter().map(|position| (*rank, position)));
                }
                (clients.clone(), positions(&pairs))
            };
            Ranks(all.into_iter().map(row).collect())
        })
    }

    pub(super) fn layout(&mut self, ranking: &Ranking, endpoints: &[Endpoint]) -> Rc<Layout> {
        let entry = self.layouts.entry((ranking.id, site_numbers(endpoints)));
        Rc::clone(entry.or_insert_with_key(|(_, sites)| Rc::new(ranking.ranks.layout(sites))))
    }

    fn get(&mut self, key: Key, rank: impl FnOnce() -> Ranks) -> Rc<Ranking> {
        let id = self.known.len();
        Rc::clone(self.known.entry(key).or_insert_with(|| Rc::new(Ranking::new(id, rank()))))
    }
}

impl Ranking {
    fn new(id: usize, ranks: Ranks) -> Self {
        let rows = || ranks.0.values();
        let is_location =
            |group: &Clients| matches!(group, Clients::Location(_)) && *group != Clients::ALL;
        let mut first_choices = BTreeSet::new();
        for (_, row) in ranks.0.iter().filter(|(group, _)| matches!(group, Clients::Location(_))) {
            let best = row.iter().min();
            first_choices.extend((0..row.len()).filter(|at| row.get(*at) == best));
        }
        Self {
            id,
            first_choices,
            has_order: rows().any(|row| row.iter().min() != row.iter().max()),
            has_ties: rows().any(|row| row.iter().collect::<BTreeSet<_>>().len() < row.len()),
            has_unscored: rows().any(|row| row.contains(&UNSCORED)),
            mixes_kinds: ranks.0.keys().any(is_location)
                && ranks.0.keys().any(|group| matches!(group, Clients::Network(_))),
            ranks,
        }
    }
}
