//! Reads the revision that a node serves.

use crate::api::Api;
use serde_json::Value;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Revision(pub(crate) u64, pub(crate) u64);

impl Revision {
    /// Parses a revision such as `1.42`.
    pub(crate) fn read(value: &Value) -> Option<Self> {
        let (history, index) = value.as_str()?.split_once('.')?;
        Some(Self(history.parse().ok()?, index.parse().ok()?))
    }
}

pub(crate) fn served(api: &Api) -> Result<Revision, String> {
    read(&api.get("/v1/node")?)
}

/// Waits up to 500 ms for the node to serve a revision later than the given one, and returns the revision that it
/// serves.
pub(crate) fn served_after(
    api: &Api,
    Revision(history, index): Revision,
) -> Result<Revision, String> {
    read(&api.get(&format!("/v1/node?at_least={history}.{}&wait_ms=500", index + 1))?)
}

fn read(report: &Value) -> Result<Revision, String> {
    Revision::read(&report["served"]).ok_or_else(|| report.to_string())
}
