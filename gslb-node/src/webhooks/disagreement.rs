//! Keeps a node from reverting the messages of another one.
//!
//! Failing requests and flapping are not in the replicated state, so revisions cannot show whose view is newer. The
//! nodes see them up to a probe interval apart, and a restarted node sees them only after a while.

use crate::incidents::grouping::Incident;
use crate::incidents::relapses::CALM_MS;
use crate::incidents::tracking::Basis;
use gslb_state::webhooks::OpenIncident;
use std::collections::BTreeMap;

/// The time within which every node sees that requests have begun or ceased to fail, in ms.
pub(super) const SETTLE_MS: u64 = 90_000;

/// Returns whether this node must leave an announced incident alone, because it may not have seen it yet.
///
/// `views` are this node's lists of incidents since the last message of the webhook, oldest first.
pub(super) fn is_ahead(
    known: &OpenIncident,
    views: &[Vec<Incident>],
    watched_since_ms: u64,
    now_ms: u64,
) -> bool {
    let basis = Basis::announced(known);
    let warm_up_ms = if basis == Basis::Flapping { CALM_MS } else { SETTLE_MS };
    // The first readings of a restarted node are too few to show that an older incident has ended.
    let is_warming_up =
        known.started_ms < watched_since_ms && now_ms < watched_since_ms + warm_up_ms;

    let continues = |incident: &&Incident| incident.covers(&known.cause);
    let mut seen = views.iter().flatten().filter(continues);
    let has_seen_it = seen.any(|incident| Basis::of(incident) == basis);
    let is_news = now_ms < known.announced_ms + SETTLE_MS && !has_seen_it;
    if !is_warming_up && !is_news {
        return false;
    }

    let mut present = views.last().into_iter().flatten().filter(continues);
    match basis {
        Basis::State => {
            !has_seen_it && present.any(|incident| Basis::of(incident) == Basis::Requests)
        }
        Basis::Requests | Basis::Flapping => !present.any(|incident| incident.effect().is_harm()),
    }
}

/// The IDs of this node's incidents that a webhook has had open, each with the last time at which it had, in ms.
#[derive(Clone, Debug, Default)]
pub(super) struct Announced(BTreeMap<String, u64>);

impl Announced {
    pub(super) fn note(&mut self, open: &[OpenIncident], own: &[Incident], now_ms: u64) {
        self.0.retain(|_, open_ms| now_ms < *open_ms + SETTLE_MS);
        for incident in own.iter().filter(|incident| continues_any(incident, open)) {
            self.0.insert(incident.id(), now_ms);
        }
    }

    pub(super) fn contains(&self, incident: &Incident) -> bool {
        self.0.contains_key(&incident.id())
    }
}

pub(super) fn continues_any(incident: &Incident, open: &[OpenIncident]) -> bool {
    open.iter().any(|known| incident.covers(&known.cause))
}
