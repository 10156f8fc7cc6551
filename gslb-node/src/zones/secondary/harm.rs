//! Judges whether a transfer would remove most zones of a catalog, or most answers in use.
//!
//! ```text
//! served and new version -> Losses::find --+-> no losses: harmless
//!                                          `-> Losses::judge, with the recent queries -> harmless or harmful
//! ```

use crate::context::text::first_and_more;
use gslb_api::{AnswerChange, AnswerChanges};
use gslb_data_path::compare::{Comparison, compare_answers};
use gslb_data_path::demand::{QueryRates, WINDOW_S};
use gslb_model::limits::REASON_LEN_MAX;
use gslb_model::record::rtype;
use gslb_model::zone::{RecordsBuilder, type_number};
use gslb_model::{DnsName, Zone};
use gslb_state::secondary_zones::{HeldTransfer, TransferLoss};
use gslb_state::{ServedState, State};
use std::sync::Arc;

/// Number of names without queries that a transfer may always remove, even if the zone has few other names.
const UNUSED_NAMES_MAX: usize = 10;
/// Minimum number of queries per `LOST_QUERIES_PERIOD_S` for which a few lost answers can hold a transfer. A stray
/// lookup in an idle zone stays below this rate.
const LOST_QUERIES_MIN: f64 = 2.5;
const LOST_QUERIES_PERIOD_S: u64 = 10;
/// Maximum number of lost answers that a hold remembers.
const REMEMBERED_MAX: usize = 32;
/// Maximum number of lost answers that the description of a hold lists.
const LISTED_MAX: usize = 5;
/// The first label of the TXT records that ACME clients add and remove (RFC 8555 8.4), in wire format.
const ACME_LABEL: &[u8] = b"\x0f_acme-challenge";

/// The recent queries of the cluster.
pub(super) struct Queries {
    pub(super) rates: QueryRates,
    /// Length of the measurement period, in seconds.
    pub(super) covers_s: u64,
    /// Whether all nodes reported their queries.
    pub(super) is_complete: bool,
}

impl Queries {
    /// Returns whether an answer without queries can be taken to be unused. That is not so soon after a restart.
    fn is_conclusive(&self) -> bool {
        self.is_complete && self.covers_s >= WINDOW_S / 2
    }

    /// Returns whether `rate` is more than stray lookups cause. They weigh more in the first seconds of a node.
    fn is_steady(&self, rate: f64) -> bool {
        let period_s = match self.covers_s {
            1..LOST_QUERIES_PERIOD_S => self.covers_s,
            _ => LOST_QUERIES_PERIOD_S,
        };
        rate * period_s as f64 >= LOST_QUERIES_MIN
    }
}

/// The zones or answers that a new version of a zone would remove.
pub(super) enum Losses {
    /// A catalog would lose most of its zones, which is harmful regardless of queries.
    MostZones(TransferLoss),
    Answers(Box<LostAnswers>),
}

pub(super) struct LostAnswers {
    old: ServedState,
    /// The transferred zone, or the members of the transferred catalog.
    zones: Vec<DnsName>,
    comparison: Comparison,
}

impl Losses {
    /// Compares `zone` with its served version. Returns `None` if clients would lose nothing.
    pub(super) fn find(state: &State, zone: &Arc<Zone>) -> Option<Self> {
        let apex = &zone.name;
        if state.is_catalog(apex) {
            return Self::of_catalog(state, zone);
        }
        let served = without_acme_challenges(state.zone(apex)?);
        let alone = state.with_only_zone(apex);
        let old = alone.with_transferred(&with_occluders(state, served, zone));
        let new = alone.with_transferred(&without_acme_challenges(zone));
        Self::of_answers(old, new, vec![apex.clone()])
    }

    fn of_catalog(state: &State, catalog: &Arc<Zone>) -> Option<Self> {
        let members = state.secondary_zones.iter().filter(|(_, known)| {
            known.zone.is_some()
                && known.member_of.as_ref().is_some_and(|member| member.catalog == catalog.name)
        });
        let members: Vec<DnsName> = members.map(|(apex, _)| apex.clone()).collect();
        if members.is_empty() {
            return None;
        }
        let new = state.with_transferred(catalog);
        let removed: Vec<&DnsName> = members.iter().filter(|apex| !new.has_zone(apex)).collect();
        if is_most(removed.len(), members.len()) {
            let (count, all, names) = (removed.len(), members.len(), first_and_more(&removed));
            let description = format!("{count} of {all} zones ({names})");
            return Some(Self::MostZones(TransferLoss { description, in_use: Vec::new() }));
        }
        Self::of_answers(state.clone(), new, members)
    }

    fn of_answers(old: State, new: State, zones: Vec<DnsName>) -> Option<Self> {
        // The leader judges a transfer for all nodes, so its own additions must not count.
        let [old, new] = [old, new].map(ServedState::without_additions);
        let comparison = compare_answers(&old, &new);
        let has_losses = comparison.has_losses();
        has_losses.then(|| Self::Answers(Box::new(LostAnswers { old, zones, comparison })))
    }

    /// Returns the loss if the transfer is harmful. `held` is the zone's held transfer, if any.
    pub(super) fn judge(
        self,
        queries: &Queries,
        held: Option<&HeldTransfer>,
    ) -> Option<TransferLoss> {
        let lost = match self {
            Self::MostZones(loss) => return Some(loss),
            Self::Answers(lost) => lost,
        };
        let changes = lost.comparison.with_rates(&queries.rates);
        let is_steady = queries.is_steady(changes.lost_queries);
        let in_use = is_steady.then(|| lost.most_in_use(&queries.rates, &changes)).flatten();
        match in_use.or_else(|| lost.most_names(changes.lost_queries > 0.0)) {
            Some(description) => {
                let description = description.chars().take(REASON_LEN_MAX).collect();
                Some(TransferLoss { description, in_use: remembered(&changes) })
            }
            None => {
                let loss = &held.filter(|_| !queries.is_conclusive())?.loss;
                lost.includes_most(&loss.in_use).then(|| loss.clone())
            }
        }
    }
}

impl LostAnswers {
    /// Describes the loss if it covers most answers in use, by their number or by their queries.
    fn most_in_use(&self, rates: &QueryRates, changes: &AnswerChanges) -> Option<String> {
        if !changes.worst.first()?.is_loss_in_use() {
            return None;
        }
        let (mut lost, mut in_use, mut lost_rate, mut rate) = (0, 0, 0.0, 0.0);
        for apex in &self.zones {
            let usage = self.comparison.zone_usage(&self.old, apex, rates);
            (lost, in_use) = (lost + usage.lost, in_use + usage.in_use);
            (lost_rate, rate) = (lost_rate + usage.lost_queries, rate + usage.queries);
        }
        (is_most(lost, in_use) || lost_rate * 2.0 > rate).then(|| {
            let percent = lost_rate / rate * 100.0;
            let totals = format!(
                "{lost} of {in_use} answers in use, which get {percent:.0} % of the queries"
            );
            with_worst_losses(&totals, changes)
        })
    }

    /// Describes the loss if it covers most names. Unless some lost answers are in use, the names must also be many.
    fn most_names(&self, is_in_use: bool) -> Option<String> {
        let removed = self.comparison.removed_names();
        if !is_in_use && removed.len() <= UNUSED_NAMES_MAX {
            return None;
        }
        let zones = self.zones.iter().filter_map(|apex| self.old.zone(apex));
        let all: usize = zones.map(|zone| zone.records.by_owner().count()).sum();
        let names: Vec<&DnsName> = removed.iter().map(|(_, name)| name).collect();
        let count = names.len();
        is_most(count, all).then(|| format!("{count} of {all} names ({})", first_and_more(&names)))
    }

    /// Returns whether most of the given answers are lost.
    fn includes_most(&self, answers: &[(DnsName, u16)]) -> bool {
        let rates: QueryRates =
            answers.iter().map(|(name, rtype)| (name.clone(), *rtype, 1.0)).collect();
        let changes = self.comparison.with_rates(&rates);
        is_most(changes.lost_in_use + changes.removed_in_use, answers.len())
    }
}

/// Appends the worst losses in use to `totals`, and the number of further losses. Lists fewer losses if the text would
/// exceed `REASON_LEN_MAX`.
fn with_worst_losses(totals: &str, changes: &AnswerChanges) -> String {
    let losses = changes.worst.iter().filter(|change| change.is_loss_in_use());
    let mut listed: Vec<String> = losses.take(LISTED_MAX).map(ToString::to_string).collect();
    loop {
        let more = (changes.lost_in_use + changes.removed_in_use).saturating_sub(listed.len());
        let more = if more > 0 { format!(", and {more} more") } else { String::new() };
        let text = format!("{totals}: {}{more}", listed.join(", "));
        if text.len() <= REASON_LEN_MAX || listed.len() <= 1 {
            return text;
        }
        listed.pop();
    }
}

fn is_most(part: usize, all: usize) -> bool {
    part * 2 > all
}

/// Returns the name and one type of each of the worst losses in use.
fn remembered(changes: &AnswerChanges) -> Vec<(DnsName, u16)> {
    let answer = |change: &AnswerChange| {
        let affected = change.types.first().and_then(|name| type_number(name));
        Some((change.name.parse::<DnsName>().ok()?, affected.unwrap_or(rtype::A)))
    };
    let losses = changes.worst.iter().filter(|change| change.is_loss_in_use());
    losses.filter_map(answer).take(REMEMBERED_MAX).collect()
}

/// Adds to the `served` version the delegations and DNAME records that hide names in the `next` version. The hiding then
/// counts as no loss: the primary still has the data, and `status` reports the names.
fn with_occluders(state: &State, served: Arc<Zone>, next: &Zone) -> Arc<Zone> {
    let mut occluders = RecordsBuilder::default();
    for record in state.hidden_names(next).iter().flat_map(|hidden| hidden.by.records(next)) {
        // This cannot fail, because the records were packed before.
        let _ = occluders.push(record);
    }
    let occluders = Some(occluders.finish()).filter(|records| !records.is_empty());
    match occluders.and_then(|records| served.records.with(&records).ok()) {
        Some(records) => Arc::new(Zone::new(served.name.clone(), records)),
        None => served,
    }
}

/// Returns a zone without its ACME challenges. They are queried and then removed on purpose, and may be the only
/// answers in use in an idle zone.
fn without_acme_challenges(zone: &Arc<Zone>) -> Arc<Zone> {
    let mut challenges = RecordsBuilder::default();
    for record in zone.records.iter() {
        if record.rtype == rtype::TXT && record.owner.starts_with(ACME_LABEL) {
            // This cannot fail, because the records were packed before.
            let _ = challenges.push(record);
        }
    }
    let challenges = challenges.finish();
    if challenges.is_empty() {
        return Arc::clone(zone);
    }
    Arc::new(Zone::new(zone.name.clone(), zone.records.without(&challenges)))
}
