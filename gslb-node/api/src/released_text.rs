//! Facts that released nodes report only as text.
//!
//! Clients interpret the wording of a node's messages here and nowhere else. Nodes build those messages from the
//! constants below, which must not change.

use crate::{ErrorBody, ErrorCode, ExplainedEndpoint, NodeReport, TurnLine};
use gslb_state::health::is_brake_reason;

/// The text that follows the name of an expired certificate or secondary zone in a warning.
pub const HAS_EXPIRED: &str = "has expired";

/// The prefix of the status summary of a cluster without warnings.
pub const ALL_WELL: &str = "All well: ";

/// The prefix of the error message for an unknown API path.
pub const NO_SUCH_PATH: &str = "there is no such path";

/// The prefix of an endpoint's state text if the endpoint fails its health checks but is still included in answers.
pub const FAILING: &str = "failing";

/// Returns whether a warning reports that a certificate or secondary zone has expired.
pub fn reports_expiry(warning: &str) -> bool {
    warning.contains(&format!(" {HAS_EXPIRED}"))
}

/// Returns whether a warning repeats the disk space from a node's report. Its code is the same as for other problems.
pub fn reports_disk_space(warning: &str, report: &NodeReport) -> bool {
    warning.ends_with(&report.space.to_string())
}

/// Returns a status summary without its leading [`ALL_WELL`].
pub fn without_all_well(summary: &str) -> &str {
    summary.strip_prefix(ALL_WELL).unwrap_or(summary)
}

/// Returns whether an error means that the node does not have the requested API path. This checks the message, because
/// a missing object has the same error code.
pub fn is_unknown_path(error: &ErrorBody) -> bool {
    error.code == ErrorCode::NotFound && error.message.starts_with(NO_SUCH_PATH)
}

/// Returns whether an endpoint is in answers although it fails its health checks.
pub fn is_failing(endpoint: &ExplainedEndpoint) -> bool {
    endpoint.state.starts_with(FAILING)
}

/// Returns whether an older node reports an endpoint as up that only the mass-failure brake keeps in the answers.
pub fn is_held_by_brake(transition: &TurnLine) -> bool {
    transition.up && is_brake_reason(&transition.reason)
}

/// Splits a warning into the problem and the `gslbctl` command that it recommends, if any.
pub fn split_command(warning: &str) -> (&str, Option<String>) {
    match warning.split_once(": gslbctl ") {
        Some((problem, arguments)) => (problem, Some(format!("gslbctl {arguments}"))),
        None => (warning, None),
    }
}

/// Returns those of the node names that a warning contains as whole words.
pub fn named_nodes<'n>(warning: &str, names: impl Iterator<Item = &'n str>) -> Vec<String> {
    let words = || warning.split(' ').map(|it| it.trim_matches(['.', ',', ':', ';', '(', ')']));
    names.filter(|name| words().any(|word| word == *name)).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_released_status_texts() {
        assert!(reports_expiry("secondary zone a.example. has expired"));
        assert!(!reports_expiry("secondary zone a.example. has not been transferred yet"));
        assert_eq!(without_all_well("All well: 1 zone served."), "1 zone served.");
        assert_eq!(without_all_well("fra is down"), "fra is down");
        let command = Some("gslbctl unfreeze".to_owned());
        assert_eq!(split_command("web is frozen: gslbctl unfreeze"), ("web is frozen", command));
        assert_eq!(split_command("fra is down"), ("fra is down", None));
    }

    #[test]
    fn reads_released_transition_of_the_brake() {
        let state = |reason: &str| {
            let line = serde_json::json!({ "index": 1, "at_ms": 1, "endpoint": "a", "up": true, "ups": 0, "downs": 1,
                "reason": reason });
            serde_json::from_value::<TurnLine>(line).unwrap().state().as_str()
        };
        assert_eq!(state("health is frozen: too many endpoints failed at once"), "failing");
        assert_eq!(state("the brake: too much of every region fell at once"), "failing");
        assert_eq!(state("HTTP 200"), "up");
    }

    #[test]
    fn reads_released_unknown_path_error() {
        let not_found = |message: &str| ErrorBody::new(ErrorCode::NotFound, message);
        assert!(is_unknown_path(&not_found("there is no such path; the API is under /v1")));
        assert!(!is_unknown_path(&not_found("there is no region fra")));
    }

    #[test]
    fn reads_released_endpoint_state() {
        let endpoint = |state: &str| ExplainedEndpoint {
            degraded: None,
            id: "web-fra-1".to_owned(),
            target: "192.0.2.1".to_owned(),
            weight: 1,
            state: state.to_owned(),
            given: true,
        };
        assert!(is_failing(&endpoint("failing (by probes)")));
        assert!(!is_failing(&endpoint("up (by probes)")));
    }

    #[test]
    fn only_a_whole_name_identifies_a_node() {
        let named = |text| named_nodes(text, ["n1"].into_iter());
        assert_eq!(named("voters: n2, n1. Start them"), ["n1"]);
        assert!(named("n10 and n1.example. and n1-b").is_empty());
    }
}
