//! Sets the retention of the audit trail.

use crate::changes::{RequestContext, Result, optional_duration};
use gslb_state::Command;
use gslb_state::audit_retention::{Limits, SetAuditRetention};
use serde::{Deserialize, Serialize};

/// The retention limits of the audit trail. A request replaces both previous limits. If neither is set, all records are
/// kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct AuditRetentionRequest {
    /// The maximum number of records to keep, at least 1000. The oldest records are deleted first.
    pub max_records: Option<u64>,
    /// The maximum age of a record, such as `400d`, at least one day. Older records are deleted.
    pub max_age: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl AuditRetentionRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let max_age_ms = optional_duration("max_age", self.max_age.as_ref())?;
        let limits = Limits { max_records: self.max_records, max_age_ms };
        Ok(Command::SetAuditRetention(SetAuditRetention { limits, reason: self.reason }))
    }
}
