//! A node reports changed probe results, and confirms the failures that its own network cannot have caused.

use super::Report;
use super::report_health::Details;
use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::EndpointId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The verdicts of one probing node, with the failures that it has confirmed. A failure is confirmed if the endpoint
/// refused or reset the connection, returned an HTTP status of 500 or above, or timed out while the node could reach
/// its reference hosts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportFailures {
    pub report: Report,
    /// The endpoints in the report that are confirmed to be down.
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
        let details = Details { confirmed: &self.confirmed, ..Details::NONE };
        state.report_health(&self.report, details)?;
        Ok(None)
    }
}
