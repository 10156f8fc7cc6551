//! `gslbctl status --check`, which reports the cluster's state in the plugin format of Nagios, Icinga, Checkmk and
//! Sensu.

use crate::print::{Output, Tone, plural};
use crate::{CtlError, Result};
use gslb_api::{CheckState, StatusReply};
use serde::Serialize;

/// The state that the plugin reports. The discriminants are the exit codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Severity {
    Ok = 0,
    Warning = 1,
    Critical = 2,
    Unknown = 3,
}

impl Severity {
    fn of(reply: &StatusReply) -> Self {
        match reply.verdict.as_ref().map(|verdict| &verdict.state) {
            Some(CheckState::Ok) => Self::Ok,
            Some(CheckState::Warning) => Self::Warning,
            Some(CheckState::Critical) => Self::Critical,
            Some(CheckState::Unknown | CheckState::Other(_)) | None => Self::Unknown,
        }
    }
}

#[derive(Debug, Serialize)]
pub(crate) struct CheckResult {
    pub(crate) state: Severity,
    pub(crate) summary: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    incidents: Vec<String>,
    warnings: Vec<String>,
    /// Nagios performance data, such as `nodes_up=3;;;0;3`.
    #[serde(skip)]
    figures: String,
}

impl CheckResult {
    pub(crate) fn from_status(reply: &StatusReply) -> Self {
        let state = Severity::of(reply);
        let mut summary = reply.summary.clone();
        if !reply.down.is_empty() {
            // Add the number of down endpoints to the summary. `gslbctl status` does not warn about a down endpoint as
            // long as other endpoints in its region take over.
            summary = format!("{} down. {summary}", plural(reply.down.len(), "endpoint"));
        }
        let reachable = reply.nodes.iter().filter(|node| node.heard).count();
        let (nodes, down, warnings) = (reply.nodes.len(), reply.down.len(), reply.warnings.len());
        let figures =
            format!("nodes_up={reachable};;;0;{nodes} endpoints_down={down} warnings={warnings}");
        let incidents = reply.incidents.iter().map(|incident| incident.text.clone()).collect();
        Self { state, summary, incidents, warnings: reply.warnings.clone(), figures }
    }

    pub(crate) fn unknown(error: &CtlError) -> Self {
        let (summary, warnings) = (error.summary(), Vec::new());
        Self {
            state: Severity::Unknown,
            summary,
            incidents: Vec::new(),
            warnings,
            figures: String::new(),
        }
    }

    /// Prints the result. For any state but OK, returns an error that carries the exit code.
    pub(crate) fn print(&self, output: Output) -> Result<()> {
        // Remove `|` from the texts, because monitoring tools parse everything after it as performance data.
        let text = |text: &str| text.replace('|', "/").replace('\n', " ");
        output.show(self, |o| {
            let state = format!("{:?}", self.state).to_uppercase();
            let bar = if self.figures.is_empty() { "" } else { " | " };
            o.line(&format!("GSLB {state} - {}{bar}{}", text(&self.summary), self.figures));
            let lines = self.incidents.iter().chain(&self.warnings);
            lines.for_each(|line| o.styled_line(Tone::Warn, &text(line)));
        })?;
        match self.state {
            Severity::Ok => Ok(()),
            state => Err(CtlError::ChildExited(state as u8)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_replies;
    use gslb_api::{NodeReport, SIGNATURES_LOW_S, WarningCode};
    use serde_json::{Value, json};

    fn verdict(changed: &Value) -> CheckResult {
        CheckResult::from_status(&test_replies::status(changed))
    }

    #[test]
    fn problems_that_affect_clients_are_critical() {
        let clients = |state: &str| {
            json!({ "clients": { "state": state, "healthy": 0, "failing": 0, "unchecked": 0, "fallback": 0,
                "unanswered": 0, "away": 0, "measured": true } })
        };
        let silent = |member: &str| {
            json!({ "nodes": [{ "id": 2, "name": "b", "raft": "", "api": "", "member": member,
                "seat": gslb_api::NodeLine::default().seat, "leads": false, "heard": false }] })
        };
        let mut in_maintenance = silent("voter");
        in_maintenance["nodes"][0]["seat"]["drained"] = json!(true);
        let reporting = |field: &str, value: Value| {
            let mut reply = silent("voter");
            reply["nodes"][0]["heard"] = json!(true);
            reply["nodes"][0]["report"] = json!(NodeReport::default());
            reply["nodes"][0]["report"][field] = value;
            reply
        };
        let signing = |ends_in_s: u64| {
            reporting(
                "signing",
                json!({ "keys": "k", "ends_in_s": ends_in_s, "for_s": 0, "valid_until_s": 0 }),
            )
        };
        let warning = |code: WarningCode| {
            let finding =
                json!({ "code": code, "severity": code.severity(), "text": "x", "nodes": [] });
            json!({ "warnings": ["x"], "codes": [code], "findings": [finding] })
        };
        for (changed, state) in [
            (json!({}), Severity::Ok),
            (clients("moved"), Severity::Ok),
            (warning(WarningCode::Certificate), Severity::Warning),
            (silent("observer"), Severity::Warning),
            (silent("member"), Severity::Warning),
            (silent("lost"), Severity::Warning),
            (warning(WarningCode::ClusterSplit), Severity::Critical),
            (silent("voter"), Severity::Critical),
            (in_maintenance, Severity::Warning),
            (reporting("halted", json!("the disk is full")), Severity::Critical),
            (signing(SIGNATURES_LOW_S), Severity::Ok),
            (signing(SIGNATURES_LOW_S - 1), Severity::Critical),
            (warning(WarningCode::VerdictsFrozen), Severity::Critical),
            (warning(WarningCode::UnconfirmedLoss), Severity::Critical),
            (warning(WarningCode::Servfail), Severity::Critical),
            (json!({ "leader": null }), Severity::Critical),
            (json!({ "age_ms": 9_000 }), Severity::Critical),
            (clients("failing"), Severity::Critical),
            (clients("unknown"), Severity::Unknown),
        ] {
            assert_eq!(verdict(&changed).state, state, "{changed}");
        }
    }

    #[test]
    fn severity_comes_from_the_node() {
        for (code, severity, state) in [
            ("future", "note", Severity::Ok),
            ("future", "future", Severity::Warning),
            ("servfail", "warning", Severity::Warning),
            ("future", "critical", Severity::Critical),
        ] {
            let mut reply = json!({ "findings": [{ "code": code, "severity": severity, "text": "x", "nodes": [] }] });
            if severity != "note" {
                (reply["warnings"], reply["codes"]) = (json!(["x"]), json!([code]));
            }
            assert_eq!(verdict(&reply).state, state, "{reply}");
        }
    }

    #[test]
    fn verdict_of_the_node_decides_the_state() {
        for (sent, state) in [("critical", Severity::Critical), ("future", Severity::Unknown)] {
            let mut reply = test_replies::status(&json!({}));
            let verdict = json!({ "state": sent, "has_quorum": true });
            reply.verdict = serde_json::from_value(verdict).unwrap();
            assert_eq!(CheckResult::from_status(&reply).state, state);
        }
    }

    #[test]
    fn output_follows_nagios_plugin_format() {
        let down = json!([{ "id": "a", "pool": "web", "region": "fra", "target": "192.0.2.1", "state": "down",
            "reason": "refused" }]);
        let (output, page) = Output::on_page(Some((20, 5)));
        let result =
            verdict(&json!({ "summary": "2 regions up.", "down": down, "warnings": ["a | b\nc"] }))
                .print(output);
        assert_eq!(result.unwrap_err().exit_code(), 1);
        let lines = "GSLB WARNING - 1 endpoint down. 2 regions up. | nodes_up=0;;;0;0 endpoints_down=1 \
                     warnings=1\na / b c\n";
        assert_eq!(page.take(), lines);
    }
}
