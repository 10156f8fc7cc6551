//! Adds or removes a secondary server.

use crate::changes::{
    RequestContext, RequestError, Result, parse_field, parse_optional, zone_name,
};
use geo::{Country, Prefix};
use gslb_model::document::input::Address;
use gslb_model::server_address::{DNS_PORT, ServerAddress};
use gslb_model::{DnsName, Feature};
use gslb_state::secondaries::{Client, Secondary, SetSecondary};
use gslb_state::{Command, State};
use serde::{Deserialize, Serialize};

/// A request to allow a secondary server to transfer zones. It must set `key`, `from` or both.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SecondaryRequest {
    pub name: String,
    /// The zones that the secondary may transfer. If empty, it may transfer all zones.
    #[serde(default)]
    pub zones: Vec<String>,
    /// The TSIG key with which the secondary must sign its requests.
    #[serde(default)]
    pub key: Option<String>,
    /// The source addresses or prefixes from which the secondary may send requests.
    #[serde(default)]
    pub from: Vec<String>,
    /// The addresses to send NOTIFY to, each with an optional port.
    #[serde(default)]
    pub notify: Vec<String>,
    /// The location of a representative client: a country or an IP address. For steered names, transfers contain the
    /// answers that this client would get.
    #[serde(default)]
    pub place: Option<String>,
    /// Whether transfers omit steered names.
    #[serde(default)]
    pub without_steered: bool,
    /// Whether transfers must use TLS (RFC 9103).
    #[serde(default)]
    pub tls_only: bool,
    /// Whether the transferred answers follow health. Defaults to true with `notify` and steered names, which it needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follow_health: Option<bool>,
    #[serde(default)]
    pub reason: String,
}

/// A request to remove a secondary server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveSecondaryRequest {
    pub name: String,
    #[serde(default)]
    pub reason: String,
}

impl SecondaryRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let zone = |text: &String| match zone_name(text)? {
            zone if context.state.has_zone(&zone) => Ok(zone),
            zone => Err(RequestError::not_found(format!("there is no zone {zone}"))),
        };
        let notify = |text: &String| {
            parse_field("notify", text).map(|address: ServerAddress| address.or_port(DNS_PORT))
        };
        let mut secondary = Secondary {
            zones: self.zones.iter().map(zone).collect::<Result<_>>()?,
            key: parse_optional("key", self.key.as_ref())?,
            from: self.from.iter().map(|text| parse_prefix(text.trim())).collect::<Result<_>>()?,
            notify: self.notify.iter().map(notify).collect::<Result<_>>()?,
            steered: match (self.place, self.without_steered) {
                (Some(_), true) => {
                    return Err(RequestError::bad_request(
                        "`place` has no effect without steered names",
                    ));
                }
                (Some(place), false) => Some(parse_client(place.trim())?),
                (None, without) => (!without).then_some(Client::Unknown),
            },
            needs_tls: self.tls_only,
            follows_health: false,
        };

        let can_follow = secondary.can_follow_health();
        if self.follow_health == Some(true) && !can_follow {
            return Err(RequestError::bad_request(
                "`follow_health` needs steered names and a `notify` address",
            ));
        }
        if self.follow_health.is_none() {
            check_failover(context.state, &self.name, &secondary)?;
        }
        let follows_by_default = can_follow && context.state.has(Feature::FollowingSecondaries);
        secondary.follows_health = self.follow_health.unwrap_or(follows_by_default);

        let secondary = Some(secondary);
        Ok(Command::SetSecondary(SetSecondary { name: self.name, secondary, reason: self.reason }))
    }
}

/// Refuses a secondary that would keep the failed endpoints of a steered name, unless it already does so.
fn check_failover(state: &State, name: &str, secondary: &Secondary) -> Result<()> {
    let stored = state.secondaries.get(name);
    if stored.is_some_and(|stored| name_without_failover(state, stored).is_some()) {
        return Ok(());
    }
    let Some(steered) = name_without_failover(state, secondary) else { return Ok(()) };

    Err(RequestError::bad_request(format!(
        "without NOTIFY, secondary {name} would keep sending the clients of {steered} to failed endpoints: add \
         --notify ADDRESS, or accept that with --follow-health=false"
    )))
}

/// Returns a steered name that a secondary without a NOTIFY address receives.
fn name_without_failover<'s>(state: &'s State, secondary: &Secondary) -> Option<&'s DnsName> {
    if secondary.steered.is_none() || secondary.can_follow_health() {
        return None;
    }

    let config = &state.config;
    let mut names = config.names.keys();
    names.find(|name| config.zone_of(name).is_some_and(|zone| secondary.has(&zone.name)))
}

fn parse_prefix(text: &str) -> Result<Prefix> {
    text.parse().map(|Address(ip)| Prefix::host(ip)).or_else(|_| parse_field("from", text))
}

fn parse_client(text: &str) -> Result<Client> {
    let address = text.split_once('/').map_or(text, |(address, _)| address);
    let by_address = address.parse().ok().map(|Address(ip)| Client::At(ip));
    by_address.or_else(|| Country::named(text).map(Client::In)).ok_or_else(|| {
        RequestError::bad_request(format!(
            "`place` is {text:?}: expected a country, such as DE, or an address"
        ))
    })
}

impl RemoveSecondaryRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let Self { name, reason } = self;
        Ok(Command::SetSecondary(SetSecondary { name, secondary: None, reason }))
    }
}
