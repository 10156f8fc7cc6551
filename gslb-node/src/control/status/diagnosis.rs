//! Gives the model test in `tests/properties` the parts of `status` that follow from a state alone.

use super::clients::CurrentAnswers;
use super::overview::incident_lines;
use super::regions::regions;
use super::summary::SummaryInputs;
use crate::capacity::balancers::RegionLoads;
use crate::context::finding::Finding;
use crate::control::warnings::overrides::forced_warnings;
use crate::control::warnings::pools::failback_warnings;
use crate::control::warnings::suspects::Suspects;
use crate::dns::cluster_servfail::ClusterServfail;
use crate::health::{active_sites, brake, detours};
use crate::outcomes::Evidence;
use crate::outcomes::advice::Advisor;
use crate::outcomes::conditions::with_only;
use gslb_api::IncidentLine;
use gslb_model::DnsName;
use gslb_state::ServedState;
use gslb_state::history::RecentChanges;

impl crate::Fuzzing {
    /// Returns the incidents, and the first line followed by the warnings that suggest a change or concern paths.
    pub fn diagnose(state: &ServedState) -> (Vec<IncidentLine>, Vec<String>) {
        let answers = &CurrentAnswers::from_state(state);
        let now_ms = state.time_ms;
        let suspects = &Suspects::new(&mut RecentChanges::default(), answers, now_ms);
        let inputs = SummaryInputs {
            answers,
            now_ms,
            regions: &regions(answers, &[], &RegionLoads::new()),
            down: &[],
            nodes: &[],
            findings: &[],
            suspects,
            servfail: &ClusterServfail::default(),
            stale_reason: None,
            lost_quorum: None,
        };

        let findings = [
            suspects.findings(state),
            brake::findings(state, |pool| suspects.of_pool(pool)),
            detours::findings(state),
            failback_warnings(state, now_ms),
            active_sites::warnings(state, now_ms),
            forced_warnings(state, None),
        ];
        let mut texts = vec![inputs.summary().text];
        texts.extend(findings.iter().flatten().map(Finding::text));

        let evidence =
            Evidence { state, checks: &answers.checks, requests: &answers.requests, now_ms };
        let advisor = Advisor::new(evidence, &[]);
        let incidents = incident_lines(&answers.incidents, &advisor, &answers.facts().stays, true);
        (incidents, texts)
    }

    /// Returns the share of a name's clients that `status` counts as moved, in percent.
    pub fn moved_percent(state: &ServedState, name: &DnsName) -> f64 {
        CurrentAnswers::from_state(&with_only(state, [name])).clients.map_or(0.0, |it| it.away)
    }
}
