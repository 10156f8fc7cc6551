//! Remarks on endpoints that the committed health does not show: probe warnings, a reduced share of servers, and failure
//! reasons that are outdated.

use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use gslb_api::{FindingSeverity, ProbeLine, ProbePhase};
use gslb_model::text::abbreviated_list;
use gslb_model::{Endpoint, EndpointId, Pool};
use gslb_state::{EndpointState, State, Subject};
use std::collections::BTreeMap;

/// The latest probe results, by endpoint.
pub(crate) struct Remarks<'p>(BTreeMap<&'p str, Vec<&'p ProbeLine>>);

impl<'p> Remarks<'p> {
    pub(crate) fn new(probes: &'p [ProbeLine]) -> Self {
        let mut by_endpoint: BTreeMap<&str, Vec<&ProbeLine>> = BTreeMap::new();
        for probe in probes {
            by_endpoint.entry(&probe.endpoint).or_default().push(probe);
        }
        Self(by_endpoint)
    }

    pub(crate) fn probes(&self, id: &EndpointId) -> &[&'p ProbeLine] {
        self.0.get(id.as_str()).map_or(&[], Vec::as_slice)
    }

    /// Returns the warning of a passing probe, such as a certificate that expires soon.
    fn warning(&self, id: &EndpointId) -> Option<&'p str> {
        let passing = self.probes(id).iter().copied().filter(|probe| probe.phase == ProbePhase::Up);
        passing.filter_map(|probe| probe.warning.as_deref()).min()
    }

    /// Describes the share of an endpoint's servers that are up, if `partial_weight` acts on that share.
    fn reduced_share(&self, state: &State, pool: &Pool, endpoint: &Endpoint) -> Option<String> {
        let percent = *state.server_shares.get(&endpoint.id)?;
        let is_up = state.endpoint_state(pool, endpoint).0 == EndpointState::Up;
        let probe = self.probes(&endpoint.id).iter().find(|probe| probe.servers_up.is_some());
        let reason = probe.map_or_else(String::new, |probe| format!(": {}", probe.reason));
        (pool.partial_weight && is_up && percent < 100)
            .then(|| format!("partial_weight reduces its weight to {percent} %{reason}"))
    }

    /// Returns the remarks on an endpoint that passes its probes. The text is empty if there are none.
    pub(crate) fn of_endpoint(&self, state: &State, pool: &Pool, endpoint: &Endpoint) -> String {
        let share = self.reduced_share(state, pool, endpoint);
        let all: Vec<&str> =
            share.as_deref().into_iter().chain(self.warning(&endpoint.id)).collect();
        all.join("; ")
    }

    /// Returns `reason`, the failure reason of an endpoint. If a node votes the endpoint down but its latest probe was
    /// inconclusive or failed for another reason, the cause of that result comes first.
    pub(crate) fn with_latest_cause(
        &self,
        state: &State,
        id: &EndpointId,
        reason: String,
    ) -> String {
        let votes = state.health.votes.get(id);
        let latest = self.probes(id).iter().find_map(|probe| {
            let vote = votes?.get(&probe.node).filter(|vote| !vote.up)?;
            match (&probe.phase, &probe.warning) {
                (ProbePhase::Down | ProbePhase::Unknown, Some(cause)) => {
                    Some(format!("{cause} (down until a probe passes; first failure: {reason})"))
                }
                (ProbePhase::Down, None) if !vote.reason.contains(probe.reason.as_str()) => {
                    Some(format!("{} (first failure: {reason})", probe.reason))
                }
                _ => None,
            }
        });
        latest.unwrap_or(reason)
    }

    /// Returns one text for each distinct warning of passing probes that has `severity`. An expiring certificate will
    /// fail the probe. Probes without TLS only remark on a setup that may be intended, such as a disabled frontend.
    pub(crate) fn probe_findings(&self, state: &State, severity: &FindingSeverity) -> Vec<String> {
        let mut groups: BTreeMap<&str, Vec<&EndpointId>> = BTreeMap::new();
        let severity_of = |id| {
            let monitor = state.config.monitor_by_endpoint(id);
            let mut leaves = monitor.into_iter().flat_map(|monitor| state.config.leaves(monitor));
            match leaves.any(|leaf| leaf.check.tls().is_some()) {
                true => FindingSeverity::Warning,
                false => FindingSeverity::Note,
            }
        };
        for (_, endpoint) in state.config.endpoints() {
            if let Some(warning) = self.warning(&endpoint.id)
                && severity_of(&endpoint.id) == *severity
            {
                groups.entry(warning).or_default().push(&endpoint.id);
            }
        }
        groups
            .iter()
            .map(|(text, ids)| format!("endpoint {}: {text}", first_and_more(ids)))
            .collect()
    }

    /// Returns the inconclusive probes of an endpoint, and then of its addresses, for which no node has a result.
    pub(crate) fn inconclusive(
        &self,
        id: &EndpointId,
    ) -> impl Iterator<Item = (Option<&'p String>, &'p ProbeLine)> {
        let mut subjects = BTreeMap::<_, Vec<_>>::new();
        for &whole in self.probes(id) {
            for (at, line) in
                whole.addresses.iter().map(|(at, it)| (Some(at), it)).chain([(None, whole)])
            {
                subjects.entry((at, &line.monitor)).or_default().push(line);
            }
        }
        subjects.retain(|_, all| all.iter().all(|it| it.inconclusive_ms.is_some()));
        subjects.into_iter().flat_map(|((at, _), all)| all.into_iter().map(move |it| (at, it)))
    }

    /// Names the endpoints that have been in service without a verdict for longer than their detection time.
    pub(crate) fn no_verdict_notes(&self, state: &State, now_ms: u64) -> Vec<String> {
        let applied_ms = state.applied.iter().next_back().map_or(0, |it| it.at_ms);
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for (pool, it) in state.config.endpoints().filter(|(pool, it)| pool.is_monitored(it)) {
            let found = self
                .inconclusive(&it.id)
                .max_by_key(|(at, probe)| (at.is_none(), probe.inconclusive_ms));
            let subject = Subject {
                endpoint: it.id.clone(),
                address: found.and_then(|(at, _)| at?.parse().ok()),
            };
            let (for_ms, reason) = match found {
                Some((_, probe)) => {
                    (probe.inconclusive_ms, probe.warning.as_deref().unwrap_or_default())
                }
                None if state.health.agreed.contains_key(&it.id) => continue,
                None => {
                    (now_ms.checked_sub(applied_ms), "too few nodes have a result or a heartbeat")
                }
            };
            let leaves = state
                .config
                .monitor_of(pool, it)
                .into_iter()
                .flat_map(|it| state.config.leaves(it));
            if for_ms > leaves.map(|it| it.verdict_spread_ms()).max()
                && state.endpoint_state(pool, it).0 == EndpointState::Up
                && state.degradation_of(&subject).is_none()
                && subject
                    .address
                    .zip(state.excluded_addresses.get(&it.id))
                    .is_none_or(|(at, all)| !all.contains_key(&at))
            {
                groups.entry(reason).or_default().push(subject);
            }
        }
        let note = |(reason, ids): (_, Vec<_>)| {
            format!(
                "endpoint {}: in service without a verdict: {reason}",
                abbreviated_list(ids, 10)
            )
        };
        groups.into_iter().map(note).collect()
    }

    /// Returns a note about the healthy endpoints that keep failing a tenth of their probes.
    pub(crate) fn lapse_notes(&self, state: &State) -> Vec<Finding> {
        let keeps_failing = |it: &&ProbeLine| {
            it.probes >= 30 && it.lapses_permille >= 90 && it.errors_permille >= 90
        };
        let flaky = state.config.endpoints().filter(|(pool, it)| {
            self.probes(&it.id).iter().any(keeps_failing)
                && state.endpoint_state(pool, it).0 == EndpointState::Up
                && state.degraded(pool, it).is_none()
        });
        let ids = Vec::from_iter(flaky.map(|(_, it)| &it.id));
        let note = || {
            Finding::with_command(
                format!(
                    "endpoint {}: about a tenth of the probes fail, or more, but it stays in service. To move its clients, \
                 lower the monitor's `degrade`. For details:",
                    first_and_more(&ids)
                ),
                "health --probes",
            )
        };
        Vec::from_iter((!ids.is_empty()).then(note))
    }

    /// Returns one note for each pool and region in which `partial_weight` acts on the servers behind endpoints.
    pub(crate) fn share_notes(&self, state: &State) -> Vec<String> {
        let mut reduced: BTreeMap<_, (String, usize)> = BTreeMap::new();
        for (pool, endpoint) in state.config.endpoints() {
            if let Some(share) = self.reduced_share(state, pool, endpoint) {
                let first = (format!("endpoint {}: {share}", endpoint.id), 0);
                reduced.entry((&pool.id, &endpoint.region)).or_insert(first).1 += 1;
            }
        }
        let warnings = reduced.into_iter().map(|((pool, region), (first, count))| match count {
            1 => first,
            _ => format!("{first} ({} more in region {region} of pool {pool})", count - 1),
        });
        warnings.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::tests::test_node::{declared, traffic_file};
    use gslb_state::Vote;
    use std::sync::Arc;

    fn probe(endpoint: &str, phase: ProbePhase, warning: &str) -> ProbeLine {
        let (endpoint, warning) = (endpoint.to_owned(), Some(warning.to_owned()));
        ProbeLine { node: 1, endpoint, phase, warning, ..ProbeLine::default() }
    }

    #[test]
    fn only_warnings_of_passing_probes_are_listed() {
        let state = declared(&traffic_file());
        let passing = ["web-fra-1", "web-iad-1"].map(|id| probe(id, ProbePhase::Up, "expires"));
        let warnings = Remarks::new(&passing).probe_findings(&state, &FindingSeverity::Note);
        assert_eq!(warnings, ["endpoint web-fra-1 and 1 more: expires"]);
        let untried = [probe("web-fra-1", ProbePhase::Unknown, "no route")];
        assert!(Remarks::new(&untried).probe_findings(&state, &FindingSeverity::Note).is_empty());
    }

    #[test]
    fn endpoint_without_any_verdict_is_named_after_its_detection_time() {
        let file = traffic_file().replace("id = \"web\"\n", "id = \"web\"\nmonitor = 'm'\n");
        let state = declared(&(file + "[[monitors]]\nid = 'm'\nkind = 'http'"));
        let line = |inconclusive_ms| ProbeLine {
            inconclusive_ms,
            ..probe("web-fra-1", ProbePhase::Unknown, "no route")
        };
        let notes =
            |times: [_; 2]| Remarks::new(&times.map(line)).no_verdict_notes(&state, 0).concat();
        assert_eq!([notes([Some(19_000); 2]), notes([Some(19_001), None])], ["", ""]);
        assert_eq!(
            notes([Some(19_001); 2]),
            "endpoint web-fra-1: in service without a verdict: no route"
        );
    }

    #[test]
    fn reduced_share_is_listed_with_partial_weight() {
        let line = ProbeLine {
            reason: "2 of 10 servers up".to_owned(),
            servers_up: Some(20),
            ..probe("web-fra-1", ProbePhase::Up, "")
        };
        let warnings = |setting: &str| {
            let pool = format!("id = \"web\"\n{setting}\n");
            let mut state = declared(&traffic_file().replace("id = \"web\"\n", &pool));
            Arc::make_mut(&mut state.server_shares).insert("web-fra-1".parse().unwrap(), 20);
            Remarks::new(std::slice::from_ref(&line)).share_notes(&state)
        };
        assert!(warnings("").is_empty());
        assert_eq!(
            warnings("partial_weight = true"),
            ["endpoint web-fra-1: partial_weight reduces its weight to 20 %: 2 of 10 servers up"]
        );
    }

    #[test]
    fn latest_cause_precedes_an_outdated_reason() {
        let (mut state, id) = (State::default(), "e".parse::<EndpointId>().unwrap());
        let reason = |state: &State, phase| {
            let probes = [probe("e", phase, "no cipher")];
            Remarks::new(&probes).with_latest_cause(state, &id, "refused".to_owned())
        };
        assert_eq!(reason(&state, ProbePhase::Unknown), "refused", "this node has no vote");
        let vote = Vote {
            up: false,
            since_ms: 1,
            reason: "refused".into(),
            is_confirmed: true,
            is_old: false,
            degraded: None,
        };
        Arc::make_mut(&mut state.health)
            .votes
            .insert(id.clone(), [(1, vote)].into_iter().collect());
        assert_eq!(
            reason(&state, ProbePhase::Down),
            "no cipher (down until a probe passes; first failure: refused)"
        );
        assert_eq!(reason(&state, ProbePhase::Rising), "refused");
        for (latest, expected) in [("refused", "refused"), ("503", "503 (first failure: refused)")]
        {
            let probes = [ProbeLine {
                reason: latest.into(),
                warning: None,
                ..probe("e", ProbePhase::Down, "")
            }];
            assert_eq!(
                Remarks::new(&probes).with_latest_cause(&state, &id, "refused".into()),
                expected
            );
        }
    }
}
