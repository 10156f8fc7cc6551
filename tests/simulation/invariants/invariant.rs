//! The `Invariant` trait, and the list of all invariants.

use super::{
    acknowledged, cluster_time, commit_monotonic, committed_health, election_safety, equal_state,
    feed, flap_storm, leader_completeness, log_matching, lone_probing_node, observers,
    safety_rules,
};
use crate::checker::{ClusterSample, Published};
use crate::lab::Lab;
use crate::plan::Plan;

/// A property that must hold throughout a run. Each implementation stores the history that it needs.
pub(crate) trait Invariant: Send {
    /// Returns the name under which a violation is reported.
    fn name(&self) -> &'static str;

    fn check_sample(&mut self, _sample: &ClusterSample) -> Result<(), String> {
        Ok(())
    }

    fn check_published(&mut self, _published: &Published) -> Result<(), String> {
        Ok(())
    }

    /// Checks the run as a whole, after the nodes have converged.
    fn finish(&mut self, _lab: &Lab) -> Result<(), String> {
        Ok(())
    }
}

pub(crate) fn all(plan: &Plan) -> Vec<Box<dyn Invariant>> {
    vec![
        Box::new(election_safety::ElectionSafety::new(plan.liar)),
        Box::new(log_matching::LogMatching::default()),
        Box::new(leader_completeness::LeaderCompleteness::default()),
        Box::new(commit_monotonic::CommitMonotonic::default()),
        Box::new(equal_state::EqualState::default()),
        Box::new(feed::Feed::default()),
        Box::new(observers::Observers::default()),
        Box::new(committed_health::CommittedHealth::default()),
        Box::new(lone_probing_node::LoneProbingNode::new(&plan.endpoints)),
        Box::new(flap_storm::FlapStorm::default()),
        Box::new(cluster_time::ClusterTime::default()),
        Box::new(safety_rules::SafetyRules::default()),
        Box::new(acknowledged::Acknowledged),
    ]
}
