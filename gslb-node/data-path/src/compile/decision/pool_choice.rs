//! Chooses among the pools of a name at query time.
//!
//! Each pool keeps the decision table that it would have alone. The name has the encoded answers of all its pools, so it
//! is signed like any other name. The choice is a weighted rendezvous hash among the pools with the best
//! [`Preference`], so a change of one share moves only as many sticky clients as necessary.

use super::answer_bodies::{AnswerBodies, AnswerId};
use super::answer_source::AnswerSource;
use super::decisions::TableAndBodies;
use super::groups::pool_shares;
use super::sticky::Candidate;
use super::table::{Answers, Drawn, Table, TableError};
use crate::compile::maps::{Classes, Ranker};
use crate::compile::published::{Published, Steered};
use crate::steer::{Preference, RankBuffer, Standing, Standings};
use crate::wire::code::rtype;
use geo::Prefix;
use gslb_model::{Policy, PoolId, SteeredName};
use gslb_state::State;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

#[derive(Debug)]
pub struct PoolChoice {
    sources: Arc<Sources>,
    groups: Vec<Vec<Member>>,
    pub is_sticky: bool,
    /// The TTL of the negative answer for sources without a group, in seconds.
    pub ttl_s: u32,
}

/// Finds the group of a source address, as a position in [`SteeredName::groups`].
#[derive(Debug)]
pub struct Sources {
    /// The prefixes with their groups, sorted.
    prefixes: Vec<(Prefix, usize)>,
    /// The lengths of the prefixes, longest first.
    lengths: Vec<u8>,
    /// The group without sources.
    public: Option<usize>,
}

/// A pool in one group.
#[derive(Debug)]
pub struct Member {
    /// The pool's table, with the answers of the whole name and the key of the group.
    pub steered: Steered,
    pub has_peers: bool,
    /// The position of the pool's answers among those of the name.
    offset: u32,
    /// The pool's share of the group as the value, and its weight in the hash.
    candidate: Candidate<f64>,
    reach: Arc<Reach>,
}

/// The standings of a pool for A queries and for other queries. They differ between clients only under a fence.
#[derive(Debug)]
enum Reach {
    Same([Standing; 2]),
    ByClass(Box<[[Standing; 2]]>),
    ByRanks(Arc<Ranker>, AnswerSource, Standings),
}

/// One pool of a name, compiled as if the name had no other.
#[derive(Clone, Debug)]
pub(in crate::compile) struct CompiledPool {
    map: Option<u16>,
    output: TableAndBodies,
    reach: Arc<Reach>,
}

/// The compiled pools of a name. Names with the same entries, policy and TTLs share them.
#[derive(Debug)]
pub(in crate::compile) struct CompiledPools {
    pools: Vec<(PoolId, CompiledPool, u32)>,
    bodies: Arc<AnswerBodies>,
    sources: Arc<Sources>,
}

#[derive(Clone, Copy, Debug)]
pub struct PoolQuery {
    pub source: IpAddr,
    pub subnet: Option<(IpAddr, u8)>,
    pub qtype: u16,
    /// A random number or the hash of a sticky client, uniformly distributed over `u64`.
    pub hash: u64,
}

impl Sources {
    pub fn new(name: &SteeredName) -> Self {
        let groups = name.groups();
        let listed = groups.iter().enumerate();
        let listed = listed.flat_map(|(at, group)| group.sources.iter().map(move |it| (*it, at)));
        let prefixes = Vec::from_iter(BTreeSet::from_iter(listed));
        let lengths = BTreeSet::from_iter(prefixes.iter().map(|(prefix, _)| prefix.length()));
        let public = groups.iter().position(|group| group.sources.is_empty());
        Self { prefixes, lengths: lengths.into_iter().rev().collect(), public }
    }

    pub fn group_of(&self, source: IpAddr) -> Option<usize> {
        let source = source.to_canonical();
        let mut containing = self.lengths.iter().filter_map(|it| Prefix::containing(source, *it));
        let listed = containing.find_map(|prefix| {
            self.prefixes.get(self.prefixes.binary_search_by_key(&prefix, |(it, _)| *it).ok()?)
        });
        listed.map(|(_, group)| *group).or(self.public)
    }
}

impl CompiledPool {
    pub(in crate::compile) fn new(
        source: &AnswerSource,
        classes: &Classes,
        output: TableAndBodies,
    ) -> Self {
        let standings = source.view.standings();
        let has_fence = source.policy.as_deref().is_some_and(Policy::has_fence);
        let reach = match classes {
            _ if !has_fence => {
                Reach::Same(standings.within((0..source.view.regions.len()).collect()))
            }
            Classes::Listed { classes, .. } => {
                let of_class = |ranks| {
                    geo::checkpoint::step();
                    standings.within(source.allowed(ranks))
                };
                Reach::ByClass(classes.iter().map(of_class).collect())
            }
            Classes::Ranked(ranker) => {
                Reach::ByRanks(Arc::clone(ranker), source.clone(), standings)
            }
        };
        Self { map: classes.map(), output, reach: Arc::new(reach) }
    }
}

impl CompiledPools {
    /// Combines the pools of a name, which are in the order of [`SteeredName::pool_ids`].
    pub(in crate::compile) fn new(
        name: &SteeredName,
        pools: Vec<CompiledPool>,
    ) -> Result<Self, TableError> {
        let (bodies, offsets) = AnswerBodies::joined(pools.iter().map(|pool| &*pool.output.1))?;
        let pools = name.pool_ids().zip(pools).zip(offsets);
        let pools = pools.map(|((id, pool), offset)| (id.clone(), pool, offset)).collect();
        Ok(Self { pools, bodies: Arc::new(bodies), sources: Arc::new(Sources::new(name)) })
    }

    /// Returns the data for answering a name that has these pools, with its current shares and this statistics key.
    pub(in crate::compile) fn steered(
        &self,
        state: &State,
        name: &SteeredName,
        key: u64,
    ) -> Steered {
        let bodies = || Arc::clone(&self.bodies);
        let groups = name.groups().into_iter().enumerate().map(|(at, group)| {
            let member = |(id, share): (&PoolId, f64)| {
                let (_, pool, offset) = self.pools.iter().find(|(own, ..)| own == id)?;
                let (table, key) = (Arc::clone(&pool.output.0), Steered::key_of_group(key, at));
                Some(Member {
                    steered: Steered { map: pool.map, table, bodies: bodies(), key, signed: None },
                    has_peers: group.entries.len() > 1,
                    offset: *offset,
                    candidate: candidate(id, share),
                    reach: Arc::clone(&pool.reach),
                })
            };
            group.pool_ids().zip(pool_shares(state, name, &group)).filter_map(member).collect()
        });
        let policy = name.policy.as_ref().and_then(|id| state.config.policies.get(id));
        let choice = PoolChoice {
            sources: Arc::clone(&self.sources),
            groups: groups.collect(),
            is_sticky: policy.is_some_and(|policy| policy.is_sticky()),
            ttl_s: name.ttl,
        };
        let table = Arc::new(Table::of_pools(choice));
        Steered { map: None, table, bodies: bodies(), key, signed: None }
    }
}

/// Returns the candidate of a pool with this share in the rendezvous hash.
pub(in crate::compile) fn candidate(pool: &PoolId, share: f64) -> Candidate<f64> {
    let (_, weight) = Preference::of(Standing::Healthy, share);
    Candidate::new(pool.as_str(), weight, share)
}

impl PoolChoice {
    /// Returns the pool for a query and the ECS scope of that choice, or `None` if no entry serves the query's source.
    /// Never allocates or blocks.
    pub fn choose(&self, published: &Published, query: &PoolQuery) -> Option<(&Member, u8)> {
        let group = self.groups.get(self.sources.group_of(query.source)?)?;
        best(group, published, query, |member| member.candidate.score(query.hash))
    }

    /// Returns the pool with the largest share among those without `sources`.
    pub(in crate::compile) fn likeliest_public(
        &self,
        published: &Published,
        query: &PoolQuery,
    ) -> Option<&Member> {
        let group = self.groups.get(self.sources.public?)?;
        Some(best(group, published, query, |member| *member.candidate.value())?.0)
    }

    pub(in crate::compile) fn members(&self) -> impl Iterator<Item = &Member> {
        self.groups.iter().flatten()
    }
}

/// Returns the most preferred member with the highest `score`, and the ECS scope within which the preferences are equal.
fn best<'g>(
    group: &'g [Member],
    published: &Published,
    query: &PoolQuery,
    score: impl Fn(&Member) -> f64,
) -> Option<(&'g Member, u8)> {
    if let [only] = group {
        return Some((only, 0));
    }
    let mut scope = 0;
    let chosen = group.iter().min_by_key(|member| {
        let ([a, other], own_scope) = member.standings(published, query);
        scope = scope.max(own_scope);
        let standing = if query.qtype == rtype::A { a } else { other };
        // Scores are not negative, so their bits have the same order.
        (Preference::of(standing, *member.candidate.value()).0, Reverse(score(member).to_bits()))
    });
    Some((chosen?, scope))
}

impl Member {
    fn standings(&self, published: &Published, query: &PoolQuery) -> ([Standing; 2], u8) {
        match &*self.reach {
            Reach::Same(standings) => (*standings, 0),
            Reach::ByClass(all) => {
                let (class, scope) =
                    published.classify(self.steered.map, query.subnet, query.source);
                let standings = all.get(usize::from(class)).or_else(|| all.last());
                (standings.copied().unwrap_or([Standing::Absent; 2]), scope)
            }
            Reach::ByRanks(ranker, source, standings) => {
                let subnet =
                    query.subnet.and_then(|(address, length)| Prefix::containing(address, length));
                let mut ranks = RankBuffer::default();
                let scope = ranker.rank(subnet, query.source, &mut ranks);
                (standings.within(source.allowed(&ranks)), scope)
            }
        }
    }

    /// Converts an answer from the pool's table into an answer of the name.
    pub fn in_name(&self, drawn: Drawn) -> Drawn {
        let moved = |id: AnswerId| id.moved(self.offset);
        let answers = match drawn.answers {
            Answers::Addresses { a, aaaa } => {
                Answers::Addresses { a: a.map(moved), aaaa: aaaa.map(moved) }
            }
            Answers::Alias(alias) => Answers::Alias(moved(alias)),
            other @ (Answers::Nodata { .. } | Answers::Servfail) => other,
        };
        Drawn { answers, ..drawn }
    }
}
