//! Users, tokens and roles.

use crate::{ReadLabel, RevisionText};
use gslb_model::DnsName;
use gslb_state::{Grant, Revision, Role};
use serde::{Deserialize, Serialize};

/// A role, and the zones, regions and apps that it is limited to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct GrantShape {
    /// The role: `viewer`, `operator`, `admin` or `reporter`. A reporter may only send RTTs and heartbeats.
    pub role: String,
    /// The zones that an operator may change. If `zones`, `regions` and `apps` are all empty, the operator may
    /// change everything.
    #[serde(default)]
    pub zones: Vec<String>,
    /// The regions that an operator may change.
    #[serde(default)]
    pub regions: Vec<String>,
    /// The apps that an operator may change. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub apps: Vec<String>,
    /// The new steered names that the operator may add to its apps. `*.shop.example` matches all names below
    /// `shop.example`. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
}

impl GrantShape {
    /// Returns whether this grant is for exactly `role`.
    pub fn has_role(&self, role: Role) -> bool {
        self.role.parse::<Role>().is_ok_and(|own| own == role)
    }
}

impl From<&Grant> for GrantShape {
    fn from(grant: &Grant) -> Self {
        Self {
            role: grant.role.to_string(),
            zones: grant.zones.iter().map(ToString::to_string).collect(),
            regions: grant.regions.iter().map(ToString::to_string).collect(),
            apps: grant.apps.iter().map(ToString::to_string).collect(),
            names: grant.names.iter().map(ToString::to_string).collect(),
        }
    }
}

impl TryFrom<GrantShape> for Grant {
    type Error = String;

    fn try_from(shape: GrantShape) -> Result<Self, String> {
        let mut grant =
            Self::new(shape.role.parse().map_err(|reason| format!("`role`: {reason}"))?);
        for zone in &shape.zones {
            let zone = zone.parse().map_err(|error| format!("`zones`: {zone:?}: {error}"))?;
            grant.zones.insert(zone);
        }
        for region in &shape.regions {
            let id = region.parse().map_err(|error| format!("`regions`: {region:?}: {error}"))?;
            grant.regions.insert(id);
        }
        for app in &shape.apps {
            grant.apps.insert(app.parse().map_err(|error| format!("`apps`: {app:?}: {error}"))?);
        }
        for text in &shape.names {
            let name: DnsName =
                text.parse().map_err(|error| format!("`names`: {text:?}: {error}"))?;
            let skipped = usize::from(name.is_wildcard());
            if name.labels().skip(skipped).any(|label| label.contains(&b'*')) {
                return Err(format!("`names`: {text:?}: `*` can only be the whole first label"));
            }
            grant.names.insert(name);
        }
        Ok(grant)
    }
}

/// The response to `GET /v1/whoami`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct WhoReply {
    /// The caller's name.
    pub name: String,
    /// The method by which the caller authenticated.
    pub proof: String,
    /// The caller's address as seen by the node.
    pub from: String,
    /// The caller's permissions.
    pub grant: GrantShape,
}

/// The response to `GET /v1/users`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct UsersReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// All users in the replicated state. Admins whose role comes only from their certificate are not listed.
    pub users: Vec<UserLine>,
    /// The people who have signed in with a provider. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub people: Vec<crate::PersonLine>,
}

/// A user of the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct UserLine {
    /// The user's name, as it appears in the user's certificate.
    pub name: String,
    /// The user's permissions; null if the user was removed and has no permissions.
    pub grant: Option<GrantShape>,
    /// The log index of the last change to the user. Pass this value as `expect`.
    pub changed: u64,
    /// The user who made the last change.
    pub by: String,
    /// The time of the last change, in ms since 1970.
    pub at_ms: u64,
}

/// The response to `GET /v1/tokens`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TokensReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The time of the last committed change, in ms since 1970.
    pub time_ms: u64,
    /// All bearer tokens.
    pub tokens: Vec<TokenLine>,
}

/// A bearer token, without its hash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TokenLine {
    /// The name of the token.
    pub name: String,
    /// The permissions of the token.
    pub grant: GrantShape,
    /// The user who created the token.
    pub by: String,
    /// The creation time, in ms since 1970.
    pub at_ms: u64,
    /// The expiry time, in ms since 1970; null if the token is valid until it is removed.
    pub expires_ms: Option<u64>,
}
