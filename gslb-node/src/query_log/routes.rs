//! The API route that searches this node's query log.

use super::{QueryLogs, SearchFilter};
use crate::context::{ApiError, Context, Params, Principal, Result};
use axum::{Extension, Json};
use gslb_api::{QueriesParams, QueriesReply, duration};
use gslb_clock as clock;
use gslb_model::Config;
use gslb_state::{Grant, Role};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// `GET /v1/queries`: returns the resolvers and client subnets that queried this node for a name. Requires the
/// operator role.
pub(crate) async fn queries(
    context: Arc<Context>,
    logs: Arc<QueryLogs>,
    Extension(who): Extension<Principal>,
    Params(params): Params<QueriesParams>,
) -> Result<Json<QueriesReply>> {
    let name = params.name.trim().parse();
    let name = name.map_err(|error| ApiError::bad_request(format!("`name`: {error}")))?;
    let since = duration("since", params.since.as_deref().unwrap_or("1h"))?;
    let wanted = SearchFilter {
        name,
        below: params.below,
        since_ms: clock::unix_ms().saturating_sub(since),
    };
    if !may_read(&who.grant, &wanted, &context.cluster.state().config) {
        let (name, grant) = (&wanted.name, &who.grant);
        return Err(ApiError::forbidden(format!(
            "{} is {grant}; addresses of clients need the role operator for each zone that {name} covers",
            who.name
        )));
    }
    let node = context.identity.name.clone();
    let Some(log) = logs.searchable.clone() else {
        return Ok(Json(QueriesReply { node, logged: None }));
    };
    let turn = context.queues.turn(format!("queries of {}", who.key())).await;
    // Keep the caller's next search waiting until this search ends, even if the caller disconnects.
    let (found, _) =
        spawn_blocking(move || (log.search(&wanted), turn)).await.map_err(ApiError::internal)?;
    let unreadable = |error| ApiError::internal(format!("cannot read the query log: {error}"));
    Ok(Json(QueriesReply { node, logged: Some(found.map_err(unreadable)?) }))
}

/// Returns whether `grant` allows the search. Client addresses are personal data, so viewers cannot read them, and a
/// team only sees its own zones.
fn may_read(grant: &Grant, wanted: &SearchFilter, config: &Config) -> bool {
    let is_own = || {
        let above = config.zones.keys().filter(|zone| wanted.name.is_in(zone));
        let mut below = config.zones.keys().filter(|zone| wanted.below && zone.is_in(&wanted.name));
        above.max_by_key(|zone| zone.depth()).is_some_and(|zone| grant.zones.contains(zone))
            && below.all(|zone| grant.zones.contains(zone))
    };
    grant.role >= Role::Operator && (!grant.is_limited() || is_own())
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn client_addresses_need_operator_role_for_zone() {
        let mut file = TrafficFile::default();
        for apex in ["a.example", "sub.a.example"] {
            file.zone(apex).records("@ 60 SOA ns.test. h 1 2 3 4 5\n@ 60 NS ns.test.\n");
        }
        let text = file.finish();
        let config = gslb_model::document::read(&text, None, &|path| Err(path.to_owned())).unwrap();
        let operator = || Grant::new(Role::Operator);
        let team = Grant { zones: ["a.example".parse().unwrap()].into(), ..operator() };
        let region_operator = Grant { regions: ["fra".parse().unwrap()].into(), ..operator() };
        for (grant, name, below, may) in [
            (&Grant::new(Role::Viewer), "www.a.example", false, false),
            (&Grant::new(Role::Admin), ".", true, true),
            (&operator(), "other.test", false, true),
            (&region_operator, "www.a.example", false, false),
            (&team, "www.a.example", true, true),
            (&team, "a.example", false, true),
            (&team, "a.example", true, false),
            (&team, "www.sub.a.example", false, false),
            (&team, "other.test", false, false),
        ] {
            let wanted = SearchFilter { name: name.parse().unwrap(), below, since_ms: 0 };
            assert_eq!(may_read(grant, &wanted, &config), may, "{grant} {name} {below}");
        }
    }
}
