//! Records in the replicated state which observers answer at the anycast addresses. The leader does this because
//! observers do not take part in Raft.

use crate::context::Context;
use gslb_api::{NodeStatus, SiteCondition};
use gslb_state::anycast::{Condition, ReportAnnouncer};
use gslb_state::{Command, State};
use std::time::Duration;
use tokio::time::sleep;

/// Interval for polling the observers' reports while any observer announces routes. Between polls, a failing observer
/// withdraws its routes on its own.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Interval for polling the observers' reports while no observer announces routes.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Time that running observers get to report after this node starts. Until then, a silent observer is not marked as
/// gone.
const STARTUP_GRACE: Duration = Duration::from_secs(30);

pub(crate) async fn record_observers(context: &Context) {
    loop {
        let state = context.cluster.state();
        let announces = |id: &u64| state.observers.contains_key(id);
        let any = state.anycast.announcers.keys().any(announces);
        sleep(if any { POLL_INTERVAL } else { IDLE_POLL_INTERVAL }).await;
        let observers = context.observers(&state).await;
        let is_settled = context.started.elapsed() > STARTUP_GRACE;
        for report in changed_reports(&state, &observers, is_settled) {
            context.propose_automatic(Command::ReportAnnouncer(report)).await;
        }
    }
}

/// Returns a report for each observer whose anycast condition differs from the committed state.
fn changed_reports(
    state: &State,
    observers: &[NodeStatus],
    is_settled: bool,
) -> Vec<ReportAnnouncer> {
    let changed_report = |observer: &NodeStatus| {
        let node = observer.node.id;
        let known = state.anycast.announcers.get(&node);
        let reported = observer
            .report
            .as_ref()
            .filter(|_| observer.heard)
            .map(|report| report.anycast.as_ref());
        let (site, condition) = match reported {
            Some(Some(reported)) => {
                let condition = match reported.condition {
                    SiteCondition::Well => Condition::Well,
                    SiteCondition::Failing => {
                        Condition::Failing(reported.failing.clone().unwrap_or_default())
                    }
                    SiteCondition::Gone => Condition::Gone,
                };
                (reported.site.clone(), condition)
            }
            // The observer's `node.toml` no longer has an `[anycast]` table.
            Some(None) if known.is_some() => (String::new(), Condition::Gone),
            None if is_settled => (known?.site.clone(), Condition::Gone),
            _ => return None,
        };
        let report = ReportAnnouncer { node, site, condition };
        report.changes_state(state).then_some(report)
    };
    observers.iter().filter_map(changed_report).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{AnycastReport, NodeLine, NodeReport};
    use gslb_state::anycast::Announcer;
    use std::sync::Arc;

    fn observer(condition: Option<SiteCondition>, heard: bool) -> NodeStatus {
        let report = condition.map(|condition| AnycastReport {
            site: "edge".to_owned(),
            condition,
            failing: Some("no answer".to_owned()),
            ..AnycastReport::default()
        });
        let report = NodeReport { id: 7, anycast: report, ..NodeReport::default() };
        let node = NodeLine { id: 7, ..NodeLine::default() };
        NodeStatus { node, heard, heard_ms_ago: Some(0), report: Some(report) }
    }

    #[test]
    fn only_changed_conditions_are_reported() {
        let (none, mut state) = (State::default(), State::default());
        let (site, condition) = ("edge".to_owned(), Condition::Well);
        let announcer = Announcer { site, condition, since_ms: 0, is_drained: false };
        Arc::make_mut(&mut state.anycast).announcers.insert(7, announcer);
        let failing = Condition::Failing("no answer".to_owned());
        for (state, condition, heard, expected) in [
            (&none, Some(SiteCondition::Well), true, Some(("edge", Condition::Well))),
            (&none, None, true, None),
            (&none, Some(SiteCondition::Well), false, None),
            (&state, Some(SiteCondition::Well), true, None),
            (&state, Some(SiteCondition::Failing), true, Some(("edge", failing))),
            (&state, None, true, Some(("", Condition::Gone))),
            (&state, Some(SiteCondition::Well), false, Some(("edge", Condition::Gone))),
        ] {
            let reports = changed_reports(state, &[observer(condition, heard)], true);
            let first =
                reports.first().map(|report| (report.site.as_str(), report.condition.clone()));
            assert_eq!(first, expected, "{condition:?} {heard}");
        }
        // A leader that has just started does not mark a silent observer as gone.
        assert!(changed_reports(&state, &[observer(None, false)], false).is_empty());
    }
}
