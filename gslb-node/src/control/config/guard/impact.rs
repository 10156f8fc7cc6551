//! Finds the names and answers in use that a new configuration would lose.

use super::Confirmed;
use super::removal::removal;
use crate::context::text::first_and_more;
use crate::control::changes::Changes;
use crate::control::config::replace::Candidate;
use crate::members::name_servers::NodeHosts;
use gslb_api::{AnswerChanges, Removal};
use gslb_data_path::compare::{Comparison, Host, compare_answers, compare_names};
use gslb_state::safety::LostAnswers;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::task::spawn_blocking;

pub(super) const NOT_COMPARED: &str = "the old and the new answers could not be compared, so nothing protects them: see the node's log";

#[derive(Default)]
pub(super) struct Impact {
    /// The removed names, whether or not they are in use.
    pub(super) removal: Option<Removal>,
    /// The losses of answers in use at names that are not removed.
    pub(super) losses: AnswerChanges,
    /// The losses of both kinds that the caller has not confirmed.
    pub(super) unconfirmed: LostAnswers,
    /// The note about nodes that NS records no longer name.
    pub(super) note: Option<String>,
}

impl Impact {
    /// Compares the current answers with those of a candidate. For a revert, compares only the names, so that the
    /// revert is not delayed. Returns `None` if the comparison panics.
    pub(super) async fn assess(
        changes: &Changes,
        candidate: &Candidate,
        confirmed: Confirmed,
    ) -> Option<Self> {
        let (old, config) = (Arc::clone(&candidate.before), Arc::clone(&candidate.put.config));
        if old.config.zones.is_empty() {
            return Some(Self::default());
        }
        let compare = if candidate.is_revert() { compare_names } else { compare_answers };
        let hosts = has_new_addresses(candidate).then(|| candidate.proposal.details.hosts.clone());
        let nodes = NodeHosts::new(&changes.context, &old, changes.dns.addresses());
        let work = move || {
            let mut new = old.with_config(config);
            if let Some(hosts) = hosts {
                hosts.apply(&old, &mut new);
            }
            let mut comparison = compare(&old, &new);
            comparison.check_name_servers(&old, &new, |host| nodes.contains(host));
            comparison
        };
        // The comparison is slow with large configurations, so use the blocking pool.
        Self::new(changes, candidate, spawn_blocking(work).await.ok()?, confirmed).await
    }

    /// Combines a comparison with the query rates of all nodes, which are collected only if something is lost.
    pub(super) async fn new(
        changes: &Changes,
        candidate: &Candidate,
        comparison: Comparison,
        confirmed: Confirmed,
    ) -> Option<Self> {
        let note = unnamed_nodes_note(&comparison);
        if !comparison.has_losses() {
            return Some(Self { note, ..Self::default() });
        }
        let (old, config) = (Arc::clone(&candidate.before), Arc::clone(&candidate.put.config));
        let tally = changes.capacity.fresh_demand().await.tally;
        let work = move || {
            let (rates, removed) = (tally.query_rates(), comparison.removed_names());
            let describe_removal = || {
                let new = old.with_config(config).with_secondary_zones();
                removal(&old.with_secondary_zones(), &new, removed, &rates)
            };
            let is_unconfirmed =
                |is_removal: bool| if is_removal { !confirmed.removal } else { !confirmed.losses };
            Self {
                removal: (!removed.is_empty()).then(describe_removal),
                losses: comparison.with_rates(&rates).losses_in_use(),
                unconfirmed: comparison.lost_answers(&old, &rates, is_unconfirmed),
                note,
            }
        };
        spawn_blocking(work).await.ok()
    }
}

/// Describes the nodes that NS records no longer name. Returns `None` if there are none.
fn unnamed_nodes_note(comparison: &Comparison) -> Option<String> {
    let unnamed = comparison.unnamed_nodes();
    let hosts: BTreeSet<&Host> = unnamed.values().flatten().collect();
    let zones = first_and_more(&Vec::from_iter(unnamed.keys()));
    let hosts = first_and_more(&Vec::from_iter(hosts));
    (!unnamed.is_empty()).then(|| {
        format!(
            "the NS records of zone {zones} name fewer nodes of this cluster: resolvers stop querying {hosts}"
        )
    })
}

/// Returns whether the proposal has addresses of new host names. Such addresses can reveal further losses, such as a
/// missing address family.
pub(in crate::control::config) fn has_new_addresses(candidate: &Candidate) -> bool {
    !candidate.proposal.details.hosts.addresses.is_empty()
}
