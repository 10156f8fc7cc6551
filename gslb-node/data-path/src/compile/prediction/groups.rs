//! Predicts the answers of a group of names, by combining the predictions for its pools.

use super::nested::{Nested, nested_groups};
use super::pool::PoolOutlook;
use super::{Answer, Shares};
use crate::compile::pool_view::Kind;
use crate::compile::{AnswerSource, Contender, Group, Lineup};
use crate::steer::{Ranks, RegionStatus, pool_parts};
use geo::Continent;
use gslb_model::{Client, Filter, Policy, RegionId};
use gslb_state::{Feature, State};
use std::borrow::Cow;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

/// The answers for the names of one group in one state.
pub struct Outlook {
    /// The answer source of the main pool. All pools of a group have the same policy.
    pub source: AnswerSource,
    members: Vec<Member>,
    ipv4_fallback: Option<Member>,
    pub(crate) detours: BTreeMap<Continent, Self>,
    /// The steered names behind the CNAMEs, sorted by alias. Only [`Outlooks::following`] adds them.
    pub(super) nested: Vec<Nested>,
}

/// The properties of a client that determine its answers.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientClass {
    pub ranks: Ranks,
    pub continent: Option<Continent>,
    /// The ranks in each nested name that the outlook follows.
    pub nested: Vec<Ranks>,
}

struct Member {
    outlook: PoolOutlook,
    contender: Contender,
}

/// Joins the ranks of one client in several pools. Empty rows separate the pools.
pub(crate) fn join_ranks(by_pool: &[Ranks]) -> Ranks {
    by_pool.join(&Vec::new())
}

impl Outlook {
    /// Returns `None` if one of the group's pools does not exist.
    pub fn for_group(state: &State, group: Group<'_>) -> Option<Self> {
        Self::new(state, group, group.lineup(state)?)
    }

    /// Like `for_group`, but keeps only the `fence` filters, so that an answer has every endpoint that the other filters
    /// could prefer. `SampleClient::by_fence` then covers all clients.
    pub fn eligible(state: &State, group: Group<'_>) -> Option<Self> {
        let mut lineup = Lineup { detours: BTreeMap::new(), ..group.lineup(state)? };
        for policy in lineup.pools.iter_mut().filter_map(|it| it.source.policy.as_mut()) {
            let fences = policy.filters.iter().filter(|filter| matches!(filter, Filter::Fence(_)));
            let (id, all_down) = (policy.id.clone(), policy.all_down.clone());
            *policy =
                Arc::new(Policy { id, filters: fences.cloned().collect(), all_down, ..**policy });
        }
        Self::new(state, group, lineup)
    }

    pub(in crate::compile) fn new(state: &State, group: Group<'_>, lineup: Lineup) -> Option<Self> {
        let member = |contender: Contender| Member {
            outlook: PoolOutlook::new(state, contender.source.clone()),
            contender,
        };
        let members = Vec::from_iter(lineup.pools.into_iter().map(member));
        let mut sources = members.iter().map(|member| &member.outlook.source);
        let source = sources.find(|source| source.view.pool.id == *group.pool)?.clone();
        let detours =
            lineup.detours.into_iter().map(|(from, it)| Some((from, Self::new(state, group, it)?)));
        Some(Self {
            source,
            members,
            detours: detours.collect::<Option<_>>()?,
            ipv4_fallback: lineup.ipv4_fallback.map(member),
            nested: Vec::new(),
        })
    }

    /// Returns the answer source of each pool.
    pub fn sources(&self) -> impl Iterator<Item = &AnswerSource> + Clone {
        self.members.iter().map(|member| &member.outlook.source)
    }

    /// Returns whether any pool has a region that is up.
    pub fn is_up(&self) -> bool {
        self.sources().any(|source| source.view.is_up())
    }

    /// Ranks the regions for a client, and returns its class.
    pub fn ranks<'c>(&self, client: impl Into<Client<'c>>) -> ClientClass {
        let client = client.into();
        let ranks = match self.members.as_slice() {
            [only] => only.outlook.ranks(client),
            all => join_ranks(&Vec::from_iter(all.iter().map(|it| it.outlook.ranks(client)))),
        };
        let nested = self.nested.iter().map(|it| it.outlook.ranks(client).ranks).collect();
        ClientClass { ranks, continent: client.place.continent, nested }
    }

    pub(crate) fn detour(&self, class: &ClientClass) -> Option<&Self> {
        self.detours.get(&class.continent?)
    }

    /// Returns each pool with its part of the ranks of a class.
    fn split<'r>(&self, ranks: &'r Ranks) -> Vec<(&Member, Cow<'r, Ranks>)> {
        if let [only] = self.members.as_slice() {
            return vec![(only, Cow::Borrowed(ranks))];
        }
        let parts = ranks.split(Vec::is_empty).map(|rows| Cow::Owned(rows.to_vec()));
        self.members.iter().zip(parts).collect()
    }

    /// Returns the pools that answer a class, each with its ranks and its fraction of the answers.
    fn chosen<'r>(&self, ranks: &'r Ranks, kind: Kind) -> Vec<(&PoolOutlook, Cow<'r, Ranks>, f64)> {
        let mut pools = self.split(ranks);
        pools.extend(self.ipv4_fallback.iter().map(|it| (it, Cow::default())));
        let offer = |(Member { contender, .. }, ranks): &(&Member, Cow<'_, Ranks>)| {
            let [a, other] = contender.offers(&**ranks);
            (if kind == Kind::V4 { a } else { other }, contender.share)
        };
        let parts = pool_parts(&Vec::from_iter(pools.iter().map(offer)));
        let chosen = pools.into_iter().zip(parts).filter(|(_, part)| *part > 0.0);
        chosen.map(|((member, ranks), part)| (&member.outlook, ranks, part)).collect()
    }

    /// Returns the regions that no fence forbids for a class, each with its best status in any pool.
    pub fn allowed(
        &self,
        ClientClass { ranks, .. }: &ClientClass,
    ) -> Vec<(&RegionId, &RegionStatus)> {
        let pools = self.split(ranks).into_iter();
        let mut all = Vec::from_iter(pools.flat_map(|(it, ranks)| it.outlook.allowed(&ranks)));
        all.sort_by_key(|(id, status)| (*id, !status.up, !status.servable));
        all.dedup_by_key(|(id, _)| *id);
        all
    }

    /// Returns the shares of the regions that a class is steered to. A client that follows a CNAME counts only in the
    /// region that the nested name chooses.
    pub fn shares(&self, class: &ClientClass) -> Shares {
        if self.nested.is_empty() { self.own_shares(class) } else { self.final_shares(class) }
    }

    /// Returns the shares of the regions in the group's own answers to a class.
    pub(crate) fn own_shares(&self, class @ ClientClass { ranks, .. }: &ClientClass) -> Shares {
        if let Some(detour) = self.detour(class) {
            return detour.own_shares(class);
        }
        if let ([only], None) = (self.members.as_slice(), &self.ipv4_fallback) {
            return only.outlook.shares(ranks);
        }
        let mut all: BTreeMap<RegionId, f64> = BTreeMap::new();
        // A family without addresses sends no client to any region.
        let kinds = self.members.iter().chain(&self.ipv4_fallback).flat_map(|it| &it.outlook.kinds);
        let families: &[Kind] =
            match [Kind::V4, Kind::V6].map(|only| kinds.clone().all(|it| *it == only)) {
                [true, _] => &[Kind::V4],
                [_, true] => &[Kind::V6],
                _ => &[Kind::V4, Kind::V6],
            };
        for (pool, ranks, part) in families.iter().flat_map(|it| self.chosen(ranks, *it)) {
            for (region, share) in pool.shares(&ranks).iter() {
                *all.entry(region.clone()).or_default() += share * part / families.len() as f64;
            }
        }
        all.into_iter().collect()
    }

    /// Returns the answers to a class, except for an address family that its regions or its fallback lack.
    pub fn answers(&self, class: &ClientClass) -> Vec<Answer<'_>> {
        let is_served = |kind: &Kind| self.members.iter().any(|it| it.outlook.kinds.contains(kind));
        let kinds = [Kind::V4, Kind::V6, Kind::Alias].into_iter().filter(is_served);
        let mut all = Vec::from_iter(kinds.map(|kind| self.answer(class, kind)));
        let has_records = |answer: &Answer<'_>| answer.targets().next().is_some();
        if all.iter().any(has_records) {
            all.retain(has_records);
        }
        all
    }

    pub fn answer(&self, class: &ClientClass, kind: Kind) -> Answer<'_> {
        let chosen = self.detour(class).unwrap_or(self).chosen(&class.ranks, kind).into_iter();
        Answer::mixed(kind, chosen.map(|(pool, ranks, part)| (pool.answer(&ranks, kind), part)))
    }

    /// Returns the answer of each pool to an A or AAAA query, which may be a CNAME, with its fraction of the queries.
    pub(crate) fn answers_by_pool(
        &self,
        class: &ClientClass,
        family: Kind,
    ) -> Vec<(Answer<'_>, f64)> {
        let chosen = self.detour(class).unwrap_or(self).chosen(&class.ranks, family).into_iter();
        let answers = chosen.map(|(pool, ranks, part)| {
            let alias = pool.kinds.contains(&Kind::Alias).then(|| pool.answer(&ranks, Kind::Alias));
            let alias = alias.filter(|it| !it.endpoints.is_empty());
            (alias.unwrap_or_else(|| pool.answer(&ranks, family)), part)
        });
        answers.collect()
    }
}

/// Number of outlooks that are kept, so that later pools can reuse their decisions.
const RECENT_MAX: usize = 8;
/// Number of outlooks of nested names that are kept, because many names may lead to the same ones.
const NESTED_MAX: usize = 64;

/// Creates the outlooks of one state. A pool reuses the decisions of a recent pool with the same regions, health and
/// policy.
pub(crate) struct Outlooks<'s> {
    state: &'s State,
    /// The newest outlook is first.
    recent: VecDeque<Outlook>,
    /// The outlooks of nested names by statistics key, or `None` if CNAMEs are not followed.
    nested: Option<BTreeMap<u64, Rc<Outlook>>>,
}

impl<'s> Outlooks<'s> {
    pub(crate) fn new(state: &'s State) -> Self {
        Self { state, recent: VecDeque::new(), nested: None }
    }

    /// Like `new`, but the outlooks follow CNAMEs to steered names.
    pub(crate) fn following(state: &'s State) -> Self {
        Self { nested: Some(BTreeMap::new()), ..Self::new(state) }
    }

    /// Returns the outlooks from which the load of regions is computed. That load decides the shedding, so it follows
    /// CNAMEs only once the upgrade is finished.
    pub(crate) fn for_load(state: &'s State) -> Self {
        if state.steers_with(Feature::NestedLoad) {
            Self::following(state)
        } else {
            Self::new(state)
        }
    }

    /// Creates an outlook that the caller owns. Returns `None` if one of the pools does not exist.
    pub(crate) fn create(&mut self, group: Group<'_>) -> Option<Outlook> {
        let mut outlook = Outlook::for_group(self.state, group)?;
        let Some(known) = &mut self.nested else { return Some(outlook) };
        if known.len() > NESTED_MAX {
            known.clear();
        }
        for (alias, (key, inner)) in nested_groups(self.state, group) {
            let inner = match known.entry(key) {
                Entry::Occupied(found) => Rc::clone(found.get()),
                Entry::Vacant(new) => {
                    Rc::clone(new.insert(Rc::new(Outlook::for_group(self.state, inner)?)))
                }
            };
            outlook.nested.push(Nested { alias: alias.clone(), key, outlook: inner });
        }
        Some(outlook)
    }

    /// Returns `None` if the group's pool does not exist.
    pub(crate) fn get(&mut self, group: Group<'_>) -> Option<&Outlook> {
        let mut outlook = self.create(group)?;
        for Member { outlook: pool, .. } in &mut outlook.members {
            let mut recent = self.recent.iter_mut().flat_map(|recent| &mut recent.members);
            if let Some(alike) = recent.find(|recent| recent.outlook.chooses_same_regions(pool)) {
                pool.known = std::mem::take(&mut alike.outlook.known);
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
        let (mut deciders, ranks) = (Outlooks::new(&state), ClientClass::default());
        for (pool, inherited, endpoints) in
            [("p0", 0, "f0 i0"), ("p1", 0, "i1"), ("p2", 1, "f2 i2")]
        {
            let id = pool.parse().unwrap();
            let decider = deciders
                .get(Group { pool: &id, policy: None, is_resolved: false, split: None })
                .unwrap();
            assert_eq!(decider.members[0].outlook.known.borrow().len(), inherited, "{pool}");
            let of = decider.answer(&ranks, Kind::V4).endpoints;
            let ids: Vec<&str> = of.iter().map(|(endpoint, _)| endpoint.id.as_str()).collect();
            assert_eq!(ids.join(" "), endpoints);
        }
    }
}
