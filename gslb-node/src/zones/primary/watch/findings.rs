//! The warnings, the metric and the lag of secondary servers that do not follow.

use super::Server;
use super::progress::{Lag, Problem, ProblemKind};
use super::requests::RefusedRequest;
use crate::context::consistency::has_lost_quorum;
use crate::context::finding::Finding;
use crate::context::text::format_span;
use crate::zones::Zones;
use crate::zones::primary::remote::Response;
use crate::zones::refusals::Cause;
use gslb_api::{LagLine, LagState, WarningCode};
use gslb_state::State;
use std::collections::BTreeMap;
use tokio::time::Instant;

const INSTALL_KEY: &str = "Install the current key on the secondary, or import its key";
const IMPORT_KEY: &str = "gslbctl key add NAME --import FILE";
const FORCE_TRANSFER: &str = "Check that it has no other primary, and that no unreachable member has taken over. \
                              Then force a full transfer there, such as with rndc retransfer";

#[derive(Default)]
pub(in crate::zones) struct Findings {
    /// For each server with problems, the most specific problem and the number of other zones with a problem.
    worst: BTreeMap<Server, (Problem, usize)>,
    lags: BTreeMap<Server, Vec<Lag>>,
}

impl Findings {
    /// Replaces the finding for a server, and logs when its kind changes.
    pub(super) fn set(&mut self, server: &Server, worst: Option<(Problem, usize)>, lags: Vec<Lag>) {
        self.lags.insert(server.clone(), lags);
        let before = self.worst.remove(server).map(|(problem, _)| problem.kind);
        let Some((problem, others)) = worst else {
            if before.is_some() {
                tracing::info!(secondary = server.name, "the secondary follows again");
            }
            return;
        };
        if before != Some(problem.kind) {
            let reason = describe(server, &problem, others, None).text();
            tracing::warn!(secondary = server.name, reason, "the secondary does not follow");
        }
        self.worst.insert(server.clone(), (problem, others));
    }

    pub(super) fn retain(&mut self, keep: impl Fn(&Server) -> bool) {
        self.lags.retain(|server, _| keep(server));
        self.worst.retain(|server, _| keep(server));
    }
}

impl Zones {
    /// Returns the zones that the servers did not follow at their last check.
    pub(in crate::zones) fn secondary_lags(&self) -> Vec<LagLine> {
        let is_stale = has_lost_quorum(&self.context.cluster.status());
        let mut lines = Vec::new();
        for (server, lags) in &self.findings.lock().lags {
            lines.extend(lags.iter().map(|lag| LagLine {
                secondary: server.name.clone(),
                zone: lag.zone.to_string(),
                address: server.address,
                serial: lag.theirs,
                lag_ms: u64::try_from(lag.since.elapsed().as_millis()).unwrap_or(u64::MAX),
                state: match lag.problem {
                    None => LagState::Pending,
                    Some(ProblemKind::Behind) => LagState::Behind,
                    Some(ProblemKind::Ahead) => LagState::Ahead,
                    Some(ProblemKind::Key) => LagState::Key,
                },
            }));
        }
        // A node without a quorum may itself be behind.
        lines.retain(|line| !(is_stale && line.state == LagState::Ahead));
        lines
    }

    /// Returns the kind and the warning for each server that does not follow. The warning is `None` if the warning
    /// about unanswered NOTIFY messages covers the problem.
    fn failing_secondaries(&self, state: &State) -> Vec<(ProblemKind, Option<Finding>)> {
        let (now, is_stale) = (Instant::now(), has_lost_quorum(&self.context.cluster.status()));
        let refused = |name: &str| self.secondary_requests.lock().last_refused(name, now);
        let (mut findings, silent) = (self.findings.lock().worst.clone(), self.silent().clone());
        // A node without a quorum may itself be behind.
        findings.retain(|_, (problem, _)| !(is_stale && problem.kind == ProblemKind::Ahead));
        let mut failing = Vec::new();
        // Only its own requests reveal the key of a secondary that gets no NOTIFY.
        for (name, _) in state.secondaries.iter().filter(|(_, known)| known.notify.is_empty()) {
            if let Some(request) = refused(name).filter(|request| request.has_wrong_key) {
                findings.remove(&Server { name: name.clone(), address: None });
                let problem = format!("secondary {name} gets no zones");
                let warning =
                    Finding::warning(WarningCode::Secondary, "wrong-key", problem).object(name);
                failing.push((ProblemKind::Key, Some(with_own_refusal(warning, request))));
            }
        }
        for (server, (problem, others)) in &findings {
            let is_covered = problem.notify == Some(Response::Silent)
                && server.address.is_some_and(|at| silent.contains(&(server.name.clone(), at)));
            let warning = describe(server, problem, *others, refused(&server.name));
            failing.push((problem.kind, (!is_covered).then_some(warning)));
        }
        failing
    }

    pub(in crate::zones) fn failing_secondary_warnings(&self, state: &State) -> Vec<Finding> {
        self.failing_secondaries(state).into_iter().filter_map(|(_, warning)| warning).collect()
    }

    /// Returns the number of servers for each value of the metric label `problem`.
    pub(in crate::zones) fn failing_secondary_counts(
        &self,
        state: &State,
    ) -> [(&'static str, f64); 3] {
        let failing = self.failing_secondaries(state);
        let count = |kind| failing.iter().filter(|(found, _)| *found == kind).count() as f64;
        [
            ("key", count(ProblemKind::Key)),
            ("ahead", count(ProblemKind::Ahead)),
            ("behind", count(ProblemKind::Behind)),
        ]
    }
}

/// Returns a warning with the problem, its cause and its remedy. It contains no strings from the secondary.
fn describe(
    server: &Server,
    problem: &Problem,
    others: usize,
    refused: Option<RefusedRequest>,
) -> Finding {
    let Problem { zone, own, .. } = problem;
    let at = server.address.map_or_else(String::new, |address| format!(" at {address}"));
    let span = format_span(problem.since.elapsed().as_secs());
    let more = match others {
        0 => String::new(),
        1 => " (1 more zone is affected)".to_owned(),
        _ => format!(" ({others} more zones are affected)"),
    };
    let state = match (problem.kind, problem.theirs) {
        (ProblemKind::Key, Some(theirs)) if theirs != *own => {
            format!("rejects the TSIG key, and has serial {theirs} of {zone} instead of {own}")
        }
        (ProblemKind::Key, _) => {
            format!("rejects the TSIG key, so changes of {zone} cannot reach it")
        }
        (ProblemKind::Ahead, Some(theirs)) => {
            format!("ignores changes of {zone}, because its serial {theirs} is ahead of {own}")
        }
        (_, Some(theirs)) => {
            format!("has been behind for {span}, with serial {theirs} of {zone} instead of {own}")
        }
        (_, None) => format!("has not been seen with serial {own} of {zone} for {span}"),
    };

    let subject = format!("{}{at}", server.name);
    let description = format!("secondary {subject} {state}{more}");
    let warning =
        Finding::warning(WarningCode::Secondary, "not-following", description).object(subject);
    match (problem.kind, refused) {
        (ProblemKind::Ahead, _) => warning.advice(FORCE_TRANSFER),
        (ProblemKind::Behind, Some(request)) if problem.notify != Some(Response::NotAuth) => {
            with_own_refusal(warning, request)
        }
        _ => with_notify_advice(warning, problem.notify),
    }
}

/// Adds the advice for a request of the secondary that this node refused.
fn with_own_refusal(warning: Finding, request: RefusedRequest) -> Finding {
    let (source, reason) = (request.source, request.cause.description());
    let refusal = format!("This node refused its request from {source}, because {reason}");
    let remedy = match request.cause {
        Cause::BadKey | Cause::BadSignature => {
            return warning.change(format!("{refusal}. {INSTALL_KEY}"), IMPORT_KEY);
        }
        Cause::BadTime => "Synchronize the clocks",
        Cause::NotAllowed => {
            let advice = format!("{refusal}. Compare its key and address with KEY and FROM");
            return warning.command(advice, "gslbctl secondary list");
        }
        Cause::NeedsTls => "Enable TLS for transfers on the secondary",
        _ => "Check the log of this node",
    };
    warning.advice(format!("{refusal}. {remedy}"))
}

/// Adds the advice for the response to a NOTIFY. `None` stands for a secondary without a NOTIFY address.
fn with_notify_advice(warning: Finding, response: Option<Response>) -> Finding {
    let advice = match response {
        Some(Response::BadSignature) => {
            return warning
                .change(format!("It has another secret (BADSIG). {INSTALL_KEY}"), IMPORT_KEY);
        }
        Some(Response::Error(code)) => {
            return warning.advice(format!("It answers NOTIFY with RCODE {code}. Check its log"));
        }
        Some(Response::BadKey) => {
            "It lacks the key, has another algorithm, or does not accept the key from this node (BADKEY). \
             Install the key on the secondary, and allow NOTIFY from all members"
        }
        Some(Response::BadTime) => "Its clock differs too much (BADTIME). Synchronize the clocks",
        Some(Response::Refused) => {
            "It answers NOTIFY with REFUSED. Configure the zone there, with the voters as its primaries"
        }
        Some(Response::NotAuth) => {
            "It answers NOTIFY with NOTAUTH. Configure the zone there, or limit the zones with `secondary add --zone`"
        }
        Some(Response::Silent) => "It does not respond. Check that it runs and is reachable",
        Some(Response::Accepted) => {
            "It acknowledges NOTIFY. Check its log, and that it can reach the voters over TCP"
        }
        None => "It gets no NOTIFY, and has missed its refresh. Check its log",
    };
    warning.advice(advice)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warning_has_the_serials_the_cause_and_the_remedy() {
        let server = Server { name: "ns2".to_owned(), address: "192.0.2.1:53".parse().ok() };
        for (kind, theirs, notify, expected) in [
            (ProblemKind::Key, Some(7), Response::BadSignature, "(BADSIG). Install the current"),
            (ProblemKind::Key, Some(5), Response::BadTime, "serial 5 of a.example. instead of 7"),
            (ProblemKind::Ahead, Some(9), Response::Accepted, "serial 9 is ahead of 7"),
            (ProblemKind::Behind, Some(5), Response::Refused, "REFUSED. Configure the zone"),
            (ProblemKind::Behind, None, Response::NotAuth, "(2 more zones are affected). It"),
        ] {
            let (zone, since) = ("a.example.".parse().unwrap(), Instant::now());
            let problem = Problem { kind, zone, own: 7, theirs, notify: Some(notify), since };
            let warning = describe(&server, &problem, 2, None).text();
            assert!(warning.starts_with("secondary ns2 at 192.0.2.1:53 "), "{warning}");
            assert!(warning.contains(expected), "{warning}");
        }
    }
}
