//! Merges the parts of another side's state that must outlive that side.
//!
//! ```text
//! every rejoin:    SOA serials, DNSSEC keys                    because caches and secondaries hold them
//! after a choice:  removed and added nodes, revoked credentials, zones that only the other side signs
//! ```

use super::node_ids::UnassignedIds;
use super::revocations::RevokedCredentials;
use super::{DiscardedChanges, Side};
use crate::command::RemoveNode;
use crate::command::change::{Change, Sender};
use crate::dnssec::PublishedKeys;
use crate::{NodeRecord, ObserverRecord, Reply, State};
use gslb_model::DnsName;
use gslb_model::limits::{OBSERVERS_MAX, ZONES_MAX};
use gslb_model::zone::is_newer;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The parts of a side's state that the side which stays takes in. Private keys are sealed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Handover {
    pub side: Side,
    parts: Box<Parts>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Parts {
    serials: BTreeMap<DnsName, u32>,
    keys: PublishedKeys,
    members: BTreeMap<u64, Member>,
    observers: BTreeMap<u64, ObserverRecord>,
    unassigned_ids: UnassignedIds,
    revoked: RevokedCredentials,
    /// The changes that the side's earlier choices discarded, and those of a node that cannot rejoin.
    discarded: Vec<DiscardedChanges>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Member {
    record: NodeRecord,
    site: Option<String>,
    is_witness: bool,
}

impl Parts {
    fn has_removed(&self, id: u64) -> bool {
        !self.unassigned_ids.contains(id)
            && !self.members.contains_key(&id)
            && !self.observers.contains_key(&id)
    }
}

impl Handover {
    /// Adds the changes of a removed node, which cannot list them itself by rejoining.
    pub fn add_discarded(&mut self, list: DiscardedChanges) {
        self.parts.discarded.push(list);
    }
}

impl State {
    pub fn handover(&self) -> Handover {
        let member = |(id, record): (&u64, &NodeRecord)| {
            let (site, is_witness) = (self.sites.get(id).cloned(), self.is_witness(*id));
            (*id, Member { record: record.clone(), site, is_witness })
        };
        // The serial of a mirror belongs to its primary.
        let serials = self.serials.iter().filter(|(apex, _)| !self.is_mirror(apex));
        let parts = Parts {
            serials: serials.cloned().collect(),
            keys: self.published_keys(),
            members: self.nodes.iter().map(member).collect(),
            observers: (*self.observers).clone(),
            unassigned_ids: self.unassigned_ids(),
            revoked: self.revoked_credentials(),
            discarded: self.takeovers.discarded.clone(),
        };
        Handover { side: self.side(), parts: Box::new(parts) }
    }

    /// Keeps the keys of another side published, and raises the serials above those of both sides.
    pub(super) fn merge_served_data(&mut self, other: &Handover) {
        self.keep_keys(&other.parts.keys);
        let mut serials = Arc::clone(&self.serials);
        let next = Arc::make_mut(&mut serials);
        for (apex, theirs) in other.parts.serials.iter().filter(|(apex, _)| !self.is_mirror(apex)) {
            let newest = match self.serials.get(apex) {
                Some(own) if is_newer(*own, *theirs) => *own,
                // A zone that only the other side has retains its serial like a removed zone.
                None if next.len() >= 2 * ZONES_MAX => continue,
                Some(_) | None => *theirs,
            };
            next.insert(apex.clone(), newest.wrapping_add(1));
        }
        self.serials = serials;
    }

    /// Merges everything that must remain of a side against which an admin has chosen.
    pub(super) fn merge_discarded_side(
        &mut self,
        other: &Handover,
        by: Sender<'_>,
    ) -> Result<(), Reply> {
        let parts = &other.parts;
        let ids = self.nodes.keys().chain(self.observers.keys()).copied();
        let removed: Vec<u64> = ids.filter(|id| parts.has_removed(*id)).collect();
        for id in removed {
            RemoveNode { id }.apply(self, by)?;
        }
        if self.serving_members().next().is_none() {
            refuse!(
                Conflict,
                "this side cannot stay, because the other side has removed its members: choose the other side, or \
                 remove the nodes of the other side here (gslbctl node remove)"
            );
        }
        self.adopt_nodes(parts);
        self.merge_node_ids(&parts.unassigned_ids);
        self.adopt_signed_zones(&parts.keys);
        self.merge_revocations(&parts.revoked);
        self.merge_served_data(other);
        parts.discarded.iter().for_each(|list| self.list_discarded(list.clone()));
        Ok(())
    }

    /// Adds the members and observers that only the other side has, so that they can follow this side. A node whose
    /// name is taken is left out, and then counts as removed.
    fn adopt_nodes(&mut self, other: &Parts) {
        let unassigned = self.unassigned_ids();
        for (id, Member { record, site, is_witness }) in &other.members {
            if unassigned.contains(*id) && self.check_node_name(None, &record.name).is_ok() {
                Arc::make_mut(&mut self.nodes).insert(*id, record.clone());
                Arc::make_mut(&mut self.sites).extend(site.clone().map(|site| (*id, site)));
                Arc::make_mut(&mut self.witnesses).extend(is_witness.then_some(*id));
                Arc::make_mut(&mut self.takeovers).lost.insert(*id);
            }
        }
        for (id, record) in &other.observers {
            if unassigned.contains(*id)
                && self.observers.len() < OBSERVERS_MAX
                && self.check_node_name(None, &record.name).is_ok()
            {
                Arc::make_mut(&mut self.observers).insert(*id, record.clone());
            }
        }
    }
}
