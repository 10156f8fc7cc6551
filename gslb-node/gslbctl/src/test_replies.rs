//! Replies of a node, for unit tests.

use gslb_api::StatusReply;
use serde_json::{Value, json};

/// Returns the status of a calm cluster without regions and nodes, in which the fields of `changed` are replaced.
pub(crate) fn status(changed: &Value) -> StatusReply {
    let mut status = json!({
        "summary": "All well: 2 regions up.", "cluster": "prod", "asked": 1, "revision": "1.42",
        "consistency": "local", "age_ms": 1, "time_ms": 0, "now_ms": 0, "leader": 1, "config": "1.40",
        "generation": 20, "nodes": [], "regions": [], "down": [], "overrides": [], "drills": [],
        "warnings": [], "codes": [], "findings": [],
    });
    status.as_object_mut().unwrap().extend(changed.as_object().unwrap().clone());
    let mut status: StatusReply = serde_json::from_value(status).unwrap();
    status.judge();
    status
}
