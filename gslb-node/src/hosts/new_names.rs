//! Resolves the host names that a new configuration adds, before the configuration is proposed.

use super::HostNames;
use super::merge::{FamilyLookups, Verdict, merge_lookups};
use super::peers::{Answers, live_members, request_lookups};
use super::report::{FamilyResult, Outcome, of_family};
use super::resolver::{Answer, NO_ADDRESSES, NO_AGREEMENT, NO_SUCH_NAME};
use crate::config::Family;
use crate::context::Context;
use futures::StreamExt;
use gslb_model::{Config, DnsName, Endpoint, Pool, PoolId, Target};
use gslb_state::hosts::NewHosts;
use gslb_state::{Hosts, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// How long a change waits for the lookups of its new host names.
pub(crate) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of names that are looked up before a change. The nodes resolve the others after the commit.
pub(super) const NEW_NAMES_MAX: usize = 200;

/// The results of looking up the new host names of a configuration, by external name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Lookups {
    /// The addresses of the names that answers or probes need.
    pub(crate) addresses: Hosts,
    pub(crate) failures: BTreeMap<DnsName, LookupFailure>,
    /// The names that do not exist, and the targets of unmonitored CNAME endpoints that failed although the aliases
    /// that they replace resolve.
    missing: BTreeSet<DnsName>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LookupFailure {
    pub(crate) reason: String,
    /// Whether a majority of the members found that the name has no addresses. A timeout is not certain.
    pub(crate) is_certain: bool,
}

impl Lookups {
    /// Returns the host name of an endpoint that did not resolve, if any.
    pub(crate) fn failure_of(
        &self,
        state: &State,
        endpoint: &Endpoint,
    ) -> Option<(&DnsName, &LookupFailure)> {
        let targets = [endpoint.target.clone(), endpoint.probe_target()];
        let mut names = targets.iter().filter_map(|target| foreign_name(state, target));
        names.find_map(|name| self.failures.get_key_value(&name))
    }

    /// Returns the results in the form in which they are committed with the configuration.
    pub(crate) fn details(&self) -> NewHosts {
        let (addresses, missing) = (self.addresses.clone(), self.missing.clone());
        NewHosts { addresses, missing, forces_cnames: false }
    }
}

/// Has the reachable members look up the host names that `next` adds. Returns at once if there are none, and otherwise
/// as soon as all names have resolved, all members have responded, or `within` has passed.
pub(crate) async fn resolve_new(
    context: &Context,
    own: &HostNames,
    before: &State,
    next: &Arc<Config>,
    within: Duration,
) -> Lookups {
    let wanted = NewNames::find(before, next);
    let names = wanted.to_look_up();
    if names.is_empty() {
        return Lookups::default();
    }
    let (mut pending, members) =
        (request_lookups(context, own, &names, within), live_members(context).len());
    let mut reports = Vec::new();
    while let Some(report) = pending.next().await {
        reports.extend(report);
        // A node that has not responded yet may be the second witness of an address.
        let is_union = |name: &DnsName| is_union(name, &reports, members);
        if wanted.merge(&names, &reports, members).failures.is_empty()
            && !wanted.needed.iter().any(is_union)
        {
            break;
        }
    }
    wanted.merge(&names, &reports, members)
}

/// The external host names that a configuration adds.
#[derive(Default)]
struct NewNames {
    /// The names whose addresses answers or probes need. Those that serve an existing steered name come first.
    needed: Vec<DnsName>,
    /// The targets of unmonitored CNAME endpoints that serve an existing steered name, each with an alias that the
    /// steered name has had so far, if any.
    cnames: BTreeMap<DnsName, Option<DnsName>>,
}

impl NewNames {
    fn find(before: &State, next: &Arc<Config>) -> Self {
        if next.endpoints_with_host_names().next().is_none() {
            return Self::default();
        }
        let after = before.with_hosts_of(next);
        let old_pool =
            |name: &DnsName| before.config.pools.get(&before.config.names.get(name)?.pool);
        let mut replaced: BTreeMap<&PoolId, BTreeMap<&PoolId, &Pool>> = BTreeMap::new();
        for name in next.names.values() {
            if let Some(old) = old_pool(&name.name) {
                for pool in name.pool_ids() {
                    replaced.entry(pool).or_default().insert(&old.id, old);
                }
            }
        }
        // A name that is already in use but does not resolve must not slow down unrelated changes.
        let mut seen = before.hosts_in_use();
        let mut hosts = next.hosts_to_resolve();
        hosts.sort_by_key(|(pool, ..)| !replaced.contains_key(&pool.id));
        let names = hosts.iter().flat_map(|(_, _, host)| after.foreign_names_behind(host));
        let needed =
            names.filter(|name| seen.insert(name.clone()) && !before.resolves(name)).collect();
        let mut cnames = BTreeMap::new();
        for (id, old_pools) in replaced {
            let Some(pool) = next.pools.get(id) else { continue };
            let old_endpoints = old_pools.values().flat_map(|old| &old.endpoints);
            let old_names: BTreeSet<DnsName> = old_endpoints
                .filter_map(|old| foreign_name(before, &before.followed(old).target))
                .collect();
            let names = pool.endpoints.iter().filter_map(|it| foreign_name(&after, &it.target));
            let is_new = |name: &DnsName| {
                !(old_names.contains(name) || seen.contains(name) || before.resolves(name))
            };
            cnames.extend(names.filter(is_new).map(|name| (name, old_names.first().cloned())));
        }
        Self { needed, cnames }
    }

    fn to_look_up(&self) -> BTreeSet<DnsName> {
        let cnames = self.cnames.iter().flat_map(|(name, old)| old.iter().chain([name]));
        self.needed.iter().chain(cnames).take(NEW_NAMES_MAX).cloned().collect()
    }

    /// Merges the answers of the members for the names that were `requested`.
    fn merge(&self, requested: &BTreeSet<DnsName>, reports: &[Answers], members: usize) -> Lookups {
        let mut lookups = Lookups::default();
        for name in self.needed.iter().filter(|name| requested.contains(*name)) {
            match merge_answers(name, reports, members) {
                Ok(addresses) => drop(lookups.addresses.insert(name.clone(), addresses)),
                Err(failure) => {
                    lookups.missing.extend(failure.is_certain.then(|| name.clone()));
                    lookups.failures.insert(name.clone(), failure);
                }
            }
        }
        // Clients resolve a CNAME themselves, so one node that finds an address is proof enough.
        let is_found = |name: &DnsName| {
            reports.iter().any(|it| matches!(it.get(name), Some(Answer::Addresses { .. })))
        };
        for (name, old) in &self.cnames {
            if requested.contains(name)
                && !is_found(name)
                && let Err(mut failure) = merge_answers(name, reports, members)
            {
                // If the old alias does not resolve either, the clients probably use other resolvers than the nodes.
                match old.as_ref().map(is_found) {
                    Some(true) => _ = lookups.missing.insert(name.clone()),
                    Some(false) => failure.is_certain = false,
                    None => {}
                }
                lookups.failures.insert(name.clone(), failure);
            }
        }
        lookups
    }
}

fn foreign_name(state: &State, target: &Target) -> Option<DnsName> {
    match target {
        Target::Alias(host) => state.foreign_name(host),
        Target::Address(_) => None,
    }
}

/// Converts the answers for a name to the form of the periodic lookups.
fn family_results(name: &DnsName, reports: &[Answers]) -> [Vec<FamilyResult>; 2] {
    let result = |answer: &Answer, family: Family| {
        let now: BTreeSet<_> = match answer {
            Answer::Addresses { addresses, .. } => of_family(addresses, family).collect(),
            _ => BTreeSet::new(),
        };
        let outcome = match answer {
            Answer::Failed(reason) => {
                Outcome::Failed { duration: Duration::ZERO, reason: reason.clone() }
            }
            _ if !now.is_empty() => Outcome::Addresses,
            _ => Outcome::Absent { is_nx_domain: *answer == Answer::NxDomain, lost_for: None },
        };
        FamilyResult { outcome, now, lately: BTreeSet::new() }
    };
    let answers = || reports.iter().filter_map(|report| report.get(name));
    Family::ALL.map(|family| answers().map(|answer| result(answer, family)).collect())
}

fn is_union(name: &DnsName, reports: &[Answers], members: usize) -> bool {
    let results = family_results(name, reports);
    let lookups = FamilyLookups::both(&results, None, members);
    lookups.iter().any(|lookups| matches!(lookups.verdict(), Verdict::Union(_)))
}

/// Returns the addresses of a name, by the same rules as for the periodic lookups.
fn merge_answers(
    name: &DnsName,
    reports: &[Answers],
    members: usize,
) -> Result<Vec<std::net::IpAddr>, LookupFailure> {
    let answers = || reports.iter().filter_map(|report| report.get(name));
    let results = family_results(name, reports);
    let lookups = FamilyLookups::both(&results, None, members);
    let merged = merge_lookups(&lookups, &lookups.each_ref().map(FamilyLookups::verdict), false);
    if let Some(addresses) = merged.filter(|addresses| !addresses.is_empty()) {
        return Ok(addresses);
    }
    let reason = answers().find_map(|answer| match answer {
        Answer::Addresses { .. } => None,
        Answer::NxDomain => Some(NO_SUCH_NAME),
        Answer::NoData => Some(NO_ADDRESSES),
        Answer::Failed(reason) => Some(reason.as_str()),
    });
    let otherwise = match answers().next().is_none() {
        true => "the resolvers did not respond in time",
        false => NO_AGREEMENT,
    };
    let negative = answers().filter(|answer| matches!(answer, Answer::NxDomain | Answer::NoData));
    Err(LookupFailure {
        reason: reason.unwrap_or(otherwise).to_owned(),
        is_certain: negative.count() * 2 > members,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::parse_config;
    use gslb_test_traffic::TrafficFile;

    /// Returns a configuration whose only name has a pool of these host names, with or without a monitor.
    fn config(labels: &[impl AsRef<str>], is_probed: bool) -> Arc<Config> {
        let mut file = TrafficFile::default();
        file.zone("a.example").strings("primaries", ["192.0.2.53"]);
        file.region("fra");
        file.monitor("m", "icmp");
        let pool = file.pool("web");
        if is_probed {
            pool.monitor("m");
        }
        for (n, label) in labels.iter().enumerate() {
            file.endpoint(format!("e{n}"), "fra").alias(format!("{}.example.net", label.as_ref()));
        }
        file.name("www.a.example", "web");
        parse_config(&file.finish())
    }

    fn host(label: &str) -> DnsName {
        format!("{label}.example.net").parse().unwrap()
    }

    fn address(last: u8) -> Answer {
        Answer::Addresses { addresses: [[192, 0, 2, last].into()].into(), ttl: Duration::ZERO }
    }

    fn blue_to_green(is_probed: bool) -> NewNames {
        let before = State { config: config(&["blue"], is_probed), ..State::default() };
        NewNames::find(&before, &config(&["green"], is_probed))
    }

    #[test]
    fn only_new_names_are_looked_up() {
        assert_eq!(blue_to_green(true).to_look_up(), [host("green")].into());
        assert_eq!(blue_to_green(false).to_look_up(), [host("blue"), host("green")].into());
        for is_probed in [false, true] {
            let same = State { config: config(&["blue"], is_probed), ..State::default() };
            assert!(NewNames::find(&same, &same.config).to_look_up().is_empty());
        }
        let first = NewNames::find(&State::default(), &config(&["blue"], false));
        assert!(first.to_look_up().is_empty(), "a new name with a CNAME needs no lookup");
    }

    #[test]
    fn number_of_lookups_is_limited() {
        for count in [NEW_NAMES_MAX, NEW_NAMES_MAX + 1] {
            let labels: Vec<String> = (0..count).map(|n| format!("h{n}")).collect();
            let names = NewNames::find(&State::default(), &config(&labels, true));
            let requested = names.to_look_up();
            assert_eq!(requested.len(), NEW_NAMES_MAX);
            assert_eq!(names.merge(&requested, &[], 1).failures.len(), NEW_NAMES_MAX);
        }
    }

    #[test]
    fn failure_is_certain_only_with_a_majority() {
        let timeout = || Answer::Failed("timeout".to_owned());
        for (answers, expected) in [
            (vec![address(1), address(1), Answer::NxDomain], None),
            (vec![Answer::NxDomain, Answer::NoData, address(1)], Some((NO_SUCH_NAME, true))),
            (vec![Answer::NxDomain, timeout()], Some((NO_SUCH_NAME, false))),
            (vec![timeout(), timeout(), timeout()], Some(("timeout", false))),
            (vec![address(1), address(2)], None),
            (vec![address(1)], Some((NO_AGREEMENT, false))),
            (vec![], Some(("the resolvers did not respond in time", false))),
        ] {
            let reports: Vec<Answers> =
                answers.into_iter().map(|answer| [(host("green"), answer)].into()).collect();
            let failure = merge_answers(&host("green"), &reports, 3).err();
            assert_eq!(failure.as_ref().map(|it| (it.reason.as_str(), it.is_certain)), expected);
        }
    }

    #[test]
    fn cname_is_missing_only_if_the_old_one_resolves() {
        let names = blue_to_green(false);
        for (blue, green, is_missing) in [
            (address(1), Answer::NxDomain, true),
            (address(1), Answer::Failed("SERVFAIL".to_owned()), true),
            (Answer::NxDomain, Answer::NxDomain, false),
            (address(1), address(2), false),
        ] {
            let report = Answers::from([(host("blue"), blue), (host("green"), green)]);
            let details = names.merge(&names.to_look_up(), &[report], 1).details();
            assert_eq!(details.missing.contains(&host("green")), is_missing);
            assert!(details.addresses.is_empty());
        }
    }
}
