//! Follows incidents over time, so that each has one start, few updates and one end.
//!
//! The cause of an incident can change: the loss of a site begins and ends with the failure of one application. An
//! incident therefore continues in any incident that covers its cause.

use super::grouping::{Failure, FailureKind, Incident, group, is_among};
use crate::context::text::format_span;
use crate::outcomes::Evidence;
use crate::outcomes::conditions::Conditions;
use crate::outcomes::effect::Effect;
use gslb_api::IncidentLine;
use gslb_state::webhooks::{Cause, OpenIncident};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Phase {
    Opened,
    Updated,
    Resolved,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Announcement {
    pub(crate) phase: Phase,
    pub(crate) id: String,
    pub(crate) started_ms: u64,
    pub(crate) text: String,
    /// The current state of the incident. `None` if it is resolved.
    pub(crate) line: Option<IncidentLine>,
}

/// What keeps an incident open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Basis {
    /// Only the replicated state, which all nodes see alike.
    State,
    Requests,
    Flapping,
}

impl Basis {
    pub(crate) fn of(incident: &Incident) -> Self {
        if incident.failures.iter().any(Failure::is_flapping) {
            Self::Flapping
        } else if incident.failures.iter().any(|failure| failure.kind == FailureKind::Requests) {
            Self::Requests
        } else {
            Self::State
        }
    }

    /// Returns the basis at the time of the last announcement.
    pub(crate) fn announced(known: &OpenIncident) -> Self {
        let is_marked = |basis: &Self| known.announced.contains(basis.marker());
        [Self::Flapping, Self::Requests].into_iter().find(is_marked).unwrap_or(Self::State)
    }

    /// Returns the marker in [`OpenIncident::announced`], whose released format has no field for it. It must not change.
    fn marker(self) -> &'static str {
        match self {
            Self::State => "",
            Self::Requests => " [requests]",
            Self::Flapping => " [flapping]",
        }
    }
}

impl Incident {
    /// Returns whether the replicated state shows none of the failures.
    pub(crate) fn is_only_measured(&self) -> bool {
        let mut kinds = self.failures.iter().map(|failure| failure.kind);
        kinds.all(|kind| matches!(kind, FailureKind::Requests | FailureKind::Resting))
    }

    /// Returns the text whose change causes an update. The turns of a flapping region do not change it.
    fn fingerprint(&self) -> String {
        let title = if self.is_flapping() { self.cause.to_string() } else { self.title() };
        let undone = if self.has_undone_move() { ", move undone" } else { "" };
        format!("{title}{undone}{}; {}", Basis::of(self).marker(), self.effect().describe())
    }
}

/// The causes and IDs of the open incidents.
pub(crate) type KnownIds = Vec<(Cause, String)>;

/// Returns the incidents of a state that follows the one with the incidents `open`.
pub(crate) fn continued(
    evidence: Evidence<'_>,
    conditions: &Conditions,
    open: &[Incident],
) -> Vec<Incident> {
    let ids = open.iter().map(|incident| (incident.cause.clone(), incident.id())).collect();
    identify(group(evidence, conditions, &is_among(open), open), ids)
}

/// Gives each incident the ID of the open incident that it continues.
pub(crate) fn identify(mut current: Vec<Incident>, mut open: KnownIds) -> Vec<Incident> {
    let known = take_predecessors(&mut open, |(cause, _)| cause, &current);
    for (incident, known) in current.iter_mut().zip(known) {
        incident.known_id = known.map(|(_, id)| id);
    }

    current
}

/// Removes from `open`, and returns, the entry that each incident continues.
fn take_predecessors<T>(
    open: &mut Vec<T>,
    cause: fn(&T) -> &Cause,
    current: &[Incident],
) -> Vec<Option<T>> {
    let mut take = |matches: &dyn Fn(&Cause) -> bool| {
        open.iter().map(cause).position(matches).map(|at| open.remove(at))
    };
    let mut predecessors: Vec<Option<T>> =
        current.iter().map(|incident| take(&|cause| *cause == incident.cause)).collect();

    for (predecessor, incident) in predecessors.iter_mut().zip(current) {
        if predecessor.is_none() {
            *predecessor = take(&|cause| incident.covers(cause));
        }
    }
    predecessors
}

/// Updates the `open` incidents to match the `current` ones, and returns the announcements that are due. An open
/// incident is announced at most once per `interval_ms`, unless it has begun to harm clients.
pub(crate) fn follow(
    open: &mut Vec<OpenIncident>,
    current: &[Incident],
    now_ms: u64,
    interval_ms: u64,
) -> Vec<Announcement> {
    let mut unmatched = std::mem::take(open);
    let matched = take_predecessors(&mut unmatched, |known| &known.cause, current);
    let mut announcements: Vec<Announcement> =
        unmatched.into_iter().map(|known| resolve(known, current, now_ms)).collect();
    let taken_ids: Vec<String> = matched.iter().flatten().map(|known| known.id.clone()).collect();

    for (known, incident) in matched.into_iter().zip(current) {
        let announced = incident.fingerprint();
        let cause = incident.cause.clone();
        let (phase, id, started_ms) = match known {
            Some(known) => {
                // The released format stores the announced effect only as text.
                let begins_harm = incident.effect().is_harm()
                    && known.announced.ends_with(Effect::Served.describe());
                let is_due = begins_harm || now_ms >= known.announced_ms + interval_ms;
                if known.announced == announced || !is_due {
                    // Keep a site as the cause while its last application recovers, so that the end names the site.
                    let is_site = matches!(known.cause, Cause::Site(_));
                    open.push(if is_site { known } else { OpenIncident { cause, ..known } });
                    continue;
                }
                (Phase::Updated, known.id, known.started_ms)
            }
            None => {
                let id = unique_id(incident, &taken_ids, now_ms);
                (Phase::Opened, id, incident.since_ms().unwrap_or(now_ms))
            }
        };

        let line = IncidentLine { id: id.clone(), since_ms: started_ms, ..incident.line() };
        open.push(OpenIncident {
            id: id.clone(),
            cause,
            started_ms,
            announced_ms: now_ms,
            announced,
        });
        announcements.push(Announcement {
            phase,
            id,
            started_ms,
            text: line.text.clone(),
            line: Some(line),
        });
    }
    // The order of `current` depends on the effects, and must not look like a change.
    open.sort_by(|a, b| a.id.cmp(&b.id));
    announcements
}

/// Returns the ID under which a new incident is announced.
fn unique_id(incident: &Incident, taken_ids: &[String], now_ms: u64) -> String {
    // A failure without a time, or one that has left another incident, would repeat an earlier ID.
    let id = incident.id();
    let has_own_id = incident.known_id.is_some() || incident.origin.since_ms > 0;
    if has_own_id && !taken_ids.contains(&id) { id } else { format!("{id}-{now_ms:x}") }
}

fn resolve(known: OpenIncident, current: &[Incident], now_ms: u64) -> Announcement {
    let basis = Basis::announced(&known);
    let OpenIncident { id, cause, started_ms, .. } = known;
    let duration = format_span(now_ms.saturating_sub(started_ms) / 1_000);
    let text = match current.iter().find(|incident| incident.covers(&cause)) {
        Some(other) => {
            format!("the incident of {cause} has ended after {duration}, but {}", other.title())
        }
        // The errors also end for clients when these leave a region that still fails.
        None if basis == Basis::Requests => {
            format!("after {duration}, clients no longer get errors from {cause}")
        }
        None => format!("{cause} has recovered after {duration}"),
    };
    Announcement { phase: Phase::Resolved, id, started_ms, text, line: None }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::incidents::scene::Scene;

    fn follow(
        open: &mut Vec<OpenIncident>,
        current: &[Incident],
        now_ms: u64,
    ) -> Vec<Announcement> {
        super::follow(open, current, now_ms, 60_000)
    }

    #[test]
    fn the_gradual_loss_of_a_site_is_one_incident() {
        let (mut scene, mut open, mut all) = (Scene::new(200), Vec::new(), Vec::new());
        for up in [false, true] {
            for app in 0..200 {
                scene.set([app], "fra", up);
                // Every step of the first and last seconds matters, because the cause changes there.
                if app % 10 == 0 || !(3..197).contains(&app) {
                    let now_ms = scene.0.time_ms;
                    all.extend(
                        follow(&mut open, &scene.incidents(), now_ms)
                            .into_iter()
                            .map(|it| (now_ms, it)),
                    );
                }
            }
        }
        let [(_, first), updates @ .., (_, last)] = all.as_slice() else { panic!("{all:?}") };
        assert_eq!((first.phase, last.phase), (Phase::Opened, Phase::Resolved));
        assert!(updates.len() >= 5 && updates.iter().all(|(_, it)| it.phase == Phase::Updated));
        assert!(all.iter().all(|(_, it)| it.id == first.id));
        assert!(all[..all.len() - 1].windows(2).all(|pair| pair[1].0 - pair[0].0 >= 60_000));
        assert!(updates[0].1.text.starts_with("fra fails for 61 of 200 applications"));
        assert_eq!(last.text, "fra has recovered after 6 minutes");
    }

    #[test]
    fn end_of_failing_requests_is_not_called_a_recovery() {
        let mut scene = Scene::new(1);
        let mut open = Vec::new();
        let requests = scene.fail_requests(&[("fra", 40.0)]);
        follow(&mut open, &scene.incidents_with(&requests), scene.0.time_ms);

        let end = follow(&mut open, &[], scene.0.time_ms).remove(0);
        assert_eq!(end.text, "after 30 s, clients no longer get errors from fra");
    }

    #[test]
    fn harm_to_clients_is_announced_at_once() {
        let (mut scene, mut open) = (Scene::new(3), Vec::new());
        let phases = ["fra", "iad", "sin"].map(|site| {
            scene.fail([1], site);
            follow(&mut open, &scene.incidents(), scene.0.time_ms).pop().map(|it| it.phase)
        });
        assert_eq!(phases, [Some(Phase::Opened), None, Some(Phase::Updated)]);
    }

    #[test]
    fn an_incident_that_joins_another_is_not_called_recovered() {
        let (mut scene, mut open) = (Scene::new(3), Vec::new());
        scene.fail(0..3, "fra");
        scene.fail([1], "iad");
        assert_eq!(follow(&mut open, &scene.incidents(), scene.0.time_ms).len(), 2);
        scene.set([1], "iad", true);
        let ended = follow(&mut open, &scene.incidents(), scene.0.time_ms);
        let text =
            "the incident of app a1 has ended after 1 s, but fra is down for all 3 applications";
        assert_eq!(Vec::from_iter(ended.iter().map(|it| it.text.as_str())), [text]);
    }
}
