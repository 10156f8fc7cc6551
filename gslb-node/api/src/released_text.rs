//! Facts that nodes report only as text.
//!
//! Clients interpret the wording of a node's messages here and nowhere else. Nodes build those messages from the
//! constants below, which must not change.

use crate::ExplainedEndpoint;

/// The text that follows the name of an expired certificate or secondary zone in a warning. `gslbctl doctor`
/// of version 0.8 searches for it.
pub const HAS_EXPIRED: &str = "has expired";

/// The prefix of the status summary of a cluster without warnings.
pub const ALL_WELL: &str = "All well: ";

/// The prefix of an endpoint's state text if the endpoint fails its health checks but is still included in answers.
pub const FAILING: &str = "failing";

/// Returns a status summary without its leading [`ALL_WELL`].
pub fn without_all_well(summary: &str) -> &str {
    summary.strip_prefix(ALL_WELL).unwrap_or(summary)
}

/// Returns whether an endpoint is in answers although it fails its health checks.
pub fn is_failing(endpoint: &ExplainedEndpoint) -> bool {
    endpoint.state.starts_with(FAILING)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_released_status_texts() {
        assert_eq!(without_all_well("All well: 1 zone served."), "1 zone served.");
        assert_eq!(without_all_well("fra is down"), "fra is down");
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
}
