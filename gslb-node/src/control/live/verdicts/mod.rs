//! Draws configurations, health, rules and changes, and checks that each preview matches its commit.
//!
//! ```text
//! each round: time passes, health changes -> scheduled drills -> ordinary changes -> emergency changes -> their commit
//! ```
//!
//! `tests/model` compares the same prediction with DNS responses, address by address.

mod draw;
mod served;

use super::test_node::{TestNode, text};
use crate::context::Operator;
use crate::control::admission::propose;
use crate::control::changes::{make, plan};
use crate::drills::leader::{Supervisor, start_due_drills};
use draw::{Change, Dice, SCHEDULE_DELAY_MS};
use futures::{FutureExt, TryFutureExt};
use gslb_consensus::raft::{Gate, WallClock};
use gslb_slowdown::scaled;
use gslb_state::drill::ScheduleOutcome;
use gslb_state::safety::Rule;
use gslb_state::{Command, State};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::timeout;

/// The default of `GSLB_TEST_SEEDS`.
const SEEDS: &str = "0..6";
const ROUNDS: usize = 12;
const CHANGES_PER_ROUND: usize = 10;

/// The run of one seed.
struct Run {
    node: TestNode,
    dice: Dice,
    /// How far the node's clock is ahead of the real time.
    ahead_ms: Arc<AtomicU64>,
    /// While this is locked, the leader commits no emergency change.
    outage: Arc<Mutex<()>>,
    /// The seed and the round, for messages.
    position: String,
    /// The codes of the findings, and the other outcomes, that the run has reached.
    seen: BTreeSet<String>,
}

impl Run {
    async fn start(seed: u64) -> Self {
        let (ahead_ms, outage) = (Arc::new(AtomicU64::new(0)), Arc::new(Mutex::new(())));
        let (ahead, held) = (Arc::clone(&ahead_ms), Arc::clone(&outage));
        let clock = move || gslb_clock::unix_ms() + ahead.load(Ordering::Relaxed);
        let gate: Gate = Arc::new(move |state, proposal| {
            if matches!(proposal.command, Command::CommitEmergency(_)) {
                drop(held.blocking_lock());
            }
            state.check_something_moves(proposal)
        });
        let node = TestNode::start_with(WallClock::from_fn(clock), Some(gate)).await;
        // No task updates the node's answers, so an emergency change must not wait for them.
        node.cluster.serving_reporter().set_closed(true);
        let mut dice = Dice(seed);
        let file = draw::traffic_file(&mut dice);
        node.request_ok("PUT", "/v1/config?override_safety=true&reason=x", &file).await;
        node.request_ok("POST", "/v1/default-rules", "{}").await;
        Self { node, dice, ahead_ms, outage, position: String::new(), seen: BTreeSet::new() }
    }

    async fn round(&mut self) {
        self.ahead_ms.fetch_add(SCHEDULE_DELAY_MS, Ordering::Relaxed);
        self.node.report_down(&[self.dice.pick(&["", "", "fra-1", "iad-1", "sin-1"])]).await;
        self.check_scheduled_drills().await;
        for _ in 0..CHANGES_PER_ROUND {
            let change = draw::change(&mut self.dice, &self.node.cluster.state());
            self.check(&change).await;
        }
        if self.dice.pick(&[true, false]) {
            self.check_outage().await;
        }
    }

    /// Previews or makes a change, as an admin who accepts the findings in `codes`.
    async fn send(&self, change: &Change, codes: &str, is_preview: bool) -> (u16, Value) {
        let query = if is_preview { "reason=x&plan=true" } else { "reason=x" };
        let (method, path, body) = match change {
            Change::Apply(file) => ("PUT", format!("/v1/config?{query}"), file.clone()),
            Change::Revert(path) => ("POST", format!("/v1/history/{path}?{query}"), String::new()),
            Change::Single(body) if is_preview => ("POST", "/v1/plan".into(), body.to_string()),
            Change::Single(body) => ("POST", "/v1/changes".into(), body.to_string()),
            Change::Emergency(body) => return self.send_emergency(body, codes, is_preview).await,
        };
        self.node.accepting(codes, method, &path, &body).await
    }

    /// Calls the functions that the API routes use without a quorum, which a single node cannot lose.
    async fn send_emergency(&self, body: &Value, codes: &str, is_preview: bool) -> (u16, Value) {
        let changes = &self.node.control.changes;
        let request = serde_json::from_value(body.clone()).unwrap();
        let operator = Operator { accepted: Some(codes.parse().unwrap()), ..Operator::leader() };
        let reply = if is_preview {
            plan::emergency_plan(changes, operator, &request).await.map(|plan| json!(plan))
        } else {
            let proposal = make::proposal(changes, &request);
            let made = async { make::emergency_change(changes, operator, proposal?).await };
            made.await.map(|applied| json!(applied))
        };
        reply.map_or_else(|error| (error.status.as_u16(), json!(error.body)), |reply| (200, reply))
    }

    /// Compares the preview of a change with its commit, and accepts one more finding after each refusal.
    async fn check(&mut self, change: &Change) {
        let (before, mut accepted) = (self.node.cluster.served_state(), String::new());
        loop {
            let context = format!("{}, {change:?} with {accepted:?}", self.position);
            let (status, preview) = self.send(change, &accepted, true).await;
            let (real_status, real) = self.send(change, &accepted, false).await;
            let open = findings(&preview, "accept");
            let is_allowed = status == 200 && open.is_empty();
            assert_eq!(is_allowed, real_status == 200, "{context}: {preview} {real}");
            let plan = preview.get("plan").unwrap_or(&preview);
            if is_allowed && plan.get("settings").is_none() {
                let after = self.node.cluster.served_state();
                served::assert_forecast(&plan["forecast"], &after, &context);
            }
            if is_allowed && matches!(change, Change::Single(body) if body.get("record").is_some())
            {
                self.check_record(&before, accepted.contains("lost-answers"), &context);
            }
            if open.is_empty() || open.contains(&"") {
                break;
            }
            assert_eq!(open, findings(&real, "accept"), "{context}");
            self.seen.extend(findings(&real, "code").into_iter().map(str::to_owned));
            if matches!(change, Change::Emergency(_)) {
                self.seen.insert("emergency change refused".into());
            }
            // Accepting one finding waives no other, and reveals no new one.
            let one = self.dice.pick(&open);
            accepted = format!("{accepted},{one}");
            let rest = self.send(change, &accepted, true).await.1;
            let others = Vec::from_iter(open.into_iter().filter(|it| *it != one));
            assert_eq!(findings(&rest, "accept"), others, "{context}");
            if self.dice.pick(&[true, false, false]) {
                break;
            }
        }
    }

    /// Checks that a new record takes the address from the name in use exactly if a finding predicted that.
    fn check_record(&mut self, before: &State, is_predicted: bool, context: &str) {
        // A name without an address has nothing to lose, and an undo can remove the rule.
        if served::has_address(before) && before.rule(&Rule::ProtectAnswers).is_some() {
            let is_lost = !served::has_address(&self.node.cluster.state());
            assert_eq!(is_lost, is_predicted, "{context}");
            self.seen.insert(if is_lost { "harmful record" } else { "harmless record" }.into());
        }
    }

    /// Checks that the leader starts a scheduled drill exactly if the preview of the same drill has no findings.
    async fn check_scheduled_drills(&mut self) {
        let (state, control) = (self.node.cluster.state(), self.node.control.clone());
        let propose =
            |command| propose(&control.changes, command, Operator::leader()).map_ok(drop).boxed();
        let (context, capacity) = (&*control.features.context, &*control.features.capacity);
        let supervisor = Supervisor { context, capacity, propose: &propose };
        for (name, schedule) in &state.drills.schedules {
            if schedule.due_ms(state.time_ms).is_none() {
                continue;
            }
            let abort_if = schedule.plan.abort_if.as_ref().map(ToString::to_string);
            let fields =
                json!({ "region": schedule.plan.region, "for": "1h", "abort_if": abort_if });
            let drill = Change::Single(draw::request("drill", fields));
            let (status, preview) = self.send(&drill, "", true).await;
            let mut only = Arc::unwrap_or_clone(Arc::clone(&state.drills));
            only.schedules.retain(|other, _| other == name);
            start_due_drills(&supervisor, &only, state.time_ms).await;

            let after = self.node.cluster.state();
            let outcome = after.drills.schedules[name].last_outcome.as_ref();
            let context = format!("{}, schedule {name}, {outcome:?}: {preview}", self.position);
            let problems = findings(&preview, "message");
            match outcome.unwrap_or_else(|| panic!("{context}")) {
                ScheduleOutcome::Started(_) => {
                    assert!(status == 200 && problems.is_empty(), "{context}");
                    served::assert_forecast(&preview["forecast"], &after, &context);
                    self.seen.insert("drill started".into());
                }
                ScheduleOutcome::Skipped(reason) => {
                    assert!(status != 200 || !problems.is_empty(), "{context}");
                    assert!(problems.iter().all(|problem| reason.contains(problem)), "{context}");
                    self.seen.insert("drill skipped".into());
                }
            }
        }
    }

    /// Checks emergency changes on top of each other, and that their later commit keeps the answers.
    async fn check_outage(&mut self) {
        let outage = Arc::clone(&self.outage).lock_owned().await;
        for _ in 0..4 {
            let change = draw::emergency_change(&mut self.dice);
            self.check(&change).await;
        }
        let (view, mut states) = (self.node.cluster.emergency_view(), self.node.cluster.watch());
        drop(outage);
        let is_settled = |state: &Arc<State>| {
            view.changes.iter().all(|it| state.emergencies.outcome(it.change.id).is_some())
        };
        let settled = timeout(scaled(Duration::from_secs(30)), states.wait_for(is_settled));
        let committed = Arc::clone(&settled.await.unwrap().unwrap());
        assert!(committed.emergencies.dropped.is_empty(), "{}", self.position);
        assert_eq!(served::loads(&committed), served::loads(&view.state), "{}", self.position);
        self.seen
            .extend((view.changes.len() > 1).then(|| "emergency changes committed".to_owned()));
    }
}

fn findings<'r>(reply: &'r Value, field: &str) -> Vec<&'r str> {
    let findings = reply["findings"].as_array().into_iter().flatten();
    findings.map(|finding| text(&finding[field])).collect()
}

mod long {
    use super::*;

    #[tokio::test]
    async fn preview_and_commit_agree() {
        let mut seen = BTreeSet::new();
        let seeds = std::env::var("GSLB_TEST_SEEDS").unwrap_or_else(|_| SEEDS.to_owned());
        let (first, end) = seeds.split_once("..").unwrap();
        for seed in first.parse().unwrap()..end.parse().unwrap() {
            let mut run = Run::start(seed).await;
            for round in 0..ROUNDS {
                run.position = format!("seed {seed}, round {round}");
                run.round().await;
            }
            seen.append(&mut run.seen);
        }
        for outcome in [
            "drill started",
            "drill skipped",
            "emergency change refused",
            "emergency changes committed",
            "harmful record",
            "harmless record",
        ] {
            assert!(seen.remove(outcome), "the seeds never reach {outcome:?}: {seen:?}");
        }
        assert!(seen.len() >= 11, "the seeds reach too few findings: {seen:?}");
    }
}
