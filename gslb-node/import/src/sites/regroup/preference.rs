//! Computes the order in which a client gets the servers of a name, and compares two such orders.

use super::clients::{Client, UNLISTED};
use super::shape::{Member, Shape};
use crate::draft::Filter;
use gslb_model::record::rtype;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum difference between two shares of traffic that count as equal.
const SHARE_TOLERANCE: f64 = 0.002;

/// The ways in which regrouped answers can differ from those of the source, least severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::sites) enum Difference {
    /// After a failure, clients get the same sites, but other servers or shares within them.
    AfterFailure,
    Threshold,
    /// A group has servers in several sites, and a failure moves its traffic to other servers than in the source.
    GroupShares,
    FailoverOrder,
    AnswerSize,
    Shares,
    Servers,
}

/// The servers that a client gets while all servers of the earlier tiers are down.
#[derive(Debug, Default)]
pub(super) struct Tier {
    /// The positions of the members, each with its traffic in the scale of the group weights.
    pub(super) members: Vec<(usize, f64)>,
    pub(super) shares: BTreeMap<usize, f64>,
    /// The sets of servers from which one answer is drawn.
    pub(super) answers: BTreeSet<BTreeSet<usize>>,
    groups: BTreeSet<BTreeSet<usize>>,
    records: BTreeSet<Vec<Vec<String>>>,
    /// Whether the traffic of a failed server is spread over all other servers of the tier.
    pub(super) is_proportional: bool,
    /// Whether a group has servers in several sites.
    spans_sites: bool,
    /// Whether no rule for the client lists these servers. The source never returns them to this client.
    pub(super) is_unlisted: bool,
    /// Whether the servers have weight 0 in a region that is tied with others. They then answer too early for a tier.
    is_early: bool,
}

impl Tier {
    fn has_shares_of(&self, other: &Self) -> bool {
        let is_close = |(a, b): (&f64, &f64)| (a - b).abs() <= SHARE_TOLERANCE;
        self.shares.keys().eq(other.shares.keys())
            && self.shares.values().zip(other.shares.values()).all(is_close)
    }

    pub(super) fn equals(&self, other: &Self) -> bool {
        self.has_shares_of(other) && self.answers == other.answers
    }
}

/// The tiers of one client for one address family.
#[derive(Debug)]
pub(super) struct Preference {
    pub(super) family: u16,
    pub(super) tiers: Vec<Tier>,
    /// Number of tiers that the client can get without an operator's action.
    pub(super) reach: usize,
    is_checked: bool,
}

/// Returns the preferences of all clients, with the families of each client next to each other.
pub(super) fn preferences(shape: &Shape, clients: &[Client]) -> Vec<Preference> {
    let (families, size) = (shape.families(), shape.answer_size());
    let weights: Vec<u64> = shape.members.iter().map(|m| shape.weight_of(&m.group)).collect();
    let mut all = Vec::new();
    for client in clients {
        let ranked =
            shape.filters.iter().filter_map(|f| Some((f, client.ranks(f, &shape.members)?)));
        let rows: Vec<(&Filter, Vec<u32>)> = ranked.collect();
        let mut ranks: Ranks<'_> = BTreeMap::new();
        for (at, (member, weight)) in shape.members.iter().zip(&weights).enumerate() {
            let rank: Vec<u32> = rows.iter().filter_map(|(_, row)| row.get(at).copied()).collect();
            let is_unlisted = rows.iter().any(|row| row.0.depends_on_client())
                && rank.iter().all(|rank| *rank == UNLISTED);
            // A region with weight 0 is used only while all other regions are down.
            ranks.entry((*weight == 0, rank, is_unlisted)).or_default().push((at, member, *weight));
        }
        all.extend(families.iter().map(|family| preference(shape, &ranks, *family, size)));
    }
    all
}

/// A member with its position and the weight of its group.
type Ranked<'s> = (usize, &'s Member, u64);
type Ranks<'s> = BTreeMap<(bool, Vec<u32>, bool), Vec<Ranked<'s>>>;

fn preference(shape: &Shape, ranks: &Ranks<'_>, family: u16, size: usize) -> Preference {
    let (mut tiers, mut reach, mut seen) = (Vec::new(), None, BTreeSet::new());
    let mut is_checked = false;
    for ((.., is_unlisted), tied) in ranks {
        let tied =
            tied.iter().filter(|(_, member, _)| [family, rtype::CNAME].contains(&member.rtype));
        let weighted: BTreeSet<&str> = tied
            .clone()
            .filter(|entry| entry.1.weight != Some(0))
            .map(|entry| &*entry.1.group)
            .collect();
        let (standby, active): (Vec<Ranked<'_>>, Vec<Ranked<'_>>) =
            tied.partition(|(_, member, _)| {
                member.weight == Some(0) && weighted.contains(&*member.group)
            });
        let is_standby_early =
            weighted.len() > 1 && standby.iter().any(|entry| can_fail(&entry.1.group, &active));
        for (mut members, is_early) in [(active, false), (standby, is_standby_early)] {
            if *is_unlisted && !members.is_empty() {
                reach.get_or_insert(tiers.len().max(1));
            }
            is_checked |= tiers.is_empty() && members.iter().any(|entry| entry.1.is_checked);
            let is_always_up = members.iter().any(|entry| !entry.1.is_checked);
            members.retain(|entry| !seen.contains(&entry.1.server));
            seen.extend(members.iter().map(|entry| entry.1.server));
            if !members.is_empty() {
                tiers.push(Tier {
                    is_unlisted: *is_unlisted,
                    is_early,
                    ..tier(shape, &members, size)
                });
            }
            if is_always_up {
                reach.get_or_insert(tiers.len());
            }
        }
    }
    Preference { family, reach: reach.unwrap_or(usize::MAX), tiers, is_checked }
}

/// Returns whether all `active` members of a group have a health check.
fn can_fail(group: &str, active: &[Ranked<'_>]) -> bool {
    let members = active.iter().map(|(_, member, _)| member);
    members.filter(|member| member.group == group).all(|member| member.is_checked)
}

fn tier(shape: &Shape, members: &[Ranked<'_>], size: usize) -> Tier {
    let is_one_answer = shape.filters.contains(&Filter::All);
    let mut groups: BTreeMap<&str, Vec<Ranked<'_>>> = BTreeMap::new();
    for entry in members {
        groups.entry(if is_one_answer { "" } else { &entry.1.group }).or_default().push(*entry);
    }
    let mut tier = Tier::default();
    for group in groups.values() {
        let servers: BTreeSet<usize> = group.iter().map(|entry| entry.1.server).collect();
        // Only the filter `all` ignores the weights, and only while all servers fit into its answer.
        let is_weighted = !is_one_answer || servers.len() > size || shape.partial_weight;
        let own = |member: &Member| {
            if is_weighted { member.weight.unwrap_or(100).max(1) as f64 } else { 1.0 }
        };
        let total: f64 = group.iter().map(|entry| own(entry.1)).sum();
        for (at, member, weight) in group {
            let weight = if is_one_answer { 1 } else { (*weight).max(1) };
            let traffic = weight as f64 * own(member) / total;
            tier.members.push((*at, traffic));
            *tier.shares.entry(member.server).or_default() += traffic;
            tier.records.insert(shape.records_of(&member.group));
        }
        match size {
            1 => tier.answers.extend(servers.iter().map(|server| BTreeSet::from([*server]))),
            _ => tier.answers.extend([servers.clone()]),
        }
        let sites = || group.iter().map(|entry| entry.1.home.site);
        tier.spans_sites |= sites().min() != sites().max();
        tier.groups.insert(servers);
    }
    let total: f64 = tier.shares.values().sum();
    tier.shares.values_mut().for_each(|share| *share /= total);
    tier.is_proportional = shape.partial_weight
        || groups.len() == 1
        || tier.groups.iter().all(|group| group.len() == 1);
    tier
}

impl Preference {
    /// Returns the differences between this preference in the source and the regrouped one. `classes` maps the servers
    /// that may replace each other after a failure to the same value.
    pub(super) fn differences(
        &self,
        result: &Self,
        classes: &BTreeMap<usize, usize>,
    ) -> Vec<Difference> {
        let (Some(first), Some(new)) = (self.tiers.first(), result.tiers.first()) else {
            let is_same = self.tiers.len() == result.tiers.len();
            return if is_same { Vec::new() } else { vec![Difference::Servers] };
        };
        if !first.shares.keys().eq(new.shares.keys()) || first.records != new.records {
            return vec![Difference::Servers];
        }
        if first.is_unlisted {
            return Vec::new();
        }
        let mut found = Vec::new();
        found.extend((!first.has_shares_of(new)).then_some(Difference::Shares));
        found.extend((first.answers != new.answers).then_some(Difference::AnswerSize));
        let order = |tiers: &[Tier], length: usize| -> Vec<BTreeSet<usize>> {
            let mut seen = BTreeSet::new();
            let class = |server: &usize| classes.get(server).copied().unwrap_or(*server);
            let tiers = tiers.iter().take(length).map(|tier| {
                tier.shares
                    .keys()
                    .map(class)
                    .filter(|class| seen.insert(*class))
                    .collect::<BTreeSet<_>>()
            });
            tiers.filter(|tier| !tier.is_empty()).collect()
        };
        let (expected, actual) = (order(&self.tiers, self.reach), order(&result.tiers, usize::MAX));
        let is_in_order = if self.reach == usize::MAX {
            actual == expected
        } else {
            actual.starts_with(&expected)
        };
        let pairs = || self.tiers.iter().zip(&result.tiers).take(self.reach);
        // An early standby answers while the tier before it is still up, even if that tier is the last within reach.
        let mut with_standby =
            self.tiers.iter().zip(&result.tiers).take(self.reach.saturating_add(1));
        let has_early_standby = with_standby.any(|(old, new)| new.is_early && !old.is_early);
        let fails_alike = |(old, new): (&Tier, &Tier)| {
            old.groups == new.groups || (old.is_proportional && new.is_proportional)
        };
        if !is_in_order || has_early_standby {
            found.push(Difference::FailoverOrder);
        } else if found.is_empty()
            && self.is_checked
            && !pairs().all(|pair| pair.0.equals(pair.1) && fails_alike(pair))
        {
            let favours_survivors = |(old, new): (&Tier, &Tier)| {
                old.spans_sites && old.is_proportional && old.equals(new) && !new.is_proportional
            };
            let moves_shares = pairs().any(favours_survivors)
                || (first.spans_sites && !first.is_proportional && first.groups != new.groups);
            found.push(if moves_shares {
                Difference::GroupShares
            } else {
                Difference::AfterFailure
            });
        }
        found
    }
}
