//! Follows clients to the addresses that they end up with, and finds the dead ends that a change sends them to.

use super::affected::Affected;
use super::answers::{ADDRESSES, Answers, Failure};
use super::judge::is_service_name;
use super::pointers::Pointers;
use super::view::{Found, View};
use crate::compile::pool_view::Kind;
use crate::compile::{Group, Steered};
use crate::demand::Tally;
use crate::outlook::{
    AnswerQuality, ClientClass, Outlook, Outlooks, RESOLVER_CNAMES_MAX, SampleClient,
};
use gslb_model::endpoint::ProbeHost;
use gslb_model::host_name::HostName;
use gslb_model::{Client, DnsName, Endpoint, Target};
use gslb_state::addresses::Exclusion;
use gslb_state::{CheckResult, Checks, ServedState, State};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

const FAMILIES: [Kind; 2] = [Kind::V4, Kind::V6];
/// Smallest growth of a share that is not a rounding error.
pub(super) const GROWTH_MIN: f64 = 1e-4;

/// The end of a client's chain of CNAMEs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Destination {
    /// An address, or a name outside the cluster's zones, that is not known to fail.
    Working(Target),
    /// An address, or a name outside the cluster's zones, that fails a health check.
    Failing(Target),
    /// A name in the cluster's zones that does not exist.
    Missing(DnsName),
    /// A name that has only records of other types, or for which the nodes' lookups have found no address.
    Unresolved(DnsName),
    Loop,
}

impl Destination {
    fn is_dead_end(&self) -> bool {
        !matches!(self, Self::Working(_))
    }

    fn serves(&self, family: Kind) -> bool {
        match self {
            Self::Working(it @ Target::Address(_)) | Self::Failing(it @ Target::Address(_)) => {
                family.matches(it)
            }
            _ => true,
        }
    }
}

/// The fraction of the clients at each destination. The remaining clients get no address. The addresses of one answer
/// count equally.
pub type FinalShares = BTreeMap<Destination, f64>;

/// Predicts where the A or AAAA queries of a client end, if no `sources` lists its resolver.
pub fn final_shares(
    state: &ServedState,
    name: &DnsName,
    client: Client<'_>,
    family: Kind,
) -> FinalShares {
    let failing = failing_addresses([state, state]);
    let mut resolver = Resolver::new(state, &failing);
    let start = resolver.start(name);
    let is_public =
        state.config.names.get(name).is_none_or(|it| it.public_pools().next().is_some());
    let outlooks = if is_public { resolver.outlooks(&start) } else { Vec::new() };
    resolver.shares(&start, &outlooks, client, family)
}

/// For A and AAAA, the share of the answers that get other addresses. A type without addresses has no entry.
type Moved = Vec<(u16, f64)>;

/// Compares the destinations of each client in `tally`, for the names that lead to a steered name with clients.
pub(super) fn moved_shares(
    states @ [old, _]: [&State; 2],
    names: &BTreeSet<DnsName>,
    tally: &Tally,
) -> Vec<(DnsName, Moved)> {
    let (failing, mut known, mut lines) = (BTreeSet::new(), BTreeMap::new(), BTreeMap::new());
    let planned = tally.as_planned();
    for (line, relocated) in tally.lines().zip(planned.lines()) {
        let of_name = lines.entry(line.name).or_insert_with(Vec::new);
        of_name.push((line.client, relocated.client, line.rate));
    }

    let [mut before, mut after] = states.map(|state| Resolver::new(state, &failing));
    let of_name = |name: &DnsName| {
        let HostName::Steered(steered) = host_name(old, name) else { return None };
        let (key, lines) = lines.get_key_value(&Steered::key_of(steered.wire()))?;
        let entry = known.entry((*key, before.start(name), after.start(name)));
        let moved: &mut Moved = entry.or_insert_with_key(|(_, old, new)| {
            let outlooks = [before.outlooks(old), after.outlooks(new)];
            let of_family = |(record_type, family)| {
                let (mut all, mut moved) = (0.0, 0.0);
                for (client, relocated, rate) in lines {
                    let later = after.shares(new, &outlooks[1], *relocated, family);
                    for (end, share) in before.shares(old, &outlooks[0], *client, family) {
                        all += rate * share;
                        moved += rate * (share - later.get(&end).unwrap_or(&0.0)).max(0.0);
                    }
                }
                (all > 0.0).then(|| (record_type, moved / all))
            };
            ADDRESSES.into_iter().zip(FAMILIES).filter_map(of_family).collect()
        });
        Some((name.clone(), moved.clone()))
    };
    names.iter().filter_map(of_name).collect()
}

fn host_name(state: &State, name: &DnsName) -> HostName {
    match state.config.names.contains_key(name) {
        true => HostName::Steered(name.clone()),
        false => state.host_name(name),
    }
}

/// Returns the dead ends that get more clients in `new` than in `old`, each with the names that lead there.
pub fn new_dead_ends(
    old: &ServedState,
    new: &ServedState,
) -> BTreeMap<Destination, BTreeSet<DnsName>> {
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();
    let Affected { names: mut next, subtrees: mut worse } =
        Affected::find(&View::new(old), &View::new(new));
    if next.is_empty() {
        return found;
    }
    let failing = failing_addresses([old, new]);
    let [mut before, mut after] = [old, new].map(|state| Resolver::new(state, &failing));
    let (mut known, mut judged, mut pointers) = (BTreeMap::new(), BTreeSet::new(), None);
    // Each round goes one alias further away from the changed names.
    for _ in 0..=RESOLVER_CNAMES_MAX {
        for name in &next {
            let start = after.start(name);
            if !after.may_fail(&start) {
                continue;
            }
            let grown = known
                .entry([before.start(name), start])
                .or_insert_with_key(|starts| grown_dead_ends([&mut before, &mut after], starts));
            for end in &*grown {
                worse.insert(name.clone());
                // A name itself may be removed or have no address, and names such as `_acme-challenge` have no clients.
                let is_own = matches!(end, Destination::Missing(at) | Destination::Unresolved(at) if at == name);
                // A DNAME record repeats every name below its target, including those that need no address.
                let is_repeated = matches!(after.view.lookup(name).found, Found::Redirected(..))
                    && (found.contains_key(end) || matches!(end, Destination::Unresolved(_)));
                if !(is_own || is_repeated || is_service_name(name)) {
                    found.entry(end.clone()).or_default().insert(name.clone());
                }
            }
        }
        if worse.is_empty() {
            break;
        }
        judged.append(&mut next);
        next = pointers.get_or_insert_with(|| Pointers::new(new)).leading_to(&worse);
        next.retain(|name| !judged.contains(name));
        worse.clear();
    }
    found
}

/// Returns whether the target of an alias endpoint is missing, has no address, or is part of a loop. This is much faster
/// than [`new_dead_ends`].
pub fn has_dangling_alias(state: &ServedState) -> bool {
    let mut hosts = BTreeSet::new();
    for (_, endpoint) in state.config.endpoints() {
        if let Target::Alias(host) = &endpoint.target {
            hosts.insert(host);
        }
    }
    if hosts.is_empty() {
        return false;
    }

    let failing = BTreeSet::new();
    let resolver = Resolver::new(state, &failing);
    hosts.into_iter().any(|host| match resolver.start(host) {
        Start::Fixed(ends) => ends.iter().any(Destination::is_dead_end),
        Start::Steered(_) => false,
    })
}

/// Compares the dead ends of one name before and after a change, for sample clients of all its regions.
fn grown_dead_ends<'s>(
    [before, after]: [&mut Resolver<'s>; 2],
    [old, new]: &[Start<'s>; 2],
) -> Vec<Destination> {
    let outlooks = after.outlooks(new);
    let clients = sample_clients(outlooks.iter());
    let mut ends = after.dead_ends(new, &outlooks, &clients);
    if !ends.is_empty() {
        let outlooks = before.outlooks(old);
        let known = before.dead_ends(old, &outlooks, &clients);
        ends.retain(|end, share| *share > known.get(end).unwrap_or(&0.0) + GROWTH_MIN);
    }
    ends.into_keys().collect()
}

/// Returns a client without a location, and sample clients of all regions of the outlooks.
pub(super) fn sample_clients<'o>(
    outlooks: impl Iterator<Item = &'o Outlook>,
) -> Vec<SampleClient<'o>> {
    let mut clients = vec![SampleClient::default()];
    for outlook in outlooks.flat_map(Outlook::with_nested) {
        for region in outlook.sources().flat_map(|source| &source.view.regions) {
            clients.extend(SampleClient::of_region(outlook, region).into_iter().flatten());
        }
    }
    clients
}

/// Returns whether the probes of an endpoint go to another host than its address.
fn has_separate_probe(endpoint: &Endpoint) -> bool {
    let Target::Address(own) = endpoint.target else { return false };
    endpoint.probe.as_ref().is_some_and(|probe| probe.address != ProbeHost::Address(own))
}

/// Returns the addresses that fail a health check in one of the states, and pass none in the second. A separate probe
/// cannot overrule a check of the address itself.
fn failing_addresses(states @ [_, new]: [&State; 2]) -> BTreeSet<IpAddr> {
    let (mut failing, mut indirect) = (BTreeSet::new(), BTreeSet::new());
    let checks = states.map(Checks::from_state);
    for (state, checks) in states.iter().zip(&checks) {
        let endpoints = checks.failing().filter_map(|id| state.config.endpoint(id));
        for (pool, endpoint) in
            endpoints.filter(|(pool, it)| state.nested_failure(pool, it).is_none())
        {
            let fails = checks.result(pool, endpoint) == CheckResult::Failing;
            let set = if has_separate_probe(endpoint) { &mut indirect } else { &mut failing };
            set.extend(state.answer_addresses(endpoint).filter(|_| fails).into_iter().flatten());
        }
    }
    let [_, checks] = &checks;
    for (pool, endpoint) in new.config.endpoints() {
        if failing.is_empty() && indirect.is_empty() {
            break;
        }
        if let Target::Address(address) = &endpoint.target
            && checks.result(pool, endpoint) == CheckResult::Passing
        {
            indirect.remove(address);
            if !has_separate_probe(endpoint) {
                failing.remove(address);
            }
        }
    }
    failing.append(&mut indirect);
    let excluded = states.iter().flat_map(|state| state.excluded_addresses.values().flatten());
    failing.extend(
        excluded.filter(|(_, cause)| **cause == Exclusion::Down).map(|(address, _)| *address),
    );
    failing
}

/// The kind of a name, after following its static CNAME records.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Start<'s> {
    Steered(Vec<Group<'s>>),
    Fixed(Vec<Destination>),
}

impl Start<'_> {
    fn fixed_shares(&self, family: Kind, part: f64, shares: &mut FinalShares) {
        let Self::Fixed(all) = self else { return };
        let own = all.iter().filter(|it| it.serves(family));
        let each = part / own.clone().count() as f64;
        own.for_each(|it| *shares.entry(it.clone()).or_default() += each);
    }
}

pub(super) struct Resolver<'s> {
    view: View<'s>,
    outlooks: Outlooks<'s>,
    checks: Checks,
    failing: &'s BTreeSet<IpAddr>,
    /// Whether no check fails, and no path is broken.
    is_all_well: bool,
}

impl<'s> Resolver<'s> {
    pub(super) fn new(state: &'s State, failing: &'s BTreeSet<IpAddr>) -> Self {
        let checks = Checks::from_state(state);
        let is_all_well = failing.is_empty()
            && !checks.have_failures()
            && state.continents_with_detours().is_empty();
        Self {
            view: View::new(state),
            outlooks: Outlooks::following(state),
            checks,
            failing,
            is_all_well,
        }
    }

    pub(super) fn start(&self, name: &DnsName) -> Start<'s> {
        let state = self.view.state;
        Start::Fixed(match host_name(state, name) {
            HostName::Steered(steered) => {
                let steered = state.config.names.get(&steered).into_iter();
                let groups =
                    steered.flat_map(|it| Group::all_of(it, state.config.resolves_aliases(it)));
                return Start::Steered(groups.collect());
            }
            HostName::Foreign(host)
                if self.view.zone_of(&host).is_none() || state.hosts.contains_key(&host) =>
            {
                match state.hosts.get(&host).is_some_and(Vec::is_empty) {
                    true => vec![Destination::Unresolved(host)],
                    false => vec![Destination::Working(Target::Alias(host))],
                }
            }
            HostName::Own(all) if !all.is_empty() => {
                all.into_iter().map(|it| self.address(it)).collect()
            }
            HostName::Own(_) | HostName::Foreign(_) => {
                let answers = Answers::of(&self.view, name);
                if answers.failures.is_empty() && !answers.has_address() {
                    let target = answers.alias.unwrap_or_else(|| name.clone());
                    return Start::Fixed(vec![Destination::Unresolved(target)]);
                }
                let ends = answers.failures.into_iter().filter_map(|(failure, at)| match failure {
                    Failure::Missing => Some(Destination::Missing(at)),
                    Failure::Loop => Some(Destination::Loop),
                    Failure::Servfail | Failure::Empty => None,
                });
                ends.collect()
            }
        })
    }

    fn address(&self, address: IpAddr) -> Destination {
        match self.failing.contains(&address) {
            true => Destination::Failing(Target::Address(address)),
            false => Destination::Working(Target::Address(address)),
        }
    }

    /// Returns `false` if no client can reach a dead end. This is much faster than steering the clients.
    fn may_fail(&self, start: &Start<'s>) -> bool {
        let (state, config) = (self.view.state, &self.view.state.config);
        match start {
            Start::Fixed(all) => all.iter().any(Destination::is_dead_end),
            Start::Steered(_) if !self.is_all_well => true,
            Start::Steered(groups) => groups.iter().any(|group| {
                let fallback = group.policy.and_then(|id| config.policies.get(id)?.all_down.pool());
                let mut pools =
                    group.pools(state).chain(fallback).filter_map(|id| config.pools.get(id));
                pools.any(|pool| pool.families(None).alias)
            }),
        }
    }

    pub(super) fn outlooks(&mut self, start: &Start<'s>) -> Vec<Outlook> {
        let Start::Steered(groups) = start else { return Vec::new() };
        groups.iter().filter_map(|group| self.outlooks.create(*group)).collect()
    }

    /// Returns the destinations of one client in the first of the outlooks of a name.
    fn shares(&self, at: &Start<'s>, all: &[Outlook], of: Client<'_>, kind: Kind) -> FinalShares {
        let mut shares = FinalShares::new();
        at.fixed_shares(kind, 1.0, &mut shares);
        if let Some(outlook) = all.first() {
            self.follow(outlook, &outlook.ranks(of), kind, 1.0, &mut shares);
        }
        shares
    }

    /// Returns the shares of the dead ends, summed over both address families.
    fn dead_ends(
        &self,
        start: &Start<'s>,
        outlooks: &[Outlook],
        clients: &[SampleClient<'_>],
    ) -> FinalShares {
        let mut shares = self.all_shares(start, outlooks, clients);
        shares.retain(|end, _| end.is_dead_end());
        shares
    }

    /// Returns the shares of all destinations, summed over both address families.
    pub(super) fn all_shares(
        &self,
        start: &Start<'s>,
        outlooks: &[Outlook],
        clients: &[SampleClient<'_>],
    ) -> FinalShares {
        let (mut shares, each) =
            (FinalShares::new(), 1.0 / (outlooks.len() * clients.len()) as f64);
        FAMILIES.into_iter().for_each(|family| start.fixed_shares(family, 1.0, &mut shares));
        for outlook in outlooks {
            let mut classes = BTreeMap::<_, f64>::new();
            clients.iter().for_each(|it| *classes.entry(outlook.ranks(it)).or_default() += each);
            for (class, part) in &classes {
                FAMILIES
                    .into_iter()
                    .for_each(|family| self.follow(outlook, class, family, *part, &mut shares));
            }
        }
        shares
    }

    /// Adds the destinations of a class that has the fraction `part` of the clients.
    fn follow(
        &self,
        outlook: &Outlook,
        class: &ClientClass,
        family: Kind,
        part: f64,
        shares: &mut FinalShares,
    ) {
        let (steps, endless) = outlook.steps(class);
        if endless > 0.0 {
            *shares.entry(Destination::Loop).or_default() += part * endless;
        }
        for step in steps {
            for (answer, of_pool) in step.outlook.answers_by_pool(&step.class, family) {
                let part = part * step.part * of_pool;
                let fallback = answer.addresses.iter().map(|it| self.address(*it));
                Start::Fixed(fallback.collect()).fixed_shares(family, part, shares);
                for ((endpoint, share), (quality, _)) in
                    answer.endpoints.iter().zip(answer.qualities(&self.checks))
                {
                    // The check of an endpoint overrules the checks of other endpoints with the same address.
                    let end = match (&endpoint.target, quality) {
                        _ if outlook.position_of(endpoint).is_some() => continue,
                        (Target::Alias(host), _) => match self.start(host) {
                            Start::Fixed(all)
                                if quality == AnswerQuality::Failing
                                    && !all.iter().any(Destination::is_dead_end) =>
                            {
                                Start::Fixed(vec![Destination::Failing(endpoint.target.clone())])
                            }
                            other => other,
                        },
                        (target, AnswerQuality::Failing) => {
                            Start::Fixed(vec![Destination::Failing(target.clone())])
                        }
                        (target, AnswerQuality::Healthy) if !has_separate_probe(endpoint) => {
                            Start::Fixed(vec![Destination::Working(target.clone())])
                        }
                        (Target::Address(address), _) => Start::Fixed(vec![self.address(*address)]),
                    };
                    end.fixed_shares(family, part * share, shares);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::compare_all_answers;
    use crate::demand::Sample;
    use crate::tests::{as_served, sampled_a_query, set_health, two_regions, with_override};
    use gslb_model::document;
    use gslb_state::command::{PutConfig, ShiftPool, ShiftTo};
    use gslb_state::{Command, Generation, OverrideKind};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    /// Returns a file in which `outer` fails over from `near` to the host name `spare`.
    fn file(records: &str) -> TrafficFile {
        let mut file = TrafficFile::extending(two_regions());
        file.zone("g.example").records(format!(
            "@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\nwww 60 CNAME outer\n{records}"
        ));
        file.policy("order");
        file.filter("failover").strings("order", ["fra", "iad"]);
        file.pool("outer");
        file.endpoint("to-near", "fra").alias("near.g.example");
        file.endpoint("to-spare", "iad").alias("spare.g.example");
        file.name("outer.g.example", "outer").policy("order");
        file
    }

    fn applied(state: &State, file: TrafficFile) -> State {
        let config = document::read(&file.finish(), None, &|_| Err(String::new()));
        let config = Arc::new(config.unwrap_or_else(|errors| panic!("{errors}")));
        state.dry_run(Command::PutConfig(PutConfig::new(config))).unwrap()
    }

    /// Returns a state in which 192.0.2.2 fails its check.
    fn state(file: TrafficFile) -> State {
        let mut state =
            applied(&State { generation: Generation::NEWEST, ..State::default() }, file);
        set_health(&mut state, &["f1", "i1"], true);
        set_health(&mut state, &["f2"], false);
        state
    }

    fn dead_ends(old: &State, new: &State) -> Vec<(Destination, String)> {
        let labels = |names: BTreeSet<DnsName>| {
            Vec::from_iter(names.iter().map(|it| it.to_string().replace(".g.example.", "")))
                .join(" ")
        };
        new_dead_ends(&as_served(old), &as_served(new))
            .into_iter()
            .map(|(end, names)| (end, labels(names)))
            .collect()
    }

    fn failing() -> Destination {
        Destination::Failing(Target::Address([192, 0, 2, 2].into()))
    }

    fn missing(label: &str) -> Destination {
        Destination::Missing(format!("{label}.g.example").parse().unwrap())
    }

    #[test]
    fn drain_is_followed_through_cnames_to_static_records() {
        for (records, expected) in [
            ("spare 60 A 192.0.2.1", None),
            ("spare 60 A 192.0.2.2", Some(failing())),
            ("spare 60 AAAA 2001:db8::1", None),
            ("spare 60 TXT x", Some(Destination::Unresolved("spare.g.example".parse().unwrap()))),
            ("spare 60 A 192.0.2.2\ndn 60 DNAME g.example.", Some(failing())),
            ("spare 60 CNAME old\nold 60 A 192.0.2.2\nold 60 AAAA 2001:db8::1", Some(failing())),
        ] {
            let now = state(file(records));
            let drained = with_override(&now, "to-near", OverrideKind::Drain);
            let expected = Vec::from_iter(expected.map(|end| (end, "outer www".to_owned())));
            assert_eq!(dead_ends(&now, &drained), expected, "{records}");
            assert_eq!(dead_ends(&drained, &now), [], "{records}");
        }
    }

    #[test]
    fn forced_endpoint_is_reported_for_every_name_that_leads_to_it() {
        let now = state(file("spare 60 A 192.0.2.1"));
        let forced = with_override(&now, "f2", OverrideKind::ForceUp);
        assert_eq!(dead_ends(&now, &forced), [(failing(), "*.any near outer rule www".to_owned())]);
        assert_eq!(
            dead_ends(&forced, &with_override(&forced, "to-spare", OverrideKind::Drain)),
            []
        );
    }

    #[test]
    fn apply_reports_only_new_dead_ends() {
        let records = "spare 60 A 192.0.2.1\nbroken 60 CNAME nowhere\napi 60 CNAME host\n";
        let now = state(file(&format!("{records}host 60 A 192.0.2.1")));
        for (changed, expected) in [
            ("host 60 A 192.0.2.3\n_acme-challenge 60 CNAME later", None),
            ("host 60 A 192.0.2.1\nnew 60 TXT x", None),
            (
                "host 60 TXT x",
                Some((Destination::Unresolved("host.g.example".parse().unwrap()), "api")),
            ),
            ("host 60 A 192.0.2.2", Some((failing(), "api host"))),
            ("", Some((missing("host"), "api"))),
            ("host 60 CNAME typo", Some((missing("typo"), "api host"))),
            ("host 60 CNAME api", Some((Destination::Loop, "api host"))),
        ] {
            let after = applied(&now, file(&format!("{records}{changed}")));
            let expected = Vec::from_iter(expected.map(|(end, names)| (end, names.to_owned())));
            assert_eq!(dead_ends(&now, &after), expected, "{changed}");
        }
    }

    #[test]
    fn separate_probe_does_not_overrule_a_check_of_the_address() {
        let with = |address: &str, probe: &str| {
            let mut file = file("spare 60 A 192.0.2.1");
            file.pool("blue").monitor("m");
            file.endpoint("b1", "fra").address(address).probe(probe);
            file.name("blue.g.example", "blue");
            file
        };
        let now = state(with("192.0.2.7", "192.0.2.8"));
        for (probe, expected) in
            [("192.0.2.8", vec![(failing(), "blue".to_owned())]), ("192.0.2.2", vec![])]
        {
            let mut after = applied(&now, with("192.0.2.2", probe));
            set_health(&mut after, &["b1"], true);
            assert_eq!(dead_ends(&now, &after), expected, "{probe}");
        }
    }

    #[test]
    fn shift_reports_the_weighted_share_of_the_name_and_of_nested_names() {
        let mut file = file("spare 60 A 192.0.2.1");
        for (pool, address) in [("stable", "198.51.100.1"), ("canary", "198.51.100.2")] {
            file.pool(pool);
            file.endpoint(format!("{pool}-1"), "fra").address(address);
        }
        file.pool("nest");
        file.endpoint("to-can", "fra").alias("can.g.example");
        file.name("nest.g.example", "nest");
        file.raw(
            "[[names]]\nname = \"can.g.example\"\n\
             pools = [{ pool = \"stable\", weight = 90 }, { pool = \"canary\", weight = 10 }]\n",
        );
        let (declared, mut sample) = (state(file), Sample::default());
        let key = |text| Steered::key_of(&crate::tests::name(text));
        sample.add(
            1,
            2,
            &["can.g.example", "nest.g.example"].map(|it| sampled_a_query(key(it), "10.1.0.1")),
        );
        let tally = Tally::new(&sample, &geo::PlaceTable::empty());
        let shifted = |per_mille| {
            let (name, pool) = ("can.g.example".parse().unwrap(), "canary".parse().unwrap());
            let to = ShiftTo::Share { per_mille, for_ms: None };
            declared
                .dry_run(Command::ShiftPool(ShiftPool { name, pool, to, reason: String::new() }))
                .unwrap()
        };
        for (from, to, percent) in [(100, 0, 10), (100, 500, 40), (100, 1_000, 90), (0, 500, 50)] {
            let (old, new) = (shifted(from), shifted(to));
            let changes = compare_all_answers(&as_served(&old), &as_served(&new))
                .with_demand(&tally, [&old, &new]);
            let found = changes
                .worst
                .iter()
                .map(|it| (&*it.name, it.share.map(|it| (it * 100.0).round() as u8)));
            let expected = ["can.g.example.", "nest.g.example."].map(|name| (name, Some(percent)));
            assert_eq!(Vec::from_iter(found), expected, "{from} to {to}: {changes}");
        }
    }

    #[test]
    fn endpoint_weights_count_for_any_answer_size() {
        for answers_max in [8, 1] {
            let mut file = file("spare 60 A 192.0.2.1");
            file.pool("pair");
            file.endpoint("heavy", "fra").address("198.51.100.1").value("weight", 900);
            file.endpoint("light", "fra").address("198.51.100.2");
            file.policy("few").value("max_answers", answers_max);
            file.filter("weighted");
            file.name("pair.g.example", "pair").policy("few");
            let (name, place) = ("pair.g.example".parse().unwrap(), geo::Place::default());
            let shares = final_shares(&as_served(&state(file)), &name, (&place).into(), Kind::V4);
            let share = shares[&Destination::Working(Target::Address([198, 51, 100, 1].into()))];
            assert!((share - 0.9).abs() < 1e-3, "{answers_max}: {shares:?}");
        }
    }
}
