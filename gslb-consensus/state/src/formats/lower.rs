//! Converts a state to an older format generation, so that an older release can read its backup.

use super::released;
use crate::safety::SetRule;
use crate::{Command, Feature, Generation, State};
use gslb_model::check::required_generation;
use gslb_model::host_name::HostName;
use std::sync::Arc;

/// The parts of a state that an older format generation cannot hold.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.join(", ").replace('_', " "))]
pub struct NewerContent(Vec<&'static str>);

impl State {
    /// Returns the state for a backup of at most the format generation `to`. Changes whose undo needs a newer
    /// generation can no longer be undone after a restore. Before generation 16, a target keeps only its longest override.
    ///
    /// # Errors
    /// Fails if a restore of that backup would lose anything else.
    pub fn lowered_to(&self, to: Generation) -> Result<Self, NewerContent> {
        let mut lowered = self.clone();
        if self.generation <= to {
            return Ok(lowered);
        }
        lowered.generation = to;
        lowered.drop_derived_sections();
        lowered.drop_bookkeeping();
        let mut parts = self.newer_settings(to);
        parts.extend(lowered.lost_sections());
        if parts.is_empty() { Ok(lowered) } else { Err(NewerContent(parts)) }
    }

    /// Drops the data of generation 15 that a cluster gathers without an operator, and gathers again after a restore.
    #[must_use]
    pub fn without_derived_data(mut self) -> Self {
        (self.excluded_addresses, self.awaiting_verdict, self.former_nodes) = Default::default();
        Arc::make_mut(&mut self.sticky).salts.clear();
        self
    }

    /// Returns the parts whose values `to` does not support, although its layout could store them.
    fn newer_settings(&self, to: Generation) -> Vec<&'static str> {
        let mut rules = self.rules.values().map(|entry| {
            let rule = Some(entry.rule.clone());
            Command::SetRule(SetRule { name: String::new(), rule, reason: String::new() })
        });
        let users = self.access.users.values().flat_map(|user| &user.grant);
        let mut grants = users.chain(self.access.tokens.values().map(|token| &token.grant));
        let loses_meanings = self.has(Feature::NewMeanings)
            && !to.has(Feature::NewMeanings)
            && !self.has_only_old_meanings();
        let has_sign_ins = self
            .audit
            .entries
            .iter()
            .any(|it| matches!(it.caller.proof, crate::Proof::Provider(_)));
        let has_followers = !self.failover_answers.is_empty()
            || self.secondaries.values().any(|it| it.follows_health);
        let parts = [
            (
                "providers with one issuer",
                self.has_shared_issuer() && !to.has(Feature::SharedIssuers),
            ),
            (
                "secondaries that follow health",
                has_followers && !to.has(Feature::FollowingSecondaries),
            ),
            ("configuration", loses_meanings || required_generation(&self.config) > to),
            ("safety rules", rules.any(|command| command.generation() > to)),
            ("audit records of sign-ins", has_sign_ins && !to.has(Feature::SingleSignOn)),
            ("roles", grants.any(|grant| grant.role.generation() > to)),
        ];
        parts.into_iter().filter_map(|(name, is_newer)| is_newer.then_some(name)).collect()
    }

    /// Returns the sections that do not survive the snapshot format of this state's generation. The test is a round
    /// trip, so it covers every future field.
    fn lost_sections(&self) -> Vec<&'static str> {
        let mut kept = Self { config: Arc::default(), ..self.clone() };
        Arc::make_mut(&mut kept.legacy).is_from_feed = false;
        let mut bytes = Vec::new();
        let written = released::snapshot::write(&kept, &mut bytes).ok();
        match written.and_then(|()| Self::decode(&bytes).ok()) {
            Some(read) => kept.differing_sections(&read),
            None => vec!["runtime settings"],
        }
    }

    /// Returns whether an answer or a probe needs a host name that this state's generation resolves to no address.
    fn needs_own_hosts(&self) -> bool {
        let empty = HostName::Own(Vec::new());
        self.config.hosts_to_resolve().iter().any(|(.., host)| {
            self.host_name(host) != empty && self.host_name_in(&self.config, host) == empty
        })
    }

    /// Drops the records that this state's generation lacks, and that a restored cluster does not need.
    fn drop_bookkeeping(&mut self) {
        Arc::make_mut(&mut self.inverses).retain_known_in(self.generation);
        if !self.has(Feature::ActiveSites) {
            self.active_sites = Arc::default();
        }
        if !self.has(Feature::AppSettings) {
            self.forget_origins();
            Arc::make_mut(&mut self.applied).lower();
        }
        if !self.has(Feature::SiteVotes) {
            self.mark_votes(|_| Some(false));
            self.settled_failovers = Arc::default();
        }
        if !self.has(Feature::StackedOverrides) {
            // The override in force outlasts the others on its target, so the answers stay the same.
            Arc::make_mut(&mut self.overrides).values_mut().for_each(|top| top.stacked.clear());
        }
        if !self.has(Feature::OwnAliases) && !self.needs_own_hosts() {
            self.own_hosts = Arc::default();
        }
        if !self.has(Feature::AutoDegrade) {
            self.forget_degradations();
        }
        if !self.has(Feature::ErrorShedding) && !self.manual_shares.is_empty() {
            // The shares must not apply to pools with manual failback. The leader computes them again.
            (self.load_shedding, self.manual_shares) = Default::default();
        }
        if !self.has(Feature::ConfirmedFailures) {
            Arc::make_mut(&mut self.health).forget_votes();
        }
        if self.has(Feature::Takeover) {
            return;
        }
        // The objects with the old meaning are recorded again when the generation is raised.
        self.legacy = Arc::default();
        // Only the sides of a takeover compare these records, and a restored cluster has no other side.
        (self.changes, self.revocations) = Default::default();
        if self.emergencies.dropped.is_empty() {
            // The other records only serve to judge the emergency changes of nodes that a restore leaves behind.
            self.emergencies = Arc::default();
        }
        // No RTT sample outlives a restore.
        Arc::make_mut(&mut self.latency).rolled_back_ms = 0;
        // The answers depend only on `excluded_addresses`.
        self.address_health = Arc::default();
        self.unconfirmed_losses = Arc::default();
        let zones = self.secondary_zones.iter().cloned().map(|(apex, mut known)| {
            known.served_loss = None;
            if !known.dnames.hide_names {
                known.dnames = Default::default();
            }
            (apex, known)
        });
        self.secondary_zones = Arc::new(zones.collect());
    }
}
