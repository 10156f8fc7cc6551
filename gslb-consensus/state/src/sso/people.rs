//! The identities of providers, and the people who have signed in.
//!
//! An identity is `PROVIDER:ID`. No local user or token has a colon in its name. In the audit trail, the actor is
//! `LABEL (IDENTITY)`, where the label is an email address or a repository, and decides nothing.

use super::SignIn;
use crate::command::change::{Change, Sender};
use crate::formats::optional;
use crate::{Generation, Reply, State};
use gslb_model::limits::PEOPLE_MAX;
use gslb_model::text::sanitize;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum length of an ID in bytes (OpenID Connect Core 2), and of a label in characters.
const ID_LEN_MAX: usize = 255;
const LABEL_LEN_MAX: usize = 100;

/// The number of sign-outs that are stored for one person.
pub(super) const SIGN_OUTS_MAX: usize = 32;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    pub label: String,
    /// The time of the first sign-in with this label.
    pub since_ms: u64,
    /// The time at which an admin last restored the identity, or 0. Earlier sign-ins stay ended.
    pub restored_ms: u64,
    /// The issuer of an identity that was blocked when its provider was removed.
    pub blocked_at: Option<String>,
    /// The times of the latest sign-ins that the person has ended.
    #[serde(with = "optional")]
    pub signed_out: BTreeSet<u64>,
}

fn is_id(id: &str) -> bool {
    (1..=ID_LEN_MAX).contains(&id.len()) && !id.contains(['(', ')']) && sanitize(id, &[]) == id
}

/// Returns the actor for an ID of a provider, or `None` if the ID is unusable.
pub fn actor_name(provider: &str, id: &str, label: &str) -> Option<String> {
    let label = sanitize(label, &[]);
    let label: String = label.chars().filter(|c| !"()".contains(*c)).take(LABEL_LEN_MAX).collect();
    is_id(id).then(|| match label.trim() {
        label if label.is_empty() || label == id => format!("{provider}:{id}"),
        label => format!("{label} ({provider}:{id})"),
    })
}

fn split(actor: &str) -> (&str, &str) {
    actor.strip_suffix(')').and_then(|rest| rest.split_once(" (")).unwrap_or(("", actor))
}

/// Returns the identity of an actor, or `None` if the actor does not come from a provider.
pub fn identity_of(actor: &str) -> Option<&str> {
    Some(split(actor).1).filter(|identity| identity.contains(':'))
}

/// Returns whether `wanted` is an actor's name, identity or label. A label never matches the name of a local user.
pub fn is_actor(actor: &str, wanted: &str) -> bool {
    let (label, identity) = split(actor);
    actor == wanted
        || identity == wanted
        || (label.eq_ignore_ascii_case(wanted) && wanted.contains(['@', '/']))
}

impl State {
    /// Refuses an identity that cannot exist, or that looks like a person's label.
    pub(crate) fn check_identity(&self, provider: &str, id: &str) -> Result<(), Reply> {
        self.provider(provider)?;
        if !is_id(id) {
            refuse!(Invalid, "an ID has 1 to {ID_LEN_MAX} bytes, and no parentheses");
        }
        let is_known = self.people.contains_key(&format!("{provider}:{id}"));
        let labelled = self.people.iter().filter(|(_, it)| it.label.eq_ignore_ascii_case(id));
        let identities = Vec::from_iter(labelled.map(|(identity, _)| identity.as_str()));
        if !is_known && !identities.is_empty() {
            refuse!(Invalid, "{id} is no stable ID: its identity is {}", identities.join(" or "));
        }
        Ok(())
    }

    /// Forgets the people of a removed provider, except for the issuer of those who are blocked.
    pub(super) fn forget_people(&mut self, provider: &str, issuer: &str) {
        let (prefix, people) = (format!("{provider}:"), Arc::make_mut(&mut self.people));
        people.retain(|identity, _| !identity.starts_with(&prefix));
        for identity in self.access.users.keys().filter(|it| it.starts_with(&prefix)) {
            let blocked_at = Some(issuer.to_owned());
            people.insert(
                identity.clone(),
                Person { blocked_at, since_ms: self.time_ms, ..Person::default() },
            );
        }
    }

    /// Copies the blocks of an issuer to its new provider, which may be a known one with rotated keys.
    pub(super) fn inherit_blocks(&mut self, provider: &str, issuer: &str) {
        let blocks = Vec::from_iter(self.access.users.iter().filter_map(|(identity, block)| {
            let (other, id) = identity.split_once(':')?;
            (self.providers.get(other)?.issuer == issuer)
                .then(|| (format!("{provider}:{id}"), block.clone()))
        }));
        Arc::make_mut(&mut self.access).users.extend(blocks);
    }

    /// Refuses to add an issuer under a new name, which would give its blocked people new identities.
    pub(super) fn check_blocked_elsewhere(
        &self,
        provider: &str,
        issuer: &str,
    ) -> Result<(), Reply> {
        let blocked = self.people.iter().filter(|(_, it)| it.blocked_at.as_deref() == Some(issuer));
        let mut names = blocked.filter_map(|(identity, _)| identity.split_once(':'));
        if let Some((name, id)) = names.find(|(name, _)| *name != provider) {
            refuse!(
                Conflict,
                "{name}:{id} of this issuer is removed, and could sign in again: name the provider {name}, or run \
                 gslbctl user restore {name}:{id}"
            );
        }
        Ok(())
    }

    /// Returns whether the person behind an actor has ended a sign-in.
    pub fn has_signed_out(&self, actor: &str, sign_in: SignIn) -> bool {
        let Some(person) = self.people.get(split(actor).1) else { return false };
        let ended = &person.signed_out;

        // A full list may have dropped this sign-in, so it ends all older ones.
        let is_older = ended.first().is_some_and(|oldest| sign_in.at_ms < *oldest);
        ended.contains(&sign_in.at_ms) || (is_older && ended.len() >= SIGN_OUTS_MAX)
    }

    /// Returns the command that lists the person behind an actor, unless the person is listed or the list is full.
    pub fn person_to_note(&self, actor: &str) -> Option<NotePerson> {
        let (label, identity) = split(actor);
        let is_due = self
            .people
            .get(identity)
            .map_or(self.people.len() < PEOPLE_MAX, |it| it.label != label);
        is_due.then(|| NotePerson { identity: identity.to_owned(), label: label.to_owned() })
    }
}

/// Lists a person who has signed in, so that an admin can find the identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotePerson {
    identity: String,
    label: String,
}

impl Change for NotePerson {
    fn summary(&self, _: Generation) -> String {
        format!("sign-in of {}", self.identity)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let person = Arc::make_mut(&mut state.people).entry(self.identity.clone()).or_default();
        (person.label, person.since_ms) = (self.label.clone(), state.time_ms);
        Ok(None)
    }
}

/// Ends one sign-in at the request of its holder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndSignIn {
    identity: String,
    at_ms: u64,
}

impl EndSignIn {
    pub fn new(actor: &str, sign_in: SignIn) -> Self {
        Self { identity: split(actor).1.to_owned(), at_ms: sign_in.at_ms }
    }
}

impl Change for EndSignIn {
    fn summary(&self, _: Generation) -> String {
        format!("sign-out of {}", self.identity)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let new = Person { since_ms: state.time_ms, ..Person::default() };
        let person = Arc::make_mut(&mut state.people).entry(self.identity.clone()).or_insert(new);

        person.signed_out.insert(self.at_ms);
        if person.signed_out.len() > SIGN_OUTS_MAX {
            person.signed_out.pop_first();
        }
        Ok(None)
    }
}

/// Lets a removed identity sign in again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestorePerson {
    pub identity: String,
    pub reason: String,
}

impl Change for RestorePerson {
    fn summary(&self, _: Generation) -> String {
        format!("user restore {}", self.identity)
    }

    fn before_and_after(&self, _: &State, _: &State) -> (String, String) {
        ("removed".to_owned(), "the role of the provider's rules".to_owned())
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let identity = &self.identity;
        if !identity.contains(':') {
            refuse!(
                Invalid,
                "{identity} is no identity of a provider: gslbctl user set gives a local user a role again"
            );
        }
        if Arc::make_mut(&mut state.access).users.remove(identity).is_none() {
            refuse!(NotFound, "{identity} is not removed: see gslbctl user list");
        }
        let new = Person { since_ms: state.time_ms, ..Person::default() };
        let person = Arc::make_mut(&mut state.people).entry(identity.clone()).or_insert(new);
        (person.restored_ms, person.blocked_at) = (state.time_ms, None);
        Ok(None)
    }
}
