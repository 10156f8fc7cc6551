//! Chooses among the pools of a name at query time.
//!
//! Each pool has a decision table of its own. The name has the encoded answers of all its pools, so it
//! is signed like any other name. The choice is a weighted rendezvous hash with the weights of
//! [`pool_parts`], so a change of one share moves only as many sticky clients as necessary.

use super::answer_bodies::{AnswerBodies, AnswerId};
use super::decisions::TableAndBodies;
use crate::compile::Contender;
use crate::compile::maps::Continents;
use geo::Continent;

use super::sticky::Candidate;
use super::table::{Answers, Drawn, Table, TableError};
use crate::compile::maps::{Classes, Ranker};
use crate::compile::published::{Published, Steered};
use crate::steer::{Offer, PerPool, Preference, RankBuffer, Ranks, pool_parts};
use crate::wire::code::rtype;
use geo::Prefix;
use gslb_model::{PoolId, SteeredName};
use gslb_state::State;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

#[derive(Debug)]
pub struct PoolChoice {
    sources: Arc<Sources>,
    /// The groups that `sources` finds. A group with detours is empty here, so other names pay for no further test.
    groups: Vec<Vec<Member>>,
    detours: Vec<(Audience, Vec<Member>)>,
    continents: Continents,
    pub is_sticky: bool,
    /// The TTL of the negative answer for sources without a group, in seconds.
    pub ttl_s: u32,
}

/// The clients that share a decision: the position of their group, and their continent if it avoids a broken path.
pub(in crate::compile) type Audience = (usize, Option<Continent>);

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
    candidate: Candidate<()>,
    share: f64,
    /// The pool's fraction of the A queries and of other queries, or `None` if that depends on the client.
    parts: Option<[f64; 2]>,
    reach: Arc<Reach>,
}

/// The offers of a pool for A queries and for other queries. They differ between clients only under a fence.
#[derive(Debug)]
enum Reach {
    Same([Offer; 2]),
    ByClass(Box<[[Offer; 2]]>),
    ByRanks(Arc<Ranker>, Box<Contender>),
}

/// One pool of a group, with its decision table.
#[derive(Clone, Debug)]
pub(in crate::compile) struct CompiledPool {
    candidate: Candidate<()>,
    share: f64,
    map: Option<u16>,
    output: TableAndBodies,
    reach: Arc<Reach>,
}

/// The compiled pools of a name. Names with the same entries, policy and TTLs share them unless they are shifted.
#[derive(Debug)]
pub(in crate::compile) struct CompiledPools {
    /// The pools of each group, each with the position of its answers in `bodies`.
    groups: Vec<(Audience, Vec<(CompiledPool, u32)>)>,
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
        let public = groups
            .iter()
            .position(|group| group.sources.is_empty())
            .or(groups.is_empty().then_some(0));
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
        pool: Contender,
        classes: &Classes,
        output: TableAndBodies,
    ) -> Self {
        let (candidate, share) = (candidate(&pool.source.view.pool.id), pool.share);
        let reach = match classes {
            _ if !pool.is_fenced() => Reach::Same(pool.offers(&Ranks::new())),
            Classes::Listed { classes, .. } => {
                let of_class = |ranks| {
                    geo::checkpoint::step();
                    pool.offers(ranks)
                };
                Reach::ByClass(classes.iter().map(of_class).collect())
            }
            Classes::Ranked(ranker) => Reach::ByRanks(Arc::clone(ranker), Box::new(pool)),
        };
        Self { candidate, share, map: classes.map(), output, reach: Arc::new(reach) }
    }
}

impl CompiledPools {
    /// Combines the groups of a name, which are in the order of [`SteeredName::groups`], each after its detours.
    pub(in crate::compile) fn new(
        name: &SteeredName,
        groups: Vec<(Audience, Vec<CompiledPool>)>,
    ) -> Result<Self, TableError> {
        // Groups can share a pool, whose answers must be stored and signed only once.
        let mut distinct: Vec<Arc<AnswerBodies>> = Vec::new();
        for CompiledPool { output: (_, own), .. } in groups.iter().flat_map(|(_, all)| all) {
            distinct
                .extend((!distinct.iter().any(|it| Arc::ptr_eq(it, own))).then(|| Arc::clone(own)));
        }
        let (bodies, offsets) = AnswerBodies::joined(distinct.iter().map(AsRef::as_ref))?;
        let placed = |pool: CompiledPool| {
            let (_, offset) =
                distinct.iter().zip(&offsets).find(|(it, _)| Arc::ptr_eq(it, &pool.output.1))?;
            Some((pool, *offset))
        };
        let groups = groups
            .into_iter()
            .map(|(audience, group)| (audience, group.into_iter().filter_map(placed).collect()))
            .collect();
        Ok(Self { groups, bodies: Arc::new(bodies), sources: Arc::new(Sources::new(name)) })
    }

    /// Returns the data for answering a name that has these pools, with this statistics key.
    pub(in crate::compile) fn steered(
        &self,
        state: &State,
        name: &SteeredName,
        key: u64,
        continents: &Continents,
    ) -> Steered {
        let bodies = || Arc::clone(&self.bodies);
        let (mut groups, mut detours) = (Vec::new(), Vec::<(Audience, _)>::new());
        for &((at, continent), ref group) in &self.groups {
            let parts = [0, 1].map(|family| {
                let offers = group.iter().map(|(pool, _)| match &*pool.reach {
                    Reach::Same(offers) => Some((*offers.get(family)?, pool.share)),
                    Reach::ByClass(_) | Reach::ByRanks(..) => None,
                });
                Some(pool_parts(&offers.collect::<Option<Vec<_>>>()?))
            });
            let member = |(position, (pool, offset)): (usize, &(CompiledPool, u32))| {
                let (table, key) = (Arc::clone(&pool.output.0), Steered::key_of_group(key, at));
                let [a, other] = parts.each_ref().map(|all| all.as_ref()?.get(position).copied());
                Member {
                    steered: Steered { map: pool.map, table, bodies: bodies(), key, signed: None },
                    has_peers: group.len() > 1,
                    offset: *offset,
                    candidate: pool.candidate.clone(),
                    share: pool.share,
                    parts: a.zip(other).map(Into::into),
                    reach: Arc::clone(&pool.reach),
                }
            };
            let mut members = Vec::from_iter(group.iter().enumerate().map(member));
            if continent.is_some() || detours.last().is_some_and(|((last, _), _)| *last == at) {
                detours.push(((at, continent), std::mem::take(&mut members)));
            }
            groups.extend(continent.is_none().then_some(members));
        }
        let policy = name.policy.as_ref().and_then(|id| state.config.policies.get(id));
        let choice = PoolChoice {
            sources: Arc::clone(&self.sources),
            groups,
            detours,
            continents: continents.clone(),
            is_sticky: policy.is_some_and(|policy| policy.is_sticky()),
            ttl_s: name.ttl,
        };
        let table = Arc::new(Table::of_pools(choice));
        Steered { map: None, table, bodies: bodies(), key, signed: None }
    }
}

/// Returns the candidate of a pool in the rendezvous hash. Its score must be multiplied by the pool's part.
pub(in crate::compile) fn candidate(pool: &PoolId) -> Candidate<()> {
    Candidate::new(pool.as_str(), 1.0, ())
}

impl PoolChoice {
    /// Returns the pool for a query and the ECS scope of that choice, or `None` if no entry serves the query's source
    /// or its group has detours. Never allocates or blocks.
    pub fn choose(&self, published: &Published, query: &PoolQuery) -> Option<(&Member, u8)> {
        let group = self.groups.get(self.sources.group_of(query.source)?)?;
        best(group, published, query, |member| member.candidate.score(query.hash))
    }

    /// Like `choose`, for a group with detours. Clients that stay get the scope of their continent too, or resolvers
    /// would serve their answer to the clients that move.
    #[cold]
    #[inline(never)]
    pub fn choose_by_continent(
        &self,
        published: &Published,
        query: &PoolQuery,
    ) -> Option<(&Member, u8)> {
        self.detours.first()?;
        let subnet = query.subnet.and_then(|(address, length)| Prefix::containing(address, length));
        let (continent, scope) = self.continents.find(subnet, query.source);
        let group = self.detour(self.sources.group_of(query.source)?, continent)?;
        let (member, own_scope) =
            best(group, published, query, |it| it.candidate.score(query.hash))?;
        Some((member, scope.max(own_scope)))
    }

    fn detour(&self, group: usize, continent: Option<Continent>) -> Option<&Vec<Member>> {
        let found = self
            .detours
            .iter()
            .find(|((at, own), _)| *at == group && (own.is_none() || *own == continent));
        found.map(|(_, members)| members)
    }

    /// Returns the pool with the largest share among those without `sources`.
    pub(in crate::compile) fn likeliest_public(
        &self,
        published: &Published,
        query: &PoolQuery,
    ) -> Option<&Member> {
        let at = self.sources.public?;
        let group = self.detour(at, None).or(self.groups.get(at))?;
        Some(best(group, published, query, |_| 1.0)?.0)
    }

    pub(in crate::compile) fn members(&self) -> impl Iterator<Item = &Member> {
        self.groups.iter().chain(self.detours.iter().map(|(_, all)| all)).flatten()
    }
}

/// Returns the member with the highest product of its part and `score`, and the ECS scope of the parts.
fn best<'g>(
    group: &'g [Member],
    published: &Published,
    query: &PoolQuery,
    score: impl Fn(&Member) -> f64,
) -> Option<(&'g Member, u8)> {
    if let [only] = group {
        return Some((only, 0));
    }
    let is_a = query.qtype == rtype::A;
    // Scores are not negative, so their bits have the same order.
    let key =
        |member, part: f64| Reverse(if part > 0.0 { (part * score(member)).to_bits() } else { 0 });
    if group.first()?.parts.is_some() {
        let part =
            |member: &Member| member.parts.map_or(0.0, |[a, other]| if is_a { a } else { other });
        return Some((group.iter().min_by_key(|member| key(member, part(member)))?, 0));
    }
    let mut scope = 0;
    let offers = PerPool::from_iter(group.iter().map(|member| {
        let ([a, other], own_scope) = member.offers(published, query);
        scope = scope.max(own_scope);
        (if is_a { a } else { other }, member.share)
    }));
    let (chosen, _) =
        group.iter().zip(&pool_parts(&offers)).min_by_key(|(member, part)| key(member, **part))?;
    Some((chosen, scope))
}

impl Member {
    fn offers(&self, published: &Published, query: &PoolQuery) -> ([Offer; 2], u8) {
        match &*self.reach {
            Reach::Same(offers) => (*offers, 0),
            Reach::ByClass(all) => {
                let (class, scope) =
                    published.classify(self.steered.map, query.subnet, query.source);
                let offers = all.get(usize::from(class)).or_else(|| all.last());
                (offers.copied().unwrap_or([Offer::new(Preference::Absent); 2]), scope)
            }
            Reach::ByRanks(ranker, pool) => {
                let subnet =
                    query.subnet.and_then(|(address, length)| Prefix::containing(address, length));
                let mut ranks = RankBuffer::default();
                let scope = ranker.rank(subnet, query.source, &mut ranks);
                (pool.offers(&ranks), scope)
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
