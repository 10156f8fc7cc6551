//! The leader task that watches the host names that clients get as a CNAME, and that no probe looks up.
//!
//! ```text
//! leader --(requests lookups)--> every member --> majority --> committed existence --> endpoint states, `status`
//! ```

use super::HostNames;
use super::leader::served_addresses;
use super::new_names::{LOOKUP_TIMEOUT, NEW_NAMES_MAX};
use super::peers::{Answers, request_lookups};
use super::resolver::{Answer, MAX_CONCURRENT_LOOKUPS};
use super::warnings::host_warning;
use crate::context::Context;
use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use futures::StreamExt as _;
use gslb_model::{DnsName, EndpointId, Feature};
use gslb_state::hosts::{Existence, PutCnameTargets};
use gslb_state::{Command, State};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::timeout;

const INTERVAL: Duration = Duration::from_secs(10);
/// The number of names in one request. A member starts all their lookups at once, so each gets the whole timeout.
const BATCH_SIZE: usize = MAX_CONCURRENT_LOOKUPS;
const _: () = assert!(BATCH_SIZE <= NEW_NAMES_MAX);
const WARNINGS_MAX: usize = 20;

/// Looks up the watched host names regularly and after each new configuration, and commits the changes.
pub(crate) async fn watch(context: &Context, own: &HostNames) {
    let mut states = context.cluster.watch();
    loop {
        let state = context.cluster.state();
        let applied = state.config_index;
        let names = Vec::from_iter(watched(&state).into_keys());
        let unused = state.cname_targets.keys().filter(|name| names.binary_search(name).is_err());
        let removals = unused.map(|name| (name.clone(), None)).collect();
        drop(state);
        commit(context, removals).await;

        for batch in names.chunks(BATCH_SIZE) {
            let batch = BTreeSet::from_iter(batch.iter().cloned());
            let responses: Vec<Option<Answers>> =
                request_lookups(context, own, &batch, LOOKUP_TIMEOUT).collect().await;
            let reports = Vec::from_iter(responses.into_iter().flatten());
            let targets = changes(&context.cluster.state(), &batch, &reports);
            commit(context, targets).await;
        }

        let is_applied =
            async { states.wait_for(|state| state.config_index != applied).await.is_ok() };
        if timeout(INTERVAL, is_applied).await == Ok(false) {
            // The node is stopping. A leader task that returns would end the others too.
            std::future::pending::<()>().await;
        }
    }
}

async fn commit(context: &Context, targets: BTreeMap<DnsName, Option<Existence>>) {
    if targets.is_empty() {
        return;
    }
    let command = Command::PutCnameTargets(PutCnameTargets { targets: targets.clone() });
    if !context.propose_automatic(command).await {
        return;
    }

    for (name, existence) in targets {
        match existence {
            Some(Existence::Exists) => tracing::info!(%name, "a CNAME target exists"),
            Some(Existence::Deleted) => tracing::warn!(%name, "a CNAME target no longer exists"),
            None => {}
        }
    }
}

/// Returns the external host names whose loss no probe would detect, each with its endpoints. The result is empty until
/// the upgrade is finished.
fn watched(state: &State) -> BTreeMap<DnsName, BTreeSet<&EndpointId>> {
    let mut found: BTreeMap<DnsName, BTreeSet<&EndpointId>> = BTreeMap::new();
    if !state.has(Feature::SafeDefaults) {
        return found;
    }

    let resolved = state.hosts_in_use();
    for (pool, endpoint) in state.config.endpoints() {
        let Some(name) = state.external_target(endpoint) else { continue };
        if !pool.is_monitored(endpoint) || !resolved.contains(&name) {
            found.entry(name).or_default().insert(&endpoint.id);
        }
    }
    found
}

/// Returns the names whose existence, by the `reports` of the members, differs from the committed one.
fn changes(
    state: &State,
    names: &BTreeSet<DnsName>,
    reports: &[Answers],
) -> BTreeMap<DnsName, Option<Existence>> {
    let mut changes = BTreeMap::new();
    for name in names {
        let existence = existence(state, name, reports);
        if existence != state.cname_targets.get(name).copied() {
            changes.insert(name.clone(), existence);
        }
    }
    changes
}

/// Returns the existence of a name by a majority of all members that answer queries. Without such a majority, the
/// committed value stays. Returns `None` for a name that no majority has ever found.
fn existence(state: &State, name: &DnsName, reports: &[Answers]) -> Option<Existence> {
    let mut found = 0;
    let mut missing = 0;
    for answer in reports.iter().filter_map(|report| report.get(name)) {
        match answer {
            Answer::Addresses { .. } | Answer::NoData => found += 1,
            Answer::NxDomain => missing += 1,
            Answer::Failed(_) => {}
        }
    }

    let majority = state.serving_members().count() / 2 + 1;
    let committed = state.cname_targets.get(name).copied();
    if found >= majority || !served_addresses(state, name).is_empty() {
        Some(Existence::Exists)
    } else if missing >= majority && committed.is_some() {
        Some(Existence::Deleted)
    } else {
        committed
    }
}

/// Returns a warning for each watched host name that no longer exists.
pub(super) fn warnings(state: &State) -> Vec<Finding> {
    if !state.cname_targets.values().any(|existence| *existence == Existence::Deleted) {
        return Vec::new();
    }

    let mut warnings = Vec::new();
    for (name, endpoints) in watched(state) {
        if state.cname_targets.get(&name) == Some(&Existence::Deleted) {
            let endpoints = first_and_more(&endpoints);
            let problem = format!("{name}, the host name of {endpoints}, no longer exists");
            let warning = host_warning("deleted", problem).object(name);
            warnings.push(warning.advice("Correct or remove the endpoint"));
        }
    }
    warnings.truncate(WARNINGS_MAX);
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::parse_config;
    use gslb_state::{Generation, NodeRecord};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    fn name() -> DnsName {
        "lb.example.net".parse().unwrap()
    }

    /// Returns a cluster of three members, with one alias that has a monitor and one that has none.
    fn state(committed: Option<Existence>) -> State {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.monitor("m", "icmp");
        file.pool("web");
        file.endpoint("plain", "fra").alias(name());
        file.pool("checked").monitor("m");
        file.endpoint("probed", "fra").alias("probed.example.net");

        let node = |id: u64| {
            (id, NodeRecord { name: format!("n{id}"), raft: String::new(), api: String::new() })
        };
        State {
            config: parse_config(&file.finish()),
            nodes: Arc::new((1..=3).map(node).collect()),
            cname_targets: Arc::new(committed.map(|found| (name(), found)).into_iter().collect()),
            generation: Generation::NEWEST,
            ..State::default()
        }
    }

    /// Returns one report for each letter: `a` for addresses, `x` for NXDOMAIN, and `f` for a failed lookup.
    fn reports(letters: &str) -> Vec<Answers> {
        let addresses = BTreeSet::from([[192, 0, 2, 1].into()]);
        let answer = |letter: char| match letter {
            'a' => Answer::Addresses { addresses: addresses.clone(), ttl: Duration::ZERO },
            'x' => Answer::NxDomain,
            _ => Answer::Failed("REFUSED".to_owned()),
        };
        letters.chars().map(|letter| Answers::from([(name(), answer(letter))])).collect()
    }

    #[test]
    fn name_is_deleted_if_most_members_have_found_it_and_now_get_nxdomain() {
        const EXISTS: Option<Existence> = Some(Existence::Exists);
        const DELETED: Option<Existence> = Some(Existence::Deleted);
        for (committed, letters, expected) in [
            (None, "xxx", None),
            (None, "axx", None),
            (None, "aax", EXISTS),
            (EXISTS, "aax", EXISTS),
            (EXISTS, "xff", EXISTS),
            (EXISTS, "x", EXISTS),
            (EXISTS, "axx", DELETED),
            (EXISTS, "xx", DELETED),
            (DELETED, "fff", DELETED),
            (DELETED, "axf", DELETED),
            (DELETED, "aax", EXISTS),
        ] {
            let found = existence(&state(committed), &name(), &reports(letters));
            assert_eq!(found, expected, "{committed:?}, {letters}");
        }
    }

    #[test]
    fn unchanged_name_is_not_committed_again() {
        let names = BTreeSet::from([name()]);
        assert_eq!(changes(&state(None), &names, &reports("aaa")).len(), 1);
        assert!(changes(&state(Some(Existence::Exists)), &names, &reports("aaa")).is_empty());
    }

    #[test]
    fn only_names_without_probes_are_watched_and_only_after_the_upgrade() {
        assert_eq!(Vec::from_iter(watched(&state(None)).into_keys()), [name()]);
        assert!(watched(&State { generation: Generation::FLOOR, ..state(None) }).is_empty());
    }

    #[test]
    fn deleted_name_has_a_warning() {
        assert!(warnings(&state(Some(Existence::Exists))).is_empty());
        let found = warnings(&state(Some(Existence::Deleted)));
        assert_eq!(found[0].problem, "lb.example.net., the host name of plain, no longer exists");
    }
}
