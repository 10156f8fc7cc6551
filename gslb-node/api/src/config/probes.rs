//! The results and the progress of the probes that precede a configuration change.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The results of probing the new and changed endpoints and fallback addresses of a configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ProbeSummary {
    /// The number of endpoints and fallback addresses whose probes are new or changed.
    pub changed: usize,
    /// The number of those that were probed. A large change probes a sample, and a preview without `probe` none.
    pub probed: usize,
    /// The number of probed endpoints that are up by the quorum of their monitor.
    pub passed: usize,
    /// The number of probed endpoints that are down by the quorum of their monitor.
    pub failed: usize,
    /// The names of the nodes that sent results.
    pub nodes: Vec<String>,
    /// The names of the nodes that sent no results, because they are unreachable or abstain.
    pub missing_nodes: Vec<String>,
    /// Up to 20 endpoints that failed or have no result, worst first.
    pub results: Vec<ProbeResult>,
    /// The number of further endpoints that failed or have no result.
    pub unlisted: usize,
}

/// An endpoint or a fallback address that failed its probes, or has no result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ProbeResult {
    /// The ID of the pool.
    pub pool: String,
    /// The ID of the endpoint; null for a fallback address.
    pub endpoint: Option<String>,
    /// The address or host name that answers would contain.
    pub target: String,
    /// True for an observed failure, and false if there is no result.
    pub failed: bool,
    /// The reason for the failure, or for the missing result.
    pub reason: String,
}

/// The probes that a node is running for one change or preview.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ProbeProgress {
    /// The number of endpoints and fallback addresses that are being probed.
    pub endpoints: usize,
    /// The number of nodes that probe.
    pub nodes: usize,
    /// The number of nodes that have finished.
    pub nodes_done: usize,
    /// The duration of the slowest probe and its retry, in ms.
    pub limit_ms: u64,
}

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

impl ProbeSummary {
    /// Returns one line with the numbers of results, or `None` if the change has nothing to probe.
    pub fn headline(&self) -> Option<String> {
        let Self { changed, probed, passed, failed, .. } = *self;
        let mut endpoints = counted(changed, "new or changed endpoint");
        if probed == 0 {
            return (changed > 0).then(|| format!("{endpoints} not probed: add --probe"));
        }
        if probed < changed {
            endpoints = format!("{probed} of {endpoints}");
        }
        let unknown = probed.saturating_sub(passed + failed);
        let counts = [(passed, "passed"), (failed, "failed"), (unknown, "without a result")];
        let counts = counts.iter().filter(|(count, _)| *count > 0);
        let counts: Vec<String> = counts.map(|(count, word)| format!("{count} {word}")).collect();
        let nodes = counted(self.nodes.len(), "node");
        let mut line = format!("probed {endpoints} from {nodes}: {}", counts.join(", "));
        if !self.missing_nodes.is_empty() {
            line = format!("{line}; no results from {}", self.missing_nodes.join(", "));
        }
        Some(line)
    }

    /// Returns a line for each listed result, and one for the others.
    pub fn result_lines(&self) -> Vec<String> {
        let more =
            (self.unlisted > 0).then(|| format!("{} more failed or had no result", self.unlisted));
        self.results.iter().map(ToString::to_string).chain(more).collect()
    }
}

impl fmt::Display for ProbeResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { pool, endpoint, target, failed, reason } = self;
        match endpoint {
            Some(id) => write!(f, "endpoint {id} ({target})"),
            None => write!(f, "fallback {target} of pool {pool}"),
        }?;
        write!(f, " {}: {reason}", if *failed { "fails" } else { "has no probe result" })
    }
}

impl fmt::Display for ProbeProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (endpoints, nodes) = (counted(self.endpoints, "endpoint"), counted(self.nodes, "node"));
        let (seconds, done) = (self.limit_ms.div_ceil(1_000), self.nodes_done);
        write!(f, "probing {endpoints}, which takes up to {seconds} s: {done} of {nodes} done")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headline_names_the_sample_and_missing_nodes() {
        let mut report = ProbeSummary::default();
        assert_eq!(report.headline(), None);
        report.changed = 1;
        assert_eq!(report.headline().unwrap(), "1 new or changed endpoint not probed: add --probe");
        let (nodes, missing_nodes) = (vec!["a".into(), "b".into()], vec!["c".into()]);
        report =
            ProbeSummary { changed: 40, probed: 32, passed: 31, nodes, missing_nodes, ..report };
        assert_eq!(
            report.headline().unwrap(),
            "probed 32 of 40 new or changed endpoints from 2 nodes: 31 passed, 1 without a result; no results from c"
        );
    }
}
