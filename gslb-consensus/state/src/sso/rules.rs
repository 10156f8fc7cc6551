//! The rules that give a role to the holders of certain claims.

use super::{Provider, identity_of};
use crate::access::check_name;
use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::formats::released::codec::append;
use crate::{Command, Generation, Grant, OldFeature, Reply, State};
use gslb_model::digest::sha256;
use gslb_model::limits::PROVIDER_RULES_MAX;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// The maximum number of rules that count for one sign-in.
const MATCHED_MAX: usize = 16;

/// The claims that name a subject, repository, project or hosted domain. Any claim of groups or roles does so too.
const OWNER_CLAIMS: [&str; 13] = [
    "sub",
    "oid",
    "hd",
    "repository",
    "repository_id",
    "repository_owner",
    "repository_owner_id",
    "project_id",
    "project_path",
    "namespace_id",
    "namespace_path",
    "kubernetes.io.namespace",
    "kubernetes.io.serviceaccount.uid",
];

/// The claims that people can often choose, or that pass to another person.
const UNSTABLE_CLAIMS: [&str; 6] =
    ["email", "emails", "name", "preferred_username", "unique_name", "upn"];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderRule {
    /// The claims that must all have, or contain, these values.
    pub claims: BTreeMap<String, String>,
    pub grant: Grant,
}

/// The evidence from which the rights of a caller follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignIn {
    /// The time at which the claims were verified, in ms since 1970.
    pub(super) at_ms: u64,
    /// The fingerprints of the matched rules, filled up with zeros.
    rules: [u32; MATCHED_MAX],
}

impl SignIn {
    /// A sign-in that matches no rule.
    pub const NONE: Self = Self { at_ms: 0, rules: [0; MATCHED_MAX] };
}

impl ProviderRule {
    /// Identifies the rule's claims. It is never 0.
    fn fingerprint(&self) -> u32 {
        let hash = sha256(&append(&self.claims, Vec::new()));
        hash.first_chunk().copied().map_or(1, u32::from_le_bytes).max(1)
    }

    fn check(&self, generation: Generation) -> Result<(), Reply> {
        self.grant.check()?;
        for (claim, value) in &self.claims {
            check_stable_claim(claim)?;
            if value.is_empty() || value.contains('*') {
                refuse!(Invalid, "claim {claim} needs an exact value, without `*`");
            }
        }
        let names_owner = |claim: &String| {
            let suffixes = ["group", "groups", "groups_direct", "role", "roles"];
            // Directories also write `memberOf`, `isMemberOf`, `member_of` and `Groups`.
            let plain = claim.to_ascii_lowercase().replace(['_', '-'], "");
            let is_membership = suffixes
                .iter()
                .chain(&["memberof", "entitlements"])
                .any(|end| plain.ends_with(end));
            (is_membership && generation.has(OldFeature::SharedIssuers))
                || OWNER_CLAIMS.contains(&claim.as_str())
                || suffixes.iter().any(|end| claim.ends_with(end))
        };
        if !self.claims.keys().any(names_owner) {
            refuse!(
                Invalid,
                "a rule must name a subject, group, role, repository, project or hosted domain, because anyone can \
                 match the other claims: add a claim such as sub, groups, roles, repository_id, project_id or hd"
            );
        }
        Ok(())
    }
}

impl fmt::Display for ProviderRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let claims =
            Vec::from_iter(self.claims.iter().map(|(claim, value)| format!("{claim}={value}")));
        write!(f, "{} for {}", self.grant, claims.join(", "))
    }
}

pub(super) fn check_stable_claim(claim: &str) -> Result<(), Reply> {
    if claim.is_empty() || UNSTABLE_CLAIMS.contains(&claim) {
        refuse!(
            Invalid,
            "the claim {claim:?} cannot decide rights, because it is no stable ID: use sub, oid or groups"
        );
    }
    Ok(())
}

impl Provider {
    /// Returns the sign-in of a caller for whose claims `has` returns true, or `None` if no rule matches.
    pub fn sign_in(&self, at_ms: u64, has: impl Fn(&str, &str) -> bool) -> Option<SignIn> {
        let matches =
            |rule: &&ProviderRule| rule.claims.iter().all(|(claim, value)| has(claim, value));
        let mut matched = Vec::from_iter(self.rules.values().filter(matches));
        matched.sort_by_key(|rule| (Reverse(rule.grant.role), rule.grant.is_limited()));
        let rules = std::array::from_fn(|at| matched.get(at).map_or(0, |rule| rule.fingerprint()));
        (!matched.is_empty()).then_some(SignIn { at_ms, rules })
    }
}

impl State {
    /// Returns the highest role among the matched rules, with the limits of all rules that give it.
    pub(crate) fn grant_of_sign_in(&self, actor: &str, sign_in: SignIn) -> Result<Grant, String> {
        let identity = identity_of(actor).unwrap_or_default();
        if self.access.users.contains_key(identity) {
            return Err(format!(
                "{actor} was removed; an admin can restore the identity: gslbctl user restore {identity}"
            ));
        }
        let provider = identity.split_once(':').and_then(|(name, _)| self.providers.get(name));
        let restored_ms = self.people.get(identity).map(|person| person.restored_ms);
        if Some(sign_in.at_ms) < restored_ms.max(provider.map(|it| it.added_ms)) {
            return Err(format!("this sign-in of {actor} has ended: run gslbctl login"));
        }
        let rules = provider.into_iter().flat_map(|provider| provider.rules.values());
        let grants = rules
            .filter(|rule| sign_in.rules.contains(&rule.fingerprint()))
            .map(|rule| rule.grant.clone());
        grants.reduce(combine).ok_or_else(|| {
            format!("the rules that gave {actor} a role were removed: run gslbctl login")
        })
    }
}

fn combine(mut one: Grant, other: Grant) -> Grant {
    let rank = |grant: &Grant| (grant.role, !grant.is_limited());
    if rank(&one) != rank(&other) {
        return std::cmp::max_by_key(one, other, rank);
    }
    one.zones.extend(other.zones);
    one.regions.extend(other.regions);
    one.apps.extend(other.apps);
    one.names.extend(other.names);
    one
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetProviderRule {
    pub provider: String,
    pub name: String,
    /// The new rule. `None` removes the rule.
    pub rule: Option<ProviderRule>,
    pub reason: String,
}

impl SetProviderRule {
    fn current<'s>(&self, state: &'s State) -> Option<&'s ProviderRule> {
        state.providers.get(&self.provider)?.rules.get(&self.name)
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let (rule, reason) = (self.current(before).cloned(), String::new());
        Some(Command::SetProviderRule(Self { rule, reason, ..self.clone() }))
    }
}

impl Change for SetProviderRule {
    fn summary(&self, _: Generation) -> String {
        let action = if self.rule.is_some() { "rule" } else { "remove rule" };
        format!("{action} {} of provider {}", self.name, self.provider)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| or_none(self.current(state).map(ToString::to_string)))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let (name, mut provider) = (&self.name, Provider::clone(state.provider(&self.provider)?));
        let previous = provider.rules.remove(name);
        match &self.rule {
            None if previous.is_none() => {
                refuse!(NotFound, "provider {} has no rule {name}", self.provider)
            }
            None => {}
            Some(_) if provider.rules.len() >= PROVIDER_RULES_MAX => {
                refuse!(Limit, "a provider has at most {PROVIDER_RULES_MAX} rules")
            }
            Some(rule) => {
                check_name(name)?;
                rule.check(state.generation)?;
                let (new, mut rules) = (rule.fingerprint(), provider.rules.iter());
                if let Some((other, _)) = rules.find(|(_, it)| it.fingerprint() == new) {
                    refuse!(Conflict, "rule {other} already has these claims");
                }
                provider.rules.insert(name.clone(), rule.clone());
            }
        }
        Arc::make_mut(&mut state.providers).insert(self.provider.clone(), Arc::new(provider));
        Ok(None)
    }
}
