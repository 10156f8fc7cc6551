//! Records revoked credentials, so that they stay revoked whichever side is chosen.
//!
//! A removed token, invite or TSIG key leaves no trace in the rest of the state. Without a record, a credential that
//! one side has revoked would look like one that the other side has added.

use crate::audit::push_newest;
use crate::formats::released::codec::append;
use crate::tsig::TsigKey;
use crate::{Credential, Feature, OldFeature, State, User};
use gslb_model::DnsName;
use gslb_model::digest::sha256;
use gslb_model::limits::REVOCATIONS_MAX;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

type Fingerprint = [u8; 16];

/// The fingerprints of the newest objects that have ended, oldest first. Empty below format generation 15.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revocations(VecDeque<Fingerprint>);

/// An object that must not come back from another side. The variant order is part of the stored format.
#[derive(Serialize)]
enum Ended<'s> {
    Token(&'s [u8; 32]),
    /// An invite that was removed, replaced or used.
    Invite(&'s [u8; 32]),
    /// A TSIG key, identified by its encrypted secret.
    TsigSecret(&'s DnsName, &'s [u8]),
    /// A TSIG key, identified by its creation time. That time survives a rotation of the cluster key.
    TsigCreation(&'s DnsName, u64),
    /// The removal of a user at a given time, after which an admin has added the user again.
    UserRemoval(&'s str, u64),
    /// A zone with DNSSEC, identified by the time at which it was enabled.
    SignedZone(&'s DnsName, u64),
}

impl Ended<'_> {
    fn fingerprint(&self) -> Fingerprint {
        sha256(&append(self, Vec::new())).first_chunk().copied().unwrap_or_default()
    }
}

fn tsig_fingerprints(name: &DnsName, key: &TsigKey) -> [Fingerprint; 2] {
    [Ended::TsigSecret(name, &key.sealed), Ended::TsigCreation(name, key.at_ms)]
        .map(|ended| ended.fingerprint())
}

/// The revocations of one side.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RevokedCredentials {
    /// The removed users, and from format generation 21 also all users with a lower role than admin.
    users: BTreeMap<String, User>,
    others: Revocations,
}

impl Revocations {
    fn contains(&self, ended: &Ended<'_>) -> bool {
        self.0.contains(&ended.fingerprint())
    }

    fn extend(&mut self, fingerprints: impl IntoIterator<Item = Fingerprint>) {
        for fingerprint in fingerprints {
            if !self.0.contains(&fingerprint) {
                push_newest(&mut self.0, fingerprint, REVOCATIONS_MAX);
            }
        }
    }
}

impl State {
    /// Records the objects that the last command has ended. `before` is the state before that command.
    pub(crate) fn note_revocations(&mut self, before: &Self) {
        if !self.has(OldFeature::Takeover) {
            return;
        }
        let ended: Vec<Fingerprint> =
            self.ended_since(before).iter().map(Ended::fingerprint).collect();
        if !ended.is_empty() {
            Arc::make_mut(&mut self.revocations).extend(ended);
        }
        if Arc::ptr_eq(&before.tsig_keys, &self.tsig_keys) {
            return;
        }
        let revocations = Arc::make_mut(&mut self.revocations);
        for (name, old) in before.tsig_keys.iter() {
            let is_same = |new: &TsigKey| new.sealed == old.sealed || new.at_ms == old.at_ms;
            if !self.tsig_keys.get(name).is_some_and(is_same) {
                revocations.extend(tsig_fingerprints(name, old));
            }
        }
        // An undo brings back the secret of a removed or replaced key.
        for (name, key) in self.tsig_keys.iter() {
            if before.tsig_keys.get(name) != Some(key) {
                let valid = tsig_fingerprints(name, key);
                revocations.0.retain(|fingerprint| !valid.contains(fingerprint));
            }
        }
    }

    /// Returns the objects of `before` that have ended, except for TSIG keys.
    fn ended_since<'s>(&self, before: &'s Self) -> Vec<Ended<'s>> {
        let mut ended = Vec::new();
        if !Arc::ptr_eq(&before.access, &self.access) {
            for (name, old) in &before.access.tokens {
                if self.access.tokens.get(name).is_none_or(|new| new.sha256 != old.sha256) {
                    ended.push(Ended::Token(&old.sha256));
                }
            }
            for (name, old) in before.access.users.iter().filter(|(_, old)| old.grant.is_none()) {
                if self.access.users.get(name) != Some(old) {
                    ended.push(Ended::UserRemoval(name, old.at_ms));
                }
            }
        }
        for (name, old) in before.joining.invites.iter().filter(|(_, old)| old.spent.is_none()) {
            let new = self.joining.invites.get(name);
            if new.is_none_or(|new| new.sha256 != old.sha256 || new.spent.is_some()) {
                ended.push(Ended::Invite(&old.sha256));
            }
        }
        if !Arc::ptr_eq(&before.dnssec, &self.dnssec) {
            let unsigned =
                before.dnssec.iter().filter(|(zone, _)| !self.dnssec.contains_key(*zone));
            ended.extend(unsigned.map(|(zone, old)| Ended::SignedZone(zone, old.since_ms)));
        }
        ended
    }

    /// Returns whether this side has disabled the DNSSEC of a zone that was enabled at `since_ms`.
    pub(crate) fn has_unsigned(&self, zone: &DnsName, since_ms: u64) -> bool {
        self.revocations.contains(&Ended::SignedZone(zone, since_ms))
    }

    pub(super) fn revoked_credentials(&self) -> RevokedCredentials {
        let mut users = self.access.users.clone();
        users.retain(|_, user| match &user.grant {
            Some(grant) => self.has(Feature::LoweredRoles) && !grant.is_admin(),
            None => true,
        });
        RevokedCredentials { users, others: (*self.revocations).clone() }
    }

    /// Revokes the credentials that a newer state of the same cluster has revoked.
    pub(crate) fn keep_revocations_of(&mut self, newer: &Self) {
        self.merge_revocations(&newer.revoked_credentials());
        // A restored state has no record of used certificates, so any unlisted user may have an admin certificate.
        for (name, user) in &newer.access.users {
            self.keep_lowered_role(name, user, true);
        }
    }

    /// Adopts the role of a user from another state, if it is newer and lower than the role in this state.
    fn keep_lowered_role(&mut self, name: &str, theirs: &User, has_certificate: bool) {
        let Some(grant) = &theirs.grant else { return };
        let is_lowered = match self.access.users.get(name) {
            Some(own) => {
                theirs.at_ms >= own.at_ms
                    && own.grant.as_ref().is_some_and(|own_grant| grant.is_lower_than(own_grant))
            }
            // Only the certificate of an admin works without an entry.
            None => has_certificate && !grant.is_admin(),
        };
        if is_lowered {
            let user = User { changed: self.index, ..theirs.clone() };
            Arc::make_mut(&mut self.access).users.insert(name.to_owned(), user);
        }
    }

    /// Revokes the users, tokens, invites and TSIG keys that another side has revoked, and keeps its lowered roles.
    pub(super) fn merge_revocations(&mut self, other: &RevokedCredentials) {
        for (name, user) in &other.users {
            let has_certificate =
                self.credentials.contains_key(&Credential::Certificate(name.clone()));
            self.keep_lowered_role(name, user, has_certificate);
        }

        let revoked: BTreeSet<&Fingerprint> = other.others.0.iter().collect();
        let is_valid = |ended: Ended<'_>| !revoked.contains(&ended.fingerprint());
        let access = Arc::make_mut(&mut self.access);
        access.tokens.retain(|_, token| is_valid(Ended::Token(&token.sha256)));
        for (name, removed) in other.users.iter().filter(|(_, user)| user.grant.is_none()) {
            let is_removed = access.users.get(name).is_some_and(|user| user.grant.is_none());
            let was_added_again =
                self.revocations.contains(&Ended::UserRemoval(name, removed.at_ms));
            if !is_removed && !was_added_again {
                access.users.insert(name.clone(), User { changed: self.index, ..removed.clone() });
            }
        }
        let invites = &mut Arc::make_mut(&mut self.joining).invites;
        invites
            .retain(|_, invite| invite.spent.is_some() || is_valid(Ended::Invite(&invite.sha256)));
        Arc::make_mut(&mut self.tsig_keys).retain(|name, key| {
            tsig_fingerprints(name, key).iter().all(|fingerprint| !revoked.contains(fingerprint))
        });
        Arc::make_mut(&mut self.revocations).extend(other.others.0.iter().copied());
    }
}
