//! The headline: one short sentence with the worst cause and its effect on clients.

use crate::console::widgets::condition::{Condition, level_words};
use crate::console::widgets::mark::Mark;
use crate::print::plural;
use gslb_api::{
    ClientsState, HealthState, IncidentCause, RegionLevel, StatusReply, WarningCode, percent,
};

pub(super) struct Headline {
    pub(super) mark: Mark,
    pub(super) cause: String,
    /// The second clause of the sentence, which has the colour of the icon.
    pub(super) effect: Option<String>,
}

impl Headline {
    pub(super) fn new(status: &StatusReply) -> Self {
        let headline = Self::of_scope(status);
        match &status.app {
            Some(app) => Self { cause: format!("{app}: {}", headline.cause), ..headline },
            None => headline,
        }
    }

    fn of_scope(status: &StatusReply) -> Self {
        let has = |code| status.codes.contains(&code);
        if status.clients.as_ref().is_some_and(|clients| clients.state == ClientsState::Unknown) {
            return Self::plain(Mark::Unknown, "The queried node has outdated data");
        }
        let (regions, harm) = (Self::worst_regions(status), harm(status));
        let mark = if harm.is_some() { Mark::Failing } else { Mark::Down };
        if has(WarningCode::ClusterSplit) || !status.has_quorum() {
            let cause =
                if has(WarningCode::ClusterSplit) { "The cluster is split" } else { "No quorum" };
            let effect = harm.or(regions.map(|regions| regions.cause));
            return Self { effect, ..Self::plain(mark, cause) };
        }
        let is_failing = |regions: &Self| matches!(regions.mark, Mark::Failing | Mark::Down);
        // Failing regions explain only failed endpoints in answers. Other harm can have its cause in any region.
        let explains_harm = |regions: &Self| {
            matches!(regions.mark, Mark::Failing)
                && status
                    .clients
                    .as_ref()
                    .is_some_and(|clients| clients.fallback + clients.unanswered <= 0.0)
        };
        match (regions, harm) {
            _ if has(WarningCode::UnconfirmedLoss) => {
                Self::plain(mark, "An apply broke answers that clients use")
            }
            (_, effect)
                if let Some(worst) =
                    status.incidents.first().filter(|it| it.cause != IncidentCause::Site) =>
            {
                Self {
                    effect: effect.or_else(|| lesser_effect(status)),
                    ..Self::plain(mark, &worst.title)
                }
            }
            (Some(regions), effect @ Some(_)) if explains_harm(&regions) => {
                Self { mark, effect, ..regions }
            }
            (_, Some(harm)) => Self::plain(mark, harm),
            _ if has(WarningCode::Servfail) => {
                Self::plain(Mark::Failing, "Some queries get SERVFAIL")
            }
            (Some(regions), None) if is_failing(&regions) => regions,
            _ if has(WarningCode::TransferHeld) => Self::plain(mark, "A zone transfer is held"),
            (regions, None) => regions.unwrap_or_else(|| Self::with_healthy_regions(status)),
        }
    }

    pub(super) fn text(&self) -> String {
        match &self.effect {
            Some(effect) => format!("{}, and {effect}.", self.cause),
            None => format!("{}.", self.cause),
        }
    }

    fn plain(mark: Mark, cause: impl Into<String>) -> Self {
        Self { mark, cause: cause.into(), effect: None }
    }

    /// Describes the regions in the worst condition. Returns `None` if no region has a problem.
    fn worst_regions(status: &StatusReply) -> Option<Self> {
        let conditions = || status.regions.iter().map(Condition::of).filter(Condition::is_problem);
        let worst = conditions().min_by_key(|condition| condition.level.rank())?;
        let cause = match conditions().filter(|other| other.level == worst.level).count() {
            1 if worst.level == RegionLevel::Failing => format!("{} is failing", worst.region.id),
            1 => format!("{} is {}", worst.region.id, worst.words()),
            count => format!("{count} regions are {}", level_words(&worst.level)),
        };
        Some(Self { mark: worst.mark(), cause, effect: lesser_effect(status) })
    }

    fn with_healthy_regions(status: &StatusReply) -> Self {
        let up =
            status.regions.iter().filter(|region| region.own_state() == HealthState::Up).count();
        let cause = match up {
            0 => "No region is in use".to_owned(),
            1 => "1 region is up".to_owned(),
            _ if up < status.regions.len() => format!("All {up} regions in use are up"),
            _ => format!("All {up} regions are up"),
        };
        let silent = status.nodes.iter().filter(|node| !node.heard).count();
        let warnings = super::warnings::merged(status, &status.warnings_under(None));
        let warnings = warnings.len() + status.incidents.len();
        let verb = |count| if count == 1 { "is" } else { "are" };
        let effect = match (silent, warnings) {
            _ if let Some(warning) = client_warning(status) => warning,
            (0, 0) => {
                let effect = rerouted(status);
                let mark = if effect.is_some() { Mark::Hand } else { Mark::Up };
                return Self { mark, cause, effect };
            }
            (0, _) => format!("there {} {}", verb(warnings), plural(warnings, "warning")),
            _ => format!("{} {} unreachable", plural(silent, "node"), verb(silent)),
        };
        Self { mark: Mark::Warn, cause, effect: Some(effect) }
    }
}

/// Describes the harmed clients, if there are any.
fn harm(status: &StatusReply) -> Option<String> {
    let clients = status.clients.as_ref()?;
    if clients.state != ClientsState::Failing {
        let names = clients.describe_harmed_names()?;
        return failing_requests(status).or(Some(names));
    }

    let share = clients.failing + clients.fallback + clients.unanswered;
    let answer = match [clients.failing, clients.fallback, clients.unanswered].map(|p| p > 0.0) {
        [true, false, false] => "failed endpoints",
        [false, true, false] => "the fallback",
        [false, false, true] => "no address",
        _ => "no healthy endpoint",
    };
    Some(format!("{} of clients get {answer}", percent(share.min(100.0))))
}

fn failing_requests(status: &StatusReply) -> Option<String> {
    if !status.has_failing_requests() {
        return None;
    }
    status.clients.as_ref()?.describe_requests()
}

/// Describes requests that have only begun to fail, or else the names that have lost an address family.
fn client_warning(status: &StatusReply) -> Option<String> {
    failing_requests(status).or_else(|| status.clients.as_ref()?.describe_lost_families())
}

/// Describes the worst effect on clients that is no harm.
fn lesser_effect(status: &StatusReply) -> Option<String> {
    client_warning(status).or_else(|| rerouted(status))
}

fn rerouted(status: &StatusReply) -> Option<String> {
    let away = status.clients.as_ref()?.away;
    (away > 0.0).then(|| format!("{} of clients are rerouted", percent(away)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_replies;
    use serde_json::{Value, json};

    fn region(id: &str, state: &str, sound: usize) -> Value {
        let pool = json!({ "pool": "web", "weight": 1, "up": 0, "sound": sound, "failing": 0, "degraded": 0,
            "unknown": 0, "of": 2, "min_healthy": 1, "is_up": false });
        json!({ "id": id, "state": state, "weight": 1, "declared": 1, "answers_last_minute": 0,
            "answers_per_second": 0, "pools": [pool] })
    }

    fn headline(changed: &Value) -> String {
        let mut changed = changed.clone();
        let regions = json!([region("fra", "up", 2), region("iad", "up", 2)]);
        changed.as_object_mut().unwrap().entry("regions").or_insert(regions);
        Headline::new(&test_replies::status(&changed)).text()
    }

    #[test]
    fn headline_names_the_worst_regions() {
        for (regions, expected) in [
            (vec![region("fra", "up", 1)], "fra is degraded."),
            (vec![region("fra", "drained", 1)], "fra is drained."),
            (vec![region("fra", "drained", 0)], "fra is drained and down."),
            (vec![region("fra", "down", 0), region("iad", "unknown", 2)], "iad is unknown."),
            (vec![region("fra", "down", 0); 40], "40 regions are down."),
        ] {
            assert_eq!(headline(&json!({ "regions": regions })), expected);
        }
    }

    #[test]
    fn working_answers_do_not_hide_troubled_names() {
        let failing: &[&str] = &["requests_fail"];
        for (codes, harmed, lost, expected, figure) in [
            (failing, 1, 0, "30 % of all requests fail.", "30 %"),
            (failing, 0, 0, "All 2 regions are up, and 30 % of all requests fail.", "30 %"),
            (&[][..], 2, 0, "2 names are harmed.", "2"),
            (&[][..], 0, 1, "All 2 regions are up, and 1 name has lost an address family.", "1"),
        ] {
            let clients = json!({ "state": "well", "healthy": 100, "failing": 0, "unchecked": 0,
                "fallback": 0, "unanswered": 0, "away": 0, "measured": true, "failed_requests": 30,
                "harmed_names": harmed, "names_with_lost_family": lost });
            let changed = json!({ "codes": codes, "clients": clients });
            assert_eq!(headline(&changed), expected);

            let status = test_replies::status(&changed);
            assert_eq!(super::super::key_figures::figures(&status)[0].value, figure);
            let line = status.clients.as_ref().unwrap().describe(status.has_partial_failures());
            assert!(!line.contains("healthy"), "{line}");
        }
    }

    #[test]
    fn healthy_regions_do_not_hide_other_problems() {
        let clients = |state| {
            json!({ "clients": { "state": state, "healthy": 80, "failing": 0, "unchecked": 0, "fallback": 0,
                "unanswered": 20, "away": 0, "measured": true } })
        };
        let finding = json!({ "code": "node", "severity": "warning", "text": "disk", "nodes": [] });
        let mut unrelated = clients("failing");
        unrelated["regions"] = json!([region("sin", "down", 0)]);
        for (changed, expected) in [
            (unrelated, "20 % of clients get no address."),
            (json!({}), "All 2 regions are up."),
            (
                json!({ "warnings": ["disk"], "findings": [finding] }),
                "All 2 regions are up, and there is 1 warning.",
            ),
            (json!({ "leader": null }), "No quorum."),
            (json!({ "codes": ["cluster_split"] }), "The cluster is split."),
            (json!({ "codes": ["servfail"] }), "Some queries get SERVFAIL."),
            (json!({ "codes": ["transfer_held"] }), "A zone transfer is held."),
            (json!({ "codes": ["unconfirmed_loss"] }), "An apply broke answers that clients use."),
            (clients("failing"), "20 % of clients get no address."),
            (clients("unknown"), "The queried node has outdated data."),
        ] {
            assert_eq!(headline(&changed), expected);
        }
    }
}
