//! The task that turns incidents into the messages of each webhook.
//!
//! The leader queues the messages. A leader that has just restarted can miss a short incident, so each follower queues
//! the messages that are still due one round later.

use super::disagreement::{Announced, continues_any, is_ahead};
use super::message::about_incident;
use crate::context::{Context, now_ms};
use crate::incidents::grouping::Incident;
use crate::incidents::tracking::{Announcement, follow};
use crate::incidents::{Incidents, Sightings};
use futures::future::join_all;
use gslb_model::AppId;
use gslb_state::webhooks::{Message, OpenIncident, Outbox, QueueMessages};
use gslb_state::{Command, Revision};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

/// How long further failures can join a change before it is announced.
const GATHER: Duration = Duration::from_secs(2);
/// Minimum time between the messages about an open incident, in ms.
const UPDATE_INTERVAL_MS: u64 = 60_000;
/// The interval at which delayed updates and new webhooks are checked.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Queues the messages that are due, until the node stops.
pub(crate) async fn run(context: Arc<Context>, incidents: Arc<Incidents>) {
    let mut sightings = incidents.sightings.subscribe();
    // For each webhook, the revision up to which this node has found nothing to announce.
    let mut quiet: BTreeMap<String, Revision> = BTreeMap::new();
    let mut announced: BTreeMap<String, Announced> = BTreeMap::new();
    let mut overdue = Overdue::default();
    loop {
        let (seen, state) = (sightings.borrow_and_update().clone(), context.cluster.state());
        let (cluster, checked, known) =
            (context.identity.cluster.clone(), seen.checked, quiet.clone());
        let changed = seen.lists.back().map(|(revision, _)| *revision).unwrap_or_default();
        announced.retain(|name, _| state.webhooks.contains_key(name));
        for (name, outbox) in state.outboxes.iter() {
            announced.entry(name.clone()).or_default().note(
                &outbox.open,
                &seen.open(),
                now_ms(&state),
            );
        }
        let announced = announced.clone();
        let work = move || {
            let due = state.webhooks.iter().map(|(name, webhook)| {
                let outbox = state.outboxes.get(name).cloned().unwrap_or_default();
                let (now_ms, lead_ms) = (now_ms(&state), state.clock_lead_ms);
                let announced = announced.get(name);
                let source =
                    Source { cluster: &cluster, sightings: &seen, announced, now_ms, lead_ms };
                (
                    name.clone(),
                    source.due(name, webhook.app.as_ref(), &outbox, known.get(name).copied()),
                )
            });
            Vec::from_iter(due)
        };
        let mut commands = Vec::new();
        if !context.cluster.state().webhooks.is_empty() {
            for (name, due) in spawn_blocking(work).await.unwrap_or_default() {
                match due {
                    Some(queue) => commands.push(queue),
                    None => drop(quiet.insert(name, checked)),
                }
            }
        }
        let (due, leader) = (commands.len(), context.cluster.status().leader);
        if leader != Some(context.node_id()) {
            commands.retain(|_| leader.is_some());
            overdue.retain(&mut commands, changed);
        }
        let propose = |queue| context.propose_automatic(Command::QueueMessages(queue));
        let applied = join_all(commands.into_iter().map(propose)).await;
        let is_done = applied.len() == due && !applied.contains(&false);
        if !is_done || timeout(POLL_INTERVAL, sightings.changed()).await.is_ok() {
            sleep(GATHER).await;
        }
    }
}

/// The webhooks that had messages due in the previous round, each with its [`Outbox::seen`] at that time.
#[derive(Default)]
struct Overdue(BTreeMap<String, Revision>);

impl Overdue {
    /// Keeps the commands that were already due in the previous round, because the leader has missed them.
    ///
    /// `changed` is the revision at which this node's incidents last changed. It must be newer than the outbox, or two
    /// nodes with different views would revert each other's messages.
    fn retain(&mut self, commands: &mut Vec<QueueMessages>, changed: Revision) {
        let previous = std::mem::take(&mut self.0);
        commands.retain(|QueueMessages { webhook, expected: (seen, _), .. }| {
            self.0.insert(webhook.clone(), *seen);
            changed > *seen && previous.get(webhook) == Some(seen)
        });
    }
}

/// The data from which messages are derived.
struct Source<'s> {
    cluster: &'s str,
    sightings: &'s Sightings,
    announced: Option<&'s Announced>,
    now_ms: u64,
    /// How far cluster time is ahead of the calendar, in ms.
    lead_ms: u64,
}

impl Source<'_> {
    /// Returns the command that updates an outbox, or `None` if it is up to date. It replays all sightings that
    /// the outbox lacks, so that an incident is announced even if it has ended before a leader could queue it.
    fn due(
        &self,
        name: &str,
        app: Option<&AppId>,
        outbox: &Outbox,
        quiet: Option<Revision>,
    ) -> Option<QueueMessages> {
        let Sightings { lists, checked, watched_since_ms } = self.sightings;
        if *checked < outbox.seen {
            return None;
        }
        // An outbox that a restore has reset has seen nothing, and needs only the current incidents.
        let after = if outbox.seen == Revision::default() {
            *checked
        } else {
            outbox.seen.max(quiet.unwrap_or_default())
        };
        let first = lists
            .partition_point(|(revision, _)| *revision <= after)
            .min(lists.len().checked_sub(1)?);
        let view = |(_, list): &(Revision, Arc<[Incident]>)| -> Vec<Incident> {
            match app {
                Some(app) => list.iter().filter_map(|incident| incident.of_app(app)).collect(),
                None => list.to_vec(),
            }
        };
        let at_last_message =
            lists.partition_point(|(revision, _)| *revision <= outbox.seen).saturating_sub(1);
        let oldest = at_last_message.min(first);
        let mut views: Vec<Vec<Incident>> = lists.iter().skip(oldest).map(view).collect();
        let (deferred, mut open): (Vec<OpenIncident>, Vec<OpenIncident>) = outbox
            .open
            .iter()
            .cloned()
            .partition(|known| is_ahead(known, &views, *watched_since_ms, self.now_ms));
        let mut announcements = self.replay(views.split_off(first - oldest), &mut open, &deferred);
        open.extend(deferred);
        open.sort_by(|a, b| a.id.cmp(&b.id));

        // The site may still be down for other apps.
        for ended in announcements.iter_mut().filter(|it| it.line.is_none()) {
            let continues = self.sightings.open().iter().any(|it| it.id() == ended.id);
            if let Some(app) = app.filter(|_| continues) {
                ended.text = format!("for app {app} only, {}", ended.text);
            }
        }
        let messages =
            announcements.into_iter().enumerate().map(|(position, announcement)| Message {
                id: format!(
                    "msg_{}_{:x}_{position}_{}",
                    announcement.id,
                    self.now_ms,
                    name.replace('.', "_")
                ),
                at_ms: self.now_ms,
                body: about_incident(self.cluster, announcement, self.now_ms, self.lead_ms),
            });
        let messages = Vec::from_iter(messages);
        (!messages.is_empty() || open != outbox.open).then(|| QueueMessages {
            webhook: name.to_owned(),
            expected: (outbox.seen, outbox.open.clone()),
            seen: *checked,
            expiries: None,
            open,
            messages,
        })
    }

    /// Updates `open` with successive lists of incidents, except for those that continue the `deferred` ones.
    fn replay(
        &self,
        views: Vec<Vec<Incident>>,
        open: &mut Vec<OpenIncident>,
        deferred: &[OpenIncident],
    ) -> Vec<Announcement> {
        let mut announcements = Vec::new();
        let mut views = views.into_iter().peekable();
        while let Some(mut current) = views.next() {
            current.retain(|incident| {
                continues_any(incident, open.as_slice())
                    || !(continues_any(incident, deferred) || self.has_ended(incident))
            });

            // Skip a list that only grows into the next one, so that a message has the latest extent.
            let continues = open
                .iter()
                .all(|known| current.iter().any(|incident| incident.covers(&known.cause)));
            let grows = views.peek().is_some_and(|next| {
                current.iter().all(|incident| {
                    next.iter().any(|later| later.covers(&incident.cause) && !later.is_resting())
                })
            });
            if !(continues && grows) {
                announcements.extend(follow(open, &current, self.now_ms, UPDATE_INTERVAL_MS));
            }
        }
        announcements
    }

    /// Returns whether an incident that is not open is over for the node that sent the last message.
    fn has_ended(&self, incident: &Incident) -> bool {
        let was_open = self.announced.is_some_and(|announced| announced.contains(incident));
        incident.is_resting() || (was_open && incident.is_only_measured())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::incidents::scene::{Scene, steady_rates};
    use crate::outcomes::requests::Requests;
    use crate::webhooks::disagreement::SETTLE_MS;
    use serde_json::Value;

    /// Returns the incidents while the requests of `a0` fail in `fra`.
    fn failing_requests(scene: &Scene) -> Arc<[Incident]> {
        let first = scene.measure(&Requests::default(), &steady_rates(&[("a0-fra", 9.0, 9.0)], 0));
        let harmed = scene.measure(&first, &steady_rates(&[("a0-fra", 9.0, 9.0)], 30_000));
        scene.incidents_with(&harmed).into()
    }

    /// Returns the outbox after a node has queued its messages, or `None` if none are due.
    fn queued(
        sightings: &Sightings,
        announced: Option<&Announced>,
        outbox: &Outbox,
        now_ms: u64,
    ) -> Option<Outbox> {
        let source = Source { cluster: "prod", sightings, announced, now_ms, lead_ms: 0 };
        let queue = source.due("ops", None, outbox, None)?;
        Some(Outbox { seen: queue.seen, open: queue.open, ..Outbox::default() })
    }

    #[test]
    fn failing_requests_have_one_start_and_one_end_although_the_nodes_differ() {
        let scene = Scene::new(1);
        let (now_ms, failing) = (scene.0.time_ms, failing_requests(&scene));
        let revision = |index| Revision { index, ..scene.0.revision() };
        let mut leader = Sightings::default();
        leader.note(revision(1), &failing);
        let opened = queued(&leader, None, &Outbox::default(), now_ms).unwrap();
        assert_eq!(opened.open.len(), 1);

        // A node that restarts an hour later ends the incident only after it has had the time to see it.
        let watched_since_ms = now_ms + 3_600_000;
        let mut restarted = Sightings { watched_since_ms, ..Sightings::default() };
        restarted.note(revision(1), &failing);
        restarted.note(revision(2), &Arc::default());
        let settled_ms = watched_since_ms + SETTLE_MS;
        assert_eq!(queued(&restarted, None, &opened, settled_ms - 1), None);
        assert!(queued(&restarted, None, &opened, settled_ms).unwrap().open.is_empty());

        // The leader ends it at once, and a follower that still sees it does not open it again.
        let mut follower = leader.clone();
        let mut announced = Announced::default();
        announced.note(&opened.open, &failing, now_ms);
        leader.note(revision(2), &Arc::default());
        let ended = queued(&leader, None, &opened, now_ms + 5_000).unwrap();
        assert!(ended.open.is_empty());
        follower.note(revision(3), &failing);
        assert_eq!(queued(&follower, Some(&announced), &ended, now_ms + 9_000), None);
    }

    #[test]
    fn a_new_leader_announces_what_its_predecessor_has_not() {
        let (mut scene, mut sightings) = (Scene::new(9), Sightings::default());
        let outbox = Outbox { seen: scene.0.revision(), ..Outbox::default() };
        for (apps, up) in [(0..1, false), (1..5, false), (0..5, true), (8..9, false)] {
            scene.set(apps, "fra", up);
            sightings.note(scene.0.revision(), &scene.incidents().into());
        }
        let source = Source {
            cluster: "prod",
            sightings: &sightings,
            announced: None,
            now_ms: scene.0.time_ms,
            lead_ms: 0,
        };
        let texts = |queue: &QueueMessages| {
            let bodies =
                queue.messages.iter().map(|it| serde_json::from_str::<Value>(&it.body).unwrap());
            let text = |body: Value| {
                body["text"].as_str().unwrap().splitn(3, ": ").last().unwrap().to_owned()
            };
            Vec::from_iter(bodies.map(text))
        };
        let queue = source.due("ops", None, &outbox, None).unwrap();
        let all = texts(&queue);
        let starts =
            ["fra fails for 5 of 9 applications", "fra has recovered", "app a8 fails in fra"];
        assert!(
            all.len() == 3 && all.iter().zip(starts).all(|(text, start)| text.starts_with(start)),
            "{all:#?}"
        );

        let team = source.due("team", Some(&"a3".parse().unwrap()), &outbox, None).unwrap();
        let texts = texts(&team);
        assert!(texts.len() == 2 && texts[0].contains("clients of a3.g.example are"), "{texts:?}");
        assert_eq!(source.due("other", Some(&"a6".parse().unwrap()), &outbox, None), None);
        let updated = Outbox { seen: queue.seen, open: queue.open, ..Outbox::default() };
        assert_eq!(source.due("ops", None, &updated, None), None);
    }

    #[test]
    fn messages_have_calendar_dates_after_the_clocks_were_set_back() {
        const LEAD_MS: u64 = 400 * 86_400_000;
        let (mut scene, mut sightings) = (Scene::new(1), Sightings::default());
        let outbox = Outbox { seen: scene.0.revision(), ..Outbox::default() };
        scene.set([0], "fra", false);
        sightings.note(scene.0.revision(), &scene.incidents().into());
        let body = |now_ms, lead_ms| {
            let source =
                Source { cluster: "prod", sightings: &sightings, announced: None, now_ms, lead_ms };
            let queue = source.due("ops", None, &outbox, None).unwrap();
            serde_json::from_str::<Value>(&queue.messages[0].body).unwrap()
        };
        let now_ms = scene.0.time_ms + LEAD_MS;
        let (ahead, corrected) = (body(now_ms, 0), body(now_ms, LEAD_MS));
        assert_eq!(corrected["timestamp"], body(scene.0.time_ms, 0)["timestamp"]);
        let started_ms = ahead["started_ms"].as_u64().unwrap().saturating_sub(LEAD_MS);
        assert_eq!(corrected["started_ms"], started_ms);
        assert_eq!(corrected["incident"]["since_ms"], started_ms);
    }

    #[test]
    fn a_follower_queues_only_newer_changes_that_the_leader_has_left() {
        let mut scene = Scene::new(1);
        let [old, new] = [false, true].map(|up| {
            scene.set([0], "fra", up);
            scene.0.revision()
        });
        let mut overdue = Overdue::default();
        let mut is_kept = |seen, changed| {
            let (webhook, expected) = ("ops".to_owned(), (seen, Vec::new()));
            let (open, messages) = Default::default();
            let mut commands = vec![QueueMessages {
                webhook,
                expected,
                seen: new,
                open,
                messages,
                expiries: None,
            }];
            overdue.retain(&mut commands, changed);
            !commands.is_empty()
        };
        let rounds = [(Revision::default(), new), (old, new), (old, new), (old, old)];
        assert_eq!(
            rounds.map(|(seen, changed)| is_kept(seen, changed)),
            [false, false, true, false]
        );
    }
}
