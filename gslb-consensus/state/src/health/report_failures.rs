//! A node reports probe results that changed, and which endpoints are down whatever its own network does.

use super::Report;
use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::EndpointId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Verdicts of one probing node, with failures that it has confirmed: the endpoint refused or reset the connection or answered
/// with an HTTP status from 500 on, or it is silent while the node reaches its references.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportFailures {
    pub report: Report,
    /// Those of the endpoints which are confirmed to be down.
    pub confirmed: BTreeSet<EndpointId>,
}

impl Change for ReportFailures {
    fn summary(&self, generation: Generation) -> String {
        self.report.summary(generation)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        self.report.before_and_after(before, after)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.report_health(&self.report, &self.confirmed)?;
        Ok(None)
    }
}
