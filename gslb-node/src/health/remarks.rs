//! Remarks on endpoints that the committed health does not show: probe warnings, a reduced share of servers, and failure
//! reasons that are outdated.

use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use gslb_api::{ProbeLine, ProbePhase, WarningCode};
use gslb_model::text::abbreviated_list;
use gslb_model::{Endpoint, EndpointId, Pool};
use gslb_state::{EndpointState, State, Subject};
use std::collections::{BTreeMap, HashMap, HashSet};

/// Maximum number of endpoints that a note about missing verdicts names.
const NAMED_ENDPOINTS_MAX: usize = 10;

/// The latest probe results.
pub(crate) struct Remarks<'p> {
    by_endpoint: HashMap<&'p str, Vec<&'p ProbeLine>>,
    /// The few endpoints with an [unusual](is_unusual) probe. The findings need not look up any other.
    unusual: HashSet<&'p str>,
}

impl<'p> Remarks<'p> {
    pub(crate) fn new(probes: impl IntoIterator<Item = &'p ProbeLine>) -> Self {
        let mut by_endpoint: HashMap<&str, Vec<&ProbeLine>> = HashMap::new();
        let mut unusual = HashSet::new();
        for probe in probes {
            by_endpoint.entry(&probe.endpoint).or_default().push(probe);
            if is_unusual(probe) {
                unusual.insert(probe.endpoint.as_str());
            }
        }
        for probes in by_endpoint.values_mut() {
            probes.sort_by_key(|probe| (&probe.monitor, probe.node));
        }
        Self { by_endpoint, unusual }
    }

    pub(crate) fn probes(&self, id: &EndpointId) -> &[&'p ProbeLine] {
        self.by_endpoint.get(id.as_str()).map_or(&[], Vec::as_slice)
    }

    /// Returns all probes of an endpoint if one of them is unusual, and otherwise none.
    fn probes_if_unusual(&self, id: &EndpointId) -> &[&'p ProbeLine] {
        if self.unusual.contains(id.as_str()) { self.probes(id) } else { &[] }
    }

    /// Returns the warning of a passing probe, such as a certificate that expires soon.
    fn warning(&self, id: &EndpointId) -> Option<&'p str> {
        let passing = self
            .probes_if_unusual(id)
            .iter()
            .copied()
            .filter(|probe| probe.phase == ProbePhase::Up);
        passing.filter_map(|probe| probe.warning.as_deref()).min()
    }

    /// Describes the share of an endpoint's servers that are up, if `partial_weight` acts on that share.
    fn reduced_share(&self, state: &State, pool: &Pool, endpoint: &Endpoint) -> Option<String> {
        let percent = *state.server_shares.get(&endpoint.id)?;
        if !pool.partial_weight || percent >= 100 || !is_in_service(state, pool, endpoint) {
            return None;
        }

        let probe = self.probes(&endpoint.id).iter().find(|probe| probe.servers_up.is_some());
        let reason = probe.map_or_else(String::new, |probe| format!(": {}", probe.reason));
        Some(format!("partial_weight reduces its weight to {percent} %{reason}"))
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
        let Some(votes) = state.health.votes.get(id) else { return reason };
        for probe in self.probes(id) {
            let Some(vote) = votes.get(&probe.node).filter(|vote| !vote.up) else { continue };
            match (&probe.phase, &probe.warning) {
                (ProbePhase::Down | ProbePhase::Unknown, Some(cause)) => {
                    return format!("{cause} (down until a probe passes; first failure: {reason})");
                }
                (ProbePhase::Down, None) if !vote.reason.contains(probe.reason.as_str()) => {
                    return format!("{} (first failure: {reason})", probe.reason);
                }
                _ => {}
            }
        }
        reason
    }

    /// Returns the inconclusive probes of an endpoint, and then of its addresses, for which no node has a result.
    pub(crate) fn inconclusive(
        &self,
        id: &EndpointId,
    ) -> impl Iterator<Item = (Option<&'p String>, &'p ProbeLine)> {
        // The results of all nodes, by address and monitor. The endpoint itself has no address.
        let mut results = BTreeMap::<_, Vec<&'p ProbeLine>>::new();
        for &probe in self.probes_if_unusual(id) {
            results.entry((None, &probe.monitor)).or_default().push(probe);
            for (address, line) in &probe.addresses {
                results.entry((Some(address), &line.monitor)).or_default().push(line);
            }
        }

        let mut inconclusive = Vec::new();
        for ((address, _), lines) in results {
            if lines.iter().all(|line| line.inconclusive_ms.is_some()) {
                inconclusive.extend(lines.into_iter().map(|line| (address, line)));
            }
        }
        inconclusive.into_iter()
    }

    pub(super) fn findings(&self, state: &State, now_ms: u64) -> Vec<Finding> {
        let mut findings = self.share_notes(state);
        findings.extend(self.probe_findings(state));
        findings.extend(self.no_verdict_notes(state, now_ms));
        findings.extend(self.lapse_note(state));
        findings
    }

    /// Returns one finding for each distinct warning of passing probes. An expiring certificate will fail the probe.
    /// Probes without TLS only remark on a setup that may be intended, such as a disabled frontend, and get a note.
    fn probe_findings(&self, state: &State) -> Vec<Finding> {
        let mut groups: BTreeMap<(&str, bool), Vec<&EndpointId>> = BTreeMap::new();
        for (_, endpoint) in state.config.endpoints() {
            if let Some(warning) = self.warning(&endpoint.id) {
                let has_tls = is_probed_with_tls(state, &endpoint.id);
                groups.entry((warning, has_tls)).or_default().push(&endpoint.id);
            }
        }

        let mut findings = Vec::new();
        for ((warning, has_tls), ids) in groups {
            let Some(first) = ids.first() else { continue };
            let problem = format!("endpoint {}: {warning}", first_and_more(&ids));
            findings.push(if has_tls {
                // The warning counts the days until the expiry, so it changes more often than the group does.
                Finding::warning(WarningCode::Probe, "tls", problem).object(first)
            } else {
                Finding::note(WarningCode::Probe, "remark", problem).group(warning)
            });
        }
        findings
    }

    /// Names the endpoints that have been in service without a verdict for longer than their detection time.
    fn no_verdict_notes(&self, state: &State, now_ms: u64) -> Vec<Finding> {
        let mut by_reason: BTreeMap<&str, Vec<Subject>> = BTreeMap::new();
        for (pool, endpoint) in state.config.endpoints() {
            if !pool.is_monitored(endpoint) {
                continue;
            }
            let Some(missing) = self.missing_verdict(state, &endpoint.id, now_ms) else { continue };
            if missing.for_ms > detection_ms(state, pool, endpoint)
                && is_in_service(state, pool, endpoint)
                && state.degradation_of(&missing.subject).is_none()
                && !is_excluded_address(state, &missing.subject)
            {
                by_reason.entry(missing.reason).or_default().push(missing.subject);
            }
        }

        let mut notes = Vec::new();
        for (reason, subjects) in by_reason {
            let listed = abbreviated_list(&subjects, NAMED_ENDPOINTS_MAX);
            let problem = format!("endpoint {listed}: in service without a verdict: {reason}");
            notes.push(Finding::note(WarningCode::Probe, "no_verdict", problem).group(reason));
        }
        notes
    }

    /// Returns the verdict that an endpoint lacks, or else the one that an address of it has lacked for the longest.
    fn missing_verdict(
        &self,
        state: &State,
        id: &EndpointId,
        now_ms: u64,
    ) -> Option<MissingVerdict<'p>> {
        let longest = self
            .inconclusive(id)
            .max_by_key(|(address, probe)| (address.is_none(), probe.inconclusive_ms));
        if let Some((address, probe)) = longest {
            let address = address.and_then(|text| text.parse().ok());
            return Some(MissingVerdict {
                subject: Subject { endpoint: id.clone(), address },
                for_ms: probe.inconclusive_ms,
                reason: probe.warning.as_deref().unwrap_or_default(),
            });
        }
        if state.health.agreed.contains_key(id) {
            return None;
        }

        let applied_ms = state.applied.iter().next_back().map_or(0, |applied| applied.at_ms);
        Some(MissingVerdict {
            subject: Subject::from(id),
            for_ms: now_ms.checked_sub(applied_ms),
            reason: "too few nodes have a result or a heartbeat",
        })
    }

    /// Returns a note about the healthy endpoints that keep failing a tenth of their probes.
    fn lapse_note(&self, state: &State) -> Option<Finding> {
        let mut flaky = Vec::new();
        for (pool, endpoint) in state.config.endpoints() {
            if self.probes_if_unusual(&endpoint.id).iter().copied().any(keeps_failing)
                && is_in_service(state, pool, endpoint)
                && state.degraded(pool, endpoint).is_none()
            {
                flaky.push(&endpoint.id);
            }
        }
        if flaky.is_empty() {
            return None;
        }

        let problem = format!(
            "endpoint {}: about a tenth of the probes fail, or more, but it stays in service",
            first_and_more(&flaky)
        );
        let advice = "To move its clients, lower the monitor's `degrade`. For details";
        let note = Finding::note(WarningCode::Probe, "lapses", problem);
        Some(note.command(advice, "gslbctl health --probes"))
    }

    /// Returns one note for each pool and region in which `partial_weight` acts on the servers behind endpoints.
    fn share_notes(&self, state: &State) -> Vec<Finding> {
        let mut reduced: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for (pool, endpoint) in state.config.endpoints() {
            if let Some(share) = self.reduced_share(state, pool, endpoint) {
                let description = format!("endpoint {}: {share}", endpoint.id);
                reduced.entry((&pool.id, &endpoint.region)).or_default().push(description);
            }
        }

        let mut notes = Vec::new();
        for ((pool, region), descriptions) in reduced {
            let problem = match descriptions.as_slice() {
                [] => continue,
                [only] => only.clone(),
                [first, others @ ..] => {
                    format!("{first} ({} more in region {region} of pool {pool})", others.len())
                }
            };
            let note = Finding::note(WarningCode::PartialWeight, "reduced", problem);
            notes.push(note.object(format!("{pool}/{region}")));
        }
        notes
    }
}

/// An endpoint or address for which the nodes have no verdict.
struct MissingVerdict<'p> {
    subject: Subject,
    for_ms: Option<u64>,
    reason: &'p str,
}

fn is_in_service(state: &State, pool: &Pool, endpoint: &Endpoint) -> bool {
    state.endpoint_state(pool, endpoint).0 == EndpointState::Up
}

fn is_probed_with_tls(state: &State, id: &EndpointId) -> bool {
    let Some(monitor) = state.config.monitor_by_endpoint(id) else { return false };
    state.config.leaves(monitor).iter().any(|leaf| leaf.check.tls().is_some())
}

fn is_excluded_address(state: &State, subject: &Subject) -> bool {
    let Some(address) = subject.address else { return false };
    let excluded = state.excluded_addresses.get(&subject.endpoint);
    excluded.is_some_and(|excluded| excluded.contains_key(&address))
}

/// Returns the time within which every node has a verdict on an endpoint, or `None` if the endpoint has no monitor.
fn detection_ms(state: &State, pool: &Pool, endpoint: &Endpoint) -> Option<u64> {
    let monitor = state.config.monitor_of(pool, endpoint)?;
    state.config.leaves(monitor).iter().map(|leaf| leaf.verdict_spread_ms()).max()
}

/// Returns whether a probe has a warning, keeps failing, or has no result for its endpoint or for an address.
fn is_unusual(probe: &ProbeLine) -> bool {
    probe.warning.is_some()
        || keeps_failing(probe)
        || probe.inconclusive_ms.is_some()
        || probe.addresses.values().any(|address| address.inconclusive_ms.is_some())
}

/// Returns whether about a tenth of the probes fail, in a sample that is large enough.
fn keeps_failing(probe: &ProbeLine) -> bool {
    probe.probes >= 30 && probe.lapses_permille >= 90 && probe.errors_permille >= 90
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::finding::texts;
    use crate::control::live::test_node::{declared, traffic_file};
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
        let warnings = Remarks::new(&passing).probe_findings(&state);
        assert_eq!(texts(&warnings), ["endpoint web-fra-1 and 1 more: expires"]);
        assert!(warnings[0].is_note());
        let untried = [probe("web-fra-1", ProbePhase::Unknown, "no route")];
        assert!(Remarks::new(&untried).probe_findings(&state).is_empty());
    }

    #[test]
    fn endpoint_without_any_verdict_is_named_after_its_detection_time() {
        let file = traffic_file().replace("id = \"web\"\n", "id = \"web\"\nmonitor = 'm'\n");
        let state = declared(&(file + "[[monitors]]\nid = 'm'\nkind = 'http'"));
        let line = |inconclusive_ms| ProbeLine {
            inconclusive_ms,
            ..probe("web-fra-1", ProbePhase::Unknown, "no route")
        };
        let notes = |times: [_; 2]| {
            texts(&Remarks::new(&times.map(line)).no_verdict_notes(&state, 0)).concat()
        };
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
            texts(&Remarks::new(std::slice::from_ref(&line)).share_notes(&state))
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
            has_reply: false,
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
