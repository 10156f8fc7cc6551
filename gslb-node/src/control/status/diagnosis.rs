//! Gives the model test in `tests/properties` the parts of `status` that follow from a state alone.

use super::clients::CurrentAnswers;
use super::regions::regions;
use super::summary::SummaryInputs;
use crate::capacity::balancers::RegionLoads;
use crate::control::warnings::overrides::forced_warnings;
use crate::control::warnings::pools::failback_warnings;
use crate::control::warnings::suspects::Suspects;
use crate::dns::cluster_servfail::ClusterServfail;
use crate::health::detours;
use crate::health::warnings::frozen_alarms;
use crate::incidents::grouping::Incident;
use gslb_api::IncidentLine;
use gslb_state::State;
use gslb_state::history::RecentChanges;

impl crate::Fuzzing {
    /// Returns the incidents, and the first line followed by the warnings that suggest a change or concern paths.
    pub fn diagnose(state: &State) -> (Vec<IncidentLine>, Vec<String>) {
        let (answers, now_ms) = (&CurrentAnswers::from_state(state), state.time_ms);
        let suspects = &Suspects::new(&mut RecentChanges::default(), answers, now_ms);
        let inputs = SummaryInputs {
            answers,
            now_ms,
            regions: &regions(answers, &[], &RegionLoads::new()),
            down: &[],
            nodes: &[],
            warnings: &[],
            codes: &[],
            suspects,
            servfail: &ClusterServfail::default(),
            stale_reason: None,
            lost_quorum: None,
        };
        let frozen = frozen_alarms(state, |pool| suspects.of_pool(pool));
        let warnings = [
            suspects.warnings(state),
            frozen,
            detours::findings(state, false),
            detours::findings(state, true),
            failback_warnings(state, now_ms),
            forced_warnings(state, None),
        ];
        let texts =
            [inputs.summary()].into_iter().chain(warnings.into_iter().flatten().map(|it| it.text));
        (answers.incidents.iter().map(Incident::line).collect(), texts.collect())
    }
}
