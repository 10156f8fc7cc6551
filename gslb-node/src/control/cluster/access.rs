//! API handlers that list users and tokens, and identify the caller.

use crate::context::finding::Finding;
use crate::context::{Principal, Read};
use axum::{Extension, Json};
use gslb_api::{GrantShape, PersonLine, TokenLine, TokensReply, UserLine, UsersReply, WhoReply};
use gslb_model::document::input::closest;
use gslb_state::access::RemoveUser;
use gslb_state::command::{PutToken, PutUser};
use gslb_state::sso::{Person, SetProviderRule};
use gslb_state::{Command, State, Token, User};

/// Handles the operation `GetIdentity`.
pub(crate) async fn whoami(Extension(principal): Extension<Principal>) -> Json<WhoReply> {
    Json(principal.describe())
}

/// Handles the operation `ListUsers`.
pub(crate) async fn users(Read { state, read }: Read) -> Json<UsersReply> {
    let line = |(name, user): (&String, &User)| {
        let User { changed, by, at_ms, .. } = user.clone();
        let grant = user.grant.as_ref().map(GrantShape::from);
        UserLine { name: name.clone(), grant, changed, by, at_ms }
    };
    let users = state.access.users.iter().map(line).collect();
    let person = |(identity, person): (&String, &Person)| PersonLine {
        identity: identity.clone(),
        label: person.label.clone(),
        since_ms: person.since_ms,
    };
    Json(UsersReply {
        revision: state.revision(),
        read,
        users,
        people: state.people.iter().map(person).collect(),
    })
}

/// Handles the operation `ListTokens`.
pub(crate) async fn tokens(Read { state, read }: Read) -> Json<TokensReply> {
    let line = |(name, token): (&String, &Token)| {
        let Token { grant, by, at_ms, expires_ms, .. } = token.clone();
        TokenLine { name: name.clone(), grant: (&grant).into(), by, at_ms, expires_ms }
    };
    let tokens = state.access.tokens.iter().map(line).collect();
    let (revision, time_ms) = (state.revision(), state.time_ms);
    Json(TokensReply { revision, read, time_ms, tokens })
}

/// Returns notes about the tokens of a user who is to be removed, and about identities that may be the same person.
fn removal_notes(state: &State, RemoveUser { name, with_tokens, .. }: &RemoveUser) -> Vec<Finding> {
    let tokens = Vec::from_iter(state.tokens_of(name)).join(", ");
    let tokens = match with_tokens {
        _ if tokens.is_empty() => None,
        true => Some(Finding::reply(format!("this also removes the tokens {tokens}"))),
        false => {
            let problem = format!(
                "these tokens have the name of {name} or were created by that user, and still work: {tokens}"
            );
            let advice = "To remove them, repeat the command with --with-tokens";
            Some(Finding::reply(problem).advice(advice))
        }
    };
    let is_namesake = |(identity, person): &(&String, &Person)| {
        person.label.split('@').next().is_some_and(|start| start.eq_ignore_ascii_case(name))
            && !state.access.users.contains_key(*identity)
    };
    let namesakes = state.people.iter().filter(is_namesake);
    let namesakes = namesakes.map(|(identity, person)| {
        let problem = format!("{} can still sign in", person.label);
        Finding::reply(problem).bare_command(format!("gslbctl user remove {identity}"))
    });
    tokens.into_iter().chain(namesakes).collect()
}

/// Returns a note for each region or zone of a grant that is not in the configuration, and suggests a similar name.
pub(crate) fn grant_notes(state: &State, command: &Command) -> Vec<Finding> {
    let grant = match command {
        Command::PutUser(PutUser { grant, .. }) | Command::PutToken(PutToken { grant, .. }) => {
            grant
        }
        Command::SetProviderRule(SetProviderRule { rule: Some(rule), .. }) => &rule.grant,
        Command::RemoveUser(remove) => return removal_notes(state, remove),
        _ => return Vec::new(),
    };
    let (config, mut notes) = (&state.config, Vec::new());
    let mut note_unknown = |kind: &str, name: &str, known: &mut dyn Iterator<Item = String>| {
        let known: Vec<String> = known.collect();
        let suggestion = closest(name, known.iter().map(String::as_str));
        let suggestion = suggestion
            .map_or_else(String::new, |suggestion| format!("; did you mean {suggestion}?"));
        notes.push(Finding::reply(format!("there is no {kind} {name}{suggestion}")));
    };
    for region in grant.regions.iter().filter(|id| !config.regions.contains_key(*id)) {
        note_unknown(
            "region",
            region.as_str(),
            &mut config.regions.keys().map(ToString::to_string),
        );
    }
    for zone in grant.zones.iter().filter(|apex| !config.zones.contains_key(*apex)) {
        note_unknown("zone", &zone.to_string(), &mut config.zones.keys().map(ToString::to_string));
    }
    notes
}
