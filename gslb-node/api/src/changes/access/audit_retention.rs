//! Sets the retention of the audit trail.

use crate::changes::{Asked, Result, optional_duration};
use gslb_state::Command;
use gslb_state::audit_retention::{Limits, SetAuditRetention};
use serde::{Deserialize, Serialize};

/// The limits of the audit trail. They replace both previous limits; without any, all records are kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditRetentionRequest {
    /// Records beyond this number of the newest ones are deleted; at least 1000.
    pub max_records: Option<u64>,
    /// Records older than this are deleted, such as `400d`; at least one day.
    pub max_age: Option<String>,
    /// The reason, for the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl AuditRetentionRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let max_age_ms = optional_duration("max_age", self.max_age.as_ref())?;
        let limits = Limits { max_records: self.max_records, max_age_ms };
        Ok(Command::SetAuditRetention(SetAuditRetention { limits, reason: self.reason }))
    }
}
