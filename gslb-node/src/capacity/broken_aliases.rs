//! Notices that a change of dynamic records took the CNAME target from a name in use.
//!
//! DNS updates must stay fast, so no check precedes their removals. Instead, each member compares the records
//! afterwards, and keeps what it finds in memory.

use super::Capacity;
use crate::context::record_changes::RecordChanges;
use gslb_consensus::background::{Priority, on_thread};
use gslb_data_path::compare::{Destination, has_records, new_dead_ends, still_lost};
use gslb_data_path::demand::QueryRates;
use gslb_model::DnsName;
use gslb_model::limits::LOSS_REPORTED_MS;
use gslb_model::record::rtype;
use gslb_state::safety::{LossCause, LostAnswer};
use gslb_state::{ServedState, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use std::{io, slice};
use tokio::time::{Instant, sleep};

/// The pause after each comparison. The next comparison covers all changes that were made meanwhile.
const PAUSE: Duration = Duration::from_secs(1);
/// Maximum number of broken names that a member remembers.
const KEPT_MAX: usize = 1_000;

/// A name in use whose CNAME has lost its target.
#[derive(Clone)]
pub(crate) struct BrokenAlias {
    pub(crate) answer: LostAnswer,
    pub(crate) target: DnsName,
    /// The address queries per second for the name when it broke.
    pub(crate) queries: f64,
    pub(crate) since: Instant,
}

impl BrokenAlias {
    /// Returns whether the alias still has to be reported. Its own removal shows that the loss is intended.
    fn is_current(&self, state: &State) -> bool {
        self.since.elapsed() < Duration::from_millis(LOSS_REPORTED_MS)
            && is_lost(state, &self.answer)
            && has_records(state, &self.answer.name)
    }
}

impl Capacity {
    /// Returns the names that broke in the last 15 minutes and are still broken, the most queried first.
    pub(crate) fn broken_aliases(&self, state: &State) -> Vec<BrokenAlias> {
        let mut broken = self.broken_aliases.lock().clone();
        broken.retain(|alias| alias.is_current(state));
        broken
    }

    /// Compares the dynamic records after each change, until the node stops.
    pub(crate) async fn watch_aliases(self: Arc<Self>) {
        let mut changes = RecordChanges::new(&self.context.cluster);
        while let Some(change) = changes.next().await {
            if let Err(error) = self.compare_records(change.before, change.after).await {
                tracing::warn!(%error, "cannot check whether a change of records broke a name");
            }
            sleep(PAUSE).await;
        }
    }

    async fn compare_records(&self, old: Arc<State>, new: Arc<State>) -> io::Result<()> {
        let since = Instant::now();
        // Record changes are committed, so emergency changes have no part in them.
        let states = [&old, &new].map(|state| ServedState::without_additions(Arc::clone(state)));
        let dangling = on_thread(Priority::Low, move || newly_dangling(&states)).await?;
        if dangling.is_empty() {
            return Ok(());
        }

        let tally = self.demand_since(since).await.tally;
        let earlier = self.broken_aliases.lock().clone();
        let update = move || {
            let rates = tally.query_rates();
            let mut broken = earlier;
            broken.retain(|it| !dangling.contains_key(&it.answer.name) && it.is_current(&new));
            for (name, target) in dangling {
                let (answer, queries) = answer_in_use(&old, name, &rates);
                if queries > 0.0 {
                    broken.push(BrokenAlias { answer, target, queries, since });
                }
            }
            broken.sort_by(|one, other| other.queries.total_cmp(&one.queries));
            broken.truncate(KEPT_MAX);
            broken
        };
        let broken = on_thread(Priority::Low, update).await?;
        *self.broken_aliases.lock() = broken;
        Ok(())
    }
}

/// Returns the names whose chain of CNAMEs newly ends without an address, each with that end.
fn newly_dangling([old, new]: &[ServedState; 2]) -> BTreeMap<DnsName, DnsName> {
    let mut dangling = BTreeMap::new();
    for (end, names) in new_dead_ends(old, new) {
        if let Destination::Missing(target) | Destination::Unresolved(target) = end {
            dangling.extend(names.into_iter().map(|name| (name, target.clone())));
        }
    }
    dangling
}

/// Returns the address types of a name that were both queried and answered in `old`, and their queries per second.
fn answer_in_use(old: &State, name: DnsName, rates: &QueryRates) -> (LostAnswer, f64) {
    let answer = |types: BTreeSet<u16>| LostAnswer {
        name: name.clone(),
        types: Vec::from_iter(types),
        cause: LossCause::Unanswered,
        description: String::new(),
    };
    let mut types = BTreeSet::from([rtype::A, rtype::AAAA]);
    types
        .retain(|rtype| rates.rate(&name, *rtype) > 0.0 && !is_lost(old, &answer([*rtype].into())));
    let queries = types.iter().map(|rtype| rates.rate(&name, *rtype)).sum();
    (answer(types), queries)
}

fn is_lost(state: &State, answer: &LostAnswer) -> bool {
    !still_lost(state, slice::from_ref(answer)).is_empty()
}
