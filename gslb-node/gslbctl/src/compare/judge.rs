//! Compares the answers to one question, repeating the query until the result is statistically clear.
//!
//! The two sides are the old servers and the cluster. A static answer is done as soon as both sides agree. Otherwise
//! the comparison measures which share of the clients gets each record. If the answer depends on the location, shares
//! are measured separately for each group of locations where the sides disagree.
//!
//! ```text
//! query once -> static and equal on both sides? -> done
//!          -> by location? no: all locations form one group -----------------------------.
//!                       yes: query from each; group differing locations by answer -------+-> shares of each group
//! ```
//!
//! Shares are measured with fresh client subnets, so the grouping cannot bias the result into a false alarm.

use super::clients::Network;
use super::outcome::Outcome;
use super::questions::Question;
use super::report::{Finding, Kind};
use super::servers::{Servers, Side};
use super::shares::{CLIENTS_MIN, Shares, TestResult};
use futures::future::try_join_all;
use geo::Prefix;
use gslb_data_path::wire::code::rtype;
use gslb_model::{Config, DnsName};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

/// The number of simulated clients per location that initially query a steered name. If the old servers and the cluster
/// disagree at a location, the number rises to `CLIENTS_AFTER_MISMATCH` there.
const INITIAL_CLIENTS: u32 = 3;
const CLIENTS_AFTER_MISMATCH: u32 = 12;
/// If there are at most this many client networks, the share of each record is measured even if the first answers
/// agree. The value 2 covers a single location, which has one IPv4 and one IPv6 network.
const ALWAYS_MEASURED_NETWORKS_MAX: usize = 2;
/// Maximum length of a CNAME chain to follow.
const ALIASES_MAX: usize = 8;

pub(super) struct Comparer<'a> {
    pub(super) servers: &'a Servers,
    pub(super) clients: &'a [Network],
    pub(super) config: &'a Config,
    pub(super) tolerance: f64,
    pub(super) ignores_ttl: bool,
}

/// The state of the comparison for one question, accumulated over all answers.
struct Comparison<'a> {
    comparer: &'a Comparer<'a>,
    question: &'a Question,
    /// The highest TTL seen on each side (old, new). Some servers lower the TTL while they expect a change.
    ttls: Cell<[Option<u32>; 2]>,
    /// The longest ECS scope prefix length that the old servers returned. `None` if they returned no ECS option.
    old_scope: Cell<Option<u8>>,
    /// The target of a CNAME that one side returns where the other side returns addresses.
    flattened: RefCell<Option<DnsName>>,
}

impl Comparer<'_> {
    pub(super) async fn compare(&self, question: &Question) -> Vec<Finding> {
        let (ttls, old_scope, flattened) = Default::default();
        let comparison = Comparison { comparer: self, question, ttls, old_scope, flattened };
        let mut findings = Vec::new();
        if let Err(reason) = comparison.compare(&mut findings).await {
            findings.push(Finding::new(question, Kind::NotCompared, &reason));
        }
        findings
    }
}

impl Comparison<'_> {
    async fn compare(&self, findings: &mut Vec<Finding>) -> Result<(), String> {
        let Self { comparer, question, .. } = *self;
        if question.is_at_cname {
            let answer = comparer.servers.old.query(&question.name, question.rtype, None).await?;
            let old = Outcome::from_answer(&answer, &question.name);
            if old.ttl.is_none() || old.alias.is_some() {
                return Ok(());
            }
        }
        let mut first = Shares::default();
        let first_in_family =
            |v4| comparer.clients.iter().find(|network| network.prefix.address().is_ipv4() == v4);
        let families = if question.steering.is_some() { 2 } else { 1 };
        for network in [true, false].into_iter().filter_map(first_in_family).take(families) {
            self.sample(network, 0..1, &mut first).await?;
        }
        let is_apex_type = [rtype::SOA, rtype::NS].contains(&question.rtype);
        if is_apex_type && question.name == question.zone {
            let finding = Finding::new(question, Kind::Expected, "").with_shares(&first);
            findings.extend((!first.agree_so_far()).then_some(finding));
            return Ok(());
        }
        let is_by_location = question.steering.is_some_and(|steering| steering.is_by_location);
        let (here, all) = (Network::here(), comparer.clients.iter().collect::<Vec<_>>());
        let groups = match self.old_scope.get() {
            None if is_by_location => {
                if all.iter().any(|network| !network.is_here) {
                    let reason = "the old servers ignore client subnets: run this at each place, with --from here";
                    findings.push(Finding::new(question, Kind::NotCompared, reason));
                }
                vec![vec![&here]]
            }
            Some(scope)
                if (is_by_location || scope > 0) && all.len() > ALWAYS_MEASURED_NETWORKS_MAX =>
            {
                self.mismatched_groups().await?
            }
            Some(scope) if is_by_location || scope > 0 => {
                all.iter().map(|network| vec![*network]).collect()
            }
            _ if question.steering.is_none() && first.agree_so_far() => Vec::new(),
            _ => vec![all],
        };
        for finding in try_join_all(groups.iter().map(|group| self.compare_shares(group))).await? {
            findings.extend(finding);
        }
        let is_same = findings.iter().all(|finding| finding.kind != Kind::Answer);
        match (self.flattened.take(), self.ttls.get()) {
            (Some(alias), _) if is_same => {
                let note = format!("one side gives a CNAME to {alias}, the other its records");
                findings.push(Finding::new(question, Kind::Expected, &note));
            }
            (None, [Some(old), Some(new)]) if old != new && !comparer.ignores_ttl => {
                let (old_ttl, new_ttl) = (Some(old), Some(new));
                findings.push(Finding {
                    old_ttl,
                    new_ttl,
                    ..Finding::new(question, Kind::Ttl, "")
                });
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the networks where the two sides disagreed, grouped by the records that each side returned.
    async fn mismatched_groups(&self) -> Result<Vec<Vec<&Network>>, String> {
        let probe = async |network| {
            let mut shares = Shares::default();
            self.sample(network, 0..1, &mut shares).await?;
            if self.question.steering.is_some() && self.ttls.get() != [None; 2] {
                self.sample(network, 1..INITIAL_CLIENTS, &mut shares).await?;
            }
            if shares.agree_so_far() {
                return Ok(None);
            }
            self.sample(network, INITIAL_CLIENTS..CLIENTS_AFTER_MISMATCH, &mut shares).await?;
            let records = [shares.old, shares.new].map(|seen| seen.taken.into_keys().collect());
            Ok::<_, String>(Some((records, network)))
        };
        let mut groups: BTreeMap<[BTreeSet<String>; 2], Vec<&Network>> = BTreeMap::new();
        let found = try_join_all(self.comparer.clients.iter().map(probe)).await?;
        for (records, network) in found.into_iter().flatten() {
            groups.entry(records).or_default().push(network);
        }
        Ok(groups.into_values().collect())
    }

    async fn compare_shares(&self, group: &[&Network]) -> Result<Option<Finding>, String> {
        let rounds = (CLIENTS_AFTER_MISMATCH..).map(|number| {
            let round = group
                .iter()
                .filter_map(move |network| Some((*network, self.subnet(network, number)?)));
            round.collect::<Vec<_>>()
        });
        let mut clients = rounds.take_while(|round| !round.is_empty()).flatten();
        let mut shares = Shares::default();
        let (kind, note) = loop {
            let next = clients.by_ref().take(CLIENTS_MIN.max(shares.clients / 4));
            let pairs =
                try_join_all(next.map(|(network, subnet)| self.query_both(network, subnet)))
                    .await?;
            pairs.iter().for_each(|[old, new]| shares.add(old, new));
            match shares.evaluate(self.comparer.tolerance) {
                TestResult::Undecided if !pairs.is_empty() => {}
                TestResult::Different if !pairs.is_empty() && shares.are_imprecise() => {}
                TestResult::Undecided => {
                    for network in group {
                        self.sample(network, 0..1, &mut shares).await?;
                    }
                    if shares.agree_so_far() {
                        return Ok(None);
                    }
                    let reason =
                        "too few subnets to tell it from chance: give wider ones with --from";
                    break (Kind::NotCompared, reason.to_owned());
                }
                TestResult::Same if shares.differ_in_length() => {
                    let (old, new) = (shares.old.most_records, shares.new.most_records);
                    let note =
                        format!("the same shares; records in one answer: {old} old, {new} new");
                    return Ok(Some(Finding::new(self.question, Kind::Expected, &note)));
                }
                TestResult::Same => return Ok(None),
                TestResult::Different if self.has_foreign_alias(&shares) => {
                    let reason = "a CNAME on one side only: follow it with --resolver";
                    break (Kind::NotCompared, reason.to_owned());
                }
                TestResult::Different if shares.old.taken.keys().eq(shares.new.taken.keys()) => {
                    break (Kind::Shares, String::new());
                }
                TestResult::Different => break (Kind::Answer, String::new()),
            }
        };
        let is_everywhere = group.len() == self.comparer.clients.len() && group.len() > 1;
        let finding = Finding::new(self.question, kind, &note).with_shares(&shares);
        Ok(Some(if is_everywhere { finding } else { finding.with_networks(group) }))
    }

    /// Returns whether one side (the old servers or the cluster) returned only CNAMEs that could not be followed, while
    /// the other side returned records of another type.
    fn has_foreign_alias(&self, shares: &Shares) -> bool {
        let has_alias = [&shares.old, &shares.new]
            .map(|seen| seen.taken.keys().all(|item| item.starts_with("CNAME ")));
        self.flattened.borrow().is_some() && has_alias.contains(&true) && has_alias.contains(&false)
    }

    fn subnet(&self, network: &Network, number: u32) -> Option<Prefix> {
        network.subnet(number, self.question.steering.is_some_and(|steering| steering.is_sticky))
    }

    async fn sample(
        &self,
        network: &Network,
        numbers: std::ops::Range<u32>,
        shares: &mut Shares,
    ) -> Result<(), String> {
        let subnets = numbers.filter_map(|number| self.subnet(network, number));
        let pairs = try_join_all(subnets.map(|subnet| self.query_both(network, subnet))).await?;
        pairs.iter().for_each(|[old, new]| shares.add(old, new));
        Ok(())
    }

    async fn query_both(&self, network: &Network, subnet: Prefix) -> Result<[Outcome; 2], String> {
        let Question { name, rtype, .. } = self.question;
        let Servers { old, new, .. } = self.comparer.servers;
        let for_old = (!network.is_here).then_some(subnet);
        let (old_result, new_result) = tokio::try_join!(
            old.query(name, *rtype, for_old),
            new.query(name, *rtype, Some(subnet))
        )?;
        self.old_scope.set(self.old_scope.get().max(old_result.scope));
        let (old_result, new_result) =
            (Outcome::from_answer(&old_result, name), Outcome::from_answer(&new_result, name));
        let [old_ttl, new_ttl] = self.ttls.get();
        self.ttls.set([old_ttl.max(old_result.ttl), new_ttl.max(new_result.ttl)]);
        let may_be_flat =
            |outcome: &Outcome| outcome.alias.is_none() && !outcome.items.contains("NXDOMAIN");
        Ok(if old_result.alias.is_some() && may_be_flat(&new_result) {
            [self.follow_cname(old, old_result, for_old).await?, new_result]
        } else if new_result.alias.is_some() && may_be_flat(&old_result) {
            [old_result, self.follow_cname(new, new_result, Some(subnet)).await?]
        } else {
            [old_result, new_result]
        })
    }

    /// Follows a CNAME chain and returns the final outcome. A target in one of the cluster's zones is queried on `side`
    /// (the old servers or the cluster). Any other target is queried at the `--resolver`, if one is set.
    async fn follow_cname(
        &self,
        side: &Side,
        mut outcome: Outcome,
        subnet: Option<Prefix>,
    ) -> Result<Outcome, String> {
        let rtype = self.question.rtype;
        self.flattened
            .replace_with(|known| known.take().into_iter().chain(outcome.alias.clone()).min());
        for _ in 0..ALIASES_MAX {
            let Some(target) = outcome.alias.clone() else { break };
            let answer =
                match (self.comparer.config.zone_of(&target), self.comparer.servers.resolver) {
                    (Some(_), _) => side.query(&target, rtype, subnet).await?,
                    (None, Some(resolver)) => {
                        side.resolve(resolver, &target, rtype, subnet).await?
                    }
                    (None, None) => break,
                };
            outcome = Outcome::from_answer(&answer, &target);
        }
        Ok(outcome)
    }
}
