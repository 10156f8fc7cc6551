//! The notice that confirms the user's last change.
//!
//! The URL only selects a revision. Everything in the notice comes from the cluster, so it stays true on a reload.

use crate::console::frame::Visit;
use crate::show::events;
use gslb_api::operations::{ListAudit, ListHistory};
use gslb_api::{AuditParams, EmergencyDelivery, HistoryReply, StatusReply};
use gslb_state::Revision;
use std::collections::BTreeSet;

/// Number of the user's newest audit records in which the change is looked up.
const RECORDS_MAX: usize = 50;

pub(super) enum Confirmation {
    Committed {
        what: String,
        revision: Revision,
        standing: Standing,
    },
    /// An emergency change that is not committed yet.
    Stored(EmergencyDelivery),
}

/// The present state of a committed change.
pub(super) enum Standing {
    CanBeUndone,
    /// The change has started the drill with this ID, which is still running.
    RunsDrill(u64),
    Ended,
    /// The change has no lasting effect of its own.
    Final,
}

impl Confirmation {
    /// Returns `None` unless the URL selects a change that this user has made.
    pub(super) async fn find(visit: &Visit, status: &StatusReply) -> Option<Self> {
        if let Some(id) = visit.filter.parameter("emergency") {
            let is_pending = status.emergency.iter().any(|line| line.id == id);
            let last = visit.console.last_emergency.lock().clone();
            return last.filter(|delivery| is_pending && delivery.id == id).map(Self::Stored);
        }

        let revision: Revision = visit.filter.parameter("done")?.parse().ok()?;
        let actor = Some(visit.console.who.name.clone());
        let own = AuditParams { actor, limit: Some(RECORDS_MAX), ..AuditParams::default() };
        let client = visit.client();
        let (audit, history) =
            tokio::try_join!(client.get_with(ListAudit, &own), client.get(ListHistory)).ok()?;

        // The cluster can add records of its own to the same revision, such as the end of a drill.
        let record = audit
            .entries
            .iter()
            .find(|entry| entry.revision == revision && !entry.role.is_empty())?;
        let standing = match status.drills.iter().find(|drill| drill.started == revision) {
            Some(drill) => Standing::RunsDrill(drill.id),
            None => standing(&history, revision),
        };
        Some(Self::Committed { what: events::change(record), revision, standing })
    }
}

fn standing(history: &HistoryReply, revision: Revision) -> Standing {
    let applies = history.applied.iter().map(|apply| apply.revision);
    let mut known = applies.chain(history.changes.iter().map(|change| change.revision));
    if undoable(history).contains(&revision) {
        Standing::CanBeUndone
    } else if known.any(|other| other == revision) {
        Standing::Ended
    } else {
        Standing::Final
    }
}

/// Returns the revisions of the changes that are still in effect and can be undone.
pub(super) fn undoable(history: &HistoryReply) -> BTreeSet<Revision> {
    let applies = history.applied.iter().filter(|apply| apply.undone.is_none());
    let changes = history.changes.iter().filter(|change| !change.has_ended);
    applies.map(|apply| apply.revision).chain(changes.map(|change| change.revision)).collect()
}
