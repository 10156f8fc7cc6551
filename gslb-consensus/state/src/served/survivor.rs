//! Decides when a node's own results apply, and when the committed health replaces them again.
//!
//! ```text
//! committed health --[a vote is overdue, or the quorum is lost]--> own results
//!        ^---[the same leader commits the vote]------------------------+
//!        ^---[the cluster agrees, or had time to]-- handover <--[new leader, takeover or restart]
//! ```

use super::LocalChanges;
use crate::addresses::{AddressVerdict, HostHealth};
use crate::is_nonempty_and_all;
use crate::{Degradation, Health, Hosts, State, Subject, UndoMoves};
use gslb_model::{DnsName, EndpointId, PoolId, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The least time that returning nodes get to detect a failure, in ms.
const HANDOVER_MS_MIN: u64 = 20_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// A failure that may concern only this node or its check, such as HTTP 404.
    Doubtful,
    Timeout,
    Refusal,
    /// A reply that reports a failure, such as HTTP 503.
    ServerError,
}

/// A node's own verdict on an endpoint or address.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OwnResult {
    pub failure: Option<Failure>,
    pub degraded: Option<Degradation>,
    pub reason: String,
}

impl OwnResult {
    pub fn passes(&self) -> bool {
        self.failure.is_none() && self.degraded != Some(Degradation::NoVerdict)
    }
}

pub type OwnResults = BTreeMap<Subject, OwnResult>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Connectivity {
    /// The node's own network may be broken.
    Broken,
    #[default]
    Working,
    /// The node reaches a reference, which confirms its timeouts.
    ReachesReference,
}

/// A node's contact with the rest of the cluster.
#[derive(Clone, Debug, Default)]
pub struct Contact {
    /// Whether the quorum has been missing for so long that all own results apply.
    pub is_lost: bool,
    /// The endpoints on which the node could not commit its vote in time.
    pub overdue: BTreeSet<EndpointId>,
    /// The leader's term, once the nodes have had time to report to it.
    pub settled_term: Option<u64>,
    /// Whether committed health reaches the node, although its own reports may not reach the leader.
    pub hears_leader: bool,
    pub voters: Vec<u64>,
    /// The host names that the node cannot look up, which the leader probably cannot either.
    pub unresolved: BTreeSet<DnsName>,
}

/// Everything that a node knows by itself.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    pub node: u64,
    pub now_ms: u64,
    pub results: OwnResults,
    /// The host names for which the node's lookups give other addresses than it serves.
    pub hosts: Hosts,
    pub connectivity: Connectivity,
    pub contact: Contact,
    /// The moves that the node undoes or forgets by itself.
    pub moves: UndoMoves,
    /// Whether the node has `when_stale = "subtract"`.
    pub only_removes: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Survivor {
    pub changes: Arc<LocalChanges>,
    /// The term that has lasted since before the first change.
    term: Option<u64>,
    handover_ends_ms: Option<u64>,
    /// The results that were not applied because the node reached nothing at all.
    blackout: OwnResults,
}

impl Survivor {
    /// Continues with the changes from before a restart.
    pub fn new(changes: Arc<LocalChanges>) -> Self {
        Self { changes, ..Self::default() }
    }

    /// Returns whether the committed health is all that the node needs, and drops its changes if so. `base` is the
    /// committed state with the emergency changes.
    pub fn hand_over(&mut self, base: &State, contact: &Contact, now_ms: u64) -> bool {
        if self.changes.is_empty() || self.term != contact.settled_term {
            self.term = contact.settled_term.filter(|_| self.changes.is_empty());
        }
        if contact.is_lost || !contact.overdue.is_empty() || self.cannot_be_checked(base, contact) {
            self.handover_ends_ms = None;
            return false;
        }
        let is_done = self.changes.is_empty()
            || self.term.is_some()
            || (contact.hears_leader && self.has_caught_up(base, now_ms));
        if is_done {
            *self = Self::default();
        }
        is_done
    }

    /// Returns whether paused probes or failing lookups keep the cluster from checking this node's results.
    fn cannot_be_checked(&self, base: &State, contact: &Contact) -> bool {
        let has_unknown_address = |host: &HostHealth| {
            matches!(&host.target.host, Target::Alias(name) if self.changes.hosts.contains_key(name) && contact.unresolved.contains(name))
                && host.addresses.values().any(|it| it.verdict == AddressVerdict::Up)
        };
        self.changes.verdicts(base).keys().any(|it| base.is_probe_paused(&it.endpoint))
            || self.changes.address_health.values().flatten().any(has_unknown_address)
    }

    /// Returns whether the cluster has the same health as this node, or has had the time to outvote it.
    fn has_caught_up(&mut self, base: &State, now_ms: u64) -> bool {
        let (changes, verdicts) = (&self.changes, self.changes.verdicts(base));
        let ends_ms = *self.handover_ends_ms.get_or_insert_with(|| {
            let pools = changes.health.keys().filter_map(|id| base.config.endpoint(id));
            now_ms + pools.map(|(pool, _)| base.recovery_ms(pool)).fold(HANDOVER_MS_MIN, u64::max)
        });
        if now_ms >= ends_ms {
            // After a takeover, too few nodes may be left for a monitor's voting minimum.
            let lacks_votes = |id| {
                base.live_votes(id).map(|(_, vote)| vote.up).max() == Some(false)
                    && !base.held.contains_key(id)
            };
            return !verdicts.iter().any(|(it, up)| !up && lacks_votes(&it.endpoint));
        }
        let is_healthy =
            |id| base.health.agreed.get(id).is_none_or(|it| it.up && it.degraded.is_none());
        let degraded = changes.health.iter().filter(|(_, it)| {
            it.as_ref()
                .and_then(|it| it.degraded)
                .is_some_and(|it| it.cause != Degradation::Cooldown)
        });
        let has_same_leader = |(id, own): (&EndpointId, &Option<Health>)| {
            let is_leader =
                |health: Option<&Health>| health.is_some_and(|it| it.election.is_leader());
            is_leader(own.as_ref()) == is_leader(base.health.agreed.get(id))
        };
        verdicts.is_empty()
            && changes.health.iter().all(has_same_leader)
            && changes.hosts.is_empty()
            && changes.excluded_addresses.is_empty()
            && changes.degraded_addresses.is_empty()
            && changes.held.iter().all(|(id, own)| {
                own.is_some() == base.held.contains_key(id) || !base.health.is_up(id)
            })
            && !degraded.map(|(id, _)| id).any(is_healthy)
    }

    /// Applies the node's own facts. Returns the time at which its clock alone changes the result, in ms since 1970.
    pub fn advance(&mut self, base: &State, mut facts: Facts) -> Option<u64> {
        let Contact { is_lost, overdue, .. } = &facts.contact;
        let is_blackout = !facts.results.values().any(OwnResult::passes);
        // The cluster may be removing the alternatives of an overdue failure because it cannot reach this site.
        let pools = overdue.iter().filter_map(|id| Some(base.config.endpoint(id)?.0.id.clone()));
        let alternatives =
            base.with_alternatives(pools.collect()).into_iter().flat_map(|pool| &pool.endpoints);
        let passes =
            |id: &&EndpointId| facts.results.get(&(*id).into()).is_some_and(OwnResult::passes);
        let passing = BTreeSet::from_iter(alternatives.map(|it| &it.id).filter(passes));
        facts.results.retain(|Subject { endpoint, .. }, _| {
            *is_lost
                || overdue.contains(endpoint)
                || passing.contains(endpoint)
                || self.changes.covers(endpoint)
        });
        if facts.connectivity == Connectivity::Broken {
            if facts.contact.hears_leader && !overdue.is_empty() {
                // The node abstains, so it would never commit its votes.
                *self = Self::default();
            } else if is_blackout {
                self.blackout = facts.results;
            }
            return None;
        }
        // Endpoints recover in no fixed order. The rules give the active site time only if they have seen the outage.
        if !self.blackout.is_empty() {
            let results = std::mem::take(&mut self.blackout);
            let earlier = Facts { results, connectivity: Connectivity::Working, ..facts.clone() };
            self.changes = Arc::new(self.changes.advanced(base, earlier).0);
        }
        let (mut changes, next_ms) = self.changes.advanced(base, facts);
        // Record even the unchanged health of alternatives, because a commit is served before the next update.
        for id in passing.into_iter().filter(|id| base.health.is_up(id)) {
            changes.health.entry(id.clone()).or_insert_with(|| base.health.agreed.get(id).cloned());
        }
        self.changes = Arc::new(changes);
        next_ms
    }

    /// Returns the pools that the cluster has frozen only because it learned of several failures at once. This node saw
    /// them one after another, so the brake would return its clients to failed endpoints.
    pub fn wrongly_frozen<'s>(&self, base: &'s State) -> Vec<&'s PoolId> {
        let is_down =
            |id: &&EndpointId| matches!(self.changes.health.get(*id), Some(Some(own)) if !own.up);
        let is_wrong =
            |pool: &&PoolId| is_nonempty_and_all(base.held_by_brake(pool).iter().map(is_down));
        base.brakes.pools.keys().filter(is_wrong).collect()
    }
}
