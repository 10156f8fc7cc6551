//! Roles, their limits to zones, regions and apps, users and tokens.

use super::{PutUser, RemoveUser, UserHash};
use crate::command::change::{Sender, or_none};
use crate::expiry::Expired;
use crate::formats::optional;
use crate::sso::identity_of;
use crate::{Command, Reply, State};
use gslb_model::limits::SCOPE_MAX;
use gslb_model::{AppId, DnsName, RegionId};
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

/// The rights of a caller. Each role includes the rights of the lower roles. The order of the variants is part of the
/// stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// May read everything but change nothing.
    Viewer,
    /// May change the configuration, weights and overrides.
    Operator,
    /// May also change nodes, users and tokens.
    Admin,
    /// May report measured RTTs and heartbeats, but read nothing. Requires format generation 14.
    Reporter,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub role: Role,
    /// Zones that the caller may change. If `zones`, `regions` and `apps` are all empty, the role is unlimited.
    pub zones: BTreeSet<DnsName>,
    pub regions: BTreeSet<RegionId>,
    #[serde(with = "optional")]
    pub apps: BTreeSet<AppId>,
    /// The new steered names that the caller may add to its apps. A wildcard matches all names below its parent.
    #[serde(with = "optional")]
    pub names: BTreeSet<DnsName>,
}

/// A person or machine that authenticates with a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    /// The user's rights. `None` if they were revoked, regardless of the certificate.
    pub grant: Option<Grant>,
    /// Log index of the last change to this user. A command's `expect` precondition is compared with it.
    pub changed: u64,
    pub by: String,
    pub at_ms: u64,
}

/// A bearer token. Only its hash is stored, so only the holder knows the secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    pub grant: Grant,
    /// SHA-256 hash of the whole token string.
    pub sha256: [u8; 32],
    pub by: String,
    pub at_ms: u64,
    /// Expiry in cluster time (ms since 1970). `None` if the token is valid until removed.
    pub expires_ms: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// Users by name. Removed users are retained so that their certificates remain revoked.
    pub users: BTreeMap<String, User>,
    /// Unexpired tokens by name.
    pub tokens: BTreeMap<String, Token>,
    /// The hashed names whose admin certificates an observer refuses. They arrive in the feed, because an observer has
    /// no `users`. Always empty on a member.
    #[serde(skip)]
    pub(crate) received_non_admins: BTreeSet<UserHash>,
}

impl Role {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Operator => "operator",
            Self::Admin => "admin",
            Self::Reporter => "reporter",
        }
    }

    fn rank(self) -> u8 {
        match self {
            Self::Reporter => 0,
            Self::Viewer => 1,
            Self::Operator => 2,
            Self::Admin => 3,
        }
    }
}

impl Ord for Role {
    fn cmp(&self, other: &Self) -> Ordering {
        self.rank().cmp(&other.rank())
    }
}

impl PartialOrd for Role {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Role {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        [Self::Reporter, Self::Viewer, Self::Operator, Self::Admin]
            .into_iter()
            .find(|role| role.as_str().eq_ignore_ascii_case(text.trim()))
            .ok_or("a role is reporter, viewer, operator or admin")
    }
}

impl Grant {
    pub fn new(role: Role) -> Self {
        let (zones, regions, apps, names) = Default::default();
        Self { role, zones, regions, apps, names }
    }

    pub fn is_limited(&self) -> bool {
        !(self.zones.is_empty() && self.regions.is_empty() && self.apps.is_empty())
    }

    pub fn is_limited_to_apps(&self) -> bool {
        !self.apps.is_empty()
    }

    pub fn is_admin(&self) -> bool {
        self.role == Role::Admin
    }

    /// Returns whether the grant allows changing the whole configuration, including monitors.
    pub fn covers_whole_config(&self) -> bool {
        self.role >= Role::Operator && !self.is_limited()
    }

    /// Returns whether this grant has a lower role than `other`, or the same role with narrower limits.
    pub(crate) fn is_lower_than(&self, other: &Self) -> bool {
        if self.role != other.role {
            return self.role < other.role;
        }
        let is_subset = self.zones.is_subset(&other.zones)
            && self.regions.is_subset(&other.regions)
            && self.apps.is_subset(&other.apps)
            && self.names.is_subset(&other.names);
        self != other && self.is_limited() && (is_subset || !other.is_limited())
    }

    pub(crate) fn check(&self) -> Result<(), Reply> {
        if !self.apps.is_empty() && self.role != Role::Operator {
            refuse!(Invalid, "only an operator can be limited to apps");
        }
        if self.apps.is_empty() && !self.names.is_empty() {
            refuse!(Invalid, "--name needs --app");
        }
        if self.apps.len() + self.names.len() > SCOPE_MAX {
            refuse!(Limit, "a role is limited to at most {SCOPE_MAX} apps and names");
        }
        let is_reporter = self.role == Role::Reporter && self.zones.is_empty();
        if self.is_limited() && self.role != Role::Operator && !is_reporter {
            refuse!(Invalid, "only an operator is limited to zones and regions, no {}", self.role);
        }
        if self.zones.len() + self.regions.len() > SCOPE_MAX {
            refuse!(Limit, "a role is limited to at most {SCOPE_MAX} zones and regions");
        }
        Ok(())
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.role.fmt(f)?;
        let zones = self.zones.iter().map(|zone| format!("zone {zone}"));
        let regions = self.regions.iter().map(|region| format!("region {region}"));
        let apps = self.apps.iter().map(|app| format!("app {app}"));
        let names = self.names.iter().map(|name| format!("name {name}"));
        for (part, text) in zones.chain(regions).chain(apps).chain(names).enumerate() {
            write!(f, "{}{text}", if part == 0 { " of " } else { ", " })?;
        }
        Ok(())
    }
}

/// Checks that a user or token name is a lower-case DNS label, as in certificates.
pub(crate) fn check_name(name: &str) -> Result<(), Reply> {
    let inner = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
    let fits = (1..=63).contains(&name.len()) && name.bytes().all(inner);
    if fits && !name.starts_with('-') && !name.ends_with('-') {
        return Ok(());
    }
    refuse!(
        Invalid,
        "a name is 1 to 63 lower-case letters, digits and hyphens, no hyphen at either end"
    )
}

/// Refuses to let a user reduce their own rights, because they could not undo a mistake.
pub(super) fn check_not_own(name: &str, by: Sender<'_>) -> Result<(), Reply> {
    let by_certificate = by.caller.is_some_and(|caller| !caller.certificate.is_empty());
    if (by_certificate && by.name == name) || identity_of(by.name) == Some(name) {
        refuse!(Invalid, "{name} cannot take rights from itself: another admin has to do it");
    }
    Ok(())
}

impl State {
    pub(super) fn set_user(&mut self, name: &str, grant: Option<Grant>, by: &str) {
        let (by, at_ms) = (by.to_owned(), self.time_ms);
        let user = User { grant, changed: self.index, by, at_ms };
        Arc::make_mut(&mut self.access).users.insert(name.to_owned(), user);
    }

    /// Returns a command that would set a user's rights back to their current value, for use in an undo. Returns `None`
    /// for a user who is not in the state. Such a user's rights are unknown, because the user may hold an admin
    /// certificate.
    pub(super) fn user_command(&self, name: &str) -> Option<Command> {
        let grant = self.access.users.get(name)?.grant.clone();
        let (name, expect, reason) = (name.to_owned(), None, String::new());
        Some(match grant {
            Some(grant) => Command::PutUser(PutUser { name, grant, expect, reason }),
            None => Command::RemoveUser(RemoveUser { with_tokens: false, name, expect, reason }),
        })
    }

    /// Describes a user's rights for the audit trail.
    pub(super) fn describe_user(&self, name: &str) -> String {
        let grant = |user: &User| {
            user.grant.as_ref().map_or_else(|| "removed".to_owned(), ToString::to_string)
        };
        or_none(self.access.users.get(name).map(grant))
    }

    /// Describes a token for the audit trail, without its hash. Returns "none" if it does not exist.
    pub(crate) fn describe_token(&self, name: &str) -> String {
        let describe = |token: &Token| match token.expires_ms {
            Some(at) => format!("{} until {at} ms", token.grant),
            None => format!("{} until removed", token.grant),
        };
        or_none(self.access.tokens.get(name).map(describe))
    }

    /// Refuses the change if the user has changed since log index `expect`. 0 means that the user must not exist.
    pub(super) fn check_expected(&self, name: &str, expect: Option<u64>) -> Result<(), Reply> {
        let known = self.access.users.get(name);
        let found =
            known.filter(|u| u.grant.is_some() || expect != Some(0)).map_or(0, |u| u.changed);
        match expect {
            Some(0) if found != 0 => {
                refuse!(Conflict, "there is a user {name} already: gslbctl user set changes it")
            }
            Some(expected) if expected != found => {
                refuse!(
                    Conflict,
                    "user {name} changed at {found}, not at {expected}: look at gslbctl user list"
                )
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn next_token_expiry(&self) -> Option<u64> {
        self.access.tokens.values().filter_map(|token| token.expires_ms).min()
    }

    pub(crate) fn expire_tokens(&mut self) -> Vec<Expired> {
        let now = self.time_ms;
        let has_ended = |token: &Token| token.expires_ms.is_some_and(|at| at <= now);
        let ended = self.access.tokens.iter().filter(|(_, token)| has_ended(token));
        let ended: Vec<Expired> = ended
            .map(|(name, _)| Expired::removed(format!("token {name}"), self.describe_token(name)))
            .collect();
        if !ended.is_empty() {
            Arc::make_mut(&mut self.access).tokens.retain(|_, token| !has_ended(token));
        }
        ended
    }
}
