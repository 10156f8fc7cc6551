//! An OpenID Connect provider, and the command that adds, replaces or removes one.

use super::rules::{ProviderRule, check_stable_claim};
use crate::access::check_name;
use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::{Generation, OldFeature, Reply, State};
use data_encoding::BASE64URL_NOPAD;
use gslb_model::document::units::format_ms;
use gslb_model::limits::{PROVIDERS_MAX, SEALED_LEN_MAX};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The longest duration of a sign-in, in ms. The provider cannot end a sign-in.
const SIGN_IN_MS_MAX: u64 = 7 * 86_400_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provider {
    /// The issuer URL, exactly as in the claim `iss`.
    pub issuer: String,
    pub usage: ProviderUse,
    /// The claim with the stable ID of a person or workload.
    pub id_claim: String,
    /// CA certificates in PEM format that replace the system's CAs for this provider.
    pub ca: Option<String>,
    /// The client secrets, encrypted with the cluster key. Empty if there are none.
    pub sealed: Vec<u8>,
    pub rules: BTreeMap<String, ProviderRule>,
    /// The time at which the provider was added. Earlier sign-ins belong to a removed provider of the same name.
    pub added_ms: u64,
}

impl Provider {
    /// Returns the modulus or x coordinate of each fixed key, or `None` if the provider uses discovery.
    fn fixed_keys(&self) -> Option<BTreeSet<Vec<u8>>> {
        let ProviderUse::Workloads { keys: Some(keys), .. } = &self.usage else { return None };
        let set: Value = serde_json::from_str(keys).ok()?;
        let texts = set
            .get("keys")?
            .as_array()?
            .iter()
            .flat_map(|key| ["n", "x"].map(|it| key.get(it)?.as_str()));
        let numbers = texts
            .flatten()
            .filter_map(|it| BASE64URL_NOPAD.decode(it.trim_end_matches('=').as_bytes()).ok());
        Some(
            numbers
                .map(|bytes| bytes.into_iter().skip_while(|byte| *byte == 0).collect())
                .collect(),
        )
    }

    /// Describes all settings except the issuer, the rules and the values of secrets.
    pub fn describe(&self) -> String {
        let mut parts = match &self.usage {
            ProviderUse::People { client_id, console_client_id, scopes, sign_in_ms } => {
                let mut parts = vec![format!("people, client {client_id}")];
                parts.extend(console_client_id.iter().map(|id| format!("console client {id}")));
                parts.push(format!("scopes {}", scopes.join(" ")));
                parts.push(format!("sign-in {}", format_ms(*sign_in_ms)));
                parts
            }
            ProviderUse::Workloads { audience, keys } => {
                let keys = if keys.is_some() { ", fixed keys" } else { "" };
                vec![format!("workloads, audience {audience}{keys}")]
            }
        };
        parts.extend((!self.sealed.is_empty()).then(|| "secret".to_owned()));
        parts.extend(self.ca.iter().map(|_| "own CA".to_owned()));
        parts.join(", ")
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProviderUse {
    /// People sign in through a browser or with a device code.
    People {
        client_id: String,
        /// The client of the team console, if it is not `client_id`.
        console_client_id: Option<String>,
        /// The scopes besides `openid`.
        scopes: Vec<String>,
        sign_in_ms: u64,
    },
    /// Workloads send their ID token with each request.
    Workloads {
        audience: String,
        /// A JSON Web Key Set that replaces discovery.
        keys: Option<String>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetProvider {
    pub name: String,
    /// The new settings, whose `rules` and `added_ms` are ignored. `None` removes the provider with its rules.
    pub provider: Option<Box<Provider>>,
    pub reason: String,
}

impl Change for SetProvider {
    fn summary(&self, _: Generation) -> String {
        let action = if self.provider.is_some() { "provider" } else { "remove provider" };
        format!("{action} {}", self.name)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let describe = |it: &Arc<Provider>| format!("{} for {}", it.issuer, it.describe());
        describe_both(before, after, |state| or_none(state.providers.get(&self.name).map(describe)))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let name = &self.name;
        let Some(new) = self.provider.as_deref() else {
            let issuer = state.provider(name)?.issuer.clone();
            Arc::make_mut(&mut state.providers).remove(name);
            state.forget_people(name, &issuer);
            return Ok(None);
        };
        check_name(name)?;
        check_stable_claim(&new.id_claim)?;
        if matches!(new.usage, ProviderUse::People { sign_in_ms, .. } if !(1..=SIGN_IN_MS_MAX).contains(&sign_in_ms))
        {
            refuse!(Invalid, "a sign-in lasts longer than 0 s, and at most 7 days");
        }
        if new.sealed.len() > SEALED_LEN_MAX {
            refuse!(Limit, "the client secrets are too long");
        }
        state.check_shared_issuer(name, new)?;
        state.check_blocked_elsewhere(name, &new.issuer)?;
        let (rules, added_ms) = match state.providers.get(name) {
            Some(old) if (&old.issuer, &old.id_claim) != (&new.issuer, &new.id_claim) => {
                refuse!(
                    Conflict,
                    "the identities of provider {name} depend on its issuer and ID claim: remove it first"
                )
            }
            Some(old) => (old.rules.clone(), old.added_ms),
            None if state.providers.len() >= PROVIDERS_MAX => {
                refuse!(Limit, "there can be at most {PROVIDERS_MAX} providers")
            }
            None => {
                state.inherit_blocks(name, &new.issuer);
                (BTreeMap::new(), state.time_ms)
            }
        };
        Arc::make_mut(&mut state.providers)
            .insert(name.clone(), Arc::new(Provider { rules, added_ms, ..new.clone() }));
        Ok(None)
    }
}

impl State {
    /// Refuses a provider whose tokens another one could accept. One caller would then have two identities, and removing
    /// one would leave the other.
    fn check_shared_issuer(&self, name: &str, new: &Provider) -> Result<(), Reply> {
        for (other, known) in
            self.providers.iter().filter(|(other, it)| *other != name && it.issuer == new.issuer)
        {
            let conflict = format!("provider {other} already has the issuer {}", new.issuer);
            match known.fixed_keys().zip(new.fixed_keys()) {
                _ if !self.has(OldFeature::SharedIssuers) => refuse!(Conflict, "{conflict}"),
                None => refuse!(
                    Conflict,
                    "{conflict}: only providers for workloads with --keys can share one"
                ),
                Some((a, b)) if !a.is_disjoint(&b) => {
                    refuse!(Conflict, "{conflict} and one of these keys")
                }
                Some(_) => {}
            }
        }
        Ok(())
    }

    pub fn provider(&self, name: &str) -> Result<&Arc<Provider>, Reply> {
        match self.providers.get(name) {
            Some(provider) => Ok(provider),
            None => refuse!(NotFound, "there is no provider {name}: see gslbctl sso list"),
        }
    }
}
