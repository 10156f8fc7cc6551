//! Predicts the answers of a group of names, by combining the predictions for its pools.

use super::nested::{Nested, nested_groups};
use super::pool::PoolOutlook;
use super::{Answer, Lineups, QueryMix, Shares};
use crate::compile::pool::addresses::resolved_families;
use crate::compile::pool::rulings::Rulings;
use crate::compile::pool_view::Kind;
use crate::compile::{AnswerSource, Contender, Group, Lineup};
use crate::steer::{Ranks, RegionStatus, pool_parts};
use geo::Continent;
use gslb_model::{AllDown, Client, Endpoint, Filter, Policy, PoolId, RegionId};
use gslb_state::{Feature, State};
use std::borrow::Cow;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

/// The answers for the names of one group in one state.
pub struct Outlook {
    /// The answer source of the main pool. All pools of a group have the same policy.
    pub source: AnswerSource,
    /// The pools, in the order of the group.
    members: Vec<Member>,
    /// The fallback for A queries, while only IPv6 keeps a pool up.
    ipv4_fallback: Option<Member>,
    /// The address family that only the fallback has. The names answer its queries with NODATA.
    missing_family: Option<Kind>,
    /// The outlooks for the continents that cannot reach an endpoint.
    pub(crate) detours: BTreeMap<Continent, Self>,
    /// The steered names behind the CNAMEs, sorted by alias. Only [`Outlooks::following`] adds them.
    pub(super) nested: Vec<Nested>,
    /// Whether the shares count some flattened addresses in another region than that of their alias.
    has_moved_addresses: bool,
}

/// The properties of a client that determine its answers.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientClass {
    /// The ranks in each pool of the group. Empty rows separate the pools.
    pub ranks: Ranks,
    pub continent: Option<Continent>,
    /// The ranks in each nested name that the outlook follows.
    pub nested: Vec<Ranks>,
    pub mix: QueryMix,
}

/// One pool of a group.
struct Member {
    outlook: PoolOutlook,
    contender: Contender,
}

impl Member {
    fn new(state: &State, contender: Contender) -> Self {
        Self { outlook: PoolOutlook::new(state, contender.source.clone()), contender }
    }
}

/// A pool that answers some queries of a class.
struct ChosenPool<'o, 'r> {
    outlook: &'o PoolOutlook,
    /// The ranks of the class in this pool.
    ranks: Cow<'r, Ranks>,
    /// The fraction of the queries that the pool answers.
    part: f64,
}

impl<'o> ChosenPool<'o, '_> {
    fn answer(&self, kind: Kind) -> Answer<'o> {
        self.outlook.answer(&self.ranks, kind)
    }

    /// Returns the CNAMEs that the pool gives to the class, or else its addresses of one family.
    fn cnames_or_addresses(&self, family: Kind) -> Answer<'o> {
        if self.outlook.kinds.contains(&Kind::Alias) {
            let cnames = self.answer(Kind::Alias);
            if !cnames.endpoints.is_empty() {
                return cnames;
            }
        }
        self.answer(family)
    }
}

/// Joins the ranks of one client in several pools. Empty rows separate the pools.
pub(crate) fn join_ranks(by_pool: &[Ranks]) -> Ranks {
    by_pool.join(&Vec::new())
}

/// Returns a copy of a policy that has only its `fence` filters.
fn with_only_fences(policy: &Policy) -> Policy {
    let fences = policy.filters.iter().filter(|filter| matches!(filter, Filter::Fence(_)));
    Policy {
        id: policy.id.clone(),
        filters: fences.cloned().collect(),
        all_down: policy.all_down.clone(),
        ..*policy
    }
}

/// Returns the pools that the names of a group have, including those for other `sources`.
fn pools_of_names<'s>(state: &'s State, group: Group<'s>) -> BTreeSet<&'s PoolId> {
    if let Some(name) = group.split.and_then(|(name, _)| state.config.names.get(name)) {
        return name.pool_ids().collect();
    }

    // The index links each pool of a name with its main pool, so two steps reach all of them.
    let mut pools = BTreeSet::from([group.pool]);
    for _ in 0..2 {
        for pool in pools.clone() {
            let links = state.config.names.index().links_of(pool);
            let with_policy = links.filter(|(_, policy)| Some(policy) == group.policy);
            pools.extend(with_policy.map(|(other, _)| other));
        }
    }
    pools
}

impl Outlook {
    /// Predicts the answers of a group. Returns `None` if one of the group's pools does not exist.
    pub fn for_group(state: &State, group: Group<'_>) -> Option<Self> {
        Some(Self::new(state, group, group.lineup(state)?)?.with_types_of_names(state, group))
    }

    /// Like `for_group`, but with a decision that other predictions may have made.
    fn from_shared(lineups: &Lineups<'_>, state: &State, group: Group<'_>) -> Option<Self> {
        let lineup = Arc::unwrap_or_clone(lineups.get(group)?);
        Some(Self::new(state, group, lineup)?.with_types_of_names(state, group))
    }

    /// Like `for_group`, but keeps only the `fence` filters, so that an answer has every endpoint that the other filters
    /// could prefer. `SampleClient::by_fence` then covers all clients.
    pub fn eligible(state: &State, group: Group<'_>) -> Option<Self> {
        let mut lineup = group.lineup(state)?;
        lineup.detours.clear();
        lineup.allow_ipv6();
        for pool in &mut lineup.pools {
            if let Some(policy) = &mut pool.source.policy {
                *policy = Arc::new(with_only_fences(policy));
            }
        }
        Some(Self::new(state, group, lineup)?.with_types_of_names(state, group))
    }

    /// Limits the answers to the record types that the names have. Only with resolved aliases can a fallback have others.
    fn with_types_of_names(mut self, state: &State, group: Group<'_>) -> Self {
        let all_down = self.source.policy.as_ref().map(|policy| &policy.all_down);
        if !group.is_resolved || !matches!(all_down, Some(AllDown::Fallback(_))) {
            return self;
        }

        let pools = pools_of_names(state, group);
        let families =
            resolved_families(state, pools.into_iter().filter_map(|id| state.config.pools.get(id)));
        self.missing_family = if !families.v4 {
            Some(Kind::V4)
        } else if !families.v6 {
            Some(Kind::V6)
        } else {
            None
        };
        for detour in self.detours.values_mut() {
            detour.missing_family = self.missing_family;
        }
        self
    }

    /// Predicts the answers that follow from a lineup. Returns `None` if the lineup lacks the group's main pool.
    pub(in crate::compile) fn new(state: &State, group: Group<'_>, lineup: Lineup) -> Option<Self> {
        let main = lineup.pools.iter().find(|pool| pool.source.view.pool.id == *group.pool)?;
        let source = main.source.clone();
        let members = lineup.pools.into_iter().map(|pool| Member::new(state, pool)).collect();

        let mut detours = BTreeMap::new();
        for (continent, detour) in lineup.detours {
            detours.insert(continent, Self::new(state, group, detour)?);
        }

        let ipv4_fallback = lineup.ipv4_fallback.map(|fallback| Member::new(state, fallback));
        Some(Self {
            source,
            members,
            ipv4_fallback,
            missing_family: None,
            detours,
            nested: Vec::new(),
            has_moved_addresses: false,
        })
    }

    /// Returns the answer source of each pool.
    pub fn sources(&self) -> impl Iterator<Item = &AnswerSource> + Clone {
        self.members.iter().map(|member| &member.outlook.source)
    }

    /// Lets the shares count each address of a flattened alias in its final region.
    fn following_addresses(mut self, is_enabled: bool) -> Self {
        let outlooks = self.detours.values().chain([&self]);
        let has_moved = outlooks.flat_map(Self::rulings).any(Rulings::has_moved_addresses);
        self.has_moved_addresses = is_enabled && has_moved;
        self
    }

    /// Returns whether any pool has a region that is up.
    pub fn is_up(&self) -> bool {
        self.sources().any(|source| source.view.is_up())
    }

    /// Ranks the regions for a client, and returns its class with the default mix of queries.
    pub fn ranks<'c>(&self, client: impl Into<Client<'c>>) -> ClientClass {
        let client = client.into();
        let ranks = match self.members.as_slice() {
            [only] => only.outlook.ranks(client),
            members => {
                let by_pool: Vec<Ranks> =
                    members.iter().map(|member| member.outlook.ranks(client)).collect();
                join_ranks(&by_pool)
            }
        };
        let nested = self.nested.iter().map(|name| name.outlook.ranks(client).ranks).collect();
        ClientClass { ranks, continent: client.place.continent, nested, mix: QueryMix::default() }
    }

    /// Returns the outlook for the continent of a class, or `None` if that continent has no detour.
    pub(crate) fn detour(&self, class: &ClientClass) -> Option<&Self> {
        self.detours.get(&class.continent?)
    }

    /// Returns each pool with its part of the ranks of a class.
    fn split_ranks<'r>(&self, ranks: &'r Ranks) -> Vec<(&Member, Cow<'r, Ranks>)> {
        if let [only] = self.members.as_slice() {
            return vec![(only, Cow::Borrowed(ranks))];
        }
        let by_pool = ranks.split(Vec::is_empty).map(|rows| Cow::Owned(rows.to_vec()));
        self.members.iter().zip(by_pool).collect()
    }

    /// Returns the pools that answer the queries of a class for one kind of record.
    fn chosen_pools<'r>(&self, ranks: &'r Ranks, kind: Kind) -> Vec<ChosenPool<'_, 'r>> {
        if self.missing_family == Some(kind) {
            return Vec::new();
        }

        let mut members = self.split_ranks(ranks);
        if let Some(fallback) = &self.ipv4_fallback {
            members.push((fallback, Cow::default()));
        }

        let mut offers = Vec::with_capacity(members.len());
        for (member, ranks) in &members {
            let [for_ipv4, for_others] = member.contender.offers(&**ranks);
            let offer = if kind == Kind::V4 { for_ipv4 } else { for_others };
            offers.push((offer, member.contender.share));
        }

        let mut chosen = Vec::new();
        for ((member, ranks), part) in members.into_iter().zip(pool_parts(&offers)) {
            if part > 0.0 {
                chosen.push(ChosenPool { outlook: &member.outlook, ranks, part });
            }
        }
        chosen
    }

    /// Returns the regions that no fence forbids for a class, each with its best status in any pool.
    pub fn allowed(&self, class: &ClientClass) -> Vec<(&RegionId, &RegionStatus)> {
        let mut allowed = Vec::new();
        for (member, ranks) in self.split_ranks(&class.ranks) {
            allowed.extend(member.outlook.allowed(&ranks));
        }

        // The best status of each region sorts first, and is the one that stays.
        allowed.sort_by_key(|(id, status)| (*id, !status.up, !status.servable));
        allowed.dedup_by_key(|(id, _)| *id);
        allowed
    }

    /// Returns the shares of the regions that a class is steered to. A client that follows a CNAME counts only in the
    /// region that the nested name chooses.
    pub fn shares(&self, class: &ClientClass) -> Shares {
        if self.nested.is_empty() { self.own_shares(class) } else { self.final_shares(class) }
    }

    /// Returns the shares of the regions in the group's own answers to a class.
    pub(crate) fn own_shares(&self, class: &ClientClass) -> Shares {
        if self.has_moved_addresses {
            return self.flattened_shares(class);
        }
        if let Some(detour) = self.detour(class) {
            return detour.own_shares(class);
        }
        if let [only] = self.members.as_slice()
            && self.ipv4_fallback.is_none()
            && let shares = only.outlook.shares(&class.ranks, Kind::V4)
            && Arc::ptr_eq(&shares, &only.outlook.shares(&class.ranks, Kind::V6))
        {
            return shares;
        }
        self.mixed_shares(class)
    }

    /// Returns the shares of the regions for a class whose A and AAAA queries may be steered differently.
    fn mixed_shares(&self, class: &ClientClass) -> Shares {
        let mut for_a = Vec::new();
        for pool in self.chosen_pools(&class.ranks, Kind::V4) {
            for (region, share) in pool.outlook.shares(&pool.ranks, Kind::V4).iter() {
                for_a.push((region.clone(), share * pool.part));
            }
        }

        let mut for_aaaa = Vec::new();
        let mut denied = 0.0;
        for pool in self.chosen_pools(&class.ranks, Kind::V6) {
            let denying = pool.outlook.regions_without_aaaa(&pool.ranks);
            for (region, share) in pool.outlook.shares(&pool.ranks, Kind::V6).iter() {
                if denying.contains(&region) {
                    denied += share * pool.part;
                } else {
                    for_aaaa.push((region.clone(), share * pool.part));
                }
            }
        }

        let factors = self.effective_mix(class).factors(denied);
        let mut by_region: BTreeMap<RegionId, f64> = BTreeMap::new();
        for (shares, factor) in [for_a, for_aaaa].into_iter().zip(factors) {
            if factor > 0.0 {
                for (region, share) in shares {
                    *by_region.entry(region).or_default() += share * factor;
                }
            }
        }
        by_region.into_iter().collect()
    }

    /// Returns the mix of a class, unless the names have only one address family, which all clients then use.
    fn effective_mix(&self, class: &ClientClass) -> QueryMix {
        if self.has_only(Kind::V4) {
            QueryMix::ONLY_A
        } else if self.has_only(Kind::V6) {
            QueryMix::ONLY_AAAA
        } else {
            class.mix
        }
    }

    /// Returns whether the pools and the IPv4 fallback have no other kind of record than `kind`.
    fn has_only(&self, kind: Kind) -> bool {
        if let Some(missing) = self.missing_family {
            return missing != kind;
        }
        let members = self.members.iter().chain(&self.ipv4_fallback);
        members.flat_map(|member| &member.outlook.kinds).all(|other| *other == kind)
    }

    /// Returns the answers to a class, except for an address family that its regions or its fallback lack.
    pub fn answers(&self, class: &ClientClass) -> Vec<Answer<'_>> {
        let mut answers = Vec::new();
        for kind in [Kind::V4, Kind::V6, Kind::Alias] {
            if self.members.iter().any(|member| member.outlook.kinds.contains(&kind)) {
                answers.push(self.answer(class, kind));
            }
        }

        // If all answers are empty, they stay, because they show how the queries fail.
        if answers.iter().any(has_records) {
            answers.retain(has_records);
        }
        answers
    }

    /// Returns the endpoints in all answers to a class, each with its share of its answer.
    pub(crate) fn endpoint_shares(
        &self,
        class: &ClientClass,
    ) -> impl Iterator<Item = (&Endpoint, f64)> + use<'_> {
        self.answers(class).into_iter().flat_map(|answer| answer.endpoints)
    }

    /// Returns the answer to a class for one kind of record, combined over all pools.
    pub fn answer(&self, class: &ClientClass, kind: Kind) -> Answer<'_> {
        let outlook = self.detour(class).unwrap_or(self);
        let chosen = outlook.chosen_pools(&class.ranks, kind);
        Answer::mixed(kind, chosen.iter().map(|pool| (pool.answer(kind), pool.part)))
    }

    /// Returns the answer of each pool to an A or AAAA query, which may be a CNAME, with its fraction of the queries.
    pub(crate) fn answers_by_pool(
        &self,
        class: &ClientClass,
        family: Kind,
    ) -> Vec<(Answer<'_>, f64)> {
        let outlook = self.detour(class).unwrap_or(self);
        let chosen = outlook.chosen_pools(&class.ranks, family);
        chosen.iter().map(|pool| (pool.cnames_or_addresses(family), pool.part)).collect()
    }

    /// Returns the answers to the A and AAAA queries of a class, each with the fraction of the clients that use it. The
    /// fraction can be 0. A client that gets no records of one family uses the other.
    pub(crate) fn used_answers(&self, class: &ClientClass) -> Vec<(Answer<'_>, f64)> {
        let for_a = self.answers_by_pool(class, Kind::V4);
        let has_only_cnames = self.missing_family.is_none() && self.has_only(Kind::Alias);
        if has_only_cnames || self.has_only(Kind::V4) {
            return for_a;
        }
        let mut for_aaaa = self.answers_by_pool(class, Kind::V6);
        if !for_a.iter().any(|(answer, _)| has_records(answer)) {
            return for_aaaa;
        }

        for_aaaa.retain(|(answer, _)| has_records(answer));
        let answered: f64 = for_aaaa.iter().map(|(_, part)| part).sum();
        let factors = self.effective_mix(class).factors(1.0 - answered);
        let mut used = Vec::new();
        for (answers, factor) in [for_a, for_aaaa].into_iter().zip(factors) {
            used.extend(answers.into_iter().map(|(answer, part)| (answer, part * factor)));
        }
        used
    }

    /// Returns the pool of each endpoint that the clients of a class use, with the endpoint's share.
    pub(crate) fn pool_shares(
        &self,
        class: &ClientClass,
    ) -> impl Iterator<Item = (&PoolId, f64)> + use<'_> {
        let mut shares = Vec::new();
        for (answer, part) in self.used_answers(class) {
            let endpoints = answer.endpoints_in_pools();
            shares.extend(endpoints.map(|(pool, _, share)| (&pool.id, share * part)));
        }
        shares.into_iter().filter(|(_, share)| *share > 0.0)
    }
}

fn has_records(answer: &Answer<'_>) -> bool {
    answer.targets().next().is_some()
}

/// Number of outlooks that are kept, so that later pools can reuse their decisions.
const RECENT_MAX: usize = 8;
/// Number of outlooks of nested names that are kept, because many names may have aliases to the same ones.
const NESTED_MAX: usize = 64;

/// Creates the outlooks of one state. A pool reuses the decisions of a recent pool with the same regions, health and
/// policy.
pub(crate) struct Outlooks<'s> {
    state: &'s State,
    lineups: Lineups<'s>,
    /// The newest outlook is first.
    recent: VecDeque<Outlook>,
    /// The outlooks of nested names by statistics key, or `None` if CNAMEs are not followed.
    nested: Option<BTreeMap<u64, Rc<Outlook>>>,
    /// Whether the addresses of flattened aliases count in their final regions.
    follows_addresses: bool,
}

impl<'s> Outlooks<'s> {
    pub(crate) fn new(state: &'s State) -> Self {
        let lineups = Lineups::new(state);
        Self { state, lineups, recent: VecDeque::new(), nested: None, follows_addresses: false }
    }

    /// Like `new`, but the outlooks follow CNAMEs to steered names.
    pub(crate) fn following(state: &'s State) -> Self {
        Self { nested: Some(BTreeMap::new()), ..Self::new(state) }
    }

    /// Returns the outlooks from which the load of regions is computed. That load decides the shedding, so it follows
    /// flattened aliases only once the upgrade is finished.
    pub(crate) fn for_load(state: &'s State) -> Self {
        Self { follows_addresses: state.has(Feature::FlattenedLoad), ..Self::following(state) }
    }

    /// Creates an outlook that the caller owns. Returns `None` if one of the pools does not exist.
    pub(crate) fn create(&mut self, group: Group<'_>) -> Option<Outlook> {
        let outlook = Outlook::from_shared(&self.lineups, self.state, group)?;
        let mut outlook = outlook.following_addresses(self.follows_addresses);
        let Some(cache) = &mut self.nested else { return Some(outlook) };
        if cache.len() > NESTED_MAX {
            cache.clear();
        }

        for (alias, (key, inner_group)) in nested_groups(self.state, group) {
            let inner = match cache.entry(key) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => {
                    let inner = Outlook::from_shared(&self.lineups, self.state, inner_group)?;
                    entry.insert(Rc::new(inner.following_addresses(self.follows_addresses)))
                }
            };
            outlook.nested.push(Nested { alias: alias.clone(), key, outlook: Rc::clone(inner) });
        }
        Some(outlook)
    }

    /// Creates an outlook that takes over the decisions of recent ones. Returns `None` if a pool does not exist.
    pub(crate) fn get(&mut self, group: Group<'_>) -> Option<&Outlook> {
        let mut outlook = self.create(group)?;
        for member in &mut outlook.members {
            let pool = &mut member.outlook;
            let mut recent = self.recent.iter_mut().flat_map(|recent| &mut recent.members);
            if let Some(alike) = recent.find(|recent| recent.outlook.chooses_same_regions(pool)) {
                pool.decisions = std::mem::take(&mut alike.outlook.decisions);
            }
        }

        self.recent.truncate(RECENT_MAX - 1);
        self.recent.push_front(outlook);
        self.recent.front()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{state, with_override};
    use gslb_state::OverrideKind;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn pools_share_decisions_only_with_equal_health() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        for n in 0..3 {
            file.pool(format!("p{n}"));
            file.endpoint(format!("f{n}"), "fra").address(format!("192.0.2.1{n}"));
            file.endpoint(format!("i{n}"), "iad").address(format!("192.0.2.2{n}"));
        }
        let state = with_override(&state(&file.finish()), "f1", OverrideKind::Drain);
        let mut outlooks = Outlooks::new(&state);
        let class = ClientClass::default();
        for (pool, inherited, endpoints) in
            [("p0", 0, "f0 i0"), ("p1", 0, "i1"), ("p2", 1, "f2 i2")]
        {
            let id = pool.parse().unwrap();
            let outlook = outlooks
                .get(Group { pool: &id, policy: None, is_resolved: false, split: None })
                .unwrap();
            assert_eq!(outlook.members[0].outlook.decisions.borrow().len(), inherited, "{pool}");
            let served = outlook.answer(&class, Kind::V4).endpoints;
            let ids: Vec<&str> = served.iter().map(|(endpoint, _)| endpoint.id.as_str()).collect();
            assert_eq!(ids.join(" "), endpoints);
        }
    }
}
