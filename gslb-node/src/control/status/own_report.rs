//! The report of this node.

use crate::context::reports::EVERY;
use crate::control::Api;
use crate::dns::answer_rates::{MINUTE, NOW};
use crate::tsig;
use gslb_api::{Answers, FeedLine, NodeReport, NodeRole, PendingChange};
use gslb_consensus::raft::Role;
use gslb_identity::ZoneKey;
use gslb_state::{Generation, State};
use tokio::time::Instant;

impl Api {
    pub(crate) fn report(&self) -> NodeReport {
        let raft = self.parts.cluster.status();
        let state = self.parts.cluster.state();
        let answers = self.parts.local.answers();
        let within = |window| self.rates.within(window, Instant::now(), &answers);
        let (last_minute, last_5_s) = (within(MINUTE), within(NOW));
        let of_region = |(region, total): (&String, &u64)| {
            let last_minute = last_minute.get(region).copied().unwrap_or(0);
            let last_5_s = last_5_s.get(region).copied();
            (region.clone(), Answers { total: *total, last_minute, last_5_s })
        };
        NodeReport {
            id: self.node_id(),
            name: self.parts.identity.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            role: node_role(raft.role),
            leader: raft.leader,
            term: raft.term,
            quorum_age_ms: raft.quorum_age_ms,
            halted: raft.halted.clone(),
            is_stranger: raft.has_wrong_data_folder,
            stray: raft.stray,
            lost_entries: raft.lost_entries.clone(),
            space: raft.space,
            disk: raft.disk,
            ways: self.roll.ways(state.nodes.keys().copied()),
            subtracted: self.parts.local.subtracted().keys().map(ToString::to_string).collect(),
            backup_failed: self.parts.local.backup_failed(),
            audit_missing: self.mending.open().filter(|open| open.matters).map(|open| open.says),
            sealed: self.sealed(&state),
            certificate: self.parts.local.certificate(),
            clocks_apart_s: raft.clocks_apart_s.clone(),
            reads_generation: Generation::NEWEST,
            revision: state.revision(),
            served: self.served(),
            pending: self.pending_change(),
            places: self.place_edition(),
            building: Some(self.parts.local.pending_builds(&state)),
            uptime_ms: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
            answers: answers.iter().map(of_region).collect(),
            cut_networks: self.parts.local.cut_networks(),
            dns: self.parts.dns.clone(),
            every_ms: self.parts.cluster.is_observer().then_some(EVERY.as_millis() as u64),
            feed: self.feed_line(),
            anycast: self.parts.local.anycast(),
            signing: self.parts.local.signing(),
            zones_without_key: self.zones_without_key(&state),
            budget: Some(self.parts.local.budget()),
            refused_changes: self.refused_changes(),
        }
    }

    fn pending_change(&self) -> Option<PendingChange> {
        let pending = self.parts.pending.borrow().clone();
        (pending.traffic_served > self.served() || !pending.failed.is_empty()).then_some(pending)
    }

    /// Why this node cannot open what is sealed in the agreed state, if something is and it cannot.
    fn sealed(&self, state: &State) -> Option<String> {
        let issuer = state.joining.issuer.as_ref().map(|_| self.issuing_key(state).map(drop));
        if let Some(Err(error)) = issuer {
            return Some(error.body.message);
        }
        if let Some(name) = state.tsig_keys.keys().next()
            && tsig::keys::Signer::named(self, name).is_err()
        {
            return Some("this node cannot decrypt the keys for DNS updates".to_owned());
        }
        // Observers have the public keys alone.
        let signed = state.dnssec.values().find(|signed| !signed.sealed.is_empty())?;
        let cluster = self.parts.identity.cluster_key().ok().flatten();
        let Some(cluster) = cluster else {
            return Some("this node has no cluster.key, and zones are signed".to_owned());
        };
        let opened = ZoneKey::open(&cluster, signed.algorithm, &signed.sealed);
        opened.err().map(|error| error.to_string())
    }

    /// How many zones that are served it answers with SERVFAIL for want of their keys, if any.
    fn zones_without_key(&self, state: &State) -> Option<usize> {
        let without = self.parts.local.zones_without_key();
        let served = without.iter().filter(|zone| state.config.zones.contains_key(*zone)).count();
        (served > 0).then_some(served)
    }

    /// A member that said last that it cannot open what is sealed in the agreed state, and why.
    pub(crate) fn cannot_open_keys(&self) -> Option<(String, String)> {
        let state = self.parts.cluster.state();
        state.nodes.iter().find_map(|(id, node)| {
            let why = if *id == self.node_id() {
                self.sealed(&state)
            } else {
                self.roll.last(*id)?.report.sealed
            };
            Some((node.name.clone(), why?))
        })
    }

    /// When the certificate of a node ends, as it last told, s since 1970.
    pub(crate) fn certificate_end(&self, id: u64) -> Option<i64> {
        let ends_s = if id == self.node_id() {
            self.parts.local.certificate().ends_s
        } else {
            self.roll.last(id)?.report.certificate.ends_s
        };
        (ends_s != 0).then_some(ends_s)
    }

    pub(crate) fn feed_line(&self) -> Option<FeedLine> {
        let cluster = &self.parts.cluster;
        let status = cluster.feed_status()?;
        let places = cluster.fed_places().map(|places| places.borrow().edition.clone());
        // What operators declare lies over the files here as there: only these are compared.
        let own = self.parts.local.place_files();
        let places = places.filter(|offered| !offered.is_empty() && *offered != own);
        Some(FeedLine {
            upstream: status.upstream,
            path: status.path.into_iter().map(|station| station.name).collect(),
            failed: status.failed,
            resyncs: status.resyncs,
            resynced_ms_ago: status.resynced.and_then(|ago| u64::try_from(ago.as_millis()).ok()),
            places,
        })
    }
}

fn node_role(role: Role) -> NodeRole {
    match role {
        Role::Leader => NodeRole::Leader,
        Role::Candidate => NodeRole::Candidate,
        Role::Follower => NodeRole::Follower,
        Role::Learner => NodeRole::Learner,
        Role::Observer => NodeRole::Observer,
        Role::Stopped => NodeRole::Stopped,
    }
}
