//! Compares the answers to one question, repeating the query until the result is statistically clear.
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
use super::shares::{CLIENTS_MIN, Shares, Verdict};
use futures::future::try_join_all;
use geo::Prefix;
use gslb_data_path::wire::code::rtype;
use gslb_model::{Config, DnsName};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

/// Number of clients per location that query a steered name at first. The second constant applies once the two sides
/// have disagreed at that location.
const CLIENTS_AT_FIRST: u32 = 3;
const CLIENTS_IN_DOUBT: u32 = 12;
/// With at most this many networks (one location in both address families), shares are measured even if the first
/// answers agree.
const NETWORKS_COUNTED: usize = 2;
/// Maximum length of a CNAME chain to follow.
const ALIASES_MAX: usize = 8;

pub(super) struct Judge<'a> {
    pub(super) servers: &'a Servers,
    pub(super) clients: &'a [Network],
    pub(super) config: &'a Config,
    pub(super) tolerance: f64,
    pub(super) ignores_ttl: bool,
}

/// The state of the comparison for one question, accumulated over all answers.
struct Asking<'a> {
    judge: &'a Judge<'a>,
    question: &'a Question,
    /// The highest TTL seen on each side (old, new). Some servers lower the TTL while they expect a change.
    ttls: Cell<[Option<u32>; 2]>,
    /// The longest ECS scope prefix length that the old servers returned. `None` if they returned no ECS option.
    old_scope: Cell<Option<u8>>,
    /// The target of a CNAME that one side returns where the other side returns addresses.
    flattened: RefCell<Option<DnsName>>,
}

impl Judge<'_> {
    pub(super) async fn judge(&self, question: &Question) -> Vec<Finding> {
        let (ttls, old_scope, flattened) = Default::default();
        let asking = Asking { judge: self, question, ttls, old_scope, flattened };
        let mut findings = Vec::new();
        if let Err(why) = asking.compare(&mut findings).await {
            findings.push(Finding::new(question, Kind::NotCompared, &why));
        }
        findings
    }
}

impl Asking<'_> {
    async fn compare(&self, findings: &mut Vec<Finding>) -> Result<(), String> {
        let Self { judge, question, .. } = *self;
        if question.is_beside_alias {
            let answer = judge.servers.old.ask(&question.name, question.rtype, None).await?;
            let old = Outcome::of(&answer, &question.name);
            if old.ttl.is_none() || old.alias.is_some() {
                return Ok(());
            }
        }
        let mut first = Shares::default();
        let of_family = |v4| judge.clients.iter().find(|of| of.prefix.address().is_ipv4() == v4);
        let families = if question.steering.is_some() { 2 } else { 1 };
        for network in [true, false].into_iter().filter_map(of_family).take(families) {
            self.sample(network, 0..1, &mut first).await?;
        }
        let is_of_zone = [rtype::SOA, rtype::NS].contains(&question.rtype);
        if is_of_zone && question.name == question.zone {
            let finding = Finding::new(question, Kind::Expected, "").with(&first);
            findings.extend((!first.agree_so_far()).then_some(finding));
            return Ok(());
        }
        let is_by_place = question.steering.is_some_and(|of| of.is_by_place);
        let (here, all) = (Network::here(), judge.clients.iter().collect::<Vec<_>>());
        let groups = match self.old_scope.get() {
            None if is_by_place => {
                if all.iter().any(|network| !network.is_here) {
                    let why = "the old servers ignore client subnets: run this at each place, with --from here";
                    findings.push(Finding::new(question, Kind::NotCompared, why));
                }
                vec![vec![&here]]
            }
            Some(scope) if (is_by_place || scope > 0) && all.len() > NETWORKS_COUNTED => {
                self.places_in_doubt().await?
            }
            Some(scope) if is_by_place || scope > 0 => all.iter().map(|of| vec![*of]).collect(),
            _ if question.steering.is_none() && first.agree_so_far() => Vec::new(),
            _ => vec![all],
        };
        for finding in try_join_all(groups.iter().map(|group| self.shares_of(group))).await? {
            findings.extend(finding);
        }
        let is_same = findings.iter().all(|finding| finding.kind != Kind::Answer);
        match (self.flattened.take(), self.ttls.get()) {
            (Some(alias), _) if is_same => {
                let what = format!("one side gives a CNAME to {alias}, the other its records");
                findings.push(Finding::new(question, Kind::Expected, &what));
            }
            (None, [Some(old), Some(new)]) if old != new && !judge.ignores_ttl => {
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
    async fn places_in_doubt(&self) -> Result<Vec<Vec<&Network>>, String> {
        let look = async |network| {
            let mut shares = Shares::default();
            self.sample(network, 0..1, &mut shares).await?;
            if self.question.steering.is_some() && self.ttls.get() != [None; 2] {
                self.sample(network, 1..CLIENTS_AT_FIRST, &mut shares).await?;
            }
            if shares.agree_so_far() {
                return Ok(None);
            }
            self.sample(network, CLIENTS_AT_FIRST..CLIENTS_IN_DOUBT, &mut shares).await?;
            let records = [shares.old, shares.new].map(|seen| seen.taken.into_keys().collect());
            Ok::<_, String>(Some((records, network)))
        };
        let mut groups: BTreeMap<[BTreeSet<String>; 2], Vec<&Network>> = BTreeMap::new();
        let found = try_join_all(self.judge.clients.iter().map(look)).await?;
        for (records, network) in found.into_iter().flatten() {
            groups.entry(records).or_default().push(network);
        }
        Ok(groups.into_values().collect())
    }

    async fn shares_of(&self, group: &[&Network]) -> Result<Option<Finding>, String> {
        let rounds = (CLIENTS_IN_DOUBT..).map(|number| {
            let of = group.iter().filter_map(move |of| Some((*of, self.subnet(of, number)?)));
            of.collect::<Vec<_>>()
        });
        let mut clients = rounds.take_while(|round| !round.is_empty()).flatten();
        let mut shares = Shares::default();
        let (kind, note) = loop {
            let next = clients.by_ref().take(CLIENTS_MIN.max(shares.clients / 4));
            let pairs = try_join_all(next.map(|(of, subnet)| self.ask_both(of, subnet))).await?;
            pairs.iter().for_each(|[old, new]| shares.add(old, new));
            match shares.verdict(self.judge.tolerance) {
                Verdict::Open if !pairs.is_empty() => {}
                Verdict::Different if !pairs.is_empty() && shares.are_rough() => {}
                Verdict::Open => {
                    for network in group {
                        self.sample(network, 0..1, &mut shares).await?;
                    }
                    if shares.agree_so_far() {
                        return Ok(None);
                    }
                    let why = "too few subnets to tell it from chance: give wider ones with --from";
                    break (Kind::NotCompared, why.to_owned());
                }
                Verdict::Same if shares.differ_in_length() => {
                    let (old, new) = (shares.old.most_records, shares.new.most_records);
                    let what =
                        format!("the same shares; records in one answer: {old} old, {new} new");
                    return Ok(Some(Finding::new(self.question, Kind::Expected, &what)));
                }
                Verdict::Same => return Ok(None),
                Verdict::Different if self.has_foreign_alias(&shares) => {
                    let why = "a CNAME on one side only: follow it with --resolver";
                    break (Kind::NotCompared, why.to_owned());
                }
                Verdict::Different if shares.old.taken.keys().eq(shares.new.taken.keys()) => {
                    break (Kind::Shares, String::new());
                }
                Verdict::Different => break (Kind::Answer, String::new()),
            }
        };
        let is_everywhere = group.len() == self.judge.clients.len() && group.len() > 1;
        let finding = Finding::new(self.question, kind, &note).with(&shares);
        Ok(Some(if is_everywhere { finding } else { finding.at(group) }))
    }

    /// Returns whether one side returned only CNAMEs that could not be followed, while the other side returned other
    /// records.
    fn has_foreign_alias(&self, shares: &Shares) -> bool {
        let has_alias = [&shares.old, &shares.new]
            .map(|seen| seen.taken.keys().all(|item| item.starts_with("CNAME ")));
        self.flattened.borrow().is_some() && has_alias.contains(&true) && has_alias.contains(&false)
    }

    fn subnet(&self, network: &Network, number: u32) -> Option<Prefix> {
        network.subnet(number, self.question.steering.is_some_and(|of| of.is_sticky))
    }

    async fn sample(
        &self,
        network: &Network,
        numbers: std::ops::Range<u32>,
        shares: &mut Shares,
    ) -> Result<(), String> {
        let subnets = numbers.filter_map(|number| self.subnet(network, number));
        let pairs = try_join_all(subnets.map(|subnet| self.ask_both(network, subnet))).await?;
        pairs.iter().for_each(|[old, new]| shares.add(old, new));
        Ok(())
    }

    async fn ask_both(&self, network: &Network, subnet: Prefix) -> Result<[Outcome; 2], String> {
        let Question { name, rtype, .. } = self.question;
        let Servers { old, new, .. } = self.judge.servers;
        let for_old = Some(subnet).filter(|_| !network.is_here);
        let (of_old, of_new) =
            tokio::try_join!(old.ask(name, *rtype, for_old), new.ask(name, *rtype, Some(subnet)))?;
        self.old_scope.set(self.old_scope.get().max(of_old.scope));
        let (of_old, of_new) = (Outcome::of(&of_old, name), Outcome::of(&of_new, name));
        let [old_ttl, new_ttl] = self.ttls.get();
        self.ttls.set([old_ttl.max(of_old.ttl), new_ttl.max(of_new.ttl)]);
        let may_be_flat = |of: &Outcome| of.alias.is_none() && !of.items.contains("NXDOMAIN");
        Ok(if of_old.alias.is_some() && may_be_flat(&of_new) {
            [self.follow(old, of_old, for_old).await?, of_new]
        } else if of_new.alias.is_some() && may_be_flat(&of_old) {
            [of_old, self.follow(new, of_new, Some(subnet)).await?]
        } else {
            [of_old, of_new]
        })
    }

    /// Follows a CNAME chain and returns the final outcome. Targets in the cluster's zones are queried on `side`, and
    /// other targets at the resolver, if one is set.
    async fn follow(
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
            let answer = match (self.judge.config.zone_of(&target), self.judge.servers.resolver) {
                (Some(_), _) => side.ask(&target, rtype, subnet).await?,
                (None, Some(resolver)) => side.resolve(resolver, &target, rtype, subnet).await?,
                (None, None) => break,
            };
            outcome = Outcome::of(&answer, &target);
        }
        Ok(outcome)
    }
}
